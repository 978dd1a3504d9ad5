//! Pages of a portal, to which a gate adds its script.

use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use gate::fuzzing::{Opening, Splice, allow_script, prepend, read_opening};
use http::HeaderValue;
use http::header::{CONTENT_SECURITY_POLICY, HeaderMap};

const PREFIX: &[u8] = b"<script></script>";

/// Reads the input as a page, as a gzipped page, and as the lines of a page's policy.
pub fn pages(data: &[u8]) {
    if read_opening(data).is_ok() {
        prepend(PREFIX, data);
        Splice::new(PREFIX.to_vec()).pass(data);
    }
    check_page(data);
    check_policies(data);
}

fn check_page(page: &[u8]) {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(page).unwrap();
    let packed = packed.finish().unwrap();
    assert_eq!(read_opening(&packed), Opening::read(page));
    let spliced = Splice::new(PREFIX.to_vec()).pass(&packed);
    assert!(prepend(PREFIX, &packed).is_none_or(|it| it == spliced));
    let mut text = Vec::new();
    GzDecoder::new(&spliced[..]).read_to_end(&mut text).unwrap();
    assert_eq!(text, [PREFIX, page].concat());
}

fn check_policies(data: &[u8]) {
    let lines = data.split(|byte| *byte == b'\n').take(20);
    let lines = lines.flat_map(HeaderValue::from_bytes);
    let mut headers = HeaderMap::from_iter(lines.map(|it| (CONTENT_SECURITY_POLICY, it)));
    let count = headers.len();
    let tag = allow_script(&mut headers, "ent.example").html;
    assert_eq!(headers.len(), count, "a policy is gone");
    assert_eq!(tag.matches(['<', '>']).count(), 4, "{tag}");
}
