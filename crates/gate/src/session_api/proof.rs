//! The verdict that travels with a user, in a cookie. A library checks its signature by the portal's
//! secret, so every worker and server of the portal knows who is in, also while no gate answers.
//!
//! `MAC~made~fresh~kept~work~late.token`. `MAC` is the hexadecimal HMAC-SHA256 of `user~session~` and
//! the rest. The times are by the portal's clock.

use aws_lc_rs::hmac::{self, HMAC_SHA256, Key};
use client::tokens::TOKEN_LIFE_S;

/// The content of a proof.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Proof {
    pub made_s: u32,
    /// Requests pass without a call for this long.
    pub fresh_for_s: u32,
    /// While no gate answers, requests pass for this long. It ends no later than the lease.
    pub kept_for_s: u32,
    /// The portal's last word on the user's work.
    pub at_work: Option<bool>,
    /// Until this time, the user may hand in the work of a session that has ended.
    pub late_until_s: u32,
    pub token: String,
}

/// Signs the proofs of one portal.
#[derive(Debug)]
pub struct Signer {
    key: Key,
    /// Portals of one host must not replace each other's cookies.
    cookie: String,
}

impl Signer {
    pub fn new(secret: &str) -> Self {
        let key = Key::new(HMAC_SHA256, secret.as_bytes());
        let name = hex::encode(&hmac::sign(&key, b"cookie").as_ref()[..4]);
        let cookie = format!("preau-{name}");
        Self { key, cookie }
    }

    /// Returns the text of a proof for a user and their session.
    pub fn sign(&self, (user, session): (&str, &str), proof: &Proof) -> String {
        let Proof {
            made_s,
            late_until_s,
            token,
            ..
        } = proof;
        let fresh_s = made_s.saturating_add(proof.fresh_for_s);
        let kept_s = match proof.kept_for_s {
            0 => 0,
            kept_for_s => made_s.saturating_add(kept_for_s),
        };
        let work = proof.at_work.map_or("", |it| if it { "1" } else { "0" });
        let signed =
            format!("{user}~{session}~{made_s}~{fresh_s}~{kept_s}~{work}~{late_until_s}.{token}");
        let mut mac = [0; 64];
        let _ = hex::encode_to_slice(hmac::sign(&self.key, signed.as_bytes()), &mut mac);
        let rest = &signed[user.len() + 1 + session.len()..];
        [str::from_utf8(&mac).unwrap_or_default(), rest].concat()
    }

    /// Reads a proof, unless it is forged, another user's, or older than its token can be.
    pub fn open(&self, (user, session): (&str, &str), text: &str, now_s: u32) -> Option<Proof> {
        let (mac, rest) = text.split_once('~')?;
        let signed = format!("{user}~{session}~{rest}");
        hmac::verify(&self.key, signed.as_bytes(), &hex::decode(mac).ok()?).ok()?;
        let [made, fresh, kept, work, token] = Vec::from_iter(rest.split('~'))[..] else {
            return None;
        };
        let (late, token) = token.split_once('.')?;
        let made_s: u32 = made.parse().ok()?;
        let after = |time: &str| Some(time.parse::<u32>().ok()?.saturating_sub(made_s));
        let proof = Proof {
            made_s,
            fresh_for_s: after(fresh)?,
            kept_for_s: after(kept)?,
            at_work: (!work.is_empty()).then_some(work == "1"),
            late_until_s: late.parse().ok()?,
            token: token.into(),
        };
        (now_s.saturating_sub(made_s) < TOKEN_LIFE_S).then_some(proof)
    }

    /// Returns the header that keeps a proof in a browser, or deletes it if it is empty.
    pub fn set_cookie(&self, proof: &str, over_https: bool) -> String {
        let max_age_s = if proof.is_empty() { 0 } else { TOKEN_LIFE_S };
        let (name, secure) = (&self.cookie, if over_https { "; Secure" } else { "" });
        format!(
            "set-cookie: {name}={proof}; Path=/; Max-Age={max_age_s}; HttpOnly; SameSite=Lax{secure}"
        )
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MARIE: (&str, &str) = ("marie", "1");

    fn proof() -> Proof {
        Proof {
            made_s: 1_000,
            fresh_for_s: 15,
            kept_for_s: 900,
            at_work: Some(true),
            late_until_s: 7,
            token: "seat".into(),
        }
    }

    #[test]
    fn proof_holds_for_one_user_session_and_secret_and_not_for_ever() {
        let signer = Signer::new("secret");
        let text = signer.sign(MARIE, &proof());
        assert!(text.ends_with("~1000~1015~1900~1~7.seat"), "{text}");
        assert_eq!(signer.open(MARIE, &text, 1_000), Some(proof()));
        assert_eq!(signer.open(("paul", "1"), &text, 1_000), None);
        assert_eq!(signer.open(("marie", "2"), &text, 1_000), None);
        assert_eq!(signer.open(MARIE, &text, 1_000 + TOKEN_LIFE_S), None);
        assert_eq!(Signer::new("other").open(MARIE, &text, 1_000), None);
    }

    proptest! {
        #[test]
        fn changed_proof_is_void(at in 64..86_usize, new in "[0-9a-z~é]{0,3}") {
            let signer = Signer::new("secret");
            let text = signer.sign(MARIE, &proof());
            let changed = format!("{}{new}{}", &text[..at], &text[at + 1..]);
            prop_assert_eq!(signer.open(MARIE, &changed, 1_000).is_some(), changed == text);
        }
    }
}
