//! The caller of a request: its name, as its certificate or a forwarding node says.

use std::net::IpAddr;
use std::sync::Arc;

use api::connect::{COMMENT, NAME};
use api::health::ANSWER_AGE;
use api::status::Reason;
use quota::CertificateId;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Status};

use super::identity::Identity;

/// Metadata key of a forwarded call, which is never forwarded again.
const FORWARDED: &str = "preau-forwarded";
/// Metadata keys of a forwarded call: the name and address of its first caller. Only nodes may send them.
const FORWARDED_NAME: &str = "preau-forwarded-name";
const FORWARDED_ADDRESS: &str = "preau-forwarded-address";
/// Metadata keys of a forwarded call: the id of its first caller's certificate.
const FORWARDED_ISSUER: &str = "preau-forwarded-issuer-bin";
const FORWARDED_SERIAL: &str = "preau-forwarded-serial-bin";

/// The caller of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    /// `None`: this node does not use TLS, so callers have no roles.
    pub name: Option<Arc<str>>,
    /// The certificate that it has shown to the first node, which may not know of a revocation yet.
    pub certificate: Option<Arc<CertificateId>>,
    /// Its account on this machine, for the audit trail.
    pub account: Option<Arc<str>>,
    /// The address from which it called the first node.
    pub address: Option<IpAddr>,
    /// An operator's comment on a change.
    pub comment: Option<String>,
    /// Whether another node has forwarded the request.
    pub is_forwarded: bool,
    /// Time since a front-end's last answer, in milliseconds.
    pub answer_age_ms: Option<u32>,
}

impl Caller {
    /// Returns the caller of a request.
    ///
    /// # Errors
    /// If its name is not clear, or it claims to forward a call and is no node.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let identity = request.extensions().get::<Identity>();
        Self::identify(identity.unwrap_or(&Identity::default()), request.metadata())
    }

    fn identify(identity: &Identity, metadata: &MetadataMap) -> Result<Self, Status> {
        let value = |key| metadata.get(key).and_then(|value| value.to_str().ok());
        let is_forwarded = metadata.contains_key(FORWARDED);
        let comment = metadata.get_bin(COMMENT);
        let comment = comment.and_then(|comment| comment.to_bytes().ok());
        let account = identity.account.as_ref().map(|account| {
            // The console names the browser's account, and another node that of its caller.
            let stated = value(if is_forwarded { FORWARDED_NAME } else { NAME });
            let stated = stated.filter(|it| account.is_owner && api::accounts::is_name(it));
            stated.unwrap_or(&account.name).into()
        });
        let caller = Self {
            name: None,
            certificate: None,
            account,
            address: identity.address,
            comment: comment.map(|comment| String::from_utf8_lossy(&comment).into_owned()),
            is_forwarded,
            answer_age_ms: value(ANSWER_AGE).and_then(|it| it.parse().ok()),
        };
        let first_address = || value(FORWARDED_ADDRESS).and_then(|address| address.parse().ok());
        let Some(certificate) = &identity.certificate else {
            let address = match is_forwarded {
                true => first_address(),
                false => caller.address,
            };
            return Ok(Self { address, ..caller });
        };
        if is_forwarded {
            if !certificate.is_node {
                let what = format!("metadata {FORWARDED}: only nodes forward calls");
                return Err(Reason::NotANode.error(what).into());
            }
            let name = value(FORWARDED_NAME).filter(|name| !name.is_empty());
            let name = name.ok_or_else(|| {
                let what = format!("metadata {FORWARDED_NAME}: missing in a forwarded call");
                Status::from(Reason::AmbiguousName.error(what))
            })?;
            return Ok(Self {
                name: Some(name.into()),
                certificate: forwarded_certificate(metadata).map(Arc::new),
                address: first_address(),
                ..caller
            });
        }
        let name = match value(NAME) {
            Some(stated) => certificate.names.find(stated).map(Arc::from),
            None => certificate.default_name.clone(),
        };
        let name = name.ok_or_else(|| {
            let names: Vec<&str> = certificate.names.iter().collect();
            let what = format!(
                "metadata {NAME}: {:?} given, expected one of the names in your certificate: {}",
                value(NAME).unwrap_or_default(),
                names.join(", ")
            );
            Status::from(Reason::AmbiguousName.error(what))
        })?;
        Ok(Self {
            name: Some(name),
            certificate: certificate.id.clone(),
            ..caller
        })
    }

    /// Adds the caller to a request that this node forwards to the leader.
    pub fn forward<T>(&self, request: &mut Request<T>) {
        let metadata = request.metadata_mut();
        metadata.insert(FORWARDED, MetadataValue::from_static("1"));
        let address = self.address.map(|address| address.to_string());
        let name = self.name.as_ref().or(self.account.as_ref());
        for (key, value) in [
            (FORWARDED_NAME, name.map(|name| &**name)),
            (FORWARDED_ADDRESS, address.as_deref()),
        ] {
            // Names come from metadata or from a certificate that allows only ASCII in them.
            if let Some(value) = value.and_then(|value| MetadataValue::try_from(value).ok()) {
                metadata.insert(key, value);
            }
        }
        if let Some(id) = &self.certificate {
            metadata.insert_bin(FORWARDED_ISSUER, MetadataValue::from_bytes(&id.issuer));
            metadata.insert_bin(FORWARDED_SERIAL, MetadataValue::from_bytes(&id.serial));
        }
        if let Some(age_ms) = self.answer_age_ms {
            metadata.insert(ANSWER_AGE, age_ms.into());
        }
        if let Some(comment) = &self.comment {
            metadata.insert_bin(COMMENT, MetadataValue::from_bytes(comment.as_bytes()));
        }
    }
}

fn forwarded_certificate(metadata: &MetadataMap) -> Option<CertificateId> {
    let bytes = |key| Some(metadata.get_bin(key)?.to_bytes().ok()?.to_vec());
    Some(CertificateId {
        issuer: bytes(FORWARDED_ISSUER)?,
        serial: bytes(FORWARDED_SERIAL)?,
    })
}

/// Lets a call through if a node of this cluster makes it.
pub(crate) fn require_node(request: Request<()>) -> Result<Request<()>, Status> {
    let identity = request.extensions().get::<Identity>();
    match identity.and_then(|identity| identity.certificate.as_ref()) {
        Some(certificate) if !certificate.is_node => {
            let what = "only nodes may make this call: the certificate lacks their tls.peer_name";
            Err(Reason::NotANode.error(what).into())
        }
        _ => Ok(request),
    }
}

#[cfg(test)]
mod tests {
    use api::tls::authority::{Authority, Subject};

    use super::super::identity::Certificate;
    use super::*;

    fn request(subject: &Subject, metadata: &[(&'static str, &str)]) -> Request<()> {
        let issued = Authority::new(1).and_then(|authority| authority.issue(subject));
        let chain = [issued.expect("valid names").certificate].into();
        let mut request = Request::new(());
        request.extensions_mut().insert(Identity {
            address: Some([10, 0, 0, 9].into()),
            certificate: Some(Arc::new(Certificate::new(chain, "nodes.preau"))),
            account: None,
        });
        for (key, value) in metadata {
            let value = MetadataValue::try_from(*value).expect("a valid value");
            request.metadata_mut().insert(*key, value);
        }
        request
    }

    fn gate() -> Subject {
        Subject::caller(vec!["gate.normandie".into()], 1)
    }

    fn node() -> Subject {
        Subject::node("nodes.preau", vec!["node-1.example".into()], 1)
    }

    #[test]
    fn callers_go_by_the_name_in_their_certificate() {
        let caller = Caller::of(&request(&gate(), &[])).expect("a name");
        assert_eq!(caller.name.as_deref(), Some("gate.normandie"));
        assert_eq!(caller.address, Some([10, 0, 0, 9].into()));
        let two = Subject::caller(vec!["a.example".into(), "b.example".into()], 1);
        let error = Caller::of(&request(&two, &[])).expect_err("two names");
        assert!(
            error.message().ends_with(": a.example, b.example"),
            "{error}"
        );
        let caller = Caller::of(&request(&two, &[(NAME, "B.example")])).expect("a name");
        assert_eq!(caller.name.as_deref(), Some("b.example"));
        let error = Caller::of(&request(&two, &[(NAME, "c.example")])).expect_err("not its name");
        assert!(error.message().contains("\"c.example\" given"), "{error}");
    }

    #[test]
    fn only_nodes_may_name_another_caller() {
        let forwarded = [
            (FORWARDED, "1"),
            (FORWARDED_NAME, "admin"),
            (FORWARDED_ADDRESS, "10.0.0.7"),
        ];
        let caller = Caller::of(&request(&node(), &forwarded)).expect("a forwarded call");
        assert_eq!(caller.name.as_deref(), Some("admin"));
        assert_eq!(caller.address, Some([10, 0, 0, 7].into()));
        Caller::of(&request(&gate(), &forwarded)).expect_err("no node");
        Caller::of(&request(&node(), &forwarded[..1])).expect_err("no name");
    }

    #[test]
    fn a_forwarded_call_has_its_first_caller() {
        let caller = Caller::of(&request(&gate(), &[])).expect("a name");
        let mut onward = request(&node(), &[]);
        caller.forward(&mut onward);
        let seen = Caller::of(&onward).expect("a forwarded call");
        assert_eq!(
            seen,
            Caller {
                is_forwarded: true,
                ..caller
            }
        );
    }

    #[test]
    fn front_ends_can_not_call_as_nodes() {
        require_node(request(&node(), &[])).expect("a node");
        require_node(request(&gate(), &[])).expect_err("a front-end");
        require_node(Request::new(())).expect("no TLS");
    }
}
