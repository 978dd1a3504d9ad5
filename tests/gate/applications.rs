//! Applications for which Préau ships no rules, in Chromium: their limits and their policies.

use testkit::{Cluster, free_port};

use crate::browser::{browser_scripts, run_script};
use crate::site::Site;

const EDITOR: &str = "application.mjs";

/// Runs a case of a script that is the portal too.
pub async fn in_chromium(script: &str, case: &str, session: &str, settings: &str) {
    let Some(scripts) = browser_scripts().await else {
        return;
    };
    let (pool, portal) = (
        format!("[pool.session]\n{session}"),
        free_port().to_string(),
    );
    let mut site = Site::prepare(Cluster::start(1).await, &pool, settings, 1, 1).await;
    site.set_upstream(0, &format!("http://127.0.0.1:{portal}"));
    site.spawn_gate(0);
    site.wait_until_ready(0).await;
    let gate = site.gate(0).port.to_string();
    run_script(&scripts, script, &[case, &gate, &portal], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a time limit in Chromium"]
async fn chromium_reads_that_the_next_page_ends_the_session() {
    in_chromium(EDITOR, "limit", "max_s = 25\nwarning_s = 20", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_frees_the_slot_of_a_forgotten_tab_and_keeps_its_text() {
    in_chromium(EDITOR, "forgotten", "idle_s = 15", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pages reload themselves in Chromium"]
async fn chromium_enters_and_leaves_under_a_sites_own_policies() {
    in_chromium(EDITOR, "policies", "", "").await;
}
