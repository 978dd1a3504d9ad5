//! Revoked certificates. The state machine keeps them for nodes and gates, and parses none.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_ISSUER_BYTES, MAX_ISSUERS, MAX_REVOKED, MAX_SERIAL_BYTES};
use crate::messages::check::invalid;
use crate::messages::refusal::Refusal;
use crate::messages::settings::access::check_caller;

/// Identifies a certificate, as a revocation list does (RFC 5280).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateId {
    /// The name of its authority, in DER.
    pub issuer: Vec<u8>,
    /// Its serial number, in DER.
    pub serial: Vec<u8>,
}

/// A set of certificates: serial numbers by the name of their authority.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSet(BTreeMap<Vec<u8>, BTreeSet<Vec<u8>>>);

/// Revokes certificates for good. A retry adds nothing, so it needs no request id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revoke {
    /// The name in the certificates, for the audit trail. `None` for those of a node's list.
    pub name: Option<String>,
    /// The certificates. Some may be revoked already.
    pub certificates: CertificateSet,
}

impl CertificateSet {
    /// Returns the number of certificates.
    pub fn len(&self) -> usize {
        self.0.values().map(BTreeSet::len).sum()
    }

    /// Whether the set has no certificate.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the set has this certificate.
    pub fn contains(&self, id: &CertificateId) -> bool {
        self.has(&id.issuer, &id.serial)
    }

    /// Adds a certificate.
    pub fn insert(&mut self, id: CertificateId) {
        self.0.entry(id.issuer).or_default().insert(id.serial);
    }

    /// Returns the certificates, in the same order on every node.
    pub fn iter(&self) -> impl Iterator<Item = CertificateId> {
        self.by_issuer().flat_map(|(issuer, serials)| {
            serials.iter().map(|serial| CertificateId {
                issuer: issuer.to_vec(),
                serial: serial.clone(),
            })
        })
    }

    /// Returns the name of each authority, with its serial numbers.
    pub fn by_issuer(&self) -> impl Iterator<Item = (&[u8], &BTreeSet<Vec<u8>>)> {
        self.0.iter().map(|(issuer, serials)| (&**issuer, serials))
    }

    /// Returns the certificates that `other` lacks.
    pub fn without(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for (issuer, serials) in self.by_issuer() {
            let lacking = serials.iter().filter(|it| !other.has(issuer, it));
            let lacking = BTreeSet::from_iter(lacking.cloned());
            if !lacking.is_empty() {
                rest.0.insert(issuer.to_vec(), lacking);
            }
        }
        rest
    }

    /// Checks that a cluster could keep this set.
    ///
    /// # Errors
    /// If it has too many certificates or authorities, or a name or number is empty or too long.
    pub fn check(&self) -> Result<(), Refusal> {
        let counts = [
            ("revoked certificates", self.len(), MAX_REVOKED),
            ("authorities of revocations", self.0.len(), MAX_ISSUERS),
        ];
        for (what, count, most) in counts {
            if count > most {
                return Err(Refusal::TooMany {
                    what: what.into(),
                    most: most as u64,
                });
            }
        }
        for (issuer, serials) in self.by_issuer() {
            check_length("certificates.issuer", issuer, MAX_ISSUER_BYTES)?;
            if serials.is_empty() {
                return Err(invalid("certificates.serials", "none", "at least one"));
            }
            for serial in serials {
                check_length("certificates.serials", serial, MAX_SERIAL_BYTES)?;
            }
        }
        Ok(())
    }

    fn has(&self, issuer: &[u8], serial: &[u8]) -> bool {
        self.0.get(issuer).is_some_and(|it| it.contains(serial))
    }
}

impl Extend<CertificateId> for CertificateSet {
    fn extend<I: IntoIterator<Item = CertificateId>>(&mut self, ids: I) {
        for id in ids {
            self.insert(id);
        }
    }
}

impl FromIterator<CertificateId> for CertificateSet {
    fn from_iter<I: IntoIterator<Item = CertificateId>>(ids: I) -> Self {
        let mut set = Self::default();
        set.extend(ids);
        set
    }
}

impl Revoke {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if let Some(name) = &self.name {
            check_caller("name", name)?;
        }
        self.certificates.check()
    }
}

fn check_length(field: &str, bytes: &[u8], most: usize) -> Result<(), Refusal> {
    if (1..=most).contains(&bytes.len()) {
        return Ok(());
    }
    let given = format!("{} bytes", bytes.len());
    Err(invalid(field, given, format!("1 to {most} bytes")))
}
