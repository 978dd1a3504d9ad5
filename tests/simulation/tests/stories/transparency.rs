//! Every kind of request, at the gate.

use simulation::country::{Country, run, story};
use testkit::transparency::{RULES, SLOTS, check};

#[test]
#[ignore = "long: every kind of request"]
fn gate_changes_no_request_and_lets_no_waiting_user_browse() {
    story(async || {
        let country = Country::with_slots(SLOTS).settings(RULES).start().await;
        let ports @ [port, _] = [country.gate(0).port(), country.gate(0).admin_port()];
        let operate = async |line: &str| drop(run(line).await);
        check(&country.portal, ports, &[("gate".into(), port)], operate).await;
    });
}
