//! `preau cert`: certificates for organisations that have no authority of their own.

mod issued;
mod revoke;

use std::fs::DirBuilder;
use std::path::{Path, PathBuf};

use admin::failure::Failure;
use admin::flag_values::whole;
use admin::output::Output;
use api::tls::authority::{Authority, Subject};
use clap::Subcommand;
use node::DEFAULT_PEER_NAME;
use serde::Serialize;
use text_file::{NewFile, Readers};

use issued::Issued;
use revoke::Revoke;

/// Create certificates for nodes, front-ends and operators.
///
/// A cluster knows its callers by the name in their certificate, and `preau access grant` gives the name a role.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau cert ca --out certs
  preau cert new node-1 --node --host node-1.example --ca certs --out certs
  preau cert new gate.normandie --ca certs --out certs
  preau cert new marie --ca certs --out certs --days 90
  preau cert revoke marie --ca certs")]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Ca(Ca),
    New(New),
    Revoke(Box<Revoke>),
}

/// Create a certificate authority: DIR/ca.pem, its key DIR/ca.key, and DIR/crl.pem, an empty list of revoked certificates.
///
/// Keep the key secret, and away from the nodes. Whoever has it can make a certificate with any name.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  preau cert ca --out certs")]
struct Ca {
    /// Directory for the files; created if missing.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// How long the authority is valid.
    #[arg(long, value_name = "DAYS", default_value_t = 3_650)]
    #[arg(value_parser = whole::<u32>(1..=36_500))]
    days: u32,
}

/// Create a certificate: DIR/NAME.pem and its key, DIR/NAME.key.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau cert new gate.normandie --ca certs --out certs
  preau cert new gate.normandie --ca certs --out certs --renew
  preau cert new api --host gate-1.example --ca certs --out certs    # for session_api.https
  preau cert new node-1 --node --host node-1.example --host 10.0.0.11 --ca certs --out certs")]
struct New {
    /// Name of a front-end or operator: a DNS name, or a URI. With --node, it only names the files.
    ///
    /// Name the service rather than the machine: front-ends with the same certificate share their role.
    name: String,
    /// Directory with the authority's files. Its folder `issued` records the certificate.
    #[arg(long, value_name = "DIR")]
    ca: PathBuf,
    /// Directory for the files; created if missing.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Make a certificate for a node.
    #[arg(long, requires = "hosts")]
    node: bool,
    /// Host name or IP address of the node, or of a gate's session API. Repeat for each.
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// Name that the certificates of this cluster's nodes share: `tls.peer_name` in their settings.
    #[arg(long, value_name = "DNS NAME", default_value = DEFAULT_PEER_NAME, requires = "node")]
    peer_name: String,
    /// Replace the files if they exist. The old certificate stays valid until it expires, or
    /// `preau cert revoke NAME` revokes both.
    #[arg(long)]
    renew: bool,
    /// How long the certificate is valid.
    #[arg(long, value_name = "DAYS", default_value_t = 365)]
    #[arg(value_parser = whole::<u32>(1..=36_500))]
    days: u32,
}

#[derive(Debug, Serialize)]
struct Written {
    /// The files that were written.
    files: Vec<PathBuf>,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let files = match &args.command {
        Command::Ca(ca) => ca.run(),
        Command::New(new) => new.run(),
        Command::Revoke(revoke) => revoke.run().await,
    }?;
    output.show(&Written { files }, |written| {
        let files = written.files.iter().map(|file| file.display().to_string());
        files.collect::<Vec<_>>().join("\n")
    })
}

impl Ca {
    fn run(&self) -> Result<Vec<PathBuf>, Failure> {
        let authority = Authority::new(self.days).map_err(impossible)?;
        let (certificate, key) = (authority.certificate_pem(), authority.key_pem());
        let mut files = write_pair(&self.out, "ca", certificate, &key)?;
        let list = authority.revocation_list(&[]).map_err(impossible)?;
        files.push(write_list(&self.out, &list)?);
        Ok(files)
    }
}

impl New {
    fn run(&self) -> Result<Vec<PathBuf>, Failure> {
        let name = file_stem(&self.name)?;
        let subject = match self.node {
            true => Subject::node(&self.peer_name, self.hosts.clone(), self.days),
            false if self.hosts.is_empty() => Subject::caller(vec![self.name.clone()], self.days),
            // A server without the name that would make it a node.
            false => Subject::node(&self.name, self.hosts.clone(), self.days),
        };
        let authority = load(&self.ca)?;
        let issued = authority.issue(&subject).map_err(|error| {
            Failure::usage(format!(
                "{:?}: {error}; expected a DNS name, a URI or an IP address",
                self.name
            ))
        })?;
        if !authority.may_have_issued(&issued.certificate) {
            return Err(Failure::usage(format!(
                "--ca: in {}, ca.key is not the key of ca.pem; put that key back",
                self.ca.display()
            )));
        }
        let files = api::tls::Files::in_dir(&self.out, &name);
        // Before the key exists, so that no key is beyond revocation.
        let record = Issued::open(&self.ca, &authority)?;
        record.add(&name, &issued.certificate)?;
        // The authority's own files are in the same directory.
        if self.renew && files.cert.exists() && !["ca", "crl"].contains(&name.as_str()) {
            self.check_same_kind(&files.cert)?;
            record.add_file(&name, &files.cert, &authority)?;
            issued
                .write(&files)
                .map_err(|error| failed(&files.cert, &error))?;
            return Ok(vec![files.cert, files.key]);
        }
        write_pair(&self.out, &name, &issued.certificate_pem, &issued.key_pem)
    }

    /// Refuses a renewal that would turn a node or another server into a mere caller.
    fn check_same_kind(&self, path: &Path) -> Result<(), Failure> {
        let chain = api::tls::certificates("--renew", path).map_err(invalid)?;
        let Some(old) = chain.first() else {
            return Ok(());
        };
        let is_node = api::tls::Names::of(old).find(&self.peer_name).is_some();
        let (kind, flags) = if is_node && !self.node {
            ("a node", "--node, and --host")
        } else if api::tls::fault(old, api::tls::Usage::Server).is_none() && self.hosts.is_empty() {
            ("a server", "--host")
        } else {
            return Ok(());
        };
        Err(Failure::usage(format!(
            "--renew: {} is for {kind}; add {flags} for each of its addresses",
            path.display()
        )))
    }
}

/// Returns the name of a certificate's files, without their endings.
fn file_stem(name: &str) -> Result<String, Failure> {
    let is_file_name = !name.is_empty() && !name.starts_with('.');
    if !is_file_name || !name.is_ascii() || name.contains(char::is_whitespace) {
        return Err(Failure::usage(format!(
            "NAME: {name:?} given, expected a DNS name such as gate.normandie, or a URI"
        )));
    }
    Ok(name.replace(['/', ':'], "_"))
}

/// Writes the list of revoked certificates.
fn write_list(dir: &Path, list: &str) -> Result<PathBuf, Failure> {
    // Nodes may read the list at any time, so the new one replaces it at once.
    let crl = dir.join("crl.pem");
    text_file::replace(&crl, list.as_bytes(), Readers::Anyone)
        .map_err(|error| failed(&crl, &error))?;
    Ok(crl)
}

fn load(dir: &Path) -> Result<Authority, Failure> {
    let read = |name: &str| {
        let path = dir.join(name);
        text_file::read(&path, 1 << 20).map_err(|error| {
            Failure::usage(format!(
                "--ca: can't read {}: {error}; `preau cert ca` makes an authority",
                path.display()
            ))
        })
    };
    let (certificate, key) = (read("ca.pem")?, read("ca.key")?);
    api::tls::private_key("--ca", &dir.join("ca.key")).map_err(invalid)?;
    Authority::load(certificate, &key).map_err(|error| {
        let file = dir.join("ca.key");
        Failure::usage(format!(
            "--ca: {}: {error}; expected a private key in PEM",
            file.display()
        ))
    })
}

/// Writes a certificate and its key. Never overwrites a file, because others may use it.
fn write_pair(dir: &Path, name: &str, cert: &str, key: &str) -> Result<Vec<PathBuf>, Failure> {
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    builder.create(dir).map_err(|error| failed(dir, &error))?;
    // A new key beside an old certificate would look like a pair.
    let cert_file = dir.join(format!("{name}.pem"));
    if cert_file.exists() {
        return Err(failed(
            &cert_file,
            &std::io::ErrorKind::AlreadyExists.into(),
        ));
    }
    let write = |ending: &str, text: &str, readers| -> Result<PathBuf, Failure> {
        let path = dir.join(format!("{name}.{ending}"));
        let written = NewFile::write(&path, text.as_bytes(), readers).and_then(NewFile::create);
        written.map_err(|error| failed(&path, &error))?;
        Ok(path)
    };
    // The key first: a certificate without its key would be of no use.
    let key = write("key", key, Readers::Owner)?;
    Ok(vec![write("pem", cert, Readers::Anyone)?, key])
}

fn failed(path: &Path, error: &std::io::Error) -> Failure {
    let hint = match error.kind() {
        std::io::ErrorKind::AlreadyExists => {
            "; move the old file away first, or see `preau cert new --renew`"
        }
        _ => "",
    };
    Failure::operation(format!("can't write {}: {error}{hint}", path.display()))
}

fn invalid(error: api::tls::TlsError) -> Failure {
    Failure::usage(error.to_string())
}

fn impossible(error: impl std::fmt::Display) -> Failure {
    Failure::operation(format!("can't make a certificate: {error}"))
}
