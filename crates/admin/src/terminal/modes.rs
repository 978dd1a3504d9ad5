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
        region => format!("{class}region {region:?} of pool {pool:?}"),
    }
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
