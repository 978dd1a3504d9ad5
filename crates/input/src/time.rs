//! Times of day, such as `7:30` and `9h00`, and durations, such as `15m`.

use jiff::civil::Time;

use crate::name::plain;

/// Parses `7:30`, `07:30:15`, `7h30`, `7 h 30`, `7.30`, `9h`, `5:30 pm` or `midi`.
pub fn of_day(text: &str) -> Option<Time> {
    let text = plain(text).replace(".m.", "m");
    let text = match text.as_str() {
        "midi" | "noon" => "12h",
        "minuit" | "midnight" => "0h",
        text => text,
    };
    let half = [("am", 0), ("pm", 12)].into_iter();
    let mut half = half.filter_map(|(word, hours)| Some((text.strip_suffix(word)?, hours)));
    let (text, half) = half
        .next()
        .map_or((text, None), |(text, it)| (text, Some(it)));
    let text = text.replace("heures", "h").replace("heure", "h");
    let clock = match text.split_once('h') {
        Some((hour, "")) => format!("{hour}:00"),
        Some((hour, minute)) => format!("{hour}:{}", minute.trim_end_matches("min")),
        None if half.is_some() && !text.contains([':', '.']) => format!("{text}:00"),
        None if text.contains(':') => text,
        None => text.replacen('.', ":", 1),
    };
    let number = |part: &str, fewest_digits: usize| {
        let is_digits = part.bytes().all(|b| b.is_ascii_digit());
        let fits = is_digits && (fewest_digits..=2).contains(&part.len());
        part.parse::<i8>().ok().filter(|_| fits)
    };
    let parts: Vec<&str> = clock.split(':').map(str::trim).collect();
    let (hour, minute, second) = match parts[..] {
        [hour, minute] => (number(hour, 1)?, number(minute, 2)?, 0),
        [hour, minute, second] => (number(hour, 1)?, number(minute, 2)?, number(second, 2)?),
        _ => return None,
    };
    let hour = match half {
        Some(half) => (1..=12).contains(&hour).then_some(hour % 12 + half)?,
        None => hour,
    };
    Time::new(hour, minute, second, 0).ok()
}

/// Parses a duration in one unit into seconds: `90s`, `15m`, `15 min`, `2h`, `3d` or `3 jours`.
pub fn duration_s(text: &str) -> Option<i64> {
    let text = plain(text);
    let (count, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let seconds = match unit
        .strip_suffix('s')
        .filter(|it| it.len() > 1)
        .unwrap_or(unit)
    {
        "s" | "sec" | "second" | "seconde" => 1,
        "m" | "mn" | "min" | "minute" => 60,
        "h" | "hour" | "heure" => 60 * 60,
        "d" | "j" | "day" | "jour" => 24 * 60 * 60,
        _ => return None,
    };
    let count = u32::try_from(crate::number::whole(count)?).ok()?;
    Some(i64::from(count) * seconds)
}

#[cfg(test)]
mod tests {
    use jiff::civil::time;

    use super::*;

    #[test]
    fn times_of_day_are_read_in_french_and_english() {
        for (texts, expected) in [
            (
                "7:30|07:30| 7h30 |7 h 30|7\u{a0}H\u{a0}30|7.30|7:30 AM",
                time(7, 30, 0, 0),
            ),
            ("17h30min|5:30pm|5.30 p.m.|17:30:00", time(17, 30, 0, 0)),
            ("9h|9h00|9 heures|9am", time(9, 0, 0, 0)),
            ("12 am|minuit|0:00", time(0, 0, 0, 0)),
            ("12 pm|midi", time(12, 0, 0, 0)),
            ("23:59:59", time(23, 59, 59, 0)),
        ] {
            for text in texts.split('|') {
                assert_eq!(of_day(text), Some(expected), "{text}");
            }
        }
        for text in "|h|9|0845|24:00|8:60|8:0|7h5|7.5|+8:00|13 pm|1 7:30|1:00:00:00".split('|') {
            assert_eq!(of_day(text), None, "{text}");
        }
    }

    #[test]
    fn a_duration_has_one_unit() {
        for (text, seconds) in [
            ("90s", 90),
            ("15 min", 900),
            ("2H", 7_200),
            ("2 jours", 172_800),
        ] {
            assert_eq!(duration_s(text), Some(seconds), "{text}");
        }
        for text in ["", "h", "1", "-1h", "1w", "1h30", "500ms", "1,5h", "é"] {
            assert_eq!(duration_s(text), None, "{text}");
        }
    }
}
