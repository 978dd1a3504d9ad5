//! Finds the end of a page's opening: its byte order mark, its doctype, and its `<html>` and
//! `<head>` tags, with the comments between them. The rules are those of HTML's tokenizer.

use memchr::memchr;

const BOM: &[u8] = b"\xef\xbb\xbf";
/// Longest opening, in bytes.
pub const MAX_BYTES: usize = 32 << 10;

/// The part of a page that must come before the script's tag.
#[derive(Debug, PartialEq, Eq)]
pub struct Opening {
    /// Its length in the page.
    pub end: usize,
    /// Its parts that count only in the first place. The doctype chooses between standards and
    /// quirks mode, and Nextcloud keeps its CSRF token in an attribute of `<head>`.
    essence: Vec<u8>,
    /// Markup that keeps the page's byte order mark from counting as text, if that follows it.
    /// Text would end the head, and browsers ignore a policy in a `<meta>` after that.
    cover: Option<&'static [u8]>,
}

/// Reason why a text has no opening.
#[derive(Debug, PartialEq, Eq)]
pub enum NoOpening {
    /// More bytes may show one.
    Incomplete,
    /// The text is no markup, is in UTF-16, or has too long an opening.
    Unsuitable,
}

#[derive(PartialEq)]
enum Token {
    Comment,
    /// A doctype or an XML declaration.
    Declaration,
    Html,
    Head,
}

impl Opening {
    /// Reads the opening from the first bytes of a page.
    ///
    /// # Errors
    /// If they have none.
    pub fn read(text: &[u8]) -> Result<Self, NoOpening> {
        match Self::read_all(&text[..text.len().min(MAX_BYTES)]) {
            Err(NoOpening::Incomplete) if text.len() >= MAX_BYTES => Err(NoOpening::Unsuitable),
            result => result,
        }
    }

    fn read_all(text: &[u8]) -> Result<Self, NoOpening> {
        let bom = if text.starts_with(BOM) { BOM } else { &[] };
        let mut this = Self {
            end: bom.len(),
            essence: bom.to_vec(),
            cover: bom.is_empty().then_some(b""),
        };
        loop {
            let is_first = this.end == bom.len();
            let rest = text[this.end..].trim_ascii_start();
            let Some((token, length)) = next_token(rest)? else {
                return match rest {
                    _ if !is_first => Ok(this),
                    // PHP prints the mark of each file that it includes. The head has ended anyway.
                    _ if rest.starts_with(BOM) => {
                        this.cover = Some(b"");
                        Ok(this)
                    }
                    [b'<', 1..=u8::MAX, ..] => Ok(this),
                    _ => Err(NoOpening::Unsuitable),
                };
            };
            // This begins a comment, which ends with the page's first `>`.
            if is_first && memchr(b'>', rest) == Some(length - 1) {
                this.cover.get_or_insert(b"<?");
            }
            if matches!(token, Token::Declaration | Token::Head) {
                this.essence.extend(&rest[..length]);
            }
            this.end = text.len() - rest.len() + length;
            if token == Token::Head {
                return Ok(this);
            }
        }
    }

    /// Whether the whole page can follow [`Opening::repeated_with`].
    pub fn can_be_repeated(&self) -> bool {
        self.cover.is_some()
    }

    /// Returns an opening with a tag, for the whole page to follow. Browsers ignore a second
    /// doctype and a second `<head>`, and take the attributes of a late `<html>`.
    pub fn repeated_with(&self, tag: &str) -> Vec<u8> {
        let cover = self.cover.unwrap_or_default();
        [&self.essence, tag.as_bytes(), cover].concat()
    }
}

/// Returns the first token of a text and its length; `None` if it is no part of an opening.
fn next_token(text: &[u8]) -> Result<Option<(Token, usize)>, NoOpening> {
    let may_become = |start: &[u8]| {
        let start = start.get(..text.len());
        start.is_some_and(|it| it.eq_ignore_ascii_case(text))
    };
    let is_tag = |start: &[u8]| match text.split_at_checked(start.len()) {
        Some((name, [next, ..])) if name.eq_ignore_ascii_case(start) => {
            next.is_ascii_whitespace() || b"/>".contains(next)
        }
        _ => false,
    };
    let (token, last) = match text {
        _ if [b"<html", b"<head", BOM].into_iter().any(may_become) => {
            return Err(NoOpening::Incomplete);
        }
        [b'<', b'!', b'-', b'-', ..] => (Token::Comment, end_of_comment(text)),
        [b'<', b'!' | b'?', ..] => (Token::Declaration, memchr(b'>', text)),
        _ if is_tag(b"<html") => (Token::Html, end_of_tag(text)),
        _ if is_tag(b"<head") => (Token::Head, end_of_tag(text)),
        _ => return Ok(None),
    };
    Ok(Some((token, last.ok_or(NoOpening::Incomplete)? + 1)))
}

/// Returns the index of a comment's last byte. `<!-->` is a whole comment, and `<!--!>` is not.
fn end_of_comment(text: &[u8]) -> Option<usize> {
    let mut ends = memchr::memchr_iter(b'>', text);
    ends.find(|&at| text[..at].ends_with(b"--") || text[4..at].ends_with(b"--!"))
}

/// Returns the index of a tag's last byte. Only the value of an attribute can hold a `>`.
fn end_of_tag(text: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += memchr::memchr2(b'>', b'=', &text[at..])?;
        if text[at] == b'>' {
            return Some(at);
        }
        let value = text[at + 1..].trim_ascii_start();
        let is_after = |it: &u8| it.is_ascii_whitespace() || *it == b'>';
        let length = match value {
            [quote @ (b'"' | b'\''), quoted @ ..] => memchr(*quote, quoted)? + 2,
            _ => value.iter().position(is_after)?,
        };
        at = text.len() - value.len() + length;
    }
}
