//! HTTP responses that several endpoints share.

mod headers;
mod redirects;
mod status_body;

pub use headers::{no_store, refuse_speculation, set_retry_after};
pub use redirects::{ENTER_PATH, enter_queue, open_in_browser, repeat_request, see_other};
pub use status_body::{INVITATION_PAUSE_S, StatusBody, status_response, turn_away};
