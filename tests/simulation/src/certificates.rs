//! Certificates of all machines, from one authority.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use api::connect::Connector;
use api::tls::authority::{Authority, Subject};
use api::tls::{Client, Files};
use node::{DEFAULT_PEER_NAME, Tls};

use crate::names::{FRONT_ENDS, OPERATOR, caller, clients};
use crate::net::MachineId;

/// Days for which certificates are valid. No simulated clock gets that far.
const DAYS: u32 = 1_000;

/// The files of the nodes, and the connections of their callers. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Certificates(Arc<Issued>);

#[derive(Debug)]
struct Issued {
    nodes: BTreeMap<MachineId, Files>,
    callers: BTreeMap<MachineId, Client>,
}

impl Certificates {
    /// Issues certificates for these nodes and for all their callers, and writes them to a directory.
    ///
    /// # Errors
    /// If a file can't be written.
    pub fn issue(dir: &Path, nodes: impl IntoIterator<Item = MachineId>) -> std::io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let authority = Authority::new(DAYS).map_err(std::io::Error::other)?;
        std::fs::write(dir.join("ca.pem"), authority.certificate_pem())?;
        let issue = |machine: MachineId| {
            let subject = match machine {
                FRONT_ENDS.. => Subject::caller(vec![caller(machine)], DAYS),
                _ => Subject::node(DEFAULT_PEER_NAME, vec!["127.0.0.1".into()], DAYS),
            };
            let files = Files::in_dir(dir, &machine.to_string());
            let issued = authority.issue(&subject).map_err(std::io::Error::other)?;
            issued.write(&files)?;
            Ok::<_, std::io::Error>((machine, files))
        };
        let callers = clients().chain([OPERATOR]).map(|machine| {
            let (machine, files) = issue(machine)?;
            let client = Client::load(files).map_err(std::io::Error::other)?;
            Ok::<_, std::io::Error>((machine, client))
        });
        Ok(Self(Arc::new(Issued {
            callers: callers.collect::<Result<_, _>>()?,
            nodes: nodes.into_iter().map(issue).collect::<Result<_, _>>()?,
        })))
    }

    /// Returns the TLS settings of a node.
    pub fn of_node(&self, node: MachineId) -> Option<Tls> {
        let files = self.0.nodes.get(&node)?.clone();
        Some(Tls {
            ca: files.ca,
            cert: files.cert,
            key: files.key,
            crl: None,
            peer_name: DEFAULT_PEER_NAME.into(),
        })
    }

    /// Returns how a machine connects to nodes: with its own certificate.
    pub fn connector(&self, machine: MachineId) -> Connector {
        Connector {
            tls: self.0.callers.get(&machine).cloned(),
            ..Connector::default()
        }
    }
}
