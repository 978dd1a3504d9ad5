//! Forms that Chromium sends twice, because its user taps again or reloads.

use crate::applications::in_chromium;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a turn in Chromium"]
async fn chromium_sends_a_kept_form_once_although_its_user_reloads() {
    in_chromium("impatient.mjs", "reload", "", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for a time limit in Chromium"]
async fn chromium_sends_a_form_once_although_its_user_taps_twice_at_the_limit() {
    in_chromium("impatient.mjs", "taps", "max_s = 3", "").await;
}
