//! Reads the pages of the book.

use std::fs;
use std::path::{Path, PathBuf};

/// Name of the README's section with the three uses. `.ci/run` has its other commands.
pub const README: &str = "README";
const BEGIN: &str = "<!-- generated: ";
const END: &str = "<!-- end -->";

/// A page of the book.
pub struct Page {
    pub path: PathBuf,
    /// Path below `docs/src`, without its extension: `reference/node`.
    pub name: String,
    pub text: String,
}

/// A part of a page.
#[derive(Default)]
pub struct Part {
    /// Language of a block of code, which may be empty. `None` for prose.
    pub language: Option<String>,
    pub text: String,
}

/// Returns all pages.
pub fn pages() -> Vec<Page> {
    fn add(dir: &Path, root: &Path, pages: &mut Vec<Page>) {
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                add(&path, root, pages);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                let name = path.strip_prefix(root).unwrap().with_extension("");
                pages.push(Page {
                    name: name.to_str().unwrap().to_owned(),
                    text: fs::read_to_string(&path).unwrap(),
                    path,
                });
            }
        }
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src");
    let mut pages = Vec::new();
    add(&root, &root, &mut pages);
    pages.sort_by(|a, b| a.name.cmp(&b.name));
    pages
}

/// Returns the page with this name.
pub fn page(name: &str) -> Page {
    if name == README {
        let path = testkit::paths::repository().join("README.md");
        let text = fs::read_to_string(&path).unwrap();
        let uses = text.split("\n## ").find(|it| it.starts_with("Three uses"));
        let (name, text) = (name.to_owned(), uses.unwrap().to_owned());
        return Page { path, name, text };
    }
    let page = pages().into_iter().find(|page| page.name == name);
    page.unwrap_or_else(|| panic!("docs/src/{name}.md does not exist"))
}

impl Page {
    /// Returns the page with new content in every generated region.
    pub fn with_regions(&self, mut content: impl FnMut(&str) -> String) -> String {
        let mut lines = self.text.lines();
        let mut text = String::new();
        while let Some(line) = lines.next() {
            text += line;
            text.push('\n');
            let name = line
                .strip_prefix(BEGIN)
                .and_then(|rest| rest.strip_suffix(" -->"));
            if let Some(name) = name {
                let closed = lines.any(|line| line == END);
                assert!(closed, "{}: {name:?} has no {END}", self.name);
                text += &format!("\n{}\n\n{END}\n", content(name));
            }
        }
        text
    }

    /// Returns prose and blocks of code, in the order of the page.
    pub fn parts(&self) -> Vec<Part> {
        let mut parts = vec![Part::default()];
        for line in self.text.lines() {
            let part = parts.last_mut().unwrap();
            if let Some(language) = line.trim_start().strip_prefix("```") {
                let begins = part.language.is_none();
                parts.push(Part {
                    language: begins.then(|| language.trim().to_owned()),
                    text: String::new(),
                });
            } else {
                part.text += line;
                part.text.push('\n');
            }
        }
        parts
    }

    /// Returns the blocks of code in this language.
    pub fn blocks(&self, language: &str) -> Vec<String> {
        let parts = self.parts().into_iter();
        parts
            .filter(|part| part.language.as_deref() == Some(language))
            .map(|part| part.text)
            .collect()
    }
}
