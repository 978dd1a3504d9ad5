//! Writes every variant of the waiting page, in all languages, into a directory. People can look at them, and
//! `tests/variants.rs` opens them in a browser. The file `csp.txt` contains the pages' `Content-Security-Policy`.
//!
//! ```sh
//! cargo run -p gate --example variants -- DIRECTORY [TEXTS]
//! ```

use std::path::{Path, PathBuf};

use gate::{CodeForm, Link, Page, PageConfig, PassForm, State, UserStatus};

mod statuses;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let directory = arguments.next().ok_or("expected a directory")?;
    write(&directory, arguments.next())
}

/// Writes the pages.
pub fn write(directory: &Path, texts: Option<PathBuf>) -> Result<(), Box<dyn std::error::Error>> {
    let links = [
        (
            "Cahier de textes de la semaine (PDF)",
            "https://example.org/cahier",
        ),
        ("Des cours en vidéo", "https://example.org/videos"),
    ];
    let config = PageConfig {
        service: "Mon ENT".into(),
        zone: "Europe/Paris".into(),
        links: links
            .map(|(text, url)| Link {
                text: text.into(),
                url: url.into(),
            })
            .into(),
        texts,
        ..PageConfig::default()
    };
    let page = Page::new(&config, 120)?;
    std::fs::create_dir_all(directory)?;
    std::fs::write(directory.join("csp.txt"), page.csp().as_bytes())?;
    for language in page.languages() {
        for (name, form) in statuses::code_forms() {
            let file = format!("{name}.{}.html", language.tag());
            std::fs::write(directory.join(file), page.pass(language, form))?;
        }
        for (name, status) in statuses::statuses() {
            let html = page.html(
                None,
                None,
                &status,
                language,
                "/cours?classe=3%C2%B0B&page=2",
            );
            let file = format!("{name}.{}.html", language.tag());
            std::fs::write(directory.join(file), html)?;
        }
    }
    Ok(())
}
