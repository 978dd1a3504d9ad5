//! The table of the budget's limits.

use std::fmt::Debug;

use quota::limits;

use crate::markdown::{table, with_separators};
use crate::pages::page;

/// Constants that no operator or front-end can reach.
const INTERNAL: [&str; 15] = [
    "MAX_LESSON_EDITS",
    "MAX_CALENDAR",
    "MAX_CHANGES",
    "MAX_EFFECTS",
    "MAX_ADDRESS_BYTES",
    "MAX_NODE_ADDRESS_BYTES",
    "MAX_AUDIT_RECORD_BYTES",
    "MAX_ACCESS_AUDIT_BYTES",
    "MAX_COMMANDS",
    "MAX_BATCH_BYTES",
    "MAX_COMMANDS_BYTES",
    "MAX_RESTORE_PART_BYTES",
    "KEEP_PARTS_MS",
    "REPORTING_ROUND_MS",
    "SESSION_AGES_S",
];

/// A constant's place in the book, its name and its value.
type Limit = (&'static str, &'static str, String);

macro_rules! limits {
    ($($place:literal $name:ident;)+) => {
        vec![$(($place, stringify!($name), text(&limits::$name)),)+]
    };
}

/// Formats a number, or a range as `1,000 to 3,600,000`.
fn text(limit: &impl Debug) -> String {
    with_separators(&format!("{limit:?}").replace("..=", " to "))
}

pub fn table_of_limits() -> String {
    let limits = limits! {
        "Pools" MAX_POOLS;
        "Regions of a pool" MAX_REGIONS_PER_POOL;
        "Hosts of a pool" MAX_HOSTS;
        "Slots of a pool, region or lease" MAX_SLOTS;
        "Classes of a pool; one that has had lessons counts twice" MAX_CLASSES;
        "Entries of a pool's calendar; `for_each_region` makes one for each region"
            MAX_CALENDAR_ENTRIES;
        "Bookings of a region" MAX_BOOKINGS;
        "Length of a booking, in seconds" BOOKING_S;
        "Periods off of one calendar entry, holidays included" MAX_EXCEPTIONS;
        "Passes of one region, and passes for a whole pool, including ended ones" MAX_PASSES;
        "Users of one pass, and seats of one lesson" MAX_PASS_USERS;
        "Coming lessons of a region's operators, and as many of the operators of all regions" MAX_LESSONS;
        "The same in a pool of fewer than ten regions, which share these" POOL_LESSONS;
        "How long the report knows who came to a lesson, in seconds" KEEP_TURNOUTS_S;
        "The same for one region, in bytes: about 90,000 lessons" MAX_TURNOUT_BYTES;
        "Front-ends of a region with a reserve of their own" MAX_RESERVES;
        "Changes in one request of an operator, which has at most 2 MiB" MAX_EDITS;
        "Requests of operators that the cluster remembers, so that a retry has no second effect" REMEMBERED_REQUESTS;
        "Leases of all pools, including ended ones that the cluster remembers" MAX_LEASES;
        "At that limit, regions with fewer leases than this share 48,576 more" FEW_LEASES;
        "Leases of one holder in one pool, including superseded ones that still count" MAX_CLOSING_PER_HOLDER;
        "How long the cluster remembers an ended lease, in ms" REMEMBER_ENDED_MS;
        "Buckets in one report of a queue" MAX_BUCKETS;
        "Buckets of session length in a report, for each class" SESSION_AGES;
        "How long the last report of a queue counts, in ms" STALE_MS;
        "Silence of a front-end after which others can take over its users, in ms" SILENT_MS;
        "Gates of a region that serve each other's users" MAX_GATES;
        "How long a gate may serve on one promise of the cluster, in ms" PROMISE_MS;
        "Logouts that a gate passes on after it was cut from the others" MAX_FENCE_LOGOUTS;
        "Claims, released and refused tokens in one report" MAX_CLAIMS_PER_REPORT;
        "Claimed tokens that a region remembers" MAX_CLAIMS;
        "How long a region remembers a claimed token, in seconds" CLAIM_REMEMBER_S;
        "Delay before an admission takes effect if a region has several front-ends, in ms" SETTLE_MS;
        "Time between two steps of the admission schedule, in ms" STEP_MS;
        "Longest time between the first and the last step of that schedule, in ms" SPREAD_MS;
        "How long a region must have all the slots it asks for before users walk in again, in ms" CALM_MS;
        "Arrival seconds among which a closed region or class draws lots" LOTTERY_S;
        "Name of a pool, region, holder, class or calendar entry, in bytes" MAX_NAME_BYTES;
        "Name of a time zone, in bytes" MAX_ZONE_BYTES;
        "Reason for a mode, in bytes" MAX_REASON_BYTES;
        "Id of an operator's request, in bytes" MAX_REQUEST_ID_BYTES;
        "Callers with a role" MAX_ACCESS;
        "Revoked certificates" MAX_REVOKED;
        "Authorities of revoked certificates" MAX_ISSUERS;
        "Name of such an authority, in bytes" MAX_ISSUER_BYTES;
        "Serial number of such a certificate, in bytes" MAX_SERIAL_BYTES;
        "Name of a caller, in bytes" MAX_CALLER_BYTES;
        "Pools, and regions, in which a caller has a role" MAX_ACCESS_PLACES;
        "Comment on a change, in bytes" MAX_COMMENT_BYTES;
        "Backup, in bytes" MAX_BACKUP_BYTES;
        "Earlier revisions of the budget" MAX_REVISIONS;
        "The same, in bytes" MAX_REVISION_BYTES;
        "Audit trail, in bytes" MAX_AUDIT_BYTES;
        "Its records of signals, in further bytes" MAX_SIGNAL_AUDIT_BYTES;
        "How long the audit trail keeps a change, in ms" KEEP_AUDIT_MS;
    };
    check_complete(&limits);
    let rows = limits.into_iter();
    table(
        ["what", "limit"],
        rows.map(|(what, _, value)| [what.into(), value]),
    )
}

/// The ranges and defaults that the reference of the budget file has, by their keys.
fn settings() -> Vec<Limit> {
    limits! {
        "weight" MAX_WEIGHT;
        "new_users_per_minute" NEW_USERS_PER_MINUTE;
        "min_gates" MAX_MIN_GATES;
        "ttl_ms" TTL_MS;
        "ttl_ms" DEFAULT_TTL_MS;
        "drift_ppm" DRIFT_PPM;
        "drift_ppm" DEFAULT_DRIFT_PPM;
        "priority_after_s" PRIORITY_AFTER_S;
        "priority_after_s" DEFAULT_PRIORITY_AFTER_S;
        "max_s" SESSION_S;
        "reclaim_after_s" RECLAIM_AFTER_S;
        "reclaim_after_s" DEFAULT_RECLAIM_AFTER_S;
        "portal_slow_ms" SLOW_MS;
        "portal_slow_ms" DEFAULT_SLOW_MS;
    }
}

#[test]
fn budget_file_reference_has_the_ranges_and_defaults() {
    let page = page("reference/budget-file");
    for (key, name, value) in settings() {
        let (start, value) = (format!("| `{key}` |"), format!(" {value} "));
        let rows = Vec::from_iter(page.text.lines().filter(|row| row.starts_with(&start)));
        let has_it = !rows.is_empty()
            && rows
                .iter()
                .all(|row| row.replace(", or", " or").contains(&value));
        assert!(has_it, "{name} is{value}, but the book has {rows:?}");
    }
}

/// Fails if a constant is missing in the table.
fn check_complete(table: &[Limit]) {
    let source = include_str!("../../../quota/src/limits.rs");
    let constants = source
        .lines()
        .filter_map(|line| line.strip_prefix("pub const "));
    for constant in constants {
        let (name, _) = constant.split_once(':').unwrap();
        let is_listed = table.iter().chain(&settings()).any(|limit| limit.1 == name);
        assert!(
            is_listed || INTERNAL.contains(&name),
            "{name} is not in the table"
        );
    }
}
