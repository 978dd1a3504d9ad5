//! Converts sets of certificates.

use quota::{CertificateId, CertificateSet};

use crate::v1;

impl From<&CertificateSet> for v1::CertificateSet {
    fn from(set: &CertificateSet) -> Self {
        let issuers = set
            .by_issuer()
            .map(|(issuer, serials)| v1::IssuedCertificates {
                issuer: issuer.to_vec().into(),
                serials: serials.iter().cloned().map(Into::into).collect(),
            });
        Self {
            issuers: issuers.collect(),
        }
    }
}

impl From<&v1::CertificateSet> for CertificateSet {
    fn from(set: &v1::CertificateSet) -> Self {
        let ids = set.issuers.iter().flat_map(|it| {
            it.serials.iter().map(|serial| CertificateId {
                issuer: it.issuer.to_vec(),
                serial: serial.to_vec(),
            })
        });
        ids.collect()
    }
}
