//! Settings of the session API, by which portals ask about their users themselves.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::Https;
use super::error::{ConfigError, check_range, check_text};
use super::rule::is_origin;

const MAX_PORTALS: u64 = 256;

/// Settings of the session API.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct SessionApi {
    /// Address for portals: gRPC, and JSON over HTTP.
    pub listen: SocketAddr,
    /// Certificate for that address.
    pub https: Option<Https>,
    /// Whether secrets may cross the network without TLS.
    pub insecure: bool,
    /// Origin at which browsers reach the gates. By default, the portal's own.
    pub public_url: Option<String>,
    /// The portals that may call.
    pub portals: Vec<Portal>,
}

/// A portal that may call the session API.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Portal {
    /// Its name in the log.
    pub name: String,
    /// File with the secret that it sends.
    pub secret: PathBuf,
    /// Origin to which the waiting page sends its users back. By default, the page's own.
    #[serde(default)]
    pub url: Option<String>,
}

impl Default for SessionApi {
    fn default() -> Self {
        Self {
            listen: (Ipv4Addr::LOCALHOST, 8090).into(),
            https: None,
            insecure: false,
            public_url: None,
            portals: Vec::new(),
        }
    }
}

impl SessionApi {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        if !self.listen.ip().is_loopback() && self.https.is_none() && !self.insecure {
            let expected = "a loopback address, because secrets would cross the network as plain \
                            text; set session_api.https, or session_api.insecure = true";
            return Err(ConfigError::new(
                "session_api.listen",
                self.listen,
                expected,
            ));
        }
        let count = self.portals.len() as u64;
        check_range("session_api.portals", count, 1..=MAX_PORTALS)?;
        check_origin("session_api.public_url", self.public_url.as_deref())?;
        for portal in &self.portals {
            check_text("session_api.portals.name", &portal.name)?;
            check_origin("session_api.portals.url", portal.url.as_deref())?;
            if self.public_url.is_some() && portal.url.is_none() {
                let given = format!("nothing for {:?}", portal.name);
                let expected = "the portal's origin, such as https://ent.example, \
                                because session_api.public_url is given";
                return Err(ConfigError::new("session_api.portals.url", given, expected));
            }
        }
        Ok(())
    }
}

fn check_origin(field: &str, url: Option<&str>) -> Result<(), ConfigError> {
    let Some(url) = url else {
        return Ok(());
    };
    check_text(field, url)?;
    if is_origin(url) && !url.contains('*') {
        return Ok(());
    }
    let expected = "an origin without a path, such as https://ent.example";
    Err(ConfigError::new(field, format!("{url:?}"), expected))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsafe_or_incomplete_settings_are_refused_by_name() {
        let portal = Portal {
            name: "moodle".into(),
            secret: "moodle.secret".into(),
            url: None,
        };
        let refused = |change: fn(&mut SessionApi)| {
            let mut api = SessionApi {
                portals: vec![portal.clone()],
                ..SessionApi::default()
            };
            change(&mut api);
            api.validate().err().map(|error| error.field)
        };
        let field = |name: &str| Some(format!("session_api.{name}"));
        assert_eq!(refused(|_| ()), None);
        assert_eq!(refused(|api| api.portals.clear()), field("portals"));
        assert_eq!(
            refused(|api| api.listen = ([0, 0, 0, 0], 1).into()),
            field("listen")
        );
        assert_eq!(
            refused(|api| (api.listen, api.insecure) = (([0, 0, 0, 0], 1).into(), true)),
            None
        );
        assert_eq!(
            refused(|api| api.public_url = Some("https://attente.example".into())),
            field("portals.url")
        );
        assert_eq!(
            refused(|api| api.portals[0].url = Some("https://ent.example/moodle".into())),
            field("portals.url")
        );
    }
}
