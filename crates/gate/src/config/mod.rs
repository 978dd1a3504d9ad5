//! Settings of a gate, with their defaults and checks. The fields have the names that the TOML file uses.

mod addresses;
mod class_rule;
mod colour;
mod cookie;
mod error;
mod identity;
mod limits;
mod page;
mod rule;
mod rule_list;
mod session_api;

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use client::tokens::TOKEN_LIFE_S;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

pub use class_rule::ClassRule;
pub use colour::Colour;
pub use cookie::CookieConfig;
pub use error::ConfigError;
pub use identity::IdentityConfig;
pub use limits::{Limits, RateLimits};
pub use page::{Link, PageConfig};
pub use rule::{Action, Credential, Network, Rule};
pub use session_api::{Portal, SessionApi};

use error::{check_range, check_text};

const MAX_ADDRESS_BYTES: usize = 200;
const MAX_CLASS_RULES: u64 = 64;
const MAX_RULES: u64 = 256;
const MAX_CREDENTIALS: u64 = 8;
const MAX_FRAME_ORIGINS: u64 = 32;
/// Values of `access_log` that mean something else in other servers.
const NO_FILES: [&str; 9] = [
    "off", "on", "no", "none", "false", "true", "-", "stdout", "stderr",
];

/// Settings of a gate.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// Pool to lease slots from.
    pub pool: String,
    /// Region to lease slots for.
    pub region: String,
    /// Name under which the gate holds its lease. Each gate needs its own. The default is the one
    /// in the lease file, and at first contains the host name and the process id.
    pub name: Option<String>,
    /// Addresses of the cluster's nodes.
    pub nodes: Vec<String>,
    /// Name of the cluster. Nodes of another cluster refuse the gate.
    pub cluster: Option<String>,
    /// TLS to the nodes.
    pub tls: Option<NodeTls>,
    /// File with the keys that sign tickets, seats and invitations. All gates of a region need the
    /// same. `preau gate` has a default, because without one, tokens end with the process.
    pub keys: Option<PathBuf>,
    /// Lease file. With it, a gate that starts again after a crash resumes its lease and its
    /// sessions. `preau gate` has a default, because the slots would be stuck without one.
    pub lease_file: Option<PathBuf>,
    /// Address for users, and for proxies that ask about their requests.
    pub listen: SocketAddr,
    /// Address at which the region's other gates reach `listen`, as host:port. By default, `listen`
    /// itself; if that is every address, the one by which the gate reaches the nodes.
    pub advertise: Option<String>,
    /// Address for operators: metrics and health checks.
    pub admin: SocketAddr,
    /// Address for Envoy's external authorization.
    pub ext_authz: Option<SocketAddr>,
    /// The API by which portals ask about their users themselves.
    pub session_api: Option<SessionApi>,
    /// URL of the portal, if the gate is its reverse proxy.
    pub upstream: Option<String>,
    /// URL that the gate asks every second to see how fast the portal answers. Without it, a gate that is the portal's proxy
    /// sees this by the pages that users open.
    pub portal_health_url: Option<String>,
    /// Proxies whose `X-Forwarded-For`, `X-Forwarded-Uri` and `X-Original-URI` headers the gate believes.
    pub trusted_proxies: Vec<IpNet>,
    /// Priority class of users whose class is unknown; by default, the pool's first normal class.
    pub class: Option<String>,
    /// Classes by the address that users open. The first one that applies counts.
    pub classes: Vec<ClassRule>,
    /// Rules for requests. The first one that applies counts.
    pub rules: Vec<Rule>,
    /// Secrets by which apps hold a seat. The first one that a request has counts.
    pub credentials: Vec<Credential>,
    /// Other origins whose pages may show the waiting page in a frame.
    pub frame_origins: Vec<String>,
    /// Whether the gate blocks nothing, and only counts what it would have done.
    pub observe: bool,
    /// Limits that a gate assumes while it observes.
    pub trial: Trial,
    /// Time without a poll after which the queue moves on without a user, in seconds.
    pub poll_timeout_s: u32,
    /// Whether the gate pauses when it reaches neither the cluster nor other gates. Only then can
    /// the cluster declare it stopped, without an operator.
    pub fencing: bool,
    /// Time for which it serves before that pause, in seconds. A lost gate's slots wait as long.
    pub fence_s: u32,
    /// The server room or zone of the gate. The gates of any one site may be lost together.
    pub site: Option<String>,
    /// Longest time for which a time limit waits for the user's next page, in seconds.
    pub grace_s: u32,
    /// Longest time for which the limits wait for a user on a path of a `work` rule, in seconds.
    pub work_s: u32,
    /// Time for which a gate that stops goes on serving after its health checks fail, in seconds.
    pub drain_s: u32,
    /// File that gets a line for each decision about a request to the portal.
    pub access_log: Option<PathBuf>,
    /// Whether a gate with an `upstream` adds `session.js` to the portal's pages. It does by default:
    /// without the script, no user sees the warning before a session's end.
    pub add_script: Option<bool>,
    /// Certificate for `listen`.
    pub https: Option<Https>,
    /// Cookie that keeps a user's token.
    pub cookie: CookieConfig,
    /// Waiting page.
    pub page: PageConfig,
    /// How to recognize people by the portal's login.
    pub identity: Option<IdentityConfig>,
    /// Limits on what users and proxies can make the gate do.
    pub limits: Limits,
    /// Set for the gate that a portal's library has started on its machine.
    #[serde(skip)]
    pub local: Option<Local>,
}

/// The gate of a machine's portals. It serves the session API on a Unix socket.
#[derive(Debug, Clone)]
pub struct Local {
    /// Path of that socket.
    pub socket: PathBuf,
    /// Whether it has the keys of the region's other gates, and so has to listen for them.
    pub is_shared: bool,
}

/// Limits that a gate assumes while it observes.
#[derive(Debug, Clone, Copy, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Trial {
    /// Sessions beyond which users would wait. By default, the most that the region can have.
    pub capacity: Option<u64>,
    /// Time without activity after which a session would end, in seconds.
    pub idle_s: u32,
}

impl Default for Trial {
    fn default() -> Self {
        Self {
            capacity: None,
            idle_s: 900,
        }
    }
}

/// Certificate files for connections to the nodes, in PEM format. The gate reads them again when they change.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NodeTls {
    /// Certificate authority that signed the nodes' certificates.
    pub ca: PathBuf,
    /// Certificate of the gate. Its name needs the role front-end.
    pub cert: PathBuf,
    /// Private key of that certificate.
    pub key: PathBuf,
    /// Name that the gate uses, if its certificate has several.
    #[serde(default)]
    pub name: Option<String>,
}

/// Certificate files for connections from users, in PEM format.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Https {
    /// Certificate, followed by the certificates of its issuers.
    pub cert: PathBuf,
    /// Private key of that certificate.
    pub key: PathBuf,
}

fn is_host_and_port(text: &str) -> bool {
    let authority = text.parse::<http::uri::Authority>();
    let has_both = |it: http::uri::Authority| !it.host().is_empty() && it.port_u16() > Some(0);
    text.len() <= MAX_ADDRESS_BYTES && !text.contains('@') && authority.is_ok_and(has_both)
}

/// Whether networks add up to all addresses of IPv4 or of IPv6.
fn has_everyone(networks: impl Iterator<Item = IpNet>) -> bool {
    let merged = IpNet::aggregate(&networks.collect());
    merged.iter().any(|it| it.prefix_len() == 0)
}

impl Default for Config {
    fn default() -> Self {
        let loopback = [
            IpNet::new_assert(Ipv4Addr::new(127, 0, 0, 0).into(), 8),
            IpNet::new_assert(Ipv6Addr::LOCALHOST.into(), 128),
        ];
        Self {
            pool: String::new(),
            region: String::new(),
            name: None,
            nodes: Vec::new(),
            cluster: None,
            tls: None,
            keys: None,
            lease_file: None,
            listen: (Ipv4Addr::UNSPECIFIED, 8080).into(),
            advertise: None,
            admin: (Ipv4Addr::LOCALHOST, 9180).into(),
            ext_authz: None,
            session_api: None,
            upstream: None,
            portal_health_url: None,
            trusted_proxies: loopback.into(),
            class: None,
            classes: Vec::new(),
            rules: Vec::new(),
            credentials: Vec::new(),
            frame_origins: Vec::new(),
            observe: false,
            trial: Trial::default(),
            poll_timeout_s: 120,
            fencing: true,
            fence_s: 10,
            site: None,
            grace_s: 600,
            work_s: 7_200,
            // By default, HAProxy needs three checks that are 2 s apart.
            drain_s: 7,
            access_log: None,
            add_script: None,
            https: None,
            cookie: CookieConfig::default(),
            page: PageConfig::default(),
            identity: None,
            limits: Limits::default(),
            local: None,
        }
    }
}

impl Config {
    /// Settings for a region of a pool; all others have their defaults.
    pub fn new(pool: &str, region: &str, nodes: Vec<String>) -> Self {
        Self {
            pool: pool.into(),
            region: region.into(),
            nodes,
            ..Self::default()
        }
    }

    /// Whether the gate listens on no port, so that only its own account can use it.
    pub fn is_private(&self) -> bool {
        self.local.as_ref().is_some_and(|it| !it.is_shared)
    }

    /// Checks everything that needs neither files nor the network.
    ///
    /// # Errors
    /// The first setting that can't be used.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let needs_cluster = !self.observe || !self.nodes.is_empty();
        if needs_cluster {
            for (field, name) in [("pool", &self.pool), ("region", &self.region)] {
                if name.is_empty() {
                    let expected = format!("a name that `preau {field} list` shows");
                    return Err(ConfigError::new(field, "nothing", expected));
                }
                check_text(field, name)?;
            }
        }
        if needs_cluster && self.nodes.is_empty() {
            return Err(ConfigError::new("nodes", "none", "at least one host:port"));
        }
        if let Some(address) = self.advertise.as_ref().filter(|it| !is_host_and_port(it)) {
            let expected = "host:port, such as gate-1.example:8080";
            return Err(ConfigError::new(
                "advertise",
                format!("{address:?}"),
                expected,
            ));
        }
        check_range("poll_timeout_s", self.poll_timeout_s.into(), 30..=3_600)?;
        check_range("fence_s", self.fence_s.into(), 10..=300)?;
        self.site.iter().try_for_each(|it| check_text("site", it))?;
        check_range("grace_s", self.grace_s.into(), 0..=3_600)?;
        check_range("drain_s", self.drain_s.into(), 0..=300)?;
        // A silent user's token must outlast their work.
        check_range("work_s", self.work_s.into(), 0..=TOKEN_LIFE_S.into())?;
        self.limits.validate()?;
        if let Some(identity) = &self.identity {
            identity.validate()?;
        }
        if let Some(api) = &self.session_api {
            api.validate()?;
        }
        addresses::check(self)?;
        self.check_requests()?;
        if self.add_script == Some(true) && self.upstream.is_none() {
            let expected = "no such line, as only a gate with an `upstream` sees pages; put \
                            /preau/session.js into the portal's pages";
            return Err(ConfigError::new("add_script", true, expected));
        }
        if let Some(log) = &self.access_log
            && NO_FILES
                .iter()
                .any(|it| log.as_os_str().eq_ignore_ascii_case(it))
        {
            let expected = "the path of a file, or no such line";
            return Err(ConfigError::new("access_log", format!("{log:?}"), expected));
        }
        check_range("trial.idle_s", self.trial.idle_s.into(), 1..=86_400)?;
        self.page.validate()?;
        self.cookie.validate()
    }

    /// Checks the settings by which the gate tells requests apart.
    fn check_requests(&self) -> Result<(), ConfigError> {
        if has_everyone(self.trusted_proxies.iter().copied()) {
            let expected =
                "only your proxies' networks, because any user could choose their address";
            return Err(ConfigError::new(
                "trusted_proxies",
                "every address",
                expected,
            ));
        }
        check_range("classes", self.classes.len() as u64, 0..=MAX_CLASS_RULES)?;
        for (at, rule) in self.classes.iter().enumerate() {
            rule.validate()?;
            rule.check_after(&self.classes[..at])?;
        }
        check_range("rules", self.rules.len() as u64, 0..=MAX_RULES)?;
        for (nth, rule) in (1..).zip(&self.rules) {
            rule.validate().map_err(|error| ConfigError {
                expected: format!("{} (in rule {nth})", error.expected),
                ..error
            })?;
            rule_list::check(&self.rules, nth - 1)?;
        }
        let (credentials, origins) = (&self.credentials, &self.frame_origins);
        check_range("credentials", credentials.len() as u64, 0..=MAX_CREDENTIALS)?;
        credentials.iter().try_for_each(Credential::validate)?;
        check_range("frame_origins", origins.len() as u64, 0..=MAX_FRAME_ORIGINS)?;
        origins
            .iter()
            .try_for_each(|it| rule::check_frame_origin(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_name_says_where_to_find_one() {
        let error = Config::new("ent", "", Vec::new()).validate().unwrap_err();
        let expected = "region: nothing given, expected a name that `preau region list` shows";
        assert_eq!(error.to_string(), expected);
    }

    #[test]
    fn links_that_would_run_in_the_page_are_refused() {
        let mut config = Config::new("ent", "normandie", vec!["node:4501".into()]);
        let mut check = |url: &str| {
            config.page.links = vec![Link {
                text: "a".into(),
                url: url.into(),
            }];
            config.validate().map_err(|error| error.to_string())
        };
        assert_eq!(check("/reglement"), Ok(()));
        assert_eq!(
            check("javascript:alert(1)").unwrap_err(),
            "page.links.url: javascript:alert(1) given, expected an address that begins with https://, http:// or /"
        );
    }
}
