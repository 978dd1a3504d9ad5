//! The numbers that operators type, and the ranges that a refusal names.

use std::ops::RangeInclusive;

use input::number;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A number, or the text that the operator has typed. Null for an empty field.
#[derive(Debug, Default, Deserialize)]
pub struct Typed(Value);

/// A field whose value is no number in its range. The page words this in its own language.
#[derive(Debug, Serialize)]
pub struct OutOfRange {
    field: &'static str,
    given: String,
    least: u64,
    most: u64,
}

impl Typed {
    /// Returns the number, or `None` for an empty field.
    pub fn read(
        &self,
        field: &'static str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, OutOfRange> {
        let given = match &self.0 {
            Value::Null => return Ok(None),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        // Here `1.500` counts as thousands: the operator sees its effect before they confirm.
        match number::whole(&given.replace('.', ",")) {
            Some(number) if range.contains(&number) => Ok(Some(number)),
            _ => Err(OutOfRange {
                field,
                given,
                least: *range.start(),
                most: *range.end(),
            }),
        }
    }
}

impl std::fmt::Display for OutOfRange {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (field, given, least, most) = (self.field, &self.given, self.least, self.most);
        write!(
            to,
            "{field}: {given} given, expected a whole number, {least} to {most}"
        )
    }
}
