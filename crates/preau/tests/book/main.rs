//! Keeps the book true to the code.
//!
//! Reference pages have regions that are generated from the code, between `<!-- generated: NAME -->` and
//! `<!-- end -->`. To update them: `UPDATE_BOOK=1 cargo test --workspace --test book`.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::unwrap_used,
    reason = "tests"
)]

mod budget_file;
mod budget_limits;
mod command_reference;
mod commands;
mod containers;
mod errors;
mod gate_settings;
mod guides;
mod markdown;
mod metrics;
mod node_settings;
mod pages;

use std::process::Command;

use pages::pages;

/// Returns the content of a generated region.
fn generate(name: &str) -> Option<String> {
    Some(match name {
        "commands" => command_reference::text(),
        "moodle-connector" => excerpt("php", "deploy/libraries/php/moodle.php", "connect"),
        "node-settings" => node_settings::table_of_settings(),
        "budget-limits" => budget_limits::table_of_limits(),
        "pool-settings" => budget_file::table_of_pools(),
        "session-settings" => budget_file::table_of_sessions(),
        "region-settings" => budget_file::table_of_regions(),
        "host-settings" => budget_file::table_of_hosts(),
        "class-options" => budget_file::table_of_class_options(),
        "errors" => errors::table_of_errors(),
        "node-metrics" => metrics::table_of_metrics(&node::metric_descriptions()),
        "gate-metrics" => metrics::table_of_metrics(&gate::metric_descriptions()),
        _ => return None,
    })
}

/// Returns a block of code with a file's lines between `ANCHOR: name` and `ANCHOR_END: name`.
fn excerpt(language: &str, file: &str, name: &str) -> String {
    let text = std::fs::read_to_string(testkit::paths::repository().join(file)).unwrap();
    let (_, rest) = text.split_once(&format!("// ANCHOR: {name}\n")).unwrap();
    let (code, _) = rest.split_once(&format!("// ANCHOR_END: {name}")).unwrap();
    format!("```{language}\n{code}```")
}

#[test]
fn generated_regions_are_up_to_date() {
    let update = std::env::var_os("UPDATE_BOOK").is_some();
    let mut regions = 0;
    for page in pages() {
        let generated = page.with_regions(|name| {
            regions += 1;
            generate(name)
                .unwrap_or_else(|| panic!("{}: {name:?} is not a generated region", page.name))
        });
        if update {
            if generated != page.text {
                std::fs::write(&page.path, &generated).unwrap();
            }
        } else if let Some((found, expected)) = std::iter::zip(page.text.lines(), generated.lines())
            .find(|(found, expected)| found != expected)
        {
            panic!(
                "{} is out of date. Run: UPDATE_BOOK=1 cargo test --workspace --test book\n\
                 found:    {found}\nexpected: {expected}",
                page.name
            );
        } else {
            assert_eq!(page.text.len(), generated.len(), "{}", page.name);
        }
    }
    assert!(regions >= 4, "{regions} regions");
}

#[test]
fn configuration_files_in_the_book_are_valid() {
    let check = |page: &str, parse: &dyn Fn(&str) -> Result<(), String>| {
        let files = pages::page(page).blocks("toml");
        for file in &files {
            parse(file).unwrap_or_else(|error| panic!("{page}: {error}"));
        }
        files.len()
    };
    let node = |text: &str| preau::fuzzing::settings(text).map(drop);
    assert!(check("reference/node", &node) > 0);
    let budget = |text: &str| preau::fuzzing::budget(text).map(drop);
    assert!(check("reference/budget-file", &budget) > 0);
    for page in pages() {
        if page.name.starts_with("reference/gate") {
            check(&page.name, &gate_settings::check_file);
        }
    }
}

#[test]
fn the_worked_example_is_what_plan_prints() {
    let page = pages::page("explanation/sharing");
    let lines = |text: &str| -> Vec<String> {
        let lines = text.lines().map(|line| line.trim_end().to_owned());
        lines.collect()
    };
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("budget.toml");
    std::fs::write(file, &page.blocks("toml")[0]).unwrap();
    let preau = testkit::paths::program();
    let ran = Command::new("/bin/sh")
        .args(["-c", &page.blocks("sh")[0]])
        .current_dir(directory.path())
        .env("PATH", preau.parent().unwrap())
        .output()
        .unwrap();
    let printed = String::from_utf8(ran.stdout).unwrap();
    assert_eq!(lines(&printed), lines(&page.blocks("text")[0]));
}
