//! Keys that verify identity tokens.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::Value;

use super::error::IdentityError;
use crate::config::IdentityConfig;

/// Largest key file, in bytes.
pub const MAX_FILE_BYTES: u64 = 256 << 10;
/// Shortest and longest secret, in bytes.
const SECRET_BYTES: (usize, usize) = (32, 4 << 10);

/// A JSON Web Key Set. The gate skips keys that it doesn't understand (RFC 7517, section 5).
#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

/// The part of a token's header that selects the key.
#[derive(Deserialize)]
struct Header {
    alg: Algorithm,
    kid: Option<String>,
    crit: Option<Value>,
}

impl Header {
    fn read(token: &str) -> Option<Self> {
        let json = URL_SAFE_NO_PAD.decode(token.split('.').next()?).ok()?;
        let header: Self = serde_json::from_slice(&json).ok()?;
        // The gate knows no extension, and must refuse critical ones (RFC 7515, section 4.1.11).
        header.crit.is_none().then_some(header)
    }
}

/// Keys that verify identity tokens.
pub enum Keys {
    /// A secret that the gate shares with the portal's login.
    Secret(DecodingKey),
    /// Public keys of the issuer.
    Public(Vec<(Jwk, DecodingKey)>),
}

impl std::fmt::Debug for Keys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Secret(_) => f.write_str("Secret"),
            Self::Public(keys) => f.debug_tuple("Public").field(&keys.len()).finish(),
        }
    }
}

impl Keys {
    /// Reads the file that the settings name.
    ///
    /// # Errors
    /// If the file can't be read or contains no usable key.
    pub fn read(config: &IdentityConfig) -> Result<Self, IdentityError> {
        match (&config.secret, &config.jwks) {
            (Some(path), _) => read_secret(path),
            (None, Some(path)) => read_key_set(path),
            (None, None) => Ok(Self::Public(Vec::new())),
        }
    }

    /// Returns the key that a token names, and the algorithms with which that key signs. Using only these, the gate
    /// never takes a published key for a secret.
    ///
    /// # Errors
    /// If the token has no valid header or no key fits it.
    pub fn find(&self, token: &str) -> Result<(&DecodingKey, Vec<Algorithm>), IdentityError> {
        let header = Header::read(token).ok_or_else(|| Error::from(ErrorKind::InvalidToken))?;
        match self {
            Self::Secret(key) => Ok((key, vec![Algorithm::HS256])),
            Self::Public(keys) => {
                let id = header.kid;
                // Keys of different types may share an id (RFC 7517, section 4.5).
                let fits = |jwk| algorithms(jwk).is_some_and(|all| all.contains(&header.alg));
                let named = keys
                    .iter()
                    .find(|(jwk, _)| jwk.common.key_id == id && fits(jwk));
                let only = || keys.first().filter(|_| id.is_none() && keys.len() == 1);
                let (jwk, key) = named.or_else(only).ok_or(IdentityError::NoKey)?;
                Ok((key, algorithms(jwk).ok_or(IdentityError::NoKey)?))
            }
        }
    }
}

fn read_secret(path: &Path) -> Result<Keys, IdentityError> {
    let (min, max) = SECRET_BYTES;
    let expected = format!("{min} to {max} bytes");
    let refuse = |why: String| refuse("identity.secret", path, why, &expected);
    let text = text_file::read_secret(path, MAX_FILE_BYTES);
    let text = text.map_err(|error| refuse(error.to_string()))?;
    let secret = text.trim();
    if !(min..=max).contains(&secret.len()) {
        return Err(refuse(format!("{} bytes", secret.len())));
    }
    Ok(Keys::Secret(DecodingKey::from_secret(secret.as_bytes())))
}

fn read_key_set(path: &Path) -> Result<Keys, IdentityError> {
    let expected = "a JSON Web Key Set of public keys (RSA, P-256, P-384 or Ed25519)";
    let refuse = |why: String| refuse("identity.jwks", path, why, expected);
    let text = text_file::read(path, MAX_FILE_BYTES).map_err(|error| refuse(error.to_string()))?;
    let set: KeySet = serde_json::from_str(&text).map_err(|error| refuse(error.to_string()))?;
    let usable = set.keys.into_iter().filter_map(|jwk| {
        let jwk = serde_json::from_value(jwk).ok().filter(is_for_signatures)?;
        algorithms(&jwk)?;
        let key = DecodingKey::from_jwk(&jwk).ok()?;
        Some((jwk, key))
    });
    let usable: Vec<_> = usable.collect();
    if usable.is_empty() {
        return Err(refuse("no usable key".into()));
    }
    Ok(Keys::Public(usable))
}

fn is_for_signatures(jwk: &Jwk) -> bool {
    let signs = |does: &_| matches!(does, KeyOperations::Verify | KeyOperations::Sign);
    let operations = jwk.common.key_operations.as_ref();
    jwk.common.public_key_use != Some(PublicKeyUse::Encryption)
        && operations.is_none_or(|all| all.iter().any(signs))
}

/// Returns the algorithms with which a public key can sign; `None` if the gate doesn't support the key.
fn algorithms(jwk: &Jwk) -> Option<Vec<Algorithm>> {
    use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
    let possible = match &jwk.algorithm {
        AlgorithmParameters::RSA(_) => vec![RS256, RS384, RS512, PS256, PS384, PS512],
        AlgorithmParameters::EllipticCurve(curve) => match curve.curve {
            EllipticCurve::P256 => vec![ES256],
            EllipticCurve::P384 => vec![ES384],
            _ => return None,
        },
        AlgorithmParameters::OctetKeyPair(_) => vec![EdDSA],
        // A published secret is no secret.
        AlgorithmParameters::OctetKey(_) => return None,
    };
    let Some(named) = jwk.common.key_algorithm else {
        return Some(possible);
    };
    let named: Algorithm = named.to_string().parse().ok()?;
    possible.contains(&named).then(|| vec![named])
}

fn refuse(field: &'static str, path: &Path, why: String, expected: &str) -> IdentityError {
    IdentityError::File {
        field,
        path: path.display().to_string(),
        why,
        expected: expected.to_owned(),
    }
}
