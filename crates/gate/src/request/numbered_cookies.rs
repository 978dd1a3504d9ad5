//! Keeps the cookies of unrelated gates apart.
//!
//! Browsers send a cookie to every port of a host, so two portals on one host name may use the same
//! name. A gate therefore never replaces a cookie that another gate has signed. It takes the first
//! free one of `NAME`, `NAME-2`, `NAME-3` and so on. The gates of a region have the same keys, and
//! so find the same cookie.

use axum::http::HeaderMap;

use super::cookies::{cookie_pairs, unquoted};

/// Highest number of a name. If all names are taken, a gate replaces the last cookie.
const MAX_NUMBER: u8 = 8;
/// Maximum number of cookies of one kind that a gate reads, because each may cost a signature check.
const MAX_VALUES: usize = 2 * MAX_NUMBER as usize;

/// The gate that has set a cookie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// This gate, or another one of its region.
    Region,
    /// A gate with other keys, or of another pool or region.
    Unrelated,
    /// No gate has signed the value.
    Nobody,
}

/// Returns the owner of a cookie by its value.
pub type Owners<'a> = &'a dyn Fn(&str) -> Owner;

/// The values of one kind of cookie in a request, each with the number of its name.
#[derive(Debug, Clone, Default)]
pub struct NumberedCookies(Vec<(u8, String)>);

impl NumberedCookies {
    /// Reads the cookies whose names [`numbered_name`] makes of `name` and `suffix`.
    pub(crate) fn read(
        headers: &HeaderMap,
        (name, suffix): (&str, &str),
        is_wanted: impl Fn(&str) -> bool,
    ) -> Self {
        let found = cookie_pairs(headers).filter_map(|pair| {
            let (number, rest) = match pair.strip_prefix(name.as_bytes())? {
                [b'-', digit @ b'2'..=b'9', rest @ ..] => (digit - b'0', rest),
                rest => (1, rest),
            };
            let value = unquoted(rest.strip_prefix(suffix.as_bytes())?.strip_prefix(b"=")?)?;
            (number <= MAX_NUMBER && is_wanted(value)).then(|| (number, value.to_owned()))
        });
        Self(found.take(MAX_VALUES).collect())
    }

    /// Returns all values, in the browser's order.
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(_, value)| value.as_str())
    }

    /// Returns the values that may be this region's. Most browsers have only the plain name, and
    /// their requests pay for no signature check here.
    pub(crate) fn candidates(&self, owner: Owners<'_>) -> impl Iterator<Item = &str> {
        let is_shared = self.0.iter().any(|(number, _)| *number > 1);
        self.all()
            .filter(move |value| !is_shared || owner(value) == Owner::Region)
    }

    /// Returns the numbers under which the browser has this region's cookie, or else the first free one.
    pub(crate) fn numbers(&self, owner: Owners<'_>) -> Vec<u8> {
        let owned = Vec::from_iter(self.0.iter().map(|(number, it)| (*number, owner(it))));
        let is_own = |number: &u8| owned.contains(&(*number, Owner::Region));
        let is_free = |number: &u8| !owned.contains(&(*number, Owner::Unrelated));
        let own = Vec::from_iter((1..=MAX_NUMBER).filter(is_own));
        match own.is_empty() {
            true => vec![(1..MAX_NUMBER).find(is_free).unwrap_or(MAX_NUMBER)],
            false => own,
        }
    }

    /// Returns the number under which this region sets its cookie.
    pub(crate) fn number(&self, owner: Owners<'_>) -> u8 {
        self.numbers(owner).first().copied().unwrap_or(1)
    }
}

/// Returns a cookie's name, such as `preau-ent-2-pass`.
pub(crate) fn numbered_name((name, suffix): (&str, &str), number: u8) -> String {
    match number {
        1 => format!("{name}{suffix}"),
        _ => format!("{name}-{number}{suffix}"),
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header::COOKIE;

    use super::*;

    fn owner(value: &str) -> Owner {
        match value {
            "own" => Owner::Region,
            "other" => Owner::Unrelated,
            _ => Owner::Nobody,
        }
    }

    fn read(line: &str, suffix: &str) -> NumberedCookies {
        let headers = HeaderMap::from_iter([(COOKIE, line.parse().unwrap())]);
        NumberedCookies::read(&headers, ("c", suffix), |_| true)
    }

    #[test]
    fn a_gate_keeps_its_name_and_otherwise_takes_the_first_free_one() {
        let full = String::from_iter((2..=9).map(|it| format!("c-{it}=other; "))) + "c=other";
        for (line, numbers) in [
            ("", &[1][..]),
            ("c=own", &[1]),
            ("c=junk", &[1]),
            ("c=other", &[2]),
            ("c=other; c=own", &[1]),
            ("c-2=other", &[1]),
            ("c-3=own", &[3]),
            ("c-2=other; c=other; c-4=other", &[3]),
            ("c-3=own; c=other; c-2=own", &[2, 3]),
            ("c=other; c-2-pass=other; c-22=other; c-9=own", &[2]),
            (&full, &[MAX_NUMBER]),
        ] {
            assert_eq!(read(line, "").numbers(&owner), numbers, "{line}");
        }
    }

    #[test]
    fn another_gates_value_never_hides_the_own_one() {
        let cookies = read("c-pass=other; c-2=own; c-3-pass=own", "-pass");
        assert_eq!(Vec::from_iter(cookies.candidates(&owner)), ["own"]);
        assert_eq!(cookies.number(&owner), 3);
    }
}
