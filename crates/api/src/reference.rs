//! The short name of a place or session, which its user can read out on the telephone.

use std::fmt;
use std::str::FromStr;

/// Crockford's base 32, which lacks the letters that look like digits.
const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const LENGTH: u32 = 8;

/// 40 bits of a hash of a token's id. It opens nothing: only a signed token does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reference(pub u64);

impl Reference {
    /// Returns the reference of the token with an id. Gates of all releases must agree on it.
    pub fn of(id: u64) -> Self {
        Self((id ^ id >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - 5 * LENGTH))
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        for at in (0..LENGTH).rev() {
            let digit = char::from(DIGITS[(self.0 >> (5 * at) & 31) as usize]);
            write!(to, "{digit}{}", if at == LENGTH / 2 { "-" } else { "" })?;
        }
        Ok(())
    }
}

impl FromStr for Reference {
    type Err = &'static str;

    /// Ignores case, dashes and spaces, and reads O as 0, and I and L as 1.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected the 8 letters and digits on the page, such as K7QM-3XZP";
        let is_gap = |it: char| it.is_whitespace() || "-‐‑–".contains(it);
        let (mut number, mut length) = (0_u64, 0);
        for letter in text.chars().filter(|&it| !is_gap(it)) {
            let letter = match letter.to_ascii_uppercase() {
                'O' => '0',
                'I' | 'L' => '1',
                letter => letter,
            };
            let digit = DIGITS.iter().position(|&it| char::from(it) == letter);
            (number, length) = (number << 5 | digit.ok_or(EXPECTED)? as u64, length + 1);
        }
        (length == u64::from(LENGTH))
            .then_some(Self(number))
            .ok_or(EXPECTED)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn reference_is_read_as_people_type_it() {
        assert_eq!(Reference::of(1).to_string(), "KRVQ-KEBZ");
        let plain = "10QM-3XZP".parse::<Reference>().unwrap();
        for typed in ["loqm3xzp", " IOQM 3XZP\n", "10qm\u{a0}–\u{a0}3xzp"] {
            assert_eq!(typed.parse(), Ok(plain));
        }
        for wrong in ["", "10QM-3XZ", "10QM-3XZPP", "10QM-3XZU", "10QM-3XZé"] {
            assert!(wrong.parse::<Reference>().is_err(), "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn every_reference_is_read_back_and_no_text_panics(id: u64, text: String) {
            prop_assert_eq!(Reference::of(id).to_string().parse(), Ok(Reference::of(id)));
            let _ = text.parse::<Reference>();
        }
    }
}
