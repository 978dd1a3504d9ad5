//! All limits of the state machine.

use std::ops::RangeInclusive;

/// Most slots of a pool, region or lease.
pub const MAX_SLOTS: u64 = 1_000_000_000_000;
/// Most bytes in the name of a pool, region or holder.
pub const MAX_NAME_BYTES: usize = 128;
/// Most bytes of a request id.
pub const MAX_REQUEST_ID_BYTES: usize = 64;
/// Highest weight of a region or class. The lowest is 1.
pub const MAX_WEIGHT: u32 = 1_000_000;
/// Most pools.
pub const MAX_POOLS: usize = 1_024;
/// Most regions of one pool.
pub const MAX_REGIONS_PER_POOL: usize = 4_096;
/// Most leases of all pools together, including ended leases that are remembered.
pub const MAX_LEASES: usize = 1_000_000;
/// A region with fewer leases than this can take more while others have used up [`MAX_LEASES`].
/// 48,576 further leases are kept for all such regions together.
pub const FEW_LEASES: u64 = 16_384;
/// Most changes in one [`EditBudget`](crate::EditBudget) before cluster version 6.
pub const MAX_CHANGES: usize = 5_000;
/// Most changes in one request of an operator.
pub const MAX_EDITS: usize = 50_000;
/// Most effects in one [`FollowCalendar`](crate::FollowCalendar). The longest ones fit a batch.
pub const MAX_EFFECTS: usize = 2_048;
/// Most calls in one [`LogEntry`](crate::LogEntry).
pub const MAX_COMMANDS: usize = 4_096;
/// Most bytes of an encoded [`LogEntry`](crate::LogEntry).
pub const MAX_BATCH_BYTES: usize = 2 << 20;
/// Most bytes of the calls of one [`LogEntry`](crate::LogEntry). This leaves room for its format, its time and the number of
/// calls.
pub const MAX_COMMANDS_BYTES: usize = MAX_BATCH_BYTES - 16;
/// Most bytes of one part of a backup, in [`Restore`](crate::Restore).
pub const MAX_RESTORE_PART_BYTES: usize = 1 << 20;
/// Most bytes of a backup.
pub const MAX_BACKUP_BYTES: usize = 64 << 20;
/// How long the parts of a backup are kept if no other part follows, in milliseconds of cluster time.
pub const KEEP_PARTS_MS: u64 = 60_000;
/// A lease's time to live, in milliseconds.
pub const TTL_MS: RangeInclusive<u64> = 1_000..=3_600_000;
/// Default time to live of a lease, in milliseconds: 25 minutes, longer than most cuts. Front-ends renew their leases once a
/// second.
pub const DEFAULT_TTL_MS: u64 = 25 * 60 * 1_000;
/// Highest clock drift allowed for, in parts per million.
pub const DRIFT_PPM: RangeInclusive<u32> = 0..=200_000;
/// Default of the highest clock drift, in parts per million: 1 %.
pub const DEFAULT_DRIFT_PPM: u32 = 10_000;
/// How long an ended lease is remembered, in milliseconds of cluster time. A retry
/// within this time gets the same answer. No lease lives for longer: a front-end whose lease is unknown before it has
/// expired can tell that the cluster has lost its data.
pub const REMEMBER_ENDED_MS: u64 = *TTL_MS.end();
/// Most requests of operators that are remembered. A retry of one of them has no second effect.
pub const REMEMBERED_REQUESTS: usize = 1_024;
/// Most leases that one holder can have in one pool, including superseded ones that still count.
pub const MAX_CLOSING_PER_HOLDER: usize = 1_024;
/// Most classes of one pool.
pub const MAX_CLASSES: usize = 16;
/// Most buckets in one report, of all classes together.
pub const MAX_BUCKETS: usize = 128;
/// Most bytes in the reason for a mode.
pub const MAX_REASON_BYTES: usize = 256;
/// Most names in the access list.
pub const MAX_ACCESS: usize = 4_096;
/// Most revoked certificates. With the three limits below, they all fit into one log entry.
pub const MAX_REVOKED: usize = 50_000;
/// Most authorities of revoked certificates.
pub const MAX_ISSUERS: usize = 256;
/// Most bytes in the name of such an authority.
pub const MAX_ISSUER_BYTES: usize = 1_024;
/// Most bytes in a certificate's serial number. RFC 5280 allows 20, and some authorities use more.
pub const MAX_SERIAL_BYTES: usize = 32;
/// Most bytes in a name of the access list.
pub const MAX_CALLER_BYTES: usize = 256;
/// Most pools, and most regions, of one entry in the access list.
pub const MAX_ACCESS_PLACES: usize = 256;
/// Most bytes in the network address of an operator.
pub(crate) const MAX_ADDRESS_BYTES: usize = 64;
/// Most bytes in an operator's comment on a command.
pub const MAX_COMMENT_BYTES: usize = 256;
/// Most bytes in the host:port of a node.
pub(crate) const MAX_NODE_ADDRESS_BYTES: usize = 260;
/// Most earlier revisions of the budget that a cluster keeps.
pub const MAX_REVISIONS: usize = 20;
/// Most bytes of them. They are part of each snapshot.
pub const MAX_REVISION_BYTES: usize = 4 << 20;
/// Most bytes of one record in the audit trail.
pub const MAX_AUDIT_RECORD_BYTES: usize = 4 << 10;
/// Most bytes of the audit trail. They are part of each snapshot. The oldest records make room for new ones.
pub const MAX_AUDIT_BYTES: usize = 4 << 20;
/// The part of [`MAX_AUDIT_BYTES`] for records about the access list and the cluster's members.
pub const MAX_ACCESS_AUDIT_BYTES: usize = 1 << 20;
/// Most bytes of the audit trail's records of signals, beside [`MAX_AUDIT_BYTES`].
pub const MAX_SIGNAL_AUDIT_BYTES: usize = 128 << 10;
/// How long a record of the audit trail is kept, in milliseconds of cluster time: 360 days. Cluster time stands still
/// while the cluster is down, so the last days of the year are a margin.
pub const KEEP_AUDIT_MS: u64 = 360 * 24 * 60 * 60 * 1_000;
/// Most bytes in the name of a time zone.
pub const MAX_ZONE_BYTES: usize = 64;
/// Most entries in a pool's calendar before cluster version 3.
pub const MAX_CALENDAR: usize = 256;
/// Most entries in a pool's calendar.
pub const MAX_CALENDAR_ENTRIES: usize = 8_192;
/// Most periods that one calendar entry leaves out.
pub const MAX_EXCEPTIONS: usize = 512;
/// Most passes of one region, and most passes for a whole pool. Passes that have ended count too.
/// Before cluster version 5, it is the limit for all of them together.
pub const MAX_PASSES: usize = 256;
/// Most users of one pass.
pub const MAX_PASS_USERS: u32 = 10_000_000;
/// Most holders of one region that have a reserve of their own.
pub const MAX_RESERVES: usize = 4_096;
/// A pool's [`priority_after_s`](crate::Rules::priority_after_s), in seconds.
pub const PRIORITY_AFTER_S: RangeInclusive<u32> = 1..=86_400;
/// Default of [`PRIORITY_AFTER_S`], in seconds: ten minutes.
pub const DEFAULT_PRIORITY_AFTER_S: u32 = 600;
/// Time limits of a session, in seconds: up to seven days.
pub const SESSION_S: RangeInclusive<u32> = 1..=604_800;
/// A pool's [`reclaim_after_s`](crate::Rules::reclaim_after_s), in seconds: up to seven days.
pub const RECLAIM_AFTER_S: RangeInclusive<u32> = 1..=604_800;
/// Default of [`RECLAIM_AFTER_S`] if sessions have no maximum length, in seconds: one hour.
pub const DEFAULT_RECLAIM_AFTER_S: u32 = 3_600;
/// Number of ages by which front-ends report ended sessions.
pub const SESSION_AGES: usize = 20;
/// From which age on a session belongs to each of the ages, in seconds.
pub(crate) const SESSION_AGES_S: [u32; SESSION_AGES] = [
    0, 10, 20, 30, 40, 50, 60, 90, 120, 180, 240, 300, 450, 600, 900, 1_200, 1_500, 1_800, 2_700,
    3_600,
];

/// The position in [`SESSION_AGES_S`] of sessions that have lasted this long.
pub fn session_age(seconds: u32) -> usize {
    SESSION_AGES_S.partition_point(|&from_s| from_s <= seconds) - 1
}

/// Most gates that a region can [expect](crate::RegionOption::MinGates).
pub const MAX_MIN_GATES: u32 = 1_000;
/// A region's [`slow_ms`](crate::PortalSettings::slow_ms), in milliseconds.
pub const SLOW_MS: RangeInclusive<u32> = 10..=60_000;
/// Default of [`SLOW_MS`], in milliseconds.
pub const DEFAULT_SLOW_MS: u32 = 2_000;
/// How long the last report of a queue counts, in milliseconds of cluster time.
pub const STALE_MS: u64 = 3_000;
/// If a front-end has not reported for this long, in milliseconds of cluster time, others can take over its users.
pub const SILENT_MS: u64 = 10_000;
/// How long a gate may serve on one answer of the cluster or of a witness, in milliseconds.
pub const PROMISE_MS: u64 = 10_000;
/// Most logouts that a gate passes on through the cluster, after it was cut from the others.
pub const MAX_FENCE_LOGOUTS: usize = 4_096;
/// Most leases of gates in a region that act for each other. Further gates use claims.
pub const MAX_GATES: usize = 64;
/// Most claims, released and refused tokens in one report, together.
pub const MAX_CLAIMS_PER_REPORT: usize = 256;
/// Most claimed tokens that a region remembers.
pub const MAX_CLAIMS: usize = 65_536;
/// How long a claimed token is remembered, in seconds of cluster time. No token is valid for longer.
pub const CLAIM_REMEMBER_S: u32 = 4 * 60 * 60;
/// Shortest time between two rebalances of a pool whose front-ends report queues, in milliseconds.
pub const REPORTING_ROUND_MS: u64 = 100;
/// Delay before an admission takes effect if a region has several front-ends, in milliseconds of cluster time.
/// Front-ends report once a second, so each one has heard of the admission by then, even if a message was lost.
pub const SETTLE_MS: u64 = 1_500;
/// Time between the entries of two arrival seconds, in milliseconds. It is shorter if the last one would otherwise be
/// later than [`SPREAD_MS`].
pub const STEP_MS: u64 = 20;
/// The last users admitted by a decision enter at most this long after the first ones, in milliseconds.
pub const SPREAD_MS: u64 = 6_000;
/// Users who arrive while their region or class is closed get a random arrival second out of at
/// most this many.
pub const LOTTERY_S: u32 = 120;
/// A region reopens after it has had all the slots it asks for during this time, in milliseconds.
pub const CALM_MS: u64 = 5_000;
/// Most bookings of one region.
pub const MAX_BOOKINGS: usize = 64;
/// How long a booking lasts, in seconds.
pub const BOOKING_S: RangeInclusive<u32> = 1..=604_800;
/// A region's limit of new users per minute.
pub const NEW_USERS_PER_MINUTE: RangeInclusive<u64> = 1..=100_000_000;

/// Most hosts of one pool.
pub const MAX_HOSTS: usize = 256;

/// Most lessons of a region's own operators. The operators of all regions have as many there.
pub const MAX_LESSONS: usize = 25_000;
/// In a pool with few regions, each gets its part of this many instead.
pub const POOL_LESSONS: usize = 250_000;
/// Most edits in one [`SetLessons`](crate::SetLessons).
pub const MAX_LESSON_EDITS: usize = 1_024;
/// How long the cluster keeps the turnout of a lesson, in seconds.
pub const KEEP_TURNOUTS_S: i64 = 30 * 24 * 60 * 60;
/// Most bytes of a region's turnouts. The oldest make room for new ones.
pub const MAX_TURNOUT_BYTES: usize = 4 << 20;

/// Returns the most lessons of each region, in a pool with this many.
pub fn lesson_room(regions: usize) -> usize {
    MAX_LESSONS.max(POOL_LESSONS / regions.max(1))
}
