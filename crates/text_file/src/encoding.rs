//! Finds the encoding of a text, and decodes it.

use std::io::{Error, ErrorKind, Result};

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Characters of Windows-1252 for the bytes 0x80 to 0x9f; all other bytes are their own code point.
///
/// `?` refuses a byte. Five are undefined. 0x82 and 0x8e are `é` in the encodings of DOS and
/// old Macs, and nothing that French or English texts have in Windows-1252.
const WINDOWS_1252: &str = "€??ƒ„…†‡ˆ‰Š‹Œ????‘’“”•–—˜™š›œ?žŸ";

/// Decodes a text in UTF-8, UTF-16 or Windows-1252, and removes its byte order marks.
///
/// # Errors
/// If the bytes are in another encoding, or in two. The message names the line and the cure.
pub fn decode(bytes: &[u8]) -> Result<String> {
    unicode(bytes).map_or_else(|| windows_1252(bytes), Ok)
}

/// Decodes UTF-8 or UTF-16.
pub(crate) fn unicode(bytes: &[u8]) -> Option<String> {
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf_16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf_16(bytes, u16::from_be_bytes)?,
        _ => str::from_utf8(bytes).ok()?.to_owned(),
    };
    // Files that were joined, such as a chain of certificates, have a mark at each seam.
    let lines = text.split_inclusive('\n');
    let lines = lines.map(|line| line.trim_start_matches(BYTE_ORDER_MARK));
    Some(lines.collect())
}

fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else {
        return None;
    };
    let chars = char::decode_utf16(pairs.iter().copied().map(unit));
    // UTF-32 begins like UTF-16, and then seems full of NULs.
    chars.map(|c| c.ok().filter(|c| *c != '\0')).collect()
}

fn windows_1252(bytes: &[u8]) -> Result<String> {
    let refuse = |why: String| {
        let why = format!("{why}; save the file as UTF-8");
        Error::new(ErrorKind::InvalidData, why)
    };
    let line = |at: usize| 1 + bytes.iter().take(at).filter(|b| **b == b'\n').count();
    if bytes.contains(&0) {
        return Err(refuse("the file is no text, or damaged".into()));
    }
    // `Ã©` and `â€™` are accents and quotes in UTF-8. Some other pairs are chance: `É` before a
    // no-break space is valid UTF-8 too.
    let is_utf_8 = |pair: &[u8]| matches!(pair, [0xc2 | 0xc3, 0x80..=0xbf] | [0xe2, 0x80]);
    if let (true, Err(error)) = (bytes.windows(2).any(is_utf_8), str::from_utf8(bytes)) {
        let line = line(error.valid_up_to());
        return Err(refuse(format!(
            "line {line} is not in UTF-8, but other parts are: type its accents again"
        )));
    }
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let chars = bytes.iter().enumerate().map(|(at, &byte)| match byte {
        0x80..=0x9f => {
            let known = WINDOWS_1252.chars().nth(usize::from(byte - 0x80));
            let why = || format!("line {} is neither UTF-8 nor Windows-1252", line(at));
            known.filter(|c| *c != '?').ok_or_else(|| refuse(why()))
        }
        _ => Ok(char::from(byte)),
    });
    chars.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a = \"l’œuvre à 5 €\"\r\nb = \"FERMÉ\u{a0}!\"\n";

    #[test]
    fn each_encoding_gives_the_same_text() {
        let windows = b"a = \"l\x92\x9cuvre \xe0 5 \x80\"\r\nb = \"FERM\xc9\xa0!\"\n";
        let mut files = vec![windows.to_vec()];
        for text in [TEXT.to_owned(), format!("\u{feff}{TEXT}")] {
            files.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
            files.push(text.replace("\nb", "\n\u{feff}b").into_bytes());
        }
        for file in files {
            assert_eq!(decode(&file).unwrap(), TEXT, "{file:?}");
        }
        assert_eq!(WINDOWS_1252.chars().count(), 32);
    }

    #[test]
    fn other_and_mixed_encodings_are_refused_with_their_line() {
        let files: [(&[u8], &str); 4] = [
            (b"# \xc3\xa9\n# \xe9\n", "line 2 is not in UTF-8"),
            (b"\n\n# R\x8eunion\n", "line 3 is neither"),
            (b"\xff\xfea\0b", "no text"),
            (b"\xff\xfe\0\0a\0\0\0", "no text"),
        ];
        for (file, cause) in files {
            let error = decode(file).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
