//! Keeps a user's token in their browser.

use axum::http::header::{HeaderValue, SET_COOKIE};
use axum::response::Response;
use client::tokens::{INVITATION_LIFE_S, TOKEN_LIFE_S};

use super::WaitingRoom;
use crate::admission::{Answer, TokenChange};
use crate::request::{User, across_sites, only_over_https};

impl WaitingRoom {
    /// Returns the `Set-Cookie` header that gives a user their new token, if there is one.
    pub fn cookie(&self, answer: &Answer, user: &User) -> Option<HeaderValue> {
        if user.skip_cookie {
            return None;
        }
        let cookies = &self.requests.load().cookies;
        let cookie = match answer {
            // Proxies pass on only one cookie. The user's old token is good for the rest.
            _ if user.drops_pass && answer.is_in() => cookies.set_pass("", 0, user.over_https),
            Answer::Invitation(None) => {
                let invitation = self.admission.new_invitation()?;
                cookies.set(&invitation, INVITATION_LIFE_S, user.over_https)
            }
            Answer::Status(_, TokenChange::Replace { token, max_age_s }) => {
                cookies.set(token, *max_age_s, user.over_https)
            }
            Answer::Status(_, TokenChange::Keep) if let Some(receipt) = user.receipt => {
                cookies.set_receipt(receipt, user.over_https)
            }
            // A trial checks at each step that a new cookie would arrive.
            Answer::Status(_, TokenChange::Keep) if user.is_trial => {
                let token = user
                    .tokens
                    .first()
                    .cloned()
                    .or_else(|| self.admission.new_invitation())?;
                cookies.set(&token, TOKEN_LIFE_S, user.over_https)
            }
            Answer::Invitation(Some(_)) | Answer::Status(_, TokenChange::Keep) => None,
        };
        Self::for_browser(cookie, user)
    }

    /// Gives a cookie the attributes that suit a user's browser.
    pub fn for_browser(cookie: Option<HeaderValue>, user: &User) -> Option<HeaderValue> {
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
        // A browser keeps a partitioned cookie apart from an ordinary one, and may have both.
        let ordinary = self.requests.load().cookies.delete(user.over_https);
        let partitioned = ordinary.clone().filter(|_| user.cookie_crosses_sites);
        for cookie in ordinary
            .into_iter()
            .chain(partitioned.and_then(across_sites))
        {
            response.headers_mut().append(SET_COOKIE, cookie);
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
