//! A small certificate authority, for organisations that have none of their own, and for tests.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use quota::CertificateSet;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, RevokedCertParams, SanType, SerialNumber,
};
use text_file::{NewFile, Readers};
use time::{Duration, OffsetDateTime};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

use crate::tls::files::Files;
use crate::tls::revocations::{entries, hex};

/// Start of every authority's common name, or all of it.
const COMMON_NAME: &str = "Preau certificate authority";
/// Certificates are valid from a day ago on, for machines whose clocks are late.
const BACKDATED: Duration = Duration::DAY;

/// An authority with its key.
#[derive(Debug)]
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate_pem: String,
}

/// The holder of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// DNS names, URIs and IP addresses.
    names: Vec<String>,
    /// Whether it accepts connections, too.
    is_server: bool,
    days: u32,
}

/// A new certificate with its key.
#[derive(Debug)]
pub struct Issued {
    /// The certificate.
    pub certificate: CertificateDer<'static>,
    /// The certificate in PEM.
    pub certificate_pem: String,
    /// Its private key in PEM.
    pub key_pem: String,
}

impl Issued {
    /// Writes the certificate and its key to their files, and replaces older ones. The key keeps its owners.
    ///
    /// # Errors
    /// If a file can't be written.
    pub fn write(&self, files: &Files) -> io::Result<()> {
        // A full disk must not leave a new key beside the old certificate.
        let key = NewFile::write(&files.key, self.key_pem.as_bytes(), Readers::SameOwners)?;
        let cert = NewFile::write(
            &files.cert,
            self.certificate_pem.as_bytes(),
            Readers::Anyone,
        )?;
        key.replace()?;
        cert.replace()
    }
}

impl Subject {
    /// A front-end or an operator.
    pub fn caller(names: Vec<String>, days: u32) -> Self {
        Self {
            names,
            is_server: false,
            days,
        }
    }

    /// A node: it has the name that all nodes of its cluster share, and those of its hosts.
    pub fn node(peer_name: &str, hosts: Vec<String>, days: u32) -> Self {
        Self {
            names: [vec![peer_name.to_owned()], hosts].concat(),
            is_server: true,
            days,
        }
    }
}

impl Authority {
    /// Makes an authority that is valid for some days.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn new(days: u32) -> Result<Self, Error> {
        let key = new_key()?;
        Self::named(&own_name(&key), key, days)
    }

    fn named(name: &str, key: KeyPair, days: u32) -> Result<Self, Error> {
        let mut params = authority_params(name);
        set_validity(&mut params, days);
        let certificate_pem = params.self_signed(&key)?.pem();
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate_pem,
        })
    }

    /// Loads an authority as release 0.6.0 made them.
    #[cfg(test)]
    pub(crate) fn with_plain_name() -> Self {
        let made = Self::named(COMMON_NAME, new_key().unwrap(), 10).unwrap();
        Self::load(made.certificate_pem.clone(), &made.key_pem()).unwrap()
    }

    /// Loads an authority that [`Authority::new`] made, from its certificate and key in PEM.
    ///
    /// # Errors
    /// If the key is invalid.
    pub fn load(certificate_pem: String, key_pem: &str) -> Result<Self, Error> {
        let key = KeyPair::from_pem(key_pem)?;
        let name = own_name(&key);
        let has_name = CertificateDer::pem_slice_iter(certificate_pem.as_bytes())
            .flatten()
            .any(|der| der.windows(name.len()).any(|it| it == name.as_bytes()));
        let params = authority_params(if has_name { &name } else { COMMON_NAME });
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate_pem,
        })
    }

    /// The authority's certificate in PEM.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// The authority's private key in PEM.
    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Issues a certificate.
    ///
    /// # Errors
    /// If a name can't be in a certificate.
    pub fn issue(&self, subject: &Subject) -> Result<Issued, Error> {
        self.issue_with(subject, |_| {})
    }

    /// Lets tests spoil the certificate before it is signed.
    pub fn issue_with(
        &self,
        subject: &Subject,
        change: fn(&mut CertificateParams),
    ) -> Result<Issued, Error> {
        let key = new_key()?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.subject_alt_names = subject
            .names
            .iter()
            .map(|name| alternative_name(name))
            .collect::<Result<_, _>>()?;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if subject.is_server {
            let server = ExtendedKeyUsagePurpose::ServerAuth;
            params.extended_key_usages.push(server);
        }
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        set_validity(&mut params, subject.days);
        change(&mut params);
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok(Issued {
            certificate: certificate.der().clone(),
            certificate_pem: certificate.pem(),
            key_pem: key.serialize_pem(),
        })
    }

    /// Whether the authority's certificate vouches for this one. An expired one may be either's.
    pub fn may_have_issued(&self, certificate: &CertificateDer<'_>) -> bool {
        let own = CertificateDer::pem_slice_iter(self.certificate_pem.as_bytes());
        let own = Vec::from_iter(own.flatten());
        let anchors = Vec::from_iter(own.iter().flat_map(webpki::anchor_from_trusted_cert));
        let Ok(certificate) = EndEntityCert::try_from(certificate) else {
            return false;
        };
        let (now, usage) = (UnixTime::now(), KeyUsage::client_auth());
        let algorithms = webpki::ALL_VERIFICATION_ALGS;
        let checked =
            certificate.verify_for_usage(algorithms, &anchors, &[], now, usage, None, None);
        !matches!(
            checked,
            Err(webpki::Error::UnknownIssuer
                | webpki::Error::InvalidSignatureForPublicKey
                | webpki::Error::CaUsedAsEndEntity)
        )
    }

    /// Returns a list that revokes these certificates, in PEM. It is valid until it is replaced.
    ///
    /// # Errors
    /// If a certificate is malformed.
    pub fn revocation_list(&self, revoked: &[CertificateDer<'_>]) -> Result<String, Error> {
        self.extended_list(&[], revoked)
    }

    /// Like [`Authority::revocation_list`], and keeps the entries of an earlier list in PEM.
    ///
    /// # Errors
    /// If that list or a certificate is malformed.
    pub fn extended_list(
        &self,
        list: &[u8],
        revoked: &[CertificateDer<'_>],
    ) -> Result<String, Error> {
        let mut serials = BTreeSet::new();
        for list in CertificateRevocationListDer::pem_slice_iter(list) {
            let list = list.map_err(|_| Error::CouldNotParseCertificate)?;
            let listed = entries(&list).map_err(malformed)?;
            serials.extend(listed.iter().map(|it| it.serial));
        }
        for certificate in revoked {
            let certificate = EndEntityCert::try_from(certificate).map_err(malformed)?;
            serials.insert(certificate.serial().to_vec());
        }
        let now = OffsetDateTime::now_utc();
        let revoke = |serial: &Vec<u8>| RevokedCertParams {
            serial_number: SerialNumber::from_slice(serial),
            revocation_time: now,
            reason_code: None,
            invalidity_date: None,
        };
        let params = CertificateRevocationListParams {
            this_update: now - BACKDATED,
            next_update: now + Duration::days(36_500),
            crl_number: SerialNumber::from(now.unix_timestamp().unsigned_abs()),
            issuing_distribution_point: None,
            revoked_certs: serials.iter().map(revoke).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        params.signed_by(&self.issuer)?.pem()
    }
}

/// Returns the certificates of a revocation list in PEM.
///
/// # Errors
/// If the list is malformed.
pub fn listed(list: &str) -> Result<CertificateSet, Error> {
    let list = CertificateRevocationListDer::from_pem_slice(list.as_bytes());
    entries(&list.map_err(|_| Error::CouldNotParseCertificate)?).map_err(malformed)
}

/// Makes a P-256 key. rcgen's default is P-384, whose signatures cost several times as much, and
/// all front-ends shake hands with a new leader at once.
fn new_key() -> Result<KeyPair, Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

fn malformed(_: webpki::Error) -> Error {
    Error::CouldNotParseCertificate
}

/// Returns a certificate's serial number, in hexadecimal digits.
pub fn serial(certificate: &CertificateDer<'_>) -> Option<String> {
    Some(hex(EndEntityCert::try_from(certificate).ok()?.serial()))
}

/// Returns a name that no other authority has. A revocation list applies to all authorities of its
/// name, so a new one's list would refuse the certificates of the one that it replaces.
fn own_name(key: &KeyPair) -> String {
    let end = key.public_key_raw().last_chunk::<8>().unwrap_or(&[0; 8]);
    format!("{COMMON_NAME} {}", hex(end))
}

fn authority_params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn set_validity(params: &mut CertificateParams, days: u32) {
    let now = OffsetDateTime::now_utc();
    params.not_before = now - BACKDATED;
    params.not_after = now + Duration::days(days.into());
}

/// Returns a name as an IP address, a URI or a DNS name.
fn alternative_name(name: &str) -> Result<SanType, Error> {
    if let Ok(address) = name.parse::<IpAddr>() {
        return Ok(SanType::IpAddress(address));
    }
    let text = name.try_into()?;
    Ok(match name.contains(':') {
        true => SanType::URI(text),
        false => SanType::DnsName(text),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_of_the_curve_that_is_cheap_to_verify() {
        let authority = Authority::new(1).unwrap();
        let subject = Subject::caller(vec!["portal".to_owned()], 1);
        let issued = authority.issue(&subject).unwrap();
        for pem in [authority.key_pem(), issued.key_pem] {
            let key = KeyPair::from_pem(&pem).unwrap();
            assert_eq!(key.algorithm(), &PKCS_ECDSA_P256_SHA256);
        }
    }
}
