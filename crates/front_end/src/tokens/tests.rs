use super::token::{SEAT, TICKET};
use super::*;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use proptest::prelude::*;

fn keys(ids: &[u8]) -> KeyRing {
    let first = KeyRing::new(ids[0], &[ids[0]; 32]);
    ids[1..]
        .iter()
        .fold(first, |keys, &id| keys.with(id, &[id; 32]))
}

fn scope() -> Scope {
    Scope::new("ent", "normandie")
}

fn ticket() -> Token {
    Token {
        issuer: 0xdead_beef,
        class: 3,
        second: 1_000,
        issued_s: 1_010,
        id: 0x0123_4567_89ab_cdef,
        seat: None,
    }
}

fn seat(max_s: Option<u32>) -> Token {
    Token {
        seat: Some(SeatTerm {
            start_s: 1_005,
            max_s,
        }),
        ..ticket()
    }
}

#[test]
fn an_invitation_is_valid_for_two_minutes_and_is_neither_ticket_nor_seat() {
    let text = scope().invite(&keys(&[1]), 77, 1_000);
    assert_eq!(text.len(), 72);
    assert_eq!(Kind::of(&text), Some(Kind::Invitation));
    assert_eq!(scope().invited(&keys(&[2, 1]), &text, 1_000), Ok(77));
    let late = 1_000 + INVITATION_LIFE_S;
    assert_eq!(scope().invited(&keys(&[1]), &text, late - 1), Ok(77));
    let refused = |scope: Scope, text: &str, now_s| scope.invited(&keys(&[1]), text, now_s);
    let expired = Err(TokenError::Expired);
    assert_eq!(refused(scope(), &text, late), expired);
    let other = Scope::new("ent", "bretagne");
    assert_eq!(refused(other, &text, 1_000), Err(TokenError::ForeignRegion));
    assert_eq!(refused(scope(), &text, 300), Err(TokenError::NotYet));
    let malformed = Err(TokenError::Malformed);
    assert_eq!(scope().read(&keys(&[1]), &text, 1_000), malformed);
    let ticket = scope().sign(&keys(&[1]), &ticket());
    assert_eq!(refused(scope(), &ticket, 1_010), Err(TokenError::Malformed));
}

#[test]
fn the_first_byte_tells_the_kind() {
    let text = |token: &Token| scope().sign(&keys(&[1]), token);
    assert_eq!(Kind::of(&text(&ticket())), Some(Kind::Ticket));
    assert_eq!(Kind::of(&text(&seat(None))), Some(Kind::Seat));
    for none in ["", "E", "é", "AAAA", "=", "....."] {
        assert_eq!(Kind::of(none), None, "{none}");
    }
}

#[test]
fn tokens_are_short_and_fit_into_a_url() {
    for (token, chars) in [(ticket(), 84), (seat(Some(1)), 95)] {
        let text = scope().sign(&keys(&[1]), &token);
        assert_eq!(text.len(), chars);
        assert!(text.len() < 128);
        assert!(
            text.bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
        );
    }
}

#[test]
fn each_refusal_has_its_own_reason() {
    let text = scope().sign(&keys(&[1]), &ticket());
    let read = |scope: Scope, keys: &KeyRing, now_s| scope.read(keys, &text, now_s);
    let here = keys(&[2, 1]);
    assert_eq!(
        read(scope(), &here, 1_010),
        Ok(ticket()),
        "any key verifies"
    );
    assert_eq!(
        read(scope(), &keys(&[2]), 1_010),
        Err(TokenError::UnknownKey(1))
    );
    let other = KeyRing::new(1, &[0; 32]);
    assert_eq!(read(scope(), &other, 1_010), Err(TokenError::Forged));
    let pool = Scope::new("pronote", "normandie");
    assert_eq!(read(pool, &here, 1_010), Err(TokenError::ForeignPool));
    let region = Scope::new("ent", "bretagne");
    assert_eq!(read(region, &here, 1_010), Err(TokenError::ForeignRegion));
    assert_eq!(read(scope(), &here, 409), Err(TokenError::NotYet));
    assert!(read(scope(), &here, 410).is_ok());
    assert!(read(scope(), &here, 1_009 + TOKEN_LIFE_S).is_ok());
    assert_eq!(
        read(scope(), &here, 1_010 + TOKEN_LIFE_S),
        Err(TokenError::Expired)
    );
    for text in [
        "",
        "x",
        "!!",
        &text[1..],
        &(text.clone() + "A"),
        &"A".repeat(5_000),
    ] {
        assert_eq!(
            scope().read(&here, text, 1_010),
            Err(TokenError::Malformed),
            "{text}"
        );
    }
}

#[test]
fn a_seat_expires_with_its_session() {
    let keys = keys(&[1]);
    let text = scope().sign(&keys, &seat(Some(100)));
    assert_eq!(scope().read(&keys, &text, 1_104), Ok(seat(Some(100))));
    assert_eq!(scope().read(&keys, &text, 1_105), Err(TokenError::Expired));
    let text = scope().sign(&keys, &seat(None));
    assert_eq!(scope().read(&keys, &text, 10_000), Ok(seat(None)));
}

#[test]
fn a_token_with_a_changed_bit_is_refused() {
    let keys = keys(&[1, 2]);
    for token in [ticket(), seat(Some(600)), seat(None)] {
        let text = scope().sign(&keys, &token);
        let bytes = URL_SAFE_NO_PAD.decode(&text).unwrap();
        for bit in 0..bytes.len() * 8 {
            let mut altered = bytes.clone();
            altered[bit / 8] ^= 1 << (bit % 8);
            let altered = URL_SAFE_NO_PAD.encode(altered);
            assert!(scope().read(&keys, &altered, 1_010).is_err(), "bit {bit}");
        }
        for bit in 0..text.len() * 8 {
            let mut altered = text.clone().into_bytes();
            altered[bit / 8] ^= 1 << (bit % 8);
            if let Ok(altered) = String::from_utf8(altered) {
                assert!(
                    scope().read(&keys, &altered, 1_010).is_err(),
                    "bit {bit} of text"
                );
            }
        }
    }
}

proptest! {
    #[test]
    fn signed_tokens_read_back(
        issuer: u32, class: u8, second: u32, id: u64, issued_s in 0..u32::MAX - TOKEN_LIFE_S,
        term in proptest::option::of((0..1_000_000_u32, 1..1_000_000_u32)),
    ) {
        let seat = term.map(|(before, limit)| SeatTerm {
            start_s: issued_s.saturating_sub(before),
            max_s: Some(limit.saturating_add(before)),
        });
        let token = Token { issuer, class, second, issued_s, id, seat };
        let keys = keys(&[5]);
        let text = scope().sign(&keys, &token);
        prop_assert_eq!(scope().read(&keys, &text, issued_s), Ok(token));
    }

    #[test]
    fn invented_bytes_are_refused(bytes in proptest::collection::vec(any::<u8>(), 0..96), kind: bool) {
        let mut bytes = bytes;
        if let [first, key, ..] = &mut bytes[..] {
            (*first, *key) = (if kind { TICKET } else { SEAT }, 5);
        }
        let text = URL_SAFE_NO_PAD.encode(bytes);
        prop_assert!(scope().read(&keys(&[5]), &text, 1_000).is_err());
    }

    #[test]
    fn invented_text_is_refused(text in "\\PC{0,130}") {
        prop_assert!(scope().read(&keys(&[5]), &text, 1_000).is_err());
    }
}

#[test]
fn proof_of_a_pass_names_its_code_and_is_no_other_token() {
    let proof = scope().sign_pass(&keys(&[1]), 77);
    assert_eq!(proof.len(), 67);
    assert_eq!(Kind::of(&proof), None);
    assert_eq!(scope().read_pass(&keys(&[2, 1]), &proof), Ok(77));
    let other = Scope::new("ent", "bretagne");
    let foreign = Err(TokenError::ForeignRegion);
    assert_eq!(other.read_pass(&keys(&[1]), &proof), foreign);
    let ticket = scope().sign(&keys(&[1]), &ticket());
    let malformed = Err(TokenError::Malformed);
    assert_eq!(scope().read_pass(&keys(&[1]), &ticket), malformed);
}
