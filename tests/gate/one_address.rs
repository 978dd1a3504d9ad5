//! Applications that post their logins, polls and users' work to `/`, as Roundcube does.

use crate::applications::in_chromium;

const RULE: &str = "rules = [{ action = 'logout', query = '_task=logout' }]";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_keeps_the_banner_off_the_controls_and_says_when_to_save() {
    in_chromium("webmail.mjs", "banner", "idle_s = 10", RULE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: pupils share a computer in Chromium"]
async fn chromium_treats_the_next_pupil_as_a_new_user() {
    in_chromium("webmail.mjs", "handover", "idle_s = 10", RULE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "release: waits for the idle limit in Chromium"]
async fn chromium_frees_a_tab_with_a_shared_cookie_but_not_while_another_host_is_in_use() {
    let settings = "cookie = { domain = 'ent.test' }";
    in_chromium("webmail.mjs", "hosts", "idle_s = 10", settings).await;
}
