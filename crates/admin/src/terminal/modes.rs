//! Modes and places in words.

use api::v1;
use quota::Place;

/// Names a pool, or a region or class of it.
pub fn place_text(pool: &str, region: &str, class: &str) -> String {
    let class = match class {
        "" => String::new(),
        class => format!("class {class:?} of "),
    };
    match region {
        "" => format!("{class}pool {pool:?}"),
        region => format!("{class}{} of pool {pool:?}", part_text(region)),
    }
}

/// Returns the kind and the name of a region, or of [a host](Place::host).
pub fn part(place: &str) -> (&'static str, &str) {
    Place::host_in(place).map_or(("region", place), |it| ("host", it))
}

/// Names a region or host: `region "corse"`.
pub fn part_text(place: &str) -> String {
    let (kind, name) = part(place);
    format!("{kind} {name:?}")
}

/// Returns the flag for a region or host after a space, or nothing for the pool.
pub fn part_flag(place: Option<&str>) -> String {
    place
        .map(part)
        .map_or(String::new(), |(kind, name)| format!(" --{kind} {name}"))
}

/// Names a place of a pool.
pub fn text_of(pool: &str, place: &Place) -> String {
    let [region, class] = [&place.region, &place.class].map(|it| it.as_deref().unwrap_or_default());
    place_text(pool, region, class)
}

/// Returns the name of a mode.
pub fn mode_name(mode: impl Into<v1::Mode>) -> &'static str {
    match mode.into() {
        v1::Mode::Open | v1::Mode::Unspecified => "open",
        v1::Mode::Paused => "paused",
        v1::Mode::Draining => "draining",
        v1::Mode::Frozen => "frozen",
        v1::Mode::Closed => "closed",
    }
}
