//! The page's texts against the problems that the server can send. `tests/browser/console.mjs`
//! reads what they say.

/// Returns the `kind` of each variant of `Problem`. Rust can't list an enum's variants.
fn problem_kinds() -> Vec<String> {
    let source = include_str!("../../../admin/src/diagnosis/problem.rs");
    let variants = source.split_once("pub enum Problem {").unwrap().1;
    let variants = variants.split_once("\n}").unwrap().0.lines();
    let variants = variants.filter_map(|line| line.strip_prefix("    "));
    let variants = variants.filter(|line| line.starts_with(char::is_uppercase));
    let kinds = variants.map(|line| {
        let mut kind = String::new();
        for letter in line.chars().take_while(char::is_ascii_alphanumeric) {
            if letter.is_uppercase() && !kind.is_empty() {
                kind.push('_');
            }
            kind.push(letter.to_ascii_lowercase());
        }
        kind
    });
    kinds.collect()
}

#[test]
fn every_problem_has_french_words_english_words_and_a_level() {
    let kinds = problem_kinds();
    assert!(kinds.contains(&"no_majority".to_owned()), "{kinds:?}");
    for kind in kinds {
        for (file, text, indent) in [
            ("fr.js", include_str!("page/texts/fr.js"), "\n    "),
            ("en.js", include_str!("page/texts/en.js"), "\n    "),
            ("headline.js", include_str!("page/headline.js"), " "),
        ] {
            assert!(
                text.contains(&format!("{indent}{kind}: ")),
                "{file} lacks {kind}"
            );
        }
    }
}
