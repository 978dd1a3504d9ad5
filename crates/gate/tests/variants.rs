//! Opens every variant of the waiting page in Chromium, and checks that it is accessible. The checks are in
//! `tests/browser/variants.mjs`.
#![allow(clippy::unwrap_used)]

use std::process::Command;

#[allow(dead_code)]
#[path = "../examples/variants/main.rs"]
mod variants;

#[test]
#[ignore = "release: opens a hundred pages in Chromium"]
fn every_variant_of_the_page_is_accessible() {
    let Some(scripts) = testkit::browser::prepare() else {
        return;
    };
    let pages = tempfile::tempdir().unwrap();
    variants::write(pages.path(), None).unwrap();
    let ran = Command::new("node")
        .arg(scripts.join("variants.mjs"))
        .arg(pages.path())
        .output()
        .unwrap();
    let output = [ran.stdout, ran.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    println!("{}", output.concat());
    assert!(ran.status.success(), "{}", output.concat());
}
