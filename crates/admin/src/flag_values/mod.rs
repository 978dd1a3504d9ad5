//! Parsers for the numbers and times in flags. They take the same forms as files do.

mod time;

use std::ops::{Bound, RangeBounds};

use input::number;

pub use time::{TypedTime, parse_end, parse_moment, parse_time};

/// Returns a parser for a whole number in `range`, such as `1 000 000`.
pub fn whole<T: TryFrom<u64>>(
    range: impl RangeBounds<u64> + Clone,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| {
        let number = number::whole(text).filter(|number| range.contains(number));
        let number = number.and_then(|number| T::try_from(number).ok());
        number.ok_or_else(|| {
            let bounds = match (range.start_bound(), range.end_bound()) {
                (Bound::Included(least), Bound::Included(most)) => format!(", {least} to {most}"),
                (Bound::Included(least), _) => format!(", at least {least}"),
                _ => String::new(),
            };
            format!("expected a whole number{bounds}{}", number::cure(text))
        })
    }
}

/// Parses a number such as `0.5` or `0,5`.
pub fn decimal(text: &str) -> Result<f64, &'static str> {
    number::decimal(text).ok_or("expected a number such as 0.5 or 2, without thousands separators")
}
