//! The time zones of regions.

use calendar::DEFAULT_ZONE;
use quota::RegionBudget;

/// Describes a time zone in errors.
pub const ZONE_EXPECTED: &str = "an IANA time zone, such as Europe/Paris";

/// The overseas régions and territories: a part of the name, the number, and the time zone.
/// Saint-Martin and Saint-Barthélemy have only their number, because mainland schools share their names.
const OVERSEAS: [(&[&str], &str, &str); 11] = [
    (&["guadeloupe"], "971", "America/Guadeloupe"),
    (&["martinique"], "972", "America/Martinique"),
    (&["guyane", "guiana"], "973", "America/Cayenne"),
    (&["reunion"], "974", "Indian/Reunion"),
    (&["miquelon"], "975", "America/Miquelon"),
    (&["mayotte"], "976", "Indian/Mayotte"),
    (&[], "977", "America/St_Barthelemy"),
    (&[], "978", "America/Marigot"),
    (&["futuna"], "986", "Pacific/Wallis"),
    (&["polynesi"], "987", "Pacific/Tahiti"),
    (&["caledoni"], "988", "Pacific/Noumea"),
];

/// Returns the zone that a region's name implies; empty for the mainland.
pub fn by_name(name: &str) -> &'static str {
    let name = input::name::plain(name);
    let found = OVERSEAS
        .iter()
        .find(|(parts, number, _)| name == *number || parts.iter().any(|it| name.contains(it)));
    found.map_or("", |(_, _, zone)| zone)
}

/// Warns about an entry of the whole pool, if one of its regions has another time than Paris.
pub fn ignored(entry: &str, regions: &[RegionBudget]) -> Option<String> {
    let is_elsewhere = |it: &&RegionBudget| !["", DEFAULT_ZONE].contains(&&*it.zone);
    let RegionBudget { name, zone, .. } = regions.iter().find(is_elsewhere)?;
    Some(format!(
        "calendar {entry:?} follows {DEFAULT_ZONE}, also in region {name:?} ({zone}); for local \
         time add for_each_region = true, or else zone = {DEFAULT_ZONE:?}"
    ))
}

/// Returns the name if it is that of a time zone.
pub fn zone_name(name: &str) -> Option<String> {
    if calendar::zone(name).is_some() {
        return Some(name.to_owned());
    }
    // `Indian/Réunion` has no accent in the database.
    let zone = calendar::zone(&input::name::plain(name))?;
    zone.iana_name().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overseas_names_imply_their_zone_in_any_spelling() {
        for name in "la-reunion|La Réunion|LaReunion|Île de la Réunion|ac-reunion|974".split('|')
        {
            assert_eq!(by_name(name), "Indian/Reunion", "{name}");
        }
        assert_eq!(by_name("Guyane française"), "America/Cayenne");
        for name in ["normandie", "saint-martin", "region-974", ""] {
            assert_eq!(by_name(name), "", "{name}");
        }
        assert!(OVERSEAS.iter().all(|it| calendar::zone(it.2).is_some()));
    }
}
