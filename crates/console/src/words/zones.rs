//! Time zones as a letter names them.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Language;

/// Returns `heure de Paris` for a zone of the régions, and any other zone's offset at that time.
pub fn zone_name(zone: &TimeZone, at: Timestamp, language: Language) -> String {
    let place = match zone.iana_name().unwrap_or_default() {
        "Europe/Paris" => "Paris",
        "America/Guadeloupe" => "Guadeloupe",
        "America/Martinique" => "Martinique",
        "America/Cayenne" => language.pick("Guyane", "French Guiana"),
        "Indian/Reunion" => language.pick("La Réunion", "Réunion"),
        "Indian/Mayotte" => "Mayotte",
        _ => {
            let offset = zone.to_offset(at);
            return match offset.seconds() {
                0 => language.pick("temps universel", "UTC").to_owned(),
                _ => format!("UTC{offset}"),
            };
        }
    };
    match language {
        Language::Fr => format!("heure de {place}"),
        Language::En => format!("{place} time"),
    }
}
