//! Settings of the waiting page.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::colour::Colour;
use super::error::{ConfigError, check_range, check_text};

const MAX_LINKS: u64 = 8;

/// Settings of the waiting page.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct PageConfig {
    /// Name of the portal, as it reads within a sentence: `l’ENT`.
    pub service: String,
    /// Time zone of the times on the page, such as `Europe/Paris`. If it is empty, users read
    /// their own local time.
    pub zone: String,
    /// Directory of Fluent files that add languages or replace texts.
    pub texts: Option<PathBuf>,
    /// Links to what users can do while they wait.
    pub links: Vec<Link>,
    /// SVG or PNG file with the portal's logo.
    pub logo: Option<PathBuf>,
    /// Colour of links and buttons, such as `#1a47bd`.
    pub colour: Option<Colour>,
}

/// A link on the waiting page.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// Text of the link.
    pub text: String,
    /// Target: `https://`, `http://`, or a path on the portal's host.
    pub url: String,
}

impl Default for PageConfig {
    fn default() -> Self {
        Self {
            service: "l’ENT".into(),
            zone: String::new(),
            texts: None,
            links: Vec::new(),
            logo: None,
            colour: None,
        }
    }
}

impl PageConfig {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        check_text("page.service", &self.service)?;
        check_range("page.links", self.links.len() as u64, 0..=MAX_LINKS)?;
        for link in &self.links {
            check_text("page.links.text", &link.text)?;
            check_text("page.links.url", &link.url)?;
            // A `javascript:` link would run in the page.
            let allowed = ["https://", "http://", "/"];
            if !allowed.iter().any(|start| link.url.starts_with(start)) {
                let expected = "an address that begins with https://, http:// or /";
                return Err(ConfigError::new("page.links.url", &link.url, expected));
            }
        }
        Ok(())
    }
}
