//! `preau cert revoke`: adds certificates to the authority's list, and to the cluster's log.

use std::fs::{self, File};
use std::path::PathBuf;

use admin::cluster;
use admin::failure::Failure;
use api::status::Reason;
use api::tls::CertificateDer;
use api::tls::authority::{Authority, listed};
use api::v1;

use super::issued::{Issued, certificate_files};
use super::{failed, file_stem, impossible, invalid, load, write_list};

/// Revoke every certificate that a name has had. This can't be undone.
///
/// With an admin's certificate in --tls-cert, the cluster records the revocation. The next call
/// with such a key fails, and every node and gate closes the connections within seconds.
///
/// The certificates are also added to DIR/crl.pem. If the authority's machine can't reach the
/// cluster, copy that file to any one node, beside its ca.pem. The certificate and its key move to
/// DIR/revoked.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau cert revoke marie --ca certs")]
pub struct Revoke {
    /// The name that you gave to `preau cert new`.
    name: String,
    /// Directory with the authority's files.
    #[arg(long, value_name = "DIR")]
    ca: PathBuf,
    #[command(flatten)]
    cluster: cluster::Args,
}

impl Revoke {
    pub async fn run(&self) -> Result<Vec<PathBuf>, Failure> {
        let authority = load(&self.ca)?;
        // Each of two revocations at once would write a list without the other.
        let locked = File::open(&self.ca).and_then(|it| it.lock().map(|()| it));
        let _only_revocation = locked.map_err(|error| failed(&self.ca, &error))?;
        let name = file_stem(&self.name)?;
        let certificates = self.certificates(&name, &authority)?;
        let earlier = api::tls::pem(&self.ca.join("crl.pem")).unwrap_or_default();
        let list = authority.extended_list(&earlier, &certificates);
        let list = list.map_err(impossible)?;

        let mut failure = None;
        if self.cluster.has_certificate() {
            failure = match self.tell_cluster(&list).await {
                // The list would stop the cluster too, as soon as a node got it.
                Err(why) if would_stop_cluster(&why) => return Err(why),
                told => told.err(),
            };
        }
        let path = write_list(&self.ca, &list)?;
        self.move_files(&name, certificates.len())?;

        let copy = format!(
            "Copy {} to a node, beside its ca.pem, and check with `preau doctor`.",
            path.display()
        );
        if let Some(why) = failure {
            let why = format!(
                "the cluster may still accept the key of {:?}: {why}",
                self.name
            );
            return Err(Failure::operation(why).hint(&format!(
                "{copy} Or repeat this command, before you make a new certificate for the name."
            )));
        }
        if self.cluster.has_certificate() {
            eprintln!(
                "The cluster has recorded the revocation. To let {:?} in again, make a new \
                 certificate: preau cert new",
                self.name
            );
        } else {
            eprintln!("The cluster still accepts the key, because --tls-cert is not set. {copy}");
        }
        Ok(vec![path])
    }

    /// Returns the certificates of the name, and the certificates in the folder `revoked`.
    fn certificates(
        &self,
        name: &str,
        authority: &Authority,
    ) -> Result<Vec<CertificateDer<'static>>, Failure> {
        let mut certificates = Issued::open(&self.ca, authority)?.of(name)?;
        if certificates.is_empty() {
            return Err(Failure::usage(format!(
                "NAME: {:?} given, expected a certificate that the authority in --ca has issued; \
                 if it has, put the certificate into {}",
                self.name,
                self.ca.join(format!("{name}.pem")).display()
            )));
        }
        // Either the folder or the list may have been tidied away.
        let revoked = self.ca.join("revoked");
        if revoked.exists() {
            for (_, path) in certificate_files(&revoked)? {
                certificates.extend(api::tls::certificates("--ca", &path).map_err(invalid)?);
            }
        }
        Ok(certificates)
    }

    /// Sends the whole list, so that the cluster also gets revocations that it has missed.
    async fn tell_cluster(&self, list: &str) -> Result<(), Failure> {
        let request = v1::RevokeCertificatesRequest {
            name: self.name.clone(),
            certificates: Some((&listed(list).map_err(impossible)?).into()),
        };
        let cluster = self.cluster.cluster_to_change().await?;
        cluster.ask(&request).await.map(drop)
    }

    /// Moves the name's files to the folder `revoked`, with numbers from `first` on. A name can be
    /// revoked again after it has got a new certificate.
    fn move_files(&self, name: &str, first: usize) -> Result<(), Failure> {
        let revoked = self.ca.join("revoked");
        fs::create_dir_all(&revoked).map_err(|error| failed(&revoked, &error))?;
        let own = certificate_files(&self.ca)?.into_iter();
        let own = own.filter(|it| it.0.eq_ignore_ascii_case(name));
        for (number, (_, path)) in (first..).zip(own) {
            let to = |ending| revoked.join(format!("{name}-{number}.{ending}"));
            fs::rename(&path, to("pem")).map_err(|error| failed(&to("pem"), &error))?;
            // Its owner may have moved the key to another machine.
            let _ = fs::rename(path.with_extension("key"), to("key"));
        }
        Ok(())
    }
}

fn would_stop_cluster(failure: &Failure) -> bool {
    failure.is(Reason::MembershipRefused) || failure.is(Reason::MemberUnreachable)
}
