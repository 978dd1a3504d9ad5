//! Lets a balancer's health check reach a full portal. If it failed, the balancer would take the
//! gates out, and seated users would lose the portal too.

use crate::admission::Admission;
use crate::admission::hints::Hint;
use crate::path_log::without_secrets;
use crate::problems::Level::Warning;
use crate::request::{CheckSign, PortalRequest, User};

/// Like intervals that make a check. HAProxy drops a server at its third failed request.
const BEATS: u16 = 2;
/// The same for a warning about a client that may be anything.
const BEATS_TO_WARN: u16 = 10;
/// A balancer changes its pace after a failure, so a check stays one for this long, in seconds.
const KNOWN_S: u64 = 120;

impl Admission {
    /// Whether a request passes as a health check. It has no cookie, and must repeat its address
    /// at a steady pace, so it is of no use to a waiting user.
    pub fn passes_as_check(&self, user: &User, wanted: &PortalRequest, sign: CheckSign) -> bool {
        let (device, path, now) = (user.device, wanted.path.as_str(), self.started.elapsed());
        let beats = self.rhythm(device, path).beats;
        if sign == CheckSign::Faint {
            if beats >= BEATS_TO_WARN && wanted.robot.is_none() {
                let text = format!(
                    "a proxy's machine checks {}, which fails in a full portal; let it check \
                     /preau/ready",
                    without_secrets(path)
                );
                self.problems.note(Warning, "health_check", text);
            }
            return false;
        }
        let hint = Hint::HealthCheck { device, path };
        let is_known = self
            .hints
            .get(hint)
            .is_some_and(|it| now.as_secs() <= it + KNOWN_S);
        let is_check = is_known || beats >= BEATS || sign == CheckSign::Sure && path == "/";
        if is_check {
            self.hints.set(hint, now.as_secs());
        }
        is_check && self.checks.acquire(user.address, now).is_ok()
    }
}
