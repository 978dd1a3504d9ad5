//! Tests of what only real processes show: proxies, browsers, libraries, signals, disks and upgrades.
//! A test that needs only Préau is a story in `tests/simulation`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod access_log;
mod accidents;
mod api;
mod applications;
mod browser;
mod connected_portal;
mod crashes;
mod diagnosis;
mod full;
mod half_failures;
mod journey;
mod libraries;
mod like_nginx;
mod mistakes;
mod monitoring;
mod one_address;
mod orchestrator;
mod overseas;
mod plain_balancers;
mod proxies;
mod proxy_process;
mod real_site;
mod region;
mod repeated_forms;
mod restore;
mod script;
mod session_api;
mod session_openapi;
mod set_ups;
mod settings;
mod several_gates;
mod shared_computers;
mod shipped_files;
mod site;
mod sso;
mod transparency;
mod trial;
mod upgrade;
mod upgraded_gates;
mod upstream;
mod wiki;
