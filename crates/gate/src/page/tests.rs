use std::collections::BTreeSet;

use proptest::prelude::*;
use quota::Wait;

use super::*;
use crate::user_status::PassForm;
use text_files::ids;

#[path = "../../examples/variants/statuses.rs"]
mod statuses;

/// Largest page, in bytes.
const MAX_BYTES: usize = 30_000;
const TO: &str = "/cours?classe=3%C2%B0B&page=2";

fn config() -> PageConfig {
    let links = [
        ("Lumni", "https://example.org/?a=1&b=2"),
        ("Règlement", "/reglement"),
    ];
    PageConfig {
        service: "l’ENT".into(),
        zone: "Europe/Paris".into(),
        links: links
            .map(|(text, url)| Link {
                text: text.into(),
                url: url.into(),
            })
            .into(),
        ..PageConfig::default()
    }
}

fn page() -> Page {
    Page::new(&config(), 120).unwrap()
}

fn text(name: &str, language: &str) -> StatusText {
    let (page, mut variants) = (page(), statuses::statuses().into_iter());
    let (_, status) = variants.find(|(known, _)| *known == name).unwrap();
    page.status_text(None, &status, page.language(Some(language), ""))
}

#[test]
fn every_page_is_complete_small_and_needs_no_other_file() {
    let page = page();
    let shown: BTreeSet<&str> = statuses::statuses()
        .iter()
        .map(|(_, status)| status.state.name())
        .collect();
    assert_eq!(shown.len(), State::ALL.len());
    for language in page.languages() {
        for (name, status) in statuses::statuses() {
            let html = page.html(None, None, &status, language, TO);
            let what = format!("{name} in {language:?}");
            assert!(html.len() < MAX_BYTES, "{what}: {} bytes", html.len());
            assert!(html.ends_with("</html>"), "{what}");
            assert!(
                html.contains(&format!("<html lang=\"{}\">", language.tag())),
                "{what}"
            );
            for unwanted in [
                " style=", "@import", "url(", "{ $", "{$", " src=", "<link", "onclick",
            ] {
                assert!(!html.contains(unwanted), "{what}: {unwanted}");
            }
            assert_eq!(
                html.contains("<script>"),
                status.ask_in_s.is_some(),
                "{what}"
            );
            assert_eq!(
                html.contains("http-equiv"),
                status.ask_in_s.is_some(),
                "{what}"
            );
            let text = page.status_text(None, &status, language);
            for text in [&text.title, &text.what, &text.tab, &text.asked] {
                assert!(!text.is_empty(), "{what}");
            }
        }
    }
}

#[test]
fn user_reads_their_own_time_unless_the_zone_is_set() {
    let mut status = UserStatus::new(State::Before);
    status.opens_unix_s = Some(
        "2021-04-06T05:30:00Z"
            .parse::<Timestamp>()
            .unwrap()
            .as_second(),
    );
    let local = Page::new(&PageConfig::default(), 120).unwrap();
    for (page, zone, wanted) in [
        (&local, Some("Indian/Reunion"), "9 h 30"),
        (&local, Some("../etc/passwd"), "7 h 30, heure de Paris"),
        (&local, None, "7 h 30, heure de Paris"),
        (&page(), Some("Indian/Reunion"), "7 h 30"),
    ] {
        let text = page.status_text(zone, &status, page.language(None, ""));
        let text = serde_json::to_string(&text).unwrap();
        let text = text.replace(['\u{a0}', '\u{202f}'], " ");
        assert!(text.contains(wanted), "{text}");
        assert_eq!(text.contains("Paris"), wanted.contains("Paris"));
    }
}

#[test]
fn every_built_in_text_is_used() {
    let page = page();
    texts::USED.with_borrow_mut(BTreeSet::clear);
    for (_, status) in statuses::statuses() {
        page.html(None, None, &status, page.language(None, ""), TO);
    }
    let language = page.language(None, "");
    for left_s in [Some(60), Some(600)] {
        let status = UserStatus {
            left_s,
            ..UserStatus::new(State::Ending)
        };
        page.html(None, Some(Submission::LastPage), &status, language, TO);
    }
    for submission in [
        Submission::Kept,
        Submission::KeptForUser,
        Submission::KeptFromElsewhere,
        Submission::KeptInDoubt(Some(1)),
        Submission::KeptAfterAnswer,
        Submission::Unconfirmed,
        Submission::Delivered,
        Submission::RefusedLogout,
        Submission::DeliveredLogout,
    ] {
        page.html(
            None,
            Some(submission),
            &UserStatus::new(State::Over),
            language,
            TO,
        );
    }
    for request in [
        Unanswered::Page(TO),
        Unanswered::UnsentForm,
        Unanswered::SentForm,
    ] {
        let html = page.outage(request, Some(15), language);
        assert!(html.contains("data-every=\"5\""), "{html}");
    }
    for state in State::ALL {
        page.banner(state, Some((60, true)), false, language);
        page.banner(state, None, true, language);
    }
    let local = Page::new(&PageConfig::default(), 120).unwrap();
    for (_, status) in statuses::statuses() {
        local.html(Some(Reference::of(1)), None, &status, language, TO);
    }
    for (_, form) in statuses::code_forms() {
        page.pass(language, form);
    }
    let mut used = texts::USED.with_borrow(Clone::clone);
    used.insert("language-name".to_owned());
    let there: BTreeSet<String> = ids(include_str!("../../texts/fr.ftl"))
        .map(str::to_owned)
        .collect();
    assert_eq!(used, there);
}

#[test]
fn content_security_policy_allows_the_pages_own_style_and_script() {
    let page = page();
    let html = page.html(
        None,
        None,
        &statuses::statuses()[0].1,
        page.language(None, ""),
        TO,
    );
    let csp = page.csp();
    let csp = csp.to_str().unwrap();
    for (tag, source) in [("style", "style-src"), ("script", "script-src")] {
        let (_, rest) = html.split_once(&format!("<{tag}>")).unwrap();
        let (text, _) = rest.split_once(&format!("</{tag}>")).unwrap();
        let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, text.as_bytes());
        use base64::Engine as _;
        let hash = base64::engine::general_purpose::STANDARD.encode(digest);
        assert!(csp.contains(&format!("{source} 'sha256-{hash}'")), "{csp}");
        assert!(text.len() > 1_000 && !text.contains("</"), "{tag}");
    }
    assert!(SESSION_JS.len() < 10_500, "{}", SESSION_JS.len());
}

#[test]
fn statuses_read_well_in_french_and_english() {
    let waiting = text("waiting", "fr");
    assert_eq!(waiting.place, "1\u{a0}340\u{a0}personnes sont devant vous.");
    assert_eq!(
        waiting.wait,
        "Attente estimée\u{a0}: entre 6 et 11\u{a0}minutes."
    );
    assert_eq!(waiting.tab, "1\u{a0}340\u{a0}devant vous\u{a0}– l’ENT");
    assert_eq!(
        text("waiting-first", "fr").place,
        "Vous êtes parmi les premiers."
    );
    assert_eq!(
        text("waiting-first", "fr").wait,
        "Attente estimée\u{a0}: moins d’une minute."
    );
    assert_eq!(
        text("waiting-one", "en").place,
        "One person is ahead of you."
    );
    assert_eq!(
        text("waiting-soon", "fr").wait,
        "Attente estimée\u{a0}: moins de 3\u{a0}minutes."
    );
    let long = text("waiting-long", "fr").wait;
    assert_eq!(
        long,
        "Attente estimée\u{a0}: entre une heure et 2\u{a0}h\u{a0}15."
    );
    assert_eq!(
        text("waiting-long", "en").place,
        "28,412\u{a0}people are ahead of you."
    );
    assert_eq!(
        text("waiting-hour", "en").wait,
        "Estimated wait: about one hour."
    );
    assert_eq!(
        text("waiting-day", "en").wait,
        "Estimated wait: more than 13\u{a0}hours."
    );
    assert_eq!(text("ending", "fr").left, "Il vous reste 2\u{a0}minutes.");
    assert_eq!(
        text("ending-now", "en").left,
        "You have 40\u{a0}seconds left."
    );
    assert_eq!(
        text("ending-last", "fr").left,
        "Il vous reste quelques secondes."
    );
    assert_eq!(
        text("seated-long", "fr").left,
        "Il vous reste 2\u{a0}h\u{a0}05."
    );
    assert_eq!(
        text("seated-free", "fr").left,
        "Aucune heure de fin n’est prévue."
    );
    assert_eq!(text("before", "fr").place, "");
    let opens = "Ouverture prévue le 18 mai à 5\u{a0}h\u{a0}33.";
    assert_eq!(text("before-days", "fr").wait, opens);
    assert_eq!(
        text("before-days", "en").wait,
        "Expected to open on 18\u{a0}May at 5:33."
    );
    let resumes = text("paused", "fr").wait;
    assert!(resumes.starts_with("Reprise prévue à "), "{resumes}");
    let asked = text("waiting", "en").asked;
    assert!(
        asked.starts_with("Last updated at ") && asked.len() == 24,
        "{asked}"
    );
    let lost = text("lost", "fr").what;
    assert!(lost.ends_with("pendant 2\u{a0}minutes."), "{lost}");
}

#[test]
fn page_never_promises_to_keep_a_place_longer_than_the_gate_does() {
    let page = |poll_timeout_s| Page::new(&config(), poll_timeout_s).unwrap();
    let kept_for = |page: &Page, ask_in_s| {
        let status = UserStatus {
            ask_in_s: Some(ask_in_s),
            ..UserStatus::new(State::Waiting)
        };
        let html = page.html(None, None, &status, page.language(Some("en"), ""), TO);
        let (_, rest) = html.split_once("your place is kept for ").unwrap();
        rest.split_once('.').unwrap().0.replace('\u{a0}', " ")
    };
    assert_eq!(
        [30, 120, 600, 3_600].map(|poll_timeout_s| kept_for(&page(poll_timeout_s), 3)),
        ["10 seconds", "one minute", "5 minutes", "30 minutes"]
    );
    let mut page = page(30);
    for poll_timeout_s in 30..=3_600 {
        page.poll_timeout_s = poll_timeout_s;
        let max_pause_s = max_pause_s(poll_timeout_s);
        let kept = kept_for(&page, 2);
        assert_eq!(
            kept,
            kept_for(&page, max_pause_s),
            "it depends on the pause"
        );
        let number = kept.split(' ').next().unwrap().replace("one", "1");
        let unit_s = if kept.contains("minute") { 60 } else { 1 };
        let kept_s = number.parse::<u32>().unwrap() * unit_s;
        // The last poll may be as long ago as the longest pause.
        assert!(
            max_pause_s + kept_s <= poll_timeout_s,
            "{poll_timeout_s}: {kept}"
        );
    }
}

#[test]
fn page_leads_to_the_portal_or_back_to_the_queue() {
    let page = page();
    let html = |state| {
        let status = UserStatus {
            ask_in_s: Some(4),
            ..UserStatus::new(state)
        };
        page.html(None, None, &status, page.language(Some("en"), ""), TO)
    };
    let to = "/cours?classe=3%C2%B0B&#38;page=2";
    for state in State::ALL {
        let html = html(state);
        assert_eq!(
            html.contains(&format!("data-to=\"{to}\"")),
            !state.is_in(),
            "{state:?}"
        );
        assert_eq!(html.contains("&amp;look=1"), state.is_in(), "{state:?}");
        assert_eq!(
            html.contains(&format!("class=\"button\" href=\"{to}\"")),
            state.is_in() || state == State::NoCookies,
            "{state:?}"
        );
        let again = matches!(state, State::Lost | State::Over);
        assert_eq!(html.contains("action=\"/preau/again\""), again, "{state:?}");
        assert_eq!(
            html.contains(&format!("name=\"to\" value=\"{to}\"")),
            again,
            "{state:?}"
        );
    }
    let here = "/preau/enter?to=%2Fcours%3Fclasse%3D3%25C2%25B0B%26page%3D2";
    let refresh = format!("content=\"10; url={here}&#38;lang=en\"");
    assert!(html(State::Waiting).contains(&refresh));
    let in_french = "/preau/enter?to=%2Fcours%3Fclasse%3D3%25C2%25B0B%26page%3D2&#38;lang=fr";
    assert!(html(State::Waiting).contains(in_french));
    assert!(html(State::Over).contains("/preau/session?left=over&#38;to=%2Fcours"));
}

#[test]
fn nothing_leads_away_from_a_page_that_keeps_a_form() {
    let page = page();
    for (name, status) in statuses::statuses() {
        let html = page.html(
            None,
            Some(Submission::Kept),
            &status,
            page.language(None, ""),
            TO,
        );
        for unwanted in ["<form", "http-equiv", "enter?work"] {
            assert!(!html.contains(unwanted), "{name}: {unwanted}");
        }
        let in_new_tab = html.matches("target=\"_blank\"").count();
        assert_eq!(html.matches("<a ").count(), in_new_tab, "{name}");
    }
}

#[test]
fn errors_name_the_setting_and_what_is_expected() {
    let error = |config| Page::new(&config, 120).unwrap_err().to_string();
    assert_eq!(
        error(PageConfig {
            zone: "Europe/Rouen".into(),
            ..config()
        }),
        "page.zone: \"Europe/Rouen\": expected a time zone of the IANA's, such as \"Europe/Paris\""
    );
    let texts = Some("/absent".into());
    assert!(error(PageConfig { texts, ..config() }).starts_with("texts: /absent: "));

    let dir = tempfile::tempdir().unwrap();
    let picture = |bytes: &[u8]| {
        let path = dir.path().join("logo");
        std::fs::write(&path, bytes).unwrap();
        let logo = Some(path);
        error(PageConfig { logo, ..config() })
    };
    assert!(picture(b"GIF89a").ends_with("logo: expected an SVG or PNG picture"));
    let large = picture(&[0; 20_000]);
    assert!(
        large.ends_with("the file is too large, expected at most 16 KiB"),
        "{large}"
    );
}

#[test]
fn page_has_the_portals_logo_and_colour() {
    let dir = tempfile::tempdir().unwrap();
    let logo = dir.path().join("logo.svg");
    std::fs::write(&logo, "<svg xmlns=\"http://www.w3.org/2000/svg\"/>").unwrap();
    let config = PageConfig {
        logo: Some(logo),
        colour: Some("#8b0000".parse().unwrap()),
        ..config()
    };
    let page = Page::new(&config, 120).unwrap();
    let html = page.html(
        None,
        None,
        &statuses::statuses()[0].1,
        page.language(None, ""),
        TO,
    );
    assert!(
        html.contains("<img src=\"data:image/svg+xml;base64,PHN2Zy"),
        "{html}"
    );
    assert!(html.contains("background: #8b0000;"), "{html}");
    assert!(
        !html.contains("#1a47bd") && !html.contains("#a9c3ff"),
        "{html}"
    );
}

#[test]
fn the_heading_has_a_capital_unless_it_is_a_brand() {
    for (service, heading) in [
        ("l’ENT", "L’ENT"),
        ("the portal", "The portal"),
        ("école directe", "École directe"),
        ("eLyco", "eLyco"),
        ("e-lyco Nantes", "e-lyco Nantes"),
        ("itslearning", "itslearning"),
    ] {
        let config = PageConfig {
            service: service.into(),
            ..config()
        };
        let page = Page::new(&config, 120).unwrap();
        for language in page.languages() {
            let html = page.html(None, None, &UserStatus::new(State::Waiting), language, TO);
            assert!(html.contains(&format!("<p>{heading}</p>")), "{html}");
            assert!(html.contains(&format!(" {service} ")), "{html}");
        }
    }
}

#[test]
fn every_text_suits_a_name_that_begins_with_an_article() {
    for file in [
        include_str!("../../texts/fr.ftl"),
        include_str!("../../texts/en.ftl"),
    ] {
        for (at, _) in file.match_indices("{ $service }") {
            let word = file[..at].split_whitespace().next_back().unwrap();
            let line = file[at..].lines().next().unwrap();
            assert!(
                !word.ends_with(['=', ']', '.', '?', '!']),
                "opens a sentence: {line}"
            );
            assert!(!["à", "de"].contains(&word), "{word} {line}");
        }
    }
}

#[test]
fn a_reason_cannot_turn_the_text_around() {
    let (page, reason) = (page(), "\u{202e}".into());
    let status = UserStatus {
        reason,
        ..UserStatus::new(State::Paused)
    };
    let html = page.html(None, None, &status, page.language(None, ""), "/");
    assert!(html.contains('\u{fffd}') && !html.contains('\u{202e}'));
}

/// Text that tries to break out of its place in the page.
fn hostile() -> impl Strategy<Value = String> {
    let parts = prop::sample::select(vec![
        "<script>alert(1)</script>",
        "</title>",
        "\"",
        "'",
        "&",
        "<",
        ">",
        "{ $service }",
        "{",
        "}",
        "é",
        "a",
        " ",
        "\u{202e}",
        "-->",
        "</main>",
    ]);
    prop::collection::vec(parts, 1..12).prop_map(|parts| parts.concat())
}

/// Elements of a page with the names of their attributes, without any text or values.
fn skeleton(html: &str) -> Vec<String> {
    let tag = |part: &str| {
        let tag = part.split_once('>').map_or(part, |(tag, _)| tag);
        tag.split('"').step_by(2).collect::<Vec<_>>().join("\"\"")
    };
    html.split('<').skip(1).map(tag).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(64)
    })]

    #[test]
    fn no_setting_or_path_can_add_markup(
        service in hostile(), reason in hostile(), text in hostile(), to in hostile(), which in 0usize..33,
    ) {
        let (_, status) = statuses::statuses().remove(which);
        let render = |service: &str, reason: &str, text: &str, to: &str| {
            let links = vec![Link { text: text.into(), url: format!("https://example.org/{text}") }];
            let page = Page::new(&PageConfig { service: service.into(), links, ..config() }, 120).unwrap();
            let status = UserStatus { reason: reason.into(), ..status.clone() };
            page.html(None, None, &status, page.language(None, ""), to)
        };
        let html = render(&service, &reason, &text, &format!("/{to}"));
        let plain = render("a", if reason.trim().is_empty() { "" } else { "a" }, "a", "/a");
        prop_assert_eq!(skeleton(&html), skeleton(&plain));
        prop_assert!(html.len() < MAX_BYTES);
    }

    #[test]
    fn every_wait_and_every_duration_has_a_text(p50_s: u32, more in 0u32..100_000, seconds: u32) {
        let page = page();
        let wait = Wait { p50_s, p90_s: p50_s.saturating_add(more) };
        status_text::check_range(wait);
        for language in page.languages() {
            let waiting = UserStatus {
                wait: Some(wait),
                ahead: Some(seconds.into()),
                ..UserStatus::new(State::Waiting)
            };
            let text = page.status_text(None, &waiting, language);
            prop_assert!(!text.wait.is_empty() && !text.place.is_empty());
            let ending = UserStatus { left_s: Some(seconds), ..UserStatus::new(State::Ending) };
            prop_assert!(!page.status_text(None, &ending, language).left.is_empty());
        }
    }
}
