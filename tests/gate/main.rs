//! Tests of the whole waiting room: nodes, gates and real proxies run as processes, before a portal in the test's
//! process.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod accidents;
mod api;
mod applications;
mod browser;
mod chaos;
mod classes;
mod connected_portal;
mod crashes;
mod cut_off;
mod diagnosis;
mod emergency;
mod failover;
mod full;
mod grace;
mod half_failures;
mod hours;
mod journey;
mod lessons;
mod libraries;
mod like_nginx;
mod lone_gate;
mod mistakes;
mod monitoring;
mod one_address;
mod operating;
mod orchestrator;
mod overseas;
mod passes;
mod pictures;
mod places;
mod plain_balancers;
mod plain_budget;
mod portal;
mod proxies;
mod proxy_process;
mod rate;
mod real_site;
mod records;
mod repeated_forms;
mod replaced_gate;
mod request_kinds;
mod restore;
mod room;
mod script;
mod session_api;
mod session_openapi;
mod set_ups;
mod settings;
mod several_gates;
mod shared_computers;
mod sharing;
mod shipped_files;
mod shortages;
mod site;
mod slot_holders;
mod slow_portal;
mod sso;
mod transparency;
mod trial;
mod trial_slips;
mod turnover;
mod upgrade;
mod upgraded_gates;
mod upstream;
mod user;
mod wiki;
