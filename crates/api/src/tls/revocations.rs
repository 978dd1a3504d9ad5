//! The certificates that a process knows to be revoked, from its list and from the cluster.
//!
//! They only accumulate: a list that is deleted, or replaced by an older one, lets no key back in.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use prost::Message as _;
use quota::{CertificateId, CertificateSet};
use text_file::Readers;
use text_file::errands::Errands;
use tokio_rustls::rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use webpki::{BorrowedCertRevocationList, CertRevocationList, EndEntityCert};

use crate::tls::files::TlsError;
use crate::v1;

/// Most certificates of a list that goes into the log. The list of a public authority can have
/// millions, and would leave no room for the cluster's own revocations.
const MAX_SHARED_LIST: usize = 20_000;

/// The revoked certificates. Cheap to clone; clones share them.
#[derive(Clone, Default)]
pub struct Revoked(Arc<Shared>, Errands);

#[derive(Default)]
struct Shared {
    known: RwLock<Known>,
    changes: AtomicU64,
    /// Keeps [`Known::shared`] over a restart.
    file: OnceLock<PathBuf>,
    /// Why the last write of that file has failed.
    failure: Mutex<Option<String>>,
}

#[derive(Default)]
struct Known {
    /// Revocations that are in the cluster's log, or belong there.
    shared: CertificateSet,
    /// Revocations from lists that don't fit into the log.
    local: CertificateSet,
}

impl std::fmt::Debug for Revoked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Revoked").finish_non_exhaustive()
    }
}

impl Revoked {
    /// Whether a certificate is revoked.
    pub fn contains(&self, id: &CertificateId) -> bool {
        let known = self.read();
        known.shared.contains(id) || known.local.contains(id)
    }

    /// Returns a number that rises with each new revocation.
    pub fn changes(&self) -> u64 {
        self.0.changes.load(Ordering::Acquire)
    }

    /// Adds revocations of the cluster.
    pub fn learn(&self, certificates: &CertificateSet) {
        if self.add(certificates, |known| &mut known.shared) {
            self.save();
        }
    }

    /// Returns the revocations that belong in the cluster's log, and are not among `logged`.
    pub fn missing_from(&self, logged: &CertificateSet) -> CertificateSet {
        self.read().shared.without(logged)
    }

    /// Returns how many certificates of each authority are revoked.
    pub fn count(&self) -> v1::Revocations {
        let known = self.read();
        let only_local = known.local.without(&known.shared);
        let mut all = v1::Revocations::default();
        for (issuer, serials) in known.shared.by_issuer().chain(only_local.by_issuer()) {
            *all.by_issuer.entry(hex(issuer)).or_default() += serials.len() as u64;
        }
        all
    }

    /// Adds the revocations that an earlier run has saved in a file, and saves new ones there.
    /// Otherwise a process that restarts would trust a revoked node until it has heard a true one.
    ///
    /// # Errors
    /// If the file exists, and can't be read.
    pub fn keep_in(&self, file: PathBuf) -> Result<(), TlsError> {
        let saved = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => read,
        };
        let saved = saved.and_then(|it| Ok(v1::CertificateSet::decode(&*it)?));
        let saved = CertificateSet::from(&saved.map_err(|error| TlsError {
            field: "saved revocations",
            path: file.clone(),
            why: error.to_string(),
            expected: "the file as Préau wrote it; to learn them from the cluster again, delete it",
        })?);
        self.learn(&saved);
        let _ = self.0.file.set(file);
        if !self.missing_from(&saved).is_empty() {
            self.save();
        }
        Ok(())
    }

    /// Says why a restart would forget revocations.
    pub fn problem(&self) -> Option<String> {
        let failure = self.0.failure.lock();
        failure.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Adds the certificates of a revocation list.
    pub(super) fn obey(&self, list: &CertificateSet) {
        if list.len() <= MAX_SHARED_LIST && list.check().is_ok() {
            self.learn(list);
        } else {
            self.add(list, |known| &mut known.local);
        }
    }

    /// Returns whether any certificate is new.
    fn add(
        &self,
        certificates: &CertificateSet,
        to: fn(&mut Known) -> &mut CertificateSet,
    ) -> bool {
        let mut known = self.write();
        let set = to(&mut known);
        let new = certificates.without(set);
        if new.is_empty() {
            return false;
        }
        set.extend(new.iter());
        self.0.changes.fetch_add(1, Ordering::Release);
        true
    }

    /// Writes in the background, because a hung disk must hold up no call.
    fn save(&self) {
        let Some(file) = self.0.file.get().cloned() else {
            return;
        };
        let this = self.clone();
        self.1.submit(move || {
            let message = v1::CertificateSet::from(&this.read().shared);
            let saved = text_file::replace(&file, &message.encode_to_vec(), Readers::Owner);
            let failure = saved.err().map(|error| {
                format!(
                    "can't save the revoked certificates in {}: {error}; make it writable, and \
                     restart while the cluster is in reach",
                    file.display()
                )
            });
            *this
                .0
                .failure
                .lock()
                .unwrap_or_else(PoisonError::into_inner) = failure;
        });
    }

    fn read(&self) -> RwLockReadGuard<'_, Known> {
        self.0.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Known> {
        self.0.known.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl v1::Revocations {
    /// Returns how many of these revocations `other` lacks, at least.
    pub fn beyond(&self, other: &Self) -> u64 {
        let known = |issuer| other.by_issuer.get(issuer).copied().unwrap_or(0);
        let each = self.by_issuer.iter();
        each.map(|(issuer, own)| own.saturating_sub(known(issuer)))
            .sum()
    }
}

/// Returns the authority and the serial number of a certificate. `None` if it is malformed.
pub fn id_of(certificate: &CertificateDer<'_>) -> Option<CertificateId> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    Some(CertificateId {
        issuer: certificate.issuer().to_vec(),
        serial: certificate.serial().to_vec(),
    })
}

/// Returns the certificates of a revocation list.
pub(super) fn entries(
    list: &CertificateRevocationListDer<'_>,
) -> Result<CertificateSet, webpki::Error> {
    let issuer = CertRevocationList::from(BorrowedCertRevocationList::from_der(list)?);
    let mut certificates = CertificateSet::default();
    for entry in &BorrowedCertRevocationList::from_der(list)? {
        certificates.insert(CertificateId {
            issuer: issuer.issuer().to_vec(),
            serial: entry?.serial_number.to_vec(),
        });
    }
    Ok(certificates)
}

pub(super) fn hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|it| format!("{it:02x}"))).concat()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn id(serial: usize) -> CertificateId {
        CertificateId {
            issuer: b"authority".to_vec(),
            serial: serial.to_be_bytes().to_vec(),
        }
    }

    #[test]
    fn long_list_applies_and_stays_out_of_the_log() {
        let revoked = Revoked::default();
        revoked.obey(&(0..=MAX_SHARED_LIST).map(id).collect());
        revoked.obey(&(0..2).map(id).collect());
        assert!(revoked.contains(&id(MAX_SHARED_LIST)));
        assert_eq!(revoked.missing_from(&CertificateSet::default()).len(), 2);
        let counted = revoked.count().beyond(&v1::Revocations::default());
        assert_eq!(counted, MAX_SHARED_LIST as u64 + 1);
    }

    #[test]
    fn next_run_knows_what_this_one_has_learnt() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("revoked");
        let first = Revoked::default();
        first.keep_in(file.clone()).unwrap();
        first.learn(&[id(1)].into_iter().collect());
        first.1.wait(Duration::from_secs(60));
        assert_eq!(first.problem(), None);

        let next = Revoked::default();
        next.keep_in(file).unwrap();
        assert!(next.contains(&id(1)) && !next.contains(&id(2)));
    }

    #[test]
    fn damaged_file_is_refused_and_a_failed_write_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("revoked");
        std::fs::write(&file, "\u{7f}damaged").unwrap();
        let refusal = Revoked::default().keep_in(file).unwrap_err();
        assert!(refusal.to_string().ends_with("delete it"), "{refusal}");

        let revoked = Revoked::default();
        revoked.keep_in(dir.path().join("gone/revoked")).unwrap();
        revoked.learn(&[id(1)].into_iter().collect());
        revoked.1.wait(Duration::from_secs(60));
        assert!(revoked.problem().unwrap().contains("gone/revoked"));
    }
}
