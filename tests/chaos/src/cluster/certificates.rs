//! Certificates for the nodes and their callers. The run has an authority of its own.

use std::fs;
use std::path::PathBuf;

use api::connect::Connector;
use tls::authority::{Authority, Subject};
use tls::{Client, Files};

/// The operator's name, which is the first admin of every node.
pub const OPERATOR: &str = "operator";
/// The DNS name that only the certificates of nodes have.
pub const PEER_NAME: &str = "nodes.chaos";
/// Longer than the longest run, on a wall clock that is a day ahead.
const VALID_DAYS: u32 = 30;

pub struct Certificates {
    authority: Authority,
    dir: PathBuf,
}

impl Certificates {
    /// Creates the authority. Its certificate and all others go to `dir`.
    pub fn new(dir: PathBuf) -> Result<Self, String> {
        fs::create_dir_all(&dir).map_err(|e| format!("{}: {e}", dir.display()))?;
        let authority = Authority::new(VALID_DAYS);
        let authority = authority.map_err(|e| format!("certificate authority: {e}"))?;
        let ca = dir.join("ca.pem");
        fs::write(&ca, authority.certificate_pem())
            .map_err(|e| format!("{}: {e}", ca.display()))?;
        Ok(Self { authority, dir })
    }

    /// Makes a certificate for a node that others reach at `address`, which is `host:port`.
    pub fn for_node(&self, id: u64, address: &str) -> Result<Files, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let subject = Subject::node(PEER_NAME, vec![host.to_owned()], VALID_DAYS);
        self.issue(&format!("node-{id}"), &subject)
    }

    /// Makes a certificate for a front-end or an operator, and returns how they connect with it.
    pub fn for_caller(&self, name: &str) -> Result<Connector, String> {
        let subject = Subject::caller(vec![name.to_owned()], VALID_DAYS);
        let client = Client::load(self.issue(name, &subject)?);
        Ok(Connector {
            tls: Some(client.map_err(|e| e.to_string())?),
            ..Connector::default()
        })
    }

    /// Returns the files of a certificate.
    pub fn files(&self, name: &str) -> Files {
        Files::in_dir(&self.dir, name)
    }

    fn issue(&self, name: &str, subject: &Subject) -> Result<Files, String> {
        let issued = self.authority.issue(subject);
        let issued = issued.map_err(|e| format!("certificate for {name}: {e}"))?;
        let files = self.files(name);
        let written = issued.write(&files);
        written.map_err(|e| format!("certificate for {name}: {e}"))?;
        Ok(files)
    }
}
