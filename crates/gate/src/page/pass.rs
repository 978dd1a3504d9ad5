//! The page to which the link of a pass leads.

use askama::Template;
use client::clock;

use super::Page;
use super::texts::Language;
use crate::responses::ENTER_PATH;
use crate::return_path::address;
use crate::user_status::PassForm;

#[derive(Template)]
#[template(path = "pass.html")]
struct PassTemplate<'a> {
    lang: String,
    rtl: bool,
    css: &'a str,
    js: &'a str,
    logo: Option<&'a str>,
    service: &'a str,
    title: String,
    label: String,
    button: String,
    code: &'a str,
    to: &'a str,
    error: String,
    /// Seconds until the code works.
    early_s: Option<i64>,
    /// Address and text of the link that goes on without a code.
    without: (String, String),
}

/// A lesson's code that gives no seat now.
#[derive(Debug, Clone, Copy)]
pub struct RefusedCode<'a> {
    pub why: PassForm,
    pub code: &'a str,
    /// The path that the user wants.
    pub to: &'a str,
}

impl Page {
    /// Returns the page that posts the code in its address. Without scripts, the user types it.
    pub(crate) fn pass(&self, language: &Language, refused: Option<RefusedCode<'_>>) -> String {
        let text = |id| self.translator(language).text(id, &[]);
        let RefusedCode { why, code, to } = refused.unwrap_or(RefusedCode {
            why: PassForm::Field,
            code: "",
            to: "/",
        });
        let template = PassTemplate {
            code,
            to,
            error: self.translator(language).code_problem(why),
            without: (
                address(&format!("{ENTER_PATH}?"), to, &[]),
                text("pass-without"),
            ),
            early_s: match why {
                PassForm::Early(unix_s) => Some(unix_s.saturating_sub(clock::unix_s()).max(0)),
                _ => None,
            },
            lang: language.tag(),
            rtl: language.is_rtl(),
            css: &self.assets.css,
            js: &self.assets.pass_js,
            logo: self.logo.as_deref(),
            service: &self.heading,
            title: text("pass"),
            label: text("pass-code"),
            button: text("pass-use"),
        };
        // This can't fail, because the template only writes to memory.
        template.render().unwrap_or_default()
    }
}
