//! The certificates that the cluster has revoked. They only accumulate, so no older list, backup or
//! command makes a leaked key valid again.

use std::sync::Arc;

use crate::codec;
use crate::messages::refusal::Refusal;
use crate::messages::revocations::CertificateSet;

/// The revoked certificates. Cheap to clone, so that a node reads them without the state's lock.
#[derive(Debug, Clone, Default)]
pub struct Revocations {
    certificates: Arc<CertificateSet>,
    checksum: u32,
}

impl Revocations {
    /// Returns the certificates.
    pub fn certificates(&self) -> &CertificateSet {
        &self.certificates
    }

    /// Returns a number by which a reader notices new revocations. It is 0 if there are none.
    pub fn checksum(&self) -> u32 {
        self.checksum
    }

    /// Returns these revocations and further ones.
    pub(crate) fn with(&self, further: &CertificateSet) -> Result<Self, Refusal> {
        if further.is_empty() {
            return Ok(self.clone());
        }
        let mut certificates = self.certificates().clone();
        certificates.extend(further.iter());
        certificates.check()?;
        Ok(Self {
            checksum: codec::checksum(&certificates).max(1),
            certificates: Arc::new(certificates),
        })
    }
}
