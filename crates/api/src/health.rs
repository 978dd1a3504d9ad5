//! Codes and limits of the reports by which gates tell the leader of their health.

/// Most problems in a report.
pub const MAX_PROBLEMS: usize = 16;
/// Longest code of a problem, in bytes.
pub const MAX_CODE_BYTES: usize = 32;
/// Longest text of a problem, in bytes.
pub const MAX_TEXT_BYTES: usize = 512;

/// Most regions with metrics, of all pools together. A region with 16 classes has 70 series, and
/// Prometheus keeps each one in memory.
pub const MAX_REGIONS_WITH_METRICS: usize = 1_000;

/// Users wait, none is admitted, and active users don't fill the portal.
pub const NO_ADMISSION: &str = "no_admission";
/// Slots are free or held while users wait.
pub const IDLE_SLOTS: &str = "idle_slots";
/// Users are turned away although their session has not ended.
pub const SEATED_REFUSED: &str = "seated_refused";
/// Waiting users lose their places, or get none.
pub const PLACES_LOST: &str = "places_lost";
/// Most requests to the portal fail.
pub const PORTAL_FAILS: &str = "portal_fails";
/// Many browsers that are sent to the queue get neither a place nor a seat.
pub const NEWCOMERS_LOST: &str = "newcomers_lost";
/// Users wait for guaranteed slots that other regions have borrowed.
pub const BELOW_GUARANTEE: &str = "below_guarantee";

/// The ways in which a region's users can be harmed, whatever the cause.
pub const SYMPTOMS: &[&str] = &[
    NO_ADMISSION,
    IDLE_SLOTS,
    SEATED_REFUSED,
    PLACES_LOST,
    PORTAL_FAILS,
    NEWCOMERS_LOST,
    BELOW_GUARANTEE,
];

/// The gates of a region differ in a setting that they must share.
pub const SETTINGS_DIFFER: &str = "settings_differ";

/// The cluster refuses a gate: its region doesn't exist, or it lacks the role.
pub const GATE_REFUSED: &str = "gate_refused";

/// A holder without a queue has stopped renewing.
pub const HOLDER_SILENT: &str = "holder_silent";
/// End of that finding's text if a removal would hit another front-end. Released nodes send no
/// code for this, so the words must stay.
pub const NAME_SHARED: &str = "; don't remove it, because another front-end has the same name";
/// A holder's caller has lost the role to renew its lease.
pub const HOLDER_REVOKED: &str = "holder_revoked";
/// A holder without a queue stays above its target.
pub const ABOVE_TARGET: &str = "above_target";
/// A front-end's renewals arrive, and their answers don't.
pub const NO_ANSWER: &str = "no_answer";

/// Metadata key of a renewal, with the time since the front-end's last answer in milliseconds.
pub const ANSWER_AGE: &str = "preau-answer-age-ms";
