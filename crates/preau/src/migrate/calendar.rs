//! Calendar entries, which the old program printed in words.

use admin::budget_file::calendar::parse_minute;
use api::v1;
use api::v1::calendar_entry::{Action, When};
use jiff::tz::TimeZone;
use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub struct Entry {
    name: String,
    pub region: Option<String>,
    /// Such as `mon-fri 08:45 local`, or `Tue 2027-04-06 08:45:00 Europe/Paris`.
    when: String,
    /// Such as `capacity 1,000`, or `close, "Night" (region "corse")`.
    action: String,
    pub next_unix_s: Option<i64>,
}

impl Entry {
    pub fn convert(&self, pool: &str) -> Result<v1::CalendarEntry, String> {
        let refuse = |field: &str, given: &str| {
            let name = &self.name;
            format!(
                "pool {pool:?}: calendar entry {name:?}: {field}: {given:?} given, expected what \
                 the old program printed"
            )
        };
        Ok(v1::CalendarEntry {
            name: self.name.clone(),
            region: self.region.clone().unwrap_or_default(),
            class: String::new(),
            when: Some(self.when().ok_or_else(|| refuse("when", &self.when))?),
            action: Some(
                self.action()
                    .ok_or_else(|| refuse("action", &self.action))?,
            ),
        })
    }

    fn when(&self) -> Option<When> {
        Some(match self.when.split(' ').collect::<Vec<_>>()[..] {
            [days, time, zone] => When::Weekly(v1::Weekly {
                days: input::days::parse(days)?,
                minute: parse_minute(time)?.into(),
                zone: if zone == "local" { "" } else { zone }.into(),
            }),
            // One hour of each year comes twice, and only the number tells them apart.
            [_, _, _, _] => {
                let printed = input::date::moment(&self.when, &TimeZone::UTC);
                let printed = printed.ok().map(|at| at.as_second());
                When::AtUnixS(self.next_unix_s.or(printed)?)
            }
            _ => return None,
        })
    }

    fn action(&self) -> Option<Action> {
        let (word, rest) = self
            .action
            .split_once([' ', ','])
            .unwrap_or((&self.action, ""));
        Some(match word {
            "capacity" => Action::SetCapacity(input::number::whole(rest.split(" (").next()?)?),
            "open" => Action::Open(v1::OpenAction {}),
            "resume" => Action::Resume(v1::ResumeAction {}),
            "close" => Action::Close(v1::CloseAction {
                reason: quoted(rest)?,
            }),
            "pause" => Action::Pause(v1::PauseAction {
                reason: quoted(rest)?,
            }),
            _ => return None,
        })
    }
}

/// Reads the string at the beginning of a text, as Rust's `{:?}` prints it.
fn quoted(text: &str) -> Option<String> {
    let mut rest = text.trim_start().strip_prefix('"')?.chars();
    let mut plain = String::new();
    loop {
        plain.push(match rest.next()? {
            '"' => return Some(plain),
            '\\' => match rest.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                '0' => '\0',
                'u' => {
                    let hex: String = rest.by_ref().skip(1).take_while(|c| *c != '}').collect();
                    char::from_u32(u32::from_str_radix(&hex, 16).ok()?)?
                }
                other => other,
            },
            other => other,
        });
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn any_reason_is_read_as_it_was_printed_and_no_text_panics(text in any::<String>()) {
            let entry = |when: &str, action: String| Entry {
                name: "a".into(),
                region: None,
                when: when.into(),
                action,
                next_unix_s: None,
            };
            let printed = entry("mon 08:00 local", format!("close, {text:?} (region \"a\")"));
            let close = Action::Close(v1::CloseAction { reason: text.clone() });
            prop_assert_eq!(printed.convert("ent").unwrap().action, Some(close));
            let cut_off = entry(&text, format!("close, \"\\{text}"));
            prop_assert!(cut_off.convert("ent").is_err());
        }
    }
}
