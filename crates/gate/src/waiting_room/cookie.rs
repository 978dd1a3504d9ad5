//! Keeps a user's token in their browser.

use axum::http::header::{HeaderValue, SET_COOKIE};
use axum::response::Response;
use client::clock;
use client::tokens::{INVITATION_LIFE_S, Kind, TOKEN_LIFE_S, TokenError};

use super::WaitingRoom;
use crate::admission::{Answer, TokenChange};
use crate::request::{Owner, User, across_sites, only_over_https};

/// Length of the shortest signed value: its HMAC-SHA-256 alone, in base64.
const SIGNATURE_CHARS: usize = 43;

impl WaitingRoom {
    /// Returns the owner of a token, or of the proof of a pass.
    pub(crate) fn owner(&self, value: &str) -> Owner {
        let is_signed = value.len() >= SIGNATURE_CHARS;
        let front_end = match (&self.admission.observer, self.admission.front_end()) {
            // An observer signs nothing.
            (Some(_), _) if is_signed => return Owner::Unrelated,
            (Some(_), _) | (None, None) => return Owner::Region,
            _ if !is_signed => return Owner::Nobody,
            (None, Some(front_end)) => front_end,
        };
        let shared = front_end.shared();
        let checked = match Kind::of(value) {
            Some(Kind::Invitation) => shared.invited(clock::now(), value),
            Some(Kind::Ticket | Kind::Seat) => front_end.id(value),
            None => shared.read_pass(value).ok_or(TokenError::Forged),
        };
        match checked {
            Ok(_) | Err(TokenError::Expired | TokenError::NotYet | TokenError::AlreadyUsed) => {
                Owner::Region
            }
            // The proof of a lesson's seat is encrypted, and may begin like a token.
            Err(_) if shared.open_link(value).is_some() => Owner::Region,
            Err(_) => Owner::Unrelated,
        }
    }

    /// Returns the `Set-Cookie` header that gives a user their new token, if there is one.
    pub fn cookie(&self, answer: &Answer, user: &User) -> Option<HeaderValue> {
        if user.skip_cookie {
            return None;
        }
        let cookies = &self.requests.load().cookies;
        let (jar, owner) = (&user.jar, &|it: &str| self.owner(it));
        let cookie = match answer {
            // Proxies pass on only one cookie. The user's old token is good for the rest.
            _ if user.drops_pass && answer.is_in() => cookies.set_pass("", 0, jar, owner),
            Answer::Invitation(None) => {
                let invitation = self.admission.new_invitation()?;
                cookies.set(&invitation, INVITATION_LIFE_S, jar, owner)
            }
            Answer::Status(_, TokenChange::Replace { token, max_age_s }) => {
                cookies.set(token, *max_age_s, jar, owner)
            }
            Answer::Status(_, TokenChange::Keep) if let Some(receipt) = user.receipt => {
                cookies.set_receipt(receipt, jar, owner)
            }
            // A trial checks at each step that a new cookie would arrive.
            Answer::Status(_, TokenChange::Keep) if user.is_trial => {
                let token = user
                    .tokens
                    .first()
                    .cloned()
                    .or_else(|| self.admission.new_invitation())?;
                cookies.set(&token, TOKEN_LIFE_S, jar, owner)
            }
            Answer::Invitation(Some(_)) | Answer::Status(_, TokenChange::Keep) => None,
        };
        Self::for_browser(cookie, user)
    }

    /// Returns the `Set-Cookie` header that gives a user the proof of a pass.
    pub fn pass_cookie(&self, proof: &str, max_age_s: u32, user: &User) -> Option<HeaderValue> {
        let cookies = &self.requests.load().cookies;
        let cookie = cookies.set_pass(proof, max_age_s, &user.jar, &|it| self.owner(it));
        Self::for_browser(cookie, user)
    }

    /// Gives a cookie the attributes that suit a user's browser.
    pub(super) fn for_browser(cookie: Option<HeaderValue>, user: &User) -> Option<HeaderValue> {
        match user.cookie_crosses_sites {
            true => across_sites(cookie?),
            false if user.hides_https => only_over_https(&cookie?),
            false => cookie,
        }
    }

    /// Adds the header of [`WaitingRoom::cookie`] to a response.
    pub fn set_cookie(&self, response: &mut Response, answer: &Answer, user: &User) {
        if let Some(cookie) = self.cookie(answer, user) {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
    }

    /// Lets the browser delete the user's token.
    pub fn delete_cookie(&self, response: &mut Response, user: &User) {
        // The gate may not have seen the browser's cookies, and so not know whose they are.
        if user.skip_cookie {
            return;
        }
        let cookies = &self.requests.load().cookies;
        for ordinary in cookies.delete(&user.jar, &|it| self.owner(it)) {
            response.headers_mut().append(SET_COOKIE, ordinary.clone());
            // A browser keeps a partitioned cookie apart from an ordinary one, and may have both.
            if let Some(cookie) = across_sites(ordinary).filter(|_| user.cookie_crosses_sites) {
                response.headers_mut().append(SET_COOKIE, cookie);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::user_status::{State, UserStatus};

    #[test]
    fn users_get_a_cookie_only_for_a_new_token() {
        let room = WaitingRoom::for_test(&Config::new("ent", "normandie", Vec::new()));
        let (user, status) = (User::default(), UserStatus::new(State::Seated));
        let cookie = |answer: Answer, user: &User| room.cookie(&answer, user);
        assert_eq!(cookie(Answer::Invitation(Some("a".into())), &user), None);
        assert_eq!(cookie(status.clone().into(), &user), None);
        let change = TokenChange::Replace {
            token: "a".into(),
            max_age_s: 60,
        };
        let replaced = Answer::Status(status, change);
        assert!(cookie(replaced.clone(), &user).is_some());
        let image = User {
            skip_cookie: true,
            ..user
        };
        assert_eq!(cookie(replaced, &image), None);
    }
}
