//! One suite for all libraries, in Tomcat, PHP, Node, gunicorn and uvicorn, against real gates with
//! the shipped lease and limits. `tests/chaos` has that of the holders.

mod failed_calls;
mod inheritance;
mod local_gate;
mod machine;
mod named_gates;
mod outages;
mod pupil;
mod repeated_forms;

/// The portals of `tests/libraries`. The first three have clients too.
const KINDS: [&str; 5] = ["java", "php", "node", "wsgi", "asgi"];
