//! Deliberate bugs that prove that the tests find real ones.
//!
//! Each bug is a patch in `tests/planted`, which puts wrong code behind `mutation::on("its-name")`.
//! `.ci/planted_bugs` applies all patches to a copy of the source, and builds that copy once with
//! `PREAU_MUTATIONS=1`. The environment variable `PREAU_MUTATION` then activates bugs by name, with
//! commas between the names. The product itself doesn't depend on this crate.
//!
//! `tests/simulation/src/planted/table.rs` names the seed or test that finds each bug. The table is
//! apart so that a new seed recompiles no product code.

/// A deliberate bug.
#[derive(Debug, Clone, Copy)]
pub struct Bug {
    /// The bug's name.
    pub name: &'static str,
    /// The damage that it does.
    pub effect: &'static str,
    /// Always `None`. The simulation's table names the tests.
    pub other_test: Option<&'static str>,
}

/// Every bug.
pub const ALL: &[Bug] = &[
    bug(
        "answer-before-flush",
        "a log entry counts as durable before it is flushed",
    ),
    bug("forget-vote", "a vote is not written to disk"),
    bug(
        "forget-drift",
        "a holder leaves no margin for clocks that drift",
    ),
    bug(
        "deadline-from-answer",
        "a holder counts its lease from the answer instead of the request",
    ),
    bug(
        "expire-early",
        "the cluster ends a lease one second too early",
    ),
    bug(
        "clock-ahead",
        "the clock of a new leader starts one minute ahead",
    ),
    bug(
        "wall-clock",
        "leases expire by the wall clock of the leader",
    ),
    bug(
        "skip-dedup",
        "a retried request of a holder is carried out twice",
    ),
    bug(
        "repeat-admin",
        "a retried request of an operator is carried out twice",
    ),
    bug(
        "lower-at-once",
        "a lower target frees slots before the holder has confirmed it",
    ),
    bug(
        "remove-early",
        "the slots of a superseded lease are free at once",
    ),
    bug("snapshot-ignored", "installing a snapshot changes nothing"),
    bug(
        "stale-reads",
        "a leader answers reads without checking that it still leads",
    ),
    bug(
        "grow-past-capacity",
        "a lease grows to its target even if too few slots are free",
    ),
    bug(
        "reserves-uncounted",
        "slots reserved for holders that are cut off are lent to others",
    ),
    bug("leak-slots", "the slots of an expired lease are never free"),
    bug(
        "hoard",
        "slots reclaimed from a holder that ignored its target are never free",
    ),
    bug(
        "ask-again",
        "a purge that has to wait is requested again after every step of Raft",
    ),
    bug(
        "seat-unsettled",
        "a front-end admits users before all front-ends have heard of the admission",
    ),
    bug(
        "seat-own-first",
        "a front-end admits its own users before those who arrived earlier elsewhere",
    ),
    bug(
        "claim-unasked",
        "a ticket moves to another front-end without asking the one that has it",
    ),
    bug(
        "forget-kept",
        "users who wait when a lease expires are not queued again",
    ),
    bug(
        "trust-forwarded",
        "a node believes any caller who claims to forward a call",
    ),
    bug(
        "unchecked-reads",
        "a caller without a role can read the budget",
    ),
    bug(
        "closed-class-enters",
        "users of a class that is closed are admitted",
    ),
    bug(
        "last-in-turn",
        "users of a class that goes last are admitted in turn with the others",
    ),
    bug(
        "reset-place",
        "users whose class changes lose their place by time of arrival",
    ),
    bug(
        "closed-class-waits",
        "users of a class that is closed take slots from others",
    ),
    bug(
        "ignore-revocation",
        "an open connection outlives the revocation of its certificate",
    ),
    bug(
        "use-given-back",
        "a front-end that is cut off uses slots that it has given back",
    ),
    bug(
        "free-unacknowledged",
        "a gate reuses the slot of a seat that another gate still honours",
    ),
    bug(
        "copy-outlives-lease",
        "a gate honours another gate's seats after that gate's lease has expired",
    ),
    bug(
        "return-shared",
        "a gate's slots are free at its return, while other gates honour its seats",
    ),
    bug(
        "inherit-unchecked",
        "an heir reuses slots before the other gates have dropped the old seats",
    ),
    bug(
        "promise-without-drift",
        "a gate counts a promise without a margin for clocks that drift",
    ),
    bug(
        "promise-from-answer",
        "a gate counts a promise from the answer instead of the request",
    ),
    bug(
        "promise-while-accusing",
        "a witness gives a promise after a report that no longer vouches for the gate",
    ),
    bug(
        "absent-witness-accuses",
        "the cluster takes the promises of a witness that has stopped for ended",
    ),
    bug(
        "unknown-witness",
        "a gate counts the promises of witnesses that the cluster doesn't know",
    ),
    bug(
        "idle-anew",
        "an heir starts the idle time of silent users anew",
    ),
    bug(
        "release-unheard",
        "a gate confirms a `Release` without an answer of the user's gate",
    ),
    bug(
        "release-by-key",
        "a `Release` between gates names the user, and counts however late it comes",
    ),
    bug(
        "half-is-enough",
        "two lost gates of four vouch for each other",
    ),
    bug(
        "witness-at-own-site",
        "the gates of a lost site vouch for each other",
    ),
    bug(
        "ready-without-portal",
        "a gate that alone can't reach the portal stays ready",
    ),
    bug(
        "wait-for-disk",
        "the task that keeps the lease stops while its disk hangs",
    ),
    bug(
        "unready-early",
        "a gate that is cut off refuses users before its fence has run out",
    ),
    bug(
        "second-turn-anew",
        "a page that closes during its turn holds a slot for a second turn",
    ),
    bug(
        "first-to-renew",
        "a borrower fills a slot that an owner lacks",
    ),
    bug(
        "lend-booked",
        "slots that are booked or not lent go to a borrower",
    ),
    bug(
        "host-for-each",
        "each region of a host can have all of its capacity",
    ),
    bug(
        "host-misses-region",
        "a host doesn't count the first of its regions",
    ),
    bug(
        "guarantee-up-for-grabs",
        "one owner takes the guaranteed slot that another has just freed",
    ),
    bug(
        "keep-while-stopped",
        "nothing is reclaimed from a region that is paused or closed",
    ),
    bug(
        "debt-shortens-all",
        "a region that owes one slot shortens all of its sessions",
    ),
    bug(
        "wish-outlives-holder",
        "slots stay free for the wish of a dead holder",
    ),
    bug(
        "calendar-in-paris",
        "the leader ignores the time zones of regions",
    ),
    bug(
        "rename-forgets-date",
        "a new name ends a closure whose date has passed",
    ),
    bug(
        "undo-forgets-date",
        "an undo brings a closure back without its effect",
    ),
    bug(
        "override-loses-own",
        "an override replaces the budget's own value",
    ),
    bug("export-in-force", "an export has the values in force"),
    bug(
        "booking-by-today",
        "a booking is judged by the capacity of today",
    ),
    bug(
        "set-ends-overrides",
        "a change of one session limit ends the override of all",
    ),
    bug(
        "latest-is-first",
        "a front-end calls the user who came last",
    ),
    bug(
        "borrower-keeps",
        "freed slots go to the region that holds most, while their owner's users wait",
    ),
    bug("apply-ends-pause", "a budget file ends every pause"),
    bug(
        "code-gives-no-class",
        "a pupil with a lesson's code waits like everyone",
    ),
    bug(
        "dry-run-shows-nothing",
        "the dry run of a budget file lists no change",
    ),
    bug(
        "half-are-ahead",
        "the page counts half of the users who are ahead",
    ),
    bug(
        "audit-names-admin",
        "the audit trail credits every change to the admin",
    ),
];

const fn bug(name: &'static str, effect: &'static str) -> Bug {
    Bug {
        name,
        effect,
        other_test: None,
    }
}

/// Whether the bug with this name is active.
#[cfg(not(planted))]
#[inline(always)]
pub const fn on(_name: &str) -> bool {
    false
}

/// Whether the bug with this name is active.
#[cfg(planted)]
pub fn on(name: &str) -> bool {
    use std::sync::OnceLock;
    static ACTIVE: OnceLock<Vec<String>> = OnceLock::new();
    debug_assert!(
        ALL.iter().any(|bug| bug.name == name),
        "{name} is not listed"
    );
    let active = ACTIVE.get_or_init(|| {
        let names = std::env::var("PREAU_MUTATION").unwrap_or_default();
        names.split(',').map(str::to_owned).collect()
    });
    active.iter().any(|active| active == name)
}

/// Whether this build can activate bugs.
pub const fn planted() -> bool {
    cfg!(planted)
}
