//! The portal's logo. Each page contains it, because a page must need no other file.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// Largest logo, in bytes: a million users load it at the same time.
const MAX_LOGO_BYTES: u64 = 16_384;

/// Reads a logo, and returns it as an address that contains the whole picture.
pub fn read_logo(path: &Path) -> Result<String, String> {
    let bytes = std::fs::File::open(path).and_then(|file| text_file::bytes(file, MAX_LOGO_BYTES));
    let bytes = bytes.map_err(|error| error.to_string())?;
    // Browsers run no script of a picture that stands in `<img>`.
    let kind = match std::str::from_utf8(&bytes) {
        _ if bytes.starts_with(b"\x89PNG\r\n\x1a\n") => "png",
        Ok(text) if text.contains("<svg") => "svg+xml",
        _ => return Err("expected an SVG or PNG picture".into()),
    };
    Ok(format!(
        "data:image/{kind};base64,{}",
        STANDARD.encode(bytes)
    ))
}
