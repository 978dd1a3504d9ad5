//! Every kind of request, behind each proxy.

use testkit::transparency::{RULES, SLOTS, check};

use crate::proxy_process::Proxy;
use crate::site::Site;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: starts ten proxies"]
async fn proxies_change_no_request_and_let_no_waiting_user_browse() {
    let site = Site::with_defaults(SLOTS, "", RULES).await;
    let (mut running, mut ways) = (Vec::new(), Vec::new());
    for proxy in Proxy::all() {
        if let Some(binary) = proxy.find_or_skip().await {
            let process = proxy.start(&binary, &site).await;
            ways.push((format!("{proxy:?}"), process.port));
            running.push(process);
        }
    }
    let ports = [site.gate(0).port, site.gate(0).admin_port];
    let operate = async |line: &str| site.cluster.operate(line).await;
    check(&site.portal, ports, &ways, operate).await;
}
