//! Finds a logout in a form's fields. Many applications post it, by a script or after a question.

use axum::body::{Body, HttpBody as _};
use axum::http::HeaderMap;
use axum::http::header::EXPECT;

use super::browser_headers::is_form;
use super::{PortalRequest, RequestReader, Target, User};
use crate::config::Rule;

/// A logout has a token and a few short fields.
pub const MAX_LOGOUT_BYTES: usize = 4 << 10;

impl RequestReader {
    /// Whether a field of a submission's body could make it a logout.
    pub fn may_be_logout(
        &self,
        (user, wanted): (&User, &PortalRequest),
        target: &Target<'_>,
        (headers, body): (&HeaderMap, &Body),
    ) -> bool {
        let is_short = |bytes: u64| bytes <= MAX_LOGOUT_BYTES as u64;
        let mut fields = self.rules.iter().filter_map(Rule::logout_field);
        wanted.rule.is_none()
            && !user.tokens.is_empty()
            && is_form(headers)
            && !headers.contains_key(EXPECT)
            && body.size_hint().exact().is_some_and(is_short)
            && fields.any(|it| self.logout_rule(user, target, it.as_bytes()).is_some())
    }

    /// Applies the `logout` rule that a form's fields match, and says whether there is one.
    pub fn read_logout(
        &self,
        (user, wanted): (&mut User, &mut PortalRequest),
        target: &Target<'_>,
        (headers, form): (&HeaderMap, &[u8]),
    ) -> bool {
        let rule = self.logout_rule(user, target, form);
        if let Some(rule) = rule {
            self.apply(rule, (user, wanted), headers);
        }
        rule.is_some()
    }

    /// Portals read fields like parameters, so the fields join the query.
    fn logout_rule(&self, user: &User, target: &Target<'_>, form: &[u8]) -> Option<&Rule> {
        let mark = if target.uri.contains(&b'?') {
            b"&"
        } else {
            b"?"
        };
        let target = Target {
            uri: &[target.uri, mark, form].concat(),
            ..target.clone()
        };
        let rule = target.rule(&self.rules, user.address);
        rule.filter(|it| it.logout_field().is_some())
    }
}
