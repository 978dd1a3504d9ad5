//! The script that a gate adds to the portal's pages.

use std::io::{Read as _, Write as _};

use axum::Router;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use testkit::Cluster;
use testkit::user::User;
use tokio::net::TcpListener;

use crate::applications::in_chromium;
use crate::site::Site;

const PAGES: &str = "script.mjs";
const WINDOW: &[(&str, &str)] = &[
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-dest", "document"),
    ("accept-encoding", "gzip, deflate, br, zstd"),
];

/// Starts gates with one slot before a portal of the test's own.
pub async fn before(portal: Router, session: &str, gates: usize) -> Site {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, portal).await });
    let pool = format!("[pool.session]\n{session}");
    let mut site = Site::prepare(Cluster::start(1).await, &pool, "", 1, gates).await;
    for nth in 0..gates {
        site.set_upstream(nth, &url);
        site.spawn_gate(nth);
        site.wait_until_ready(nth).await;
    }
    site.wait_until_met().await;
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn gzipped_page_keeps_its_bytes_and_grows_by_less_than_a_hundredth() {
    let mut page = "<!DOCTYPE html>\n<html lang=\"fr\"><head><title>Notes</title>".to_owned();
    while page.len() < 100_000 {
        let mark = page.len() * 7_919 % 100_003;
        page += &format!("<li class=\"note\"><a href=\"/notes/{mark}\">Devoir {mark}</a></li>");
    }
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(page.as_bytes()).unwrap();
    let packed = packed.finish().unwrap();
    let headers = [
        ("content-type", "text/html"),
        ("content-encoding", "gzip"),
        ("cache-control", "public, s-maxage=60"),
        ("accept-ranges", "bytes"),
        ("etag", "\"1\""),
    ];
    let answer = (headers, packed.clone());
    let site = before(Router::new().fallback(async move || answer), "", 1).await;
    let mut user = User::new(site.gate(0).port);
    user.get_in().await;

    let shown = user.get("/", WINDOW).await.unwrap();
    let sizes = (shown.body.len(), packed.len());
    println!("through the gate, and from the portal: {sizes:?} bytes");
    assert!(sizes.0 * 100 <= sizes.1 * 101, "{sizes:?}");
    let blocks = &packed[10..packed.len() - 8];
    assert!(shown.body[..sizes.0 - 8].ends_with(blocks));
    let mut text = String::new();
    let mut decoder = GzDecoder::new(&shown.body[..]);
    decoder.read_to_string(&mut text).unwrap();
    let tag = "<!DOCTYPE html><head><script src=\"/preau/session.js\" defer></script>";
    assert_eq!(text.strip_suffix(&page), Some(tag));

    // No shared cache may keep it, and no range or validator fits both forms of the page.
    let source = user.get("/", &[]).await.unwrap();
    assert_eq!(source.body, packed);
    assert_eq!(source.header("etag"), "\"1\"");
    assert!(source.header("vary").contains("Sec-Fetch-Dest"));
    assert!(!shown.header("etag").contains("\"1\""));
    assert_eq!(shown.header("cache-control"), "private");
    assert_eq!(shown.header("accept-ranges"), "none");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: opens many pages in Chromium"]
async fn chromium_runs_the_script_in_any_page_and_shows_the_page_as_without_it() {
    in_chromium(PAGES, "pages", "max_s = 900\nwarning_s = 900", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: opens many pages in Chromium"]
async fn chromium_caches_a_page_apart_from_its_source() {
    in_chromium(PAGES, "caches", "", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the idle limit in Chromium"]
async fn chromium_counts_the_mouse_as_activity() {
    in_chromium(PAGES, "mouse", "idle_s = 6", "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for the idle limit in Chromium"]
async fn chromium_keeps_the_work_of_a_page_without_the_script() {
    in_chromium(PAGES, "without", "idle_s = 4", "").await;
}
