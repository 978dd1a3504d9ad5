//! The page on which a user gives the code of a pass.

use askama::Template;
use client::clock;

use super::texts::Language;
use super::{LanguageLink, Page, long_to};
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
    long_to: String,
    /// Address of the polls that keep the user's place.
    ask: Option<String>,
    languages: Vec<LanguageLink<'a>>,
    languages_label: String,
    error: String,
    /// Seconds until the code works.
    early_s: Option<i64>,
    /// Address and text of the link that goes on without a code.
    without: (String, String),
}

/// The form for a code.
#[derive(Debug, Clone, Copy)]
pub struct CodeForm<'a> {
    /// Why the code gives nothing now; [`PassForm::Field`] if the user has yet to give one.
    pub why: PassForm,
    /// The code that the user has given.
    pub code: &'a str,
    /// The path that the user wants.
    pub to: &'a str,
    /// Whether the user may have a place, which the page then keeps.
    pub may_wait: bool,
}

impl Page {
    /// Returns the page on which a user types a code. It posts a code in its address by itself.
    pub fn pass(&self, language: &Language, form: CodeForm<'_>) -> String {
        let text = |id| self.translator(language).text(id, &[]);
        let (
            CodeForm {
                why,
                code,
                to,
                may_wait,
            },
            lang,
        ) = (form, language.tag());
        let template = PassTemplate {
            code,
            to,
            long_to: long_to(to),
            ask: may_wait.then(|| address("/preau/turn?", to, &[("look", "1")])),
            error: self.translator(language).code_problem(why),
            without: (
                address(&format!("{ENTER_PATH}?"), to, &[("lang", &lang)]),
                text("pass-without"),
            ),
            languages: self.language_links(|tag| address("/preau/pass?", to, &[("lang", tag)])),
            languages_label: text("languages"),
            early_s: match why {
                PassForm::Early(unix_s) => Some(unix_s.saturating_sub(clock::unix_s()).max(0)),
                _ => None,
            },
            lang,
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
