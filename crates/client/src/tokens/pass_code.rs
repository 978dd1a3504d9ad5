//! Codes of passes, short enough to type.

use std::fmt;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};

use super::keys::KeysError;

/// Crockford's Base32: digits and capitals, without letters that look like others.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const CHARS: usize = 12;

/// Code of a pass: 60 random bits, written like `K7QM-2XRT-9DPA`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassCode([u8; CHARS]);

impl PassCode {
    /// Makes a random code.
    ///
    /// # Errors
    /// If the operating system provides no random bytes.
    pub fn random() -> Result<Self, KeysError> {
        let mut bytes = [0; CHARS];
        let filled = SystemRandom::new().fill(&mut bytes);
        filled.map_err(|_| KeysError::NoRandom)?;
        Ok(Self(bytes.map(|byte| ALPHABET[usize::from(byte % 32)])))
    }

    /// Reads a code that a user typed: in capitals or not, with any separators, and with O for 0, and I or L for 1. Returns
    /// `None` if it can't be a code.
    pub fn parse(text: &str) -> Option<Self> {
        let typed = text.chars().filter(|char| char.is_alphanumeric());
        let read = |char: char| {
            let char = match char.to_ascii_uppercase() {
                'O' => '0',
                'I' | 'L' => '1',
                char => char,
            };
            let byte = u8::try_from(char).ok();
            byte.filter(|byte| ALPHABET.contains(byte))
        };
        let code: Vec<u8> = typed.map(read).take(CHARS + 1).collect::<Option<_>>()?;
        code.try_into().ok().map(Self)
    }

    /// The first 8 bytes of the code's SHA-256. The cluster learns only this hash. A code has 60 random bits: with one graphics
    /// card, an attacker who reads the hash needs about two years to find the code.
    pub fn hash(&self) -> u64 {
        let hash = digest(&SHA256, &self.0);
        let first = hash.as_ref().iter().take(8);
        first.fold(0, |number, &byte| number << 8 | u64::from(byte))
    }
}

impl fmt::Display for PassCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, &byte) in self.0.iter().enumerate() {
            if at > 0 && at % 4 == 0 {
                f.write_str("-")?;
            }
            write!(f, "{}", char::from(byte))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_read_however_users_type_it() {
        let code = PassCode::parse("K0QM-2XR1-9DPA").expect("a code");
        assert_eq!(code.to_string(), "K0QM-2XR1-9DPA");
        for typed in ["k0qm2xr19dpa", " KOQM 2XRL — 9dpa ", "koqm.2xri.9dpa"] {
            assert_eq!(PassCode::parse(typed), Some(code.clone()), "{typed}");
        }
        for wrong in [
            "",
            "K0QM-2XR1-9DP",
            "K0QM-2XR1-9DPAA",
            "K0QM-2XR1-9DPU",
            "élève",
        ] {
            assert_eq!(PassCode::parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn random_codes_differ_and_are_read_back() {
        let [one, other] = [(); 2].map(|()| PassCode::random().expect("random bytes"));
        assert_ne!(one.hash(), other.hash());
        assert_eq!(PassCode::parse(&one.to_string()), Some(one));
    }

    /// Other programs that set a pass need the same hash.
    #[test]
    fn hash_is_the_start_of_the_codes_sha_256() {
        let code = PassCode::parse("0000-0000-0000").expect("a code");
        assert_eq!(code.hash(), 0xf7b1_1509_f4d6_75c3);
    }
}
