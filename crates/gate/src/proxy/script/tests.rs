use std::io::{self, Write as _};

use axum::body::to_bytes;
use axum::http::Request;
use flate2::read::{GzDecoder, MultiGzDecoder};
use flate2::{Compression, GzBuilder};
use futures_util::{StreamExt as _, stream};

use super::*;

const TAG: &str = "<script src=\"/preau/session.js\" defer></script>";
const GZIP: (&str, &str) = ("content-encoding", "gzip");
const PLAIN: (&str, &str) = ("age", "0");

async fn answer(header: (&str, &str), body: Body) -> Body {
    let request = Request::get("/").header("sec-fetch-dest", "document");
    let purpose = Purpose::prepare(&mut request.body(()).unwrap().into_parts().0);
    let answer = Response::builder().header("content-type", "Text/HTML; charset=utf-8");
    let answer = answer.header(header.0, header.1).body(body).unwrap();
    let give_up = CancellationToken::new();
    purpose.finish(answer, &give_up).await.into_body()
}

/// Returns what the gate makes of a page that comes in parts of a size, with a pause before each.
async fn passed(header: (&str, &str), page: &[u8], (size, pause_ms): (usize, u64)) -> Vec<u8> {
    let parts = Vec::from_iter(page.chunks(size).map(<[u8]>::to_vec));
    let parts = stream::iter(parts).then(move |part| async move {
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        io::Result::Ok(part)
    });
    let body = answer(header, Body::from_stream(parts)).await;
    to_bytes(body, usize::MAX).await.unwrap().into()
}

const WAYS: [(usize, u64); 4] = [(1 << 20, 0), (1, 0), (1, 20), (100, 20)];

fn packed(text: &str) -> Vec<u8> {
    let header = GzBuilder::new().filename("a").comment("b").extra([0, 1]);
    let mut packed = header.write(Vec::new(), Compression::best());
    packed.write_all(text.as_bytes()).unwrap();
    packed.finish().unwrap()
}

/// Reads a text, and checks its checksum and length if it is compressed.
fn text_of(mut reader: impl io::Read) -> String {
    let mut text = String::new();
    reader.read_to_string(&mut text).unwrap();
    text
}

fn page() -> String {
    let lines = (0..1_000).map(|nth| format!("<p>{}</p>", nth * 7_919));
    format!("<!doctype html>{}", String::from_iter(lines))
}

#[tokio::test(start_paused = true)]
async fn tag_follows_the_opening_however_the_page_is_cut() {
    // The opening, the rest, and what stands around the tag before a gzipped page.
    for (opening, rest, (before, after)) in [
        ("", "<p>a", ("", "")),
        ("", "\n<header>", ("", "")),
        ("\n<!DOCTYPE a>", "\nb", ("<!DOCTYPE a>", "")),
        ("<html a='>' b=c'>", "<base>", ("", "")),
        ("<HEAD a = \"'>\"/>", "<head>", ("<HEAD a = \"'>\"/>", "")),
        ("<!--><!--!><p>--!><!a>", "<p>", ("<!a>", "")),
        ("<?xml?>\n<!--<head>--><!a>", "<p>", ("<?xml?><!a>", "")),
        ("\u{feff}\n<!a>", "<p>", ("\u{feff}<!a>", "<?")),
        ("\u{feff}", "\u{feff}<!a>", ("\u{feff}", "")),
    ] {
        let page = format!("{opening}{rest}");
        for way in WAYS {
            let sent = passed(PLAIN, page.as_bytes(), way).await;
            assert_eq!(text_of(&sent[..]), format!("{opening}{TAG}{rest}"));
            let sent = passed(GZIP, &packed(&page), way).await;
            let wanted = format!("{before}{TAG}{after}{page}");
            assert_eq!(text_of(GzDecoder::new(&sent[..])), wanted);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn checksum_is_right_whatever_follows_it() {
    let (page, second) = (page(), packed(&page()));
    let wanted = format!("<!doctype html>{TAG}{page}");
    let afters: [&[u8]; 6] = [b"", b"\n", b"\0", &[0; 9], b"<!-- 3 ms -->", &second];
    for (after, way) in afters.into_iter().flat_map(|it| WAYS.map(|way| (it, way))) {
        let sent = passed(GZIP, &[&packed(&page), after].concat(), way).await;
        assert_eq!(text_of(GzDecoder::new(&sent[..])), wanted);
        assert!(sent.ends_with(after));
        if after == second {
            let both = text_of(MultiGzDecoder::new(&sent[..]));
            assert_eq!(both, format!("{wanted}{page}"));
        }
    }
}

#[test]
fn usual_page_is_not_inflated() {
    let mut page = packed(&page());
    let middle = page.len() / 2;
    page[middle..middle + 100].fill(0xff);
    assert!(gzip::read_opening(&page).is_ok());
    assert!(gzip::prepend(b"a", &page).is_some());
}

#[tokio::test(start_paused = true)]
async fn page_that_pauses_or_breaks_off_passes_as_far_as_it_has_come() {
    let page = packed(&page());
    let half = page[..page.len() / 2].to_vec();
    let first = || stream::iter([Ok(half.clone())]);
    let broken = first().chain(stream::iter([Err(io::Error::other("reset"))]));
    let paused = Body::from_stream(first().chain(stream::pending()));
    for (body, fails) in [(Body::from_stream(broken), true), (paused, false)] {
        let mut parts = answer(GZIP, body).await.into_data_stream();
        let sent = parts.next().await.unwrap().unwrap();
        assert!(sent.ends_with(&half[100..]));
        assert!(!fails || parts.next().await.unwrap().is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn files_and_other_texts_stay_as_they_are() {
    let long = format!("<!--{}--><p>", " ".repeat(opening::MAX_BYTES));
    let files: [(_, &[u8]); 12] = [
        (("content-disposition", "attachment"), b"<p>a"),
        (("cache-control", "private, no-transform"), b"<p>a"),
        (("content-security-policy", "sandbox allow-forms"), b"<p>a"),
        (("content-encoding", "br"), b"<p>a"),
        (PLAIN, b"{\"a\": \"<b>\"}"),
        (PLAIN, b"<\0p\0>\0"),
        (PLAIN, b""),
        (PLAIN, long.as_bytes()),
        (GZIP, &packed(&long)),
        (GZIP, b"<p>no gzip"),
        (GZIP, &packed("{}")),
        // A second byte order mark would push this tag out of the head.
        (GZIP, &packed("\u{feff}<meta>")),
    ];
    for (header, page) in files {
        assert_eq!(passed(header, page, (3, 0)).await, page);
    }
}

/// Returns a policy after the gate's change, and the tag.
fn allowed(policy: &str, host: &str) -> (String, String) {
    let name = axum::http::header::CONTENT_SECURITY_POLICY;
    let mut headers = HeaderMap::from_iter([(name.clone(), policy.parse().unwrap())]);
    let tag = policy::allow_script(&mut headers, host).html;
    let mut policy = headers[name].to_str().unwrap().to_owned();
    if let Some((_, rest)) = tag.split_once("integrity=\"") {
        policy = policy.replace(rest.split('"').next().unwrap(), "OURS");
    }
    (policy, tag)
}

#[test]
fn policy_gains_only_the_script_and_its_polls() {
    for same in [
        "img-src 'none'",
        "default-src 'self'; style-src 'none'",
        "script-src 'none'; script-src-elem *",
        "script-src 'nonce-a' 'strict-dynamic'; script-src 'none'",
    ] {
        assert_eq!(allowed(same, "a.fr").0, same);
    }
    for (policy, wanted) in [
        ("script-src 'sha256-a'", "script-src 'sha256-a' 'OURS'"),
        ("Script-Src\t'NONE'", "script-src 'OURS'"),
        (
            "script-src 'self' 'strict-dynamic'",
            "script-src 'self' 'strict-dynamic' 'OURS'",
        ),
        (
            "script-src 'unsafe-inline'",
            "script-src 'unsafe-inline' a.fr/preau/session.js",
        ),
        (
            "script-src 'nonce-a',script-src 'nonce-b'",
            "script-src 'nonce-a',script-src 'nonce-b' 'OURS'",
        ),
        (
            "default-src b.fr",
            "default-src b.fr; connect-src b.fr a.fr/preau/turn; script-src b.fr 'OURS'",
        ),
    ] {
        assert_eq!(allowed(policy, "a.fr").0, wanted);
    }
    for host in ["", "a.fr *", "a.fr;script-src", "[::1]"] {
        assert_eq!(allowed("connect-src b.fr", host).0, "connect-src b.fr");
    }
}

proptest::proptest! {
    #[test]
    fn only_a_plain_nonce_gets_into_the_tag(nonce in "[a+=\"<> ]{1,6}") {
        let policy = format!("style-src 'nonce-x'; script-src 'self' 'nonce-{nonce}'");
        let wanted = match nonce.contains(['"', '<', '>', ' ']) {
            true => TAG.into(),
            false => TAG.replace(" defer", &format!(" nonce=\"{nonce}\" defer")),
        };
        assert_eq!(allowed(&policy, "a.fr").1, wanted);
    }
}
