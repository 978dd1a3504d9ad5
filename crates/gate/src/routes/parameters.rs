//! Parameters of the gate's own pages, from the address and from a form.

use axum::http::request::Parts;
use axum::response::Response;

use crate::request::local_path;
use crate::responses::see_other;
use crate::return_path;

/// Parameters of the gate's own pages.
#[derive(Debug, Default)]
pub struct Parameters {
    /// Path in the portal to which the user wants to go.
    to: Option<String>,
    /// Language that the user has chosen.
    pub lang: Option<String>,
    /// Present if the page polls by itself, while the user may be away.
    pub look: Option<String>,
    /// Present if a user without a place should get one, because the page can't be left. It is
    /// `elsewhere` if the page keeps the form of another site.
    pub join: Option<String>,
    /// Present if `session.js` polls. It is `out` if the page has been without a session.
    pub banner: Option<String>,
    /// Proof of work for the invitation.
    pub work: Option<String>,
    /// State after the user has left: `over` or `lost`.
    pub left: Option<String>,
    /// Code of a pass.
    pub code: Option<String>,
    /// When the gate set a cookie to see whether the browser keeps it, in seconds since 1970.
    pub tried: Option<String>,
    /// The browser's time zone, by its IANA name.
    pub zone: Option<String>,
    /// The secret of a trial visit.
    pub key: Option<String>,
}

impl Parameters {
    /// Reads the query of a request, and the form in its body.
    pub fn read(parts: &Parts, form: &[u8]) -> Self {
        let (query, to) = return_path::split(parts.uri.query().unwrap_or_default());
        let mut this = Self {
            to: to.map(str::to_owned),
            ..Self::default()
        };
        for (name, value) in [query.as_bytes(), form]
            .into_iter()
            .flat_map(form_urlencoded::parse)
        {
            let field = match &*name {
                "to" => &mut this.to,
                "lang" => &mut this.lang,
                "look" => &mut this.look,
                "join" => &mut this.join,
                "banner" => &mut this.banner,
                "work" => &mut this.work,
                "left" => &mut this.left,
                "code" => &mut this.code,
                "tried" => &mut this.tried,
                "zone" => &mut this.zone,
                "key" => &mut this.key,
                _ => continue,
            };
            field.get_or_insert(value.into_owned());
        }
        this
    }

    /// Returns the path that the user wants, by default the front page.
    pub fn to(&self) -> &str {
        self.to.as_deref().and_then(local_path).unwrap_or("/")
    }

    /// Sends the browser to a path with the same `to` and `lang`, and with one more parameter.
    pub fn see_other(&self, path: &str, more: Option<(&str, &str)>) -> Response {
        let lang = self.lang.as_deref().map(|lang| ("lang", lang));
        let others: Vec<_> = more.into_iter().chain(lang).collect();
        see_other(&return_path::address(
            &format!("{path}?"),
            self.to(),
            &others,
        ))
    }
}
