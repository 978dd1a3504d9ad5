//! Adds `session.js` to the portal's pages.
//!
//! The tag goes after the page's last byte, where browsers take it for the end of the body. The
//! gate thus parses no HTML, and holds no page back.

use std::io::{self, Write};
use std::mem::take;

use axum::body::Body;
use axum::http::header::{
    ACCEPT_ENCODING, ACCEPT_RANGES, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING,
    CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::{GzEncoder, MultiGzDecoder};
use futures_util::{StreamExt as _, stream};

use super::hop_headers::{entries, lists};
use crate::request::opens_document;

/// Returns whether a request opens a page. If so, it now accepts only what the gate can unpack.
pub fn prepare(request: &mut Parts) -> bool {
    let headers = &mut request.headers;
    let is_page = request.method != Method::HEAD && opens_document(headers);
    if is_page && lists(headers, ACCEPT_ENCODING, "gzip") {
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
    }
    is_page
}

/// Adds the script to an answer, if that is a page.
pub fn add(mut response: Response) -> Response {
    let headers = response.headers();
    let is_page = response.status() == StatusCode::OK
        && entries(headers, CONTENT_TYPE)
            .any(|it| it.to_ascii_lowercase().starts_with("text/html"))
        && !headers.contains_key(CONTENT_DISPOSITION)
        && !lists(headers, CACHE_CONTROL, "no-transform");
    let page = match headers.get(CONTENT_ENCODING) {
        None if is_page => Page::Plain(Text::new(io::sink())),
        Some(coding) if is_page && coding == "gzip" => {
            let packed = GzEncoder::new(Vec::new(), Compression::fast());
            Page::Packed(Box::new(MultiGzDecoder::new(Text::new(packed))))
        }
        _ => return response,
    };
    let (tag, headers) = (tag(headers), response.headers_mut());
    headers.remove(CONTENT_LENGTH);
    headers.remove(ACCEPT_RANGES);
    if let Some(strong) = headers
        .get_mut(ETAG)
        .filter(|it| it.as_bytes().starts_with(b"\""))
        && let Ok(weak) = HeaderValue::from_bytes(&[b"W/", strong.as_bytes()].concat())
    {
        *strong = weak;
    }
    response.map(|body| {
        let first = Some((body.into_data_stream(), page, tag));
        Body::from_stream(stream::try_unfold(first, |state| async move {
            let Some((mut body, mut page, tag)) = state else {
                return io::Result::Ok(None);
            };
            Ok(Some(match body.next().await {
                Some(part) => (
                    page.pass(part.map_err(io::Error::other)?)?,
                    Some((body, page, tag)),
                ),
                None => (page.finish(tag)?, None),
            }))
        }))
    })
}

/// Returns the tag, with the nonce that the page's policy wants.
fn tag(headers: &HeaderMap) -> String {
    let nonce_of = |name| {
        let mut directives = entries(headers, CONTENT_SECURITY_POLICY).flat_map(|it| it.split(';'));
        directives.find_map(|it| {
            it.trim()
                .strip_prefix(name)?
                .split_once("'nonce-")?
                .1
                .split('\'')
                .next()
        })
    };
    let nonce = ["script-src-elem ", "script-src ", "default-src "]
        .into_iter()
        .find_map(nonce_of);
    let is_base64 = |it: &&str| {
        it.chars()
            .all(|c| c.is_ascii_alphanumeric() || "+/-_=".contains(c))
    };
    let nonce = nonce
        .filter(is_base64)
        .map_or(String::new(), |it| format!(" nonce=\"{it}\""));
    format!("<script src=\"/preau/session.js\"{nonce} defer></script>")
}

/// A page on its way.
enum Page {
    Plain(Text<io::Sink>),
    /// Browsers ignore a second gzip member, so the gate packs the page again.
    Packed(Box<MultiGzDecoder<Text<GzEncoder<Vec<u8>>>>>),
}

impl Page {
    fn pass(&mut self, part: Bytes) -> io::Result<Bytes> {
        match self {
            Self::Plain(text) => text.write_all(&part).map(|()| part),
            Self::Packed(decoder) => {
                decoder.write_all(&part)?;
                decoder.flush()?;
                Ok(take(decoder.get_mut().to.get_mut()).into())
            }
        }
    }

    fn finish(self, tag: String) -> io::Result<Bytes> {
        match self {
            Self::Plain(text) if text.is_markup() => Ok(tag.into()),
            Self::Plain(_) => Ok(Bytes::new()),
            Self::Packed(mut decoder) => {
                // Like browsers, this does without the checksum at the end.
                let text = decoder.get_mut();
                if text.is_markup() {
                    text.write_all(tag.as_bytes())?;
                }
                text.to.try_finish()?;
                Ok(take(text.to.get_mut()).into())
            }
        }
    }
}

/// Sees whether a text is markup. PHP calls any answer HTML, also JSON.
struct Text<W> {
    to: W,
    /// The first two bytes, without spaces and UTF-8's byte order mark.
    start: Vec<u8>,
}

impl<W: Write> Text<W> {
    fn new(to: W) -> Self {
        Self {
            to,
            start: Vec::new(),
        }
    }

    fn is_markup(&self) -> bool {
        // A zero would be UTF-16.
        matches!(self.start[..], [b'<', 1..=u8::MAX])
    }
}

impl<W: Write> Write for Text<W> {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        let marks = part
            .iter()
            .filter(|it| !b" \t\r\n\xef\xbb\xbf".contains(it));
        self.start.extend(marks.take(2 - self.start.len()));
        self.to.write_all(part).map(|()| part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    const TAG: &str = "<script src=\"/preau/session.js\" defer></script>";

    async fn passed(header: (&str, &str), page: &[u8], size: usize) -> Vec<u8> {
        let parts = Vec::from_iter(page.chunks(size).map(|it| io::Result::Ok(it.to_vec())));
        let answer = Response::builder().header("content-type", "Text/HTML; charset=utf-8");
        let answer = answer
            .header(header.0, header.1)
            .body(Body::from_stream(stream::iter(parts)));
        axum::body::to_bytes(add(answer.unwrap()).into_body(), usize::MAX)
            .await
            .unwrap()
            .into()
    }

    #[tokio::test]
    async fn page_gets_the_tag_however_it_is_cut_and_packed() {
        let page = format!("\u{feff}\n<!doctype html>{}</html>", "é".repeat(99_000));
        let mut packed = GzEncoder::new(Vec::new(), Compression::best());
        packed.write_all(page.as_bytes()).unwrap();
        let (packed, wanted) = (packed.finish().unwrap(), page.clone() + TAG);
        for size in [1, 7, 1 << 20] {
            assert_eq!(
                passed(("age", "0"), page.as_bytes(), size).await,
                wanted.as_bytes()
            );
            let (sent, mut text) = (
                passed(("content-encoding", "gzip"), &packed, size).await,
                String::new(),
            );
            flate2::read::GzDecoder::new(&sent[..])
                .read_to_string(&mut text)
                .unwrap();
            assert_eq!(text, wanted);
        }
    }

    #[tokio::test]
    async fn files_and_other_texts_stay_as_they_are() {
        for (header, page) in [
            (("content-disposition", "attachment"), "<html>"),
            (("cache-control", "private, no-transform"), "<html>"),
            (("content-encoding", "br"), "<html>"),
            (("age", "0"), "{\"a\": \"<b>\"}"),
            (("age", "0"), "<\0p\0>\0"),
            (("age", "0"), ""),
        ] {
            assert_eq!(passed(header, page.as_bytes(), 3).await, page.as_bytes());
        }
    }

    proptest::proptest! {
        #[test]
        fn only_a_plain_nonce_gets_into_the_tag(nonce in "[a+=\"<> ]{0,6}") {
            let policy = format!("style-src 'nonce-x'; script-src 'self' 'nonce-{nonce}'");
            let headers = HeaderMap::from_iter([(CONTENT_SECURITY_POLICY, policy.parse().unwrap())]);
            let wanted = match nonce.contains(['"', '<', '>', ' ']) {
                true => TAG.into(),
                false => TAG.replace(" defer", &format!(" nonce=\"{nonce}\" defer")),
            };
            assert_eq!(tag(&headers), wanted);
        }
    }
}
