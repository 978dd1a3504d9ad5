//! The TLS configuration of a process. It follows its files: a new certificate, authority or revocation list applies to
//! the next connection.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quota::CertificateId;
use text_file::errands::Errands;
use tokio_rustls::rustls::client::danger::ServerCertVerifier;
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier};
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, ServerName, UnixTime,
};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{
    NoServerSessionStorage, VerifierBuilderError, WebPkiClientVerifier,
};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{
    CertRevocationListError, ClientConfig, Error, RootCertStore, ServerConfig,
};
use webpki::{EndEntityCert, KeyUsage};

use crate::tls::check::{EXPIRED, NOT_VALID_YET, Usage, fault};
use crate::tls::files::{self, Files, Stamp, TlsError};
use crate::tls::names::Names;
use crate::tls::revocations::{self, Revoked, id_of};
use crate::tls::verifier::Verifier;

/// How often to look for changed files.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A process that was idle must see new files at its next connection. A hung disk costs this once.
const LOOK_WITHIN: Duration = Duration::from_millis(250);
/// Both sides speak HTTP/2, and nothing else.
const ALPN: &[u8] = b"h2";

/// The certificates that the other side has shown, its own first.
pub type Chain = Arc<[CertificateDer<'static>]>;

/// The certificate of this process, and the authorities that it trusts. Cheap to clone; clones share them.
#[derive(Clone)]
pub struct Credentials(Arc<Shared>, Errands);

struct Shared {
    files: Files,
    /// The names by which others call this process, if it is a server.
    server_names: Vec<ServerName<'static>>,
    revoked: Revoked,
    current: Mutex<Current>,
}

struct Current {
    loaded: Loaded,
    stamp: Stamp,
    looked_at: Instant,
    /// How many times the files were reloaded.
    reloads: u64,
    /// Why the files on disk are not in use.
    refusal: Option<TlsError>,
}

struct Loaded {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    callers: Arc<dyn ClientCertVerifier>,
    servers: Arc<dyn ServerCertVerifier>,
    own: Chain,
    revoked: Revoked,
    expires: Option<SystemTime>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Credentials").field(&self.0.files).finish()
    }
}

impl Credentials {
    /// Loads the files.
    ///
    /// # Errors
    /// If a file can't be used, or the certificate has expired.
    pub fn load(files: Files) -> Result<Self, TlsError> {
        Self::load_server(files, Vec::new())
    }

    /// Loads the files of a server. A reload can't lose one of the names by which others call it.
    ///
    /// # Errors
    /// Those of [`Credentials::load`].
    pub fn load_server(
        files: Files,
        server_names: Vec<ServerName<'static>>,
    ) -> Result<Self, TlsError> {
        let stamp = files.stamp();
        let revoked = Revoked::default();
        let loaded = Loaded::read(&files, &revoked)?;
        Ok(Self(
            Arc::new(Shared {
                files,
                server_names,
                revoked,
                current: Mutex::new(Current {
                    loaded,
                    stamp,
                    looked_at: Instant::now(),
                    reloads: 0,
                    refusal: None,
                }),
            }),
            Errands::default(),
        ))
    }

    /// Returns the configuration for a connection to another process.
    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.current().loaded.client)
    }

    /// Returns the configuration for a connection from another process.
    pub fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().loaded.server)
    }

    /// Returns a number that changes when the files were reloaded.
    pub fn reloads(&self) -> u64 {
        self.current().reloads
    }

    /// Returns the certificates that this process knows to be revoked.
    pub fn revoked(&self) -> &Revoked {
        &self.0.revoked
    }

    /// Returns the id of the certificate that this process shows.
    pub fn own_id(&self) -> Option<CertificateId> {
        self.current().loaded.own_id()
    }

    /// Whether a caller that has shown these certificates would still be accepted.
    pub fn accepts(&self, chain: &Chain) -> bool {
        let callers = Arc::clone(&self.current().loaded.callers);
        let [own, issuers @ ..] = &**chain else {
            return false;
        };
        let now = UnixTime::now();
        callers.verify_client_cert(own, issuers, now).is_ok()
    }

    /// Checks the certificate of a server: others must accept it for each of these names.
    ///
    /// # Errors
    /// If the authorities did not sign it, it lacks a name, or it is not for servers.
    pub fn check_server(&self, names: &[ServerName<'_>]) -> Result<(), TlsError> {
        let current = self.current();
        for name in names {
            let checked = current.loaded.verify(Some(name));
            checked.map_err(|error| TlsError {
                field: "tls.cert",
                path: self.0.files.cert.clone(),
                why: error.to_string(),
                expected: "a server's certificate for this node, signed by an authority in tls.ca",
            })?;
        }
        Ok(())
    }

    /// Says why the files on disk are not in use, or why nodes would refuse this process's calls.
    pub fn problem(&self) -> Option<String> {
        let current = self.current();
        let kept = |why| format!("the old certificates stay in use, because of {why}");
        let own = || Some(unfit(&self.0.files, current.loaded.own_fault()?).to_string());
        current.refusal.as_ref().map(kept).or_else(own)
    }

    /// When the first one expires of this process's certificate, its issuers and the authorities.
    pub(crate) fn expires(&self) -> Option<SystemTime> {
        self.current().loaded.expires
    }

    /// Returns the current configuration. Reloads the files if they have changed. If the new files can't be used, the
    /// old configuration stays.
    fn current(&self) -> MutexGuard<'_, Current> {
        let mut current = self.0.lock();
        if current.looked_at.elapsed() < LOOK_EVERY {
            return current;
        }
        current.looked_at = Instant::now();
        drop(current);
        let shared = Arc::clone(&self.0);
        self.1.submit(move || shared.reload());
        self.1.wait(LOOK_WITHIN);
        self.0.lock()
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Current> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Holds no lock while it reads.
    fn reload(&self) {
        let stamp = self.files.stamp();
        let is_early = self.lock().refusal.iter().any(|it| it.why == NOT_VALID_YET);
        // Others may well accept the new files, and surely refuse an expired certificate.
        let has_expired = self.lock().loaded.has_expired();
        let is_due = is_early || has_expired && self.lock().refusal.is_some();
        if stamp == self.lock().stamp && !is_due {
            return;
        }
        let read = Loaded::read(&self.files, &self.revoked);
        let mut current = self.lock();
        let read = read.and_then(
            |new| match new.worse_than(&current.loaded, &self.server_names) {
                Some(why) if !has_expired => Err(unfit(&self.files, why)),
                _ => Ok(new),
            },
        );
        match read {
            Ok(loaded) => {
                (current.loaded, current.refusal) = (loaded, None);
                current.reloads += 1;
                tracing::info!(cert = %self.files.cert.display(), "reloaded the certificates");
            }
            Err(error) if current.refusal.as_ref() == Some(&error) => {}
            // Someone may have replaced only some of the files yet. The next change is read again.
            Err(error) => {
                tracing::warn!(%error, "the new certificates can't be used; keeping the old ones");
                current.refusal = Some(error);
            }
        }
        current.stamp = stamp;
    }
}

fn unfit(files: &Files, why: String) -> TlsError {
    let expected = "a valid certificate for clientAuth, with this process's names, from an \
                    authority in tls.ca";
    TlsError {
        field: "tls.cert",
        path: files.cert.clone(),
        why,
        expected,
    }
}

impl Loaded {
    /// Verifies the own certificate as that of a server with this name, or else of a caller.
    fn verify(&self, name: Option<&ServerName<'_>>) -> Result<(), Error> {
        let (own, issuers) = self
            .own
            .split_first()
            .ok_or(Error::NoCertificatesPresented)?;
        let now = UnixTime::now();
        match name {
            Some(name) => self
                .servers
                .verify_server_cert(own, issuers, name, &[], now)
                .map(drop),
            None => self.callers.verify_client_cert(own, issuers, now).map(drop),
        }
    }

    fn has_expired(&self) -> bool {
        self.own_fault().is_some_and(|it| it == EXPIRED)
    }

    fn names(&self) -> Names {
        self.own.first().map(Names::of).unwrap_or_default()
    }

    fn own_id(&self) -> Option<CertificateId> {
        self.own.first().and_then(id_of)
    }

    fn own_fault(&self) -> Option<String> {
        let nameless = self
            .names()
            .iter()
            .next()
            .is_none()
            .then_some("it has no DNS name or URI among its alternative names");
        let revoked = self.revoked.contains(&self.own_id()?);
        fault(self.own.first()?, Usage::Client)
            .or(nameless)
            .or(revoked.then_some("it is revoked"))
            .map(str::to_owned)
    }

    /// Returns the first check that these files fail, and the old ones pass.
    fn worse_than(&self, old: &Self, server_names: &[ServerName<'_>]) -> Option<String> {
        let mut ends = server_names.iter().map(Some).chain([None]);
        let refused = ends.find_map(|name| {
            let error = old.verify(name).ok().and(self.verify(name).err())?;
            let role = name.map_or("a caller".into(), ServerName::to_str);
            Some(format!("as {role}: {error}"))
        });
        let (before, names) = (old.names(), self.names());
        let is_renamed = before.iter().all(|name| names.find(name).is_none());
        let lost = before.iter().next().filter(|_| is_renamed);
        let lost =
            lost.map(|name| format!("it lacks the name {name:?}; a new one needs a restart"));
        self.own_fault()
            .filter(|_| old.own_fault().is_none())
            .or(refused)
            .or(lost)
    }

    /// Adds the revocation list to `revoked`, even if the files are not used afterwards.
    fn read(files: &Files, revoked: &Revoked) -> Result<Self, TlsError> {
        let refuse = |field, path: &std::path::Path, why: String, expected| TlsError {
            field,
            path: path.into(),
            why,
            expected,
        };
        let provider = Arc::new(default_provider());
        let mut roots = RootCertStore::empty();
        let authorities = files::certificates("tls.ca", &files.ca)?;
        for authority in &authorities {
            roots.add(authority.clone()).map_err(|error| {
                let expected = "certificates of authorities in PEM";
                refuse("tls.ca", &files.ca, error.to_string(), expected)
            })?;
        }
        let roots = Arc::new(roots);
        let own = files::certificates("tls.cert", &files.cert)?;
        obey_lists(files, &roots, &own, revoked)?;
        let bad_authorities = |error: VerifierBuilderError| {
            let expected = "certificates of authorities in PEM";
            refuse("tls.ca", &files.ca, error.to_string(), expected)
        };
        let callers = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let callers = Arc::new(Verifier::<dyn ClientCertVerifier> {
            chain: callers.build().map_err(bad_authorities)?,
            revoked: revoked.clone(),
        });
        let servers = WebPkiServerVerifier::builder_with_provider(roots, provider.clone());
        let servers = Arc::new(Verifier::<dyn ServerCertVerifier> {
            chain: servers.build().map_err(bad_authorities)?,
            revoked: revoked.clone(),
        });

        let key = files::private_key("tls.key", &files.key)?;
        if let Some(expired) = own.first().and_then(expires)
            && expired <= SystemTime::now()
        {
            let why = "it has expired".into();
            let expected = "a valid certificate; make a new one";
            return Err(refuse("tls.cert", &files.cert, why, expected));
        }
        let bad_key = |error: Error| {
            let expected = "the key of the certificate in tls.cert";
            refuse("tls.key", &files.key, error.to_string(), expected)
        };
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(bad_key)?
            .with_client_cert_verifier(callers.clone())
            .with_single_cert(own.clone(), key.clone_key())
            .map_err(bad_key)?;
        server.alpn_protocols = vec![ALPN.to_vec()];
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(bad_key)?
            .dangerous()
            .with_custom_certificate_verifier(servers.clone())
            .with_client_auth_cert(own.clone(), key)
            .map_err(bad_key)?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        client.resumption = Resumption::disabled();
        Ok(Self {
            server: Arc::new(server),
            client: Arc::new(client),
            callers,
            servers,
            expires: own.iter().chain(&authorities).filter_map(expires).min(),
            own: own.into(),
            revoked: revoked.clone(),
        })
    }
}

/// Adds the certificates in the file of revocation lists to `revoked`.
fn obey_lists(
    files: &Files,
    roots: &Arc<RootCertStore>,
    own: &[CertificateDer<'_>],
    revoked: &Revoked,
) -> Result<(), TlsError> {
    let path = files.list();
    if files.crl.is_none() && path.symlink_metadata().is_err() {
        return Ok(());
    }
    let refuse = |why: String| TlsError {
        field: "tls.crl",
        path: path.clone(),
        why,
        expected: "revocation lists (CRL) of the authorities in tls.ca",
    };
    for list in files::revocation_lists(&path)? {
        let entries = revocations::entries(&list).map_err(|error| refuse(error.to_string()))?;
        if !is_foreign(list, roots, own) {
            revoked.obey(&entries);
        } else if files.crl.is_some() {
            let why = "a list has the name of this process's authority, but not its signature";
            return Err(refuse(why.into()));
        }
    }
    Ok(())
}

/// Whether a list has the name of this process's authority, but not its signature. Such a list is
/// forged, or comes from an earlier authority of that name. The `own` chain is needed because webpki
/// checks a list's signature only along with a certificate.
fn is_foreign(
    list: CertificateRevocationListDer<'static>,
    roots: &Arc<RootCertStore>,
    own: &[CertificateDer<'_>],
) -> bool {
    let provider = Arc::new(default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider)
        .with_crls([list])
        .only_check_end_entity_revocation()
        .allow_unknown_revocation_status()
        .build();
    let (Ok(verifier), [own, issuers @ ..]) = (verifier, own) else {
        return false;
    };
    let forged = Error::InvalidCertRevocationList(CertRevocationListError::BadSignature);
    let verified = verifier.verify_client_cert(own, issuers, UnixTime::now());
    verified.err() == Some(forged)
}

/// When a certificate expires. `None` if it never does, or is malformed.
pub fn expires(certificate: &CertificateDer<'static>) -> Option<SystemTime> {
    /// The end of the year 9999, when certificates without an end date expire.
    const NEVER: u64 = 253_402_300_799;
    // webpki has no other way to read the date: it tells the date to those who check the certificate too late.
    let late = UnixTime::since_unix_epoch(Duration::from_secs(NEVER));
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    let usage = KeyUsage::client_auth();
    let checked = certificate.verify_for_usage(&[], &[], &[], late, usage, None, None);
    match checked.err()? {
        webpki::Error::CertExpired { not_after, .. } => {
            Some(UNIX_EPOCH + Duration::from_secs(not_after.as_secs()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tempfile::TempDir;

    use super::*;
    use crate::tls::authority::{Authority, Issued, Subject};

    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    fn write(dir: &Path, name: &str, text: &str) {
        std::fs::write(dir.join(name), text).expect("a writable directory");
    }

    fn write_all(dir: &Path, authority: &Authority, issued: &Issued) -> Files {
        let files = Files::in_dir(dir, "own");
        write(dir, "ca.pem", authority.certificate_pem());
        issued.write(&files).expect("a writable directory");
        files
    }

    fn issue(authority: &Authority, name: &str, days: u32) -> Issued {
        let subject = Subject::caller(vec![name.into()], days);
        authority.issue(&subject).expect("a valid name")
    }

    fn setting(days: u32) -> (TempDir, Authority, Files) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let authority = Authority::new(10).expect("random numbers");
        let files = write_all(dir.path(), &authority, &issue(&authority, "gate", days));
        (dir, authority, files)
    }

    #[test]
    fn expiry_is_read_and_an_expired_certificate_is_refused() {
        let (_dir, _, files) = setting(5);
        let credentials = Credentials::load(files).expect("valid files");
        let expires = credentials.expires().expect("a date");
        let left = expires.duration_since(SystemTime::now());
        let left = left.expect("a date ahead");
        assert!(4 * DAY < left && left <= 5 * DAY, "{left:?}");

        let (_dir, _, files) = setting(0);
        let error = Credentials::load(files).expect_err("expired").to_string();
        assert!(error.contains("own.pem: it has expired"), "{error}");
    }

    #[test]
    fn expiry_is_that_of_the_authority_if_it_comes_first() {
        let (_dir, _, files) = setting(400);
        let credentials = Credentials::load(files).expect("valid files");
        assert!(credentials.expires() <= Some(SystemTime::now() + 10 * DAY));
        assert!(credentials.expires() > Some(SystemTime::now() + 9 * DAY));
    }

    #[test]
    fn errors_name_the_setting_and_its_file() {
        let (dir, authority, files) = setting(5);
        let other = issue(&authority, "other", 5);
        write(dir.path(), "own.key", &other.key_pem);
        let error = Credentials::load(files.clone()).expect_err("another key");
        assert_eq!(error.field, "tls.key");
        write(dir.path(), "own.key", "nothing");
        let error = Credentials::load(files.clone()).expect_err("no key");
        assert!(error.to_string().contains("own.key: none in it"), "{error}");
        write(dir.path(), "ca.pem", "");
        let error = Credentials::load(files).expect_err("no authority");
        assert_eq!(error.field, "tls.ca");
    }

    #[cfg(unix)]
    #[test]
    fn key_that_every_user_can_read_is_refused() {
        use std::os::unix::fs::PermissionsExt as _;
        let (_dir, _, files) = setting(5);
        let open = std::fs::Permissions::from_mode(0o644);
        std::fs::set_permissions(&files.key, open).expect("our own file");
        let error = Credentials::load(files).expect_err("a public key file");
        assert!(error.why.contains("mode 644"), "{error}");
    }

    #[test]
    fn changed_files_apply_without_a_restart() {
        let (dir, authority, files) = setting(5);
        let credentials = Credentials::load(files).expect("valid files");
        let later = || {
            let mut current = credentials.0.current.lock().expect("no panic");
            current.looked_at -= 2 * LOOK_EVERY;
        };
        let chain: Chain = [issue(&authority, "gate", 5).certificate].into();
        assert!(credentials.accepts(&chain));

        // A certificate without its key changes nothing yet.
        let next = Authority::new(10).expect("random numbers");
        let issued = issue(&next, "gate", 9);
        write(dir.path(), "own.pem", &issued.certificate_pem);
        later();
        assert_eq!(credentials.reloads(), 0);
        write_all(dir.path(), &next, &issued);
        later();
        assert_eq!(credentials.reloads(), 1);
        assert!(!credentials.accepts(&chain), "its authority is gone");
        assert!(credentials.accepts(&[issued.certificate].into()));
    }

    #[test]
    fn revoked_certificate_is_refused() {
        let (dir, authority, mut files) = setting(5);
        let [leaked, other] = ["leaked", "other"].map(|name| issue(&authority, name, 5));
        let list = authority.revocation_list(std::slice::from_ref(&leaked.certificate));
        write(dir.path(), "crl.pem", &list.expect("a valid list"));
        files.crl = Some(dir.path().join("crl.pem"));
        let credentials = Credentials::load(files).expect("valid files");
        assert!(!credentials.accepts(&[leaked.certificate].into()));
        assert!(credentials.accepts(&[other.certificate].into()));
    }

    #[test]
    fn list_beside_the_authority_applies_and_outlasts_its_file() {
        let (dir, authority, files) = setting(5);
        let leaked = [issue(&authority, "leaked", 5).certificate];
        let credentials = Credentials::load(files).unwrap();
        let accepts = || {
            crate::tls::reload();
            credentials.0.reload();
            assert_eq!(credentials.problem(), None);
            credentials.accepts(&leaked.clone().into())
        };
        assert!(accepts());
        write(
            dir.path(),
            "crl.pem",
            &authority.revocation_list(&leaked).unwrap(),
        );
        assert!(!accepts());
        let older = authority.revocation_list(&[]).unwrap();
        write(dir.path(), "crl.pem", &older);
        assert!(!accepts());
        let other = Authority::new(10).unwrap();
        write(dir.path(), "crl.pem", &other.revocation_list(&[]).unwrap());
        assert!(!accepts());
        std::fs::remove_file(dir.path().join("crl.pem")).unwrap();
        assert!(!accepts());
        assert_eq!(credentials.revoked().count().beyond(&Default::default()), 1);
    }

    #[test]
    fn stray_list_of_an_authority_with_the_same_name_locks_no_one_out() {
        let dir = tempfile::tempdir().unwrap();
        let [own, former] = [(); 2].map(|()| Authority::with_plain_name());
        let files = write_all(dir.path(), &own, &issue(&own, "gate", 5));
        write(dir.path(), "crl.pem", &former.revocation_list(&[]).unwrap());
        let caller = [issue(&own, "marie", 5).certificate].into();
        assert!(Credentials::load(files).unwrap().accepts(&caller));
    }

    #[test]
    fn server_needs_a_certificate_with_its_names() {
        let (dir, authority, _) = setting(5);
        let subject = Subject::node("nodes.preau", vec!["127.0.0.1".into()], 5);
        let issued = authority.issue(&subject).expect("valid names");
        let files = write_all(dir.path(), &authority, &issued);
        let credentials = Credentials::load(files).expect("valid files");
        let name = |name: &str| ServerName::try_from(name.to_owned()).expect("a name");
        let own = [name("nodes.preau"), name("127.0.0.1")];
        assert_eq!(credentials.check_server(&own), Ok(()));
        let error = credentials.check_server(&[name("node-2.example")]);
        assert_eq!(error.expect_err("another name").field, "tls.cert");
    }

    /// Writes a certificate of a node, after a change to it.
    fn write_node(authority: &Authority, files: &Files, change: fn(&mut rcgen::CertificateParams)) {
        let subject = Subject::node("nodes.preau", vec!["127.0.0.1".into()], 5);
        authority
            .issue_with(&subject, change)
            .unwrap()
            .write(files)
            .unwrap();
    }

    #[test]
    fn reload_keeps_the_old_files_if_others_would_refuse_the_new() {
        let (_dir, authority, files) = setting(5);
        write_node(&authority, &files, |_| {});
        let names = ["nodes.preau", "127.0.0.1"].map(|it| ServerName::try_from(it).unwrap());
        let node = Credentials::load_server(files.clone(), names.into()).unwrap();
        let caller = Credentials::load(files.clone()).unwrap();
        let look = |it: &Credentials| {
            crate::tls::reload();
            it.0.current.lock().unwrap().looked_at -= 2 * LOOK_EVERY;
            (it.problem(), it.reloads())
        };
        let refuses = |it, authority, change, why: &str| {
            write_node(authority, &files, change);
            let (problem, reloads) = look(it);
            assert!(
                reloads == 0 && problem.iter().any(|it| it.contains(why)),
                "{why}: {problem:?}"
            );
        };
        let other = Authority::new(10).unwrap();
        for it in [&node, &caller] {
            refuses(
                it,
                &authority,
                |it| drop(it.extended_key_usages.remove(0)),
                "lacks clientAuth",
            );
            refuses(
                it,
                &authority,
                |it| it.not_before += 2 * DAY,
                "not valid yet",
            );
            refuses(
                it,
                &authority,
                |it| it.subject_alt_names[0] = rcgen::SanType::DnsName("other".try_into().unwrap()),
                "nodes.preau",
            );
            refuses(it, &other, |_| {}, "UnknownIssuer");
        }
        refuses(
            &node,
            &authority,
            |it| it.extended_key_usages.truncate(1),
            "server authentication",
        );
        refuses(
            &node,
            &authority,
            |it| it.subject_alt_names.truncate(1),
            "127.0.0.1",
        );
        write_node(&authority, &files, |_| {});
        assert_eq!(look(&node), (None, 1));
    }

    #[test]
    fn refused_files_replace_a_certificate_once_it_has_expired() {
        let (_dir, authority, files) = setting(5);
        write_node(&authority, &files, |it| {
            (it.not_before, it.not_after) = (it.not_before - 9 * DAY, it.not_after - 9 * DAY);
        });
        let expired = files::certificates("tls.cert", &files.cert).unwrap();
        write_node(&authority, &files, |_| {});
        let caller = Credentials::load(files.clone()).unwrap();
        write_node(&authority, &files, |it| {
            it.subject_alt_names[0] = rcgen::SanType::DnsName("other".try_into().unwrap());
        });
        crate::tls::reload();
        caller.0.reload();
        assert!(caller.problem().is_some() && caller.reloads() == 0);
        caller.0.lock().loaded.own = expired.into();
        caller.0.reload();
        assert_eq!(caller.problem(), None);
        assert!(caller.0.lock().loaded.names().find("other").is_some());
    }

    #[test]
    fn single_node_starts_without_client_auth_and_is_warned() {
        let (_dir, authority, files) = setting(5);
        write_node(&authority, &files, |it| {
            drop(it.extended_key_usages.remove(0))
        });
        let problem = Credentials::load(files).unwrap().problem().unwrap();
        assert!(problem.starts_with("tls.cert: ") && problem.contains("lacks clientAuth"));
    }

    #[test]
    fn list_that_revokes_the_own_certificate_applies() {
        let (dir, authority, mut files) = setting(5);
        let own = files::certificates("tls.cert", &files.cert).unwrap();
        let revoke = |all| {
            write(
                dir.path(),
                "crl.pem",
                &authority.revocation_list(all).unwrap(),
            )
        };
        revoke(&[]);
        files.crl = Some(dir.path().join("crl.pem"));
        let credentials = Credentials::load(files).unwrap();
        revoke(&own);
        credentials.0.current.lock().unwrap().looked_at -= 2 * LOOK_EVERY;
        assert!(!credentials.accepts(&own.clone().into()));
    }
}
