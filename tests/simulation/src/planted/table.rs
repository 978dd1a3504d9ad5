//! The seed or test that finds each bug of `mutation::ALL`.

/// The seed or test that finds a bug.
#[derive(Debug, Clone, Copy)]
pub enum Finder {
    /// A run of the simulation. Any change of the code shifts the runs, so the search goes on after
    /// the named seed.
    Seed {
        /// Options of `preau-sim` that select the simulation.
        options: &'static [&'static str],
        /// The seed that found the bug last.
        first: u64,
        /// Distance between the seeds to try. Some settings of a run repeat with the seed.
        step: usize,
        /// Part of the expected finding.
        text: &'static str,
    },
    /// A test that fails.
    Test {
        /// Arguments of `cargo test` that select the test's program.
        program: &'static str,
        /// The test's full name.
        name: &'static str,
        /// Part of the expected failure.
        text: &'static str,
    },
}

// With these packages, dependencies have the features of `cargo test --workspace` and are reused.
const FRONT_END: &str = "-p front_end -p features -p bench --lib";
const NODE: &str = "--workspace --test nodes";
const QUOTA: &str = "--workspace --test rules";

/// Each bug's name, and what finds it. A bug with several lines must be found by each.
pub const FINDERS: &[(&str, Finder)] = &[
    ("answer-before-flush", seed(1, "but restarted with entry")),
    ("forget-vote", seed(0, "but restarted with a vote")),
    ("expire-early", seed(0, "found Budget")),
    ("clock-ahead", seed(0, "found Budget")),
    ("wall-clock", seed(1, "found Budget")),
    ("skip-dedup", seed(0, "found Once")),
    (
        "repeat-admin",
        seed(0, "the budget: no order of the requests"),
    ),
    ("lower-at-once", seed(0, "found Budget")),
    ("remove-early", seed(0, "found Durable")),
    ("snapshot-ignored", seed(0, "found Agreement")),
    // Only in every fourth run does a client read the leases all the time.
    ("stale-reads", every(4, 3, "a read of pool")),
    ("grow-past-capacity", seed(0, "found Budget")),
    ("reserves-uncounted", seed(0, "found Budget")),
    ("leak-slots", seed(5, "after all holders stopped")),
    ("hoard", seed(0, "after all holders stopped")),
    ("ask-again", seed(0, "simulated time stands still")),
    ("seat-unsettled", seed(10, "found Order")),
    ("seat-own-first", seed(1, "found Order")),
    ("claim-unasked", seed(0, "has seats at two front-ends")),
    ("forget-kept", seed(1, "users were not admitted in time")),
    (
        "trust-forwarded",
        seed(0, "in the operator's name without a role"),
    ),
    ("unchecked-reads", seed(0, "read without a role")),
    ("closed-class-enters", seed(0, "of a closed class")),
    ("last-in-turn", seed(0, "class \"last\")")),
    ("reset-place", seed(1, "ticket was replaced")),
    // The simulation needs dozens of seeds for each of these two.
    (
        "forget-drift",
        Finder::Test {
            program: FRONT_END,
            name: "lease::keeper::tests::\
                   slots_are_usable_for_the_time_to_live_less_the_clock_drift",
            text: "left: 10s\n right: 9.9s",
        },
    ),
    (
        "deadline-from-answer",
        Finder::Test {
            program: FRONT_END,
            name: "lease::keeper::tests::the_deadline_counts_from_the_first_attempt",
            text: "left: 1\n right: 0",
        },
    ),
    // The simulation doesn't measure idle slots.
    (
        "closed-class-waits",
        Finder::Test {
            program: QUOTA,
            name: "queues::invariants::no_slot_is_idle_while_users_wait",
            text: "a slot is idle",
        },
    ),
    // The simulation revokes no certificates.
    (
        "ignore-revocation",
        Finder::Test {
            program: NODE,
            name: "tls::open_connections_end_when_their_certificate_is_revoked",
            text: "the connection is still open",
        },
    ),
    (
        "use-given-back",
        Finder::Test {
            program: FRONT_END,
            name: "region_tests::cut_off::a_cut_off_front_end_uses_no_slot_that_it_has_given_back",
            text: "11 of 10 in use",
        },
    ),
    (
        "second-turn-anew",
        Finder::Test {
            program: FRONT_END,
            name: "queue::tests::turns::page_that_closes_during_its_turn_gets_no_whole_second_one",
            text: "the slot frees late",
        },
    ),
    (
        "first-to-renew",
        story(
            "stories::freed_slots_go_to_the_owner_whoever_renews_first",
            "GuaranteesFirst",
        ),
    ),
    (
        "lend-booked",
        story(
            "lending::booked_or_unlent_slots_are_there_at_once",
            "BoundedReturn",
        ),
    ),
    (
        "host-for-each",
        Finder::Seed {
            options: &["--regions"],
            first: 2,
            step: 1,
            text: "found Budget",
        },
    ),
    (
        "host-misses-region",
        Finder::Test {
            // Only with a test of its own does Cargo build `preau`.
            program: "--workspace --test short_runs --test dev",
            name: "cluster_keeps_its_guarantees_through_a_kill_and_a_freeze",
            text: "is on a host of",
        },
    ),
    (
        "guarantee-up-for-grabs",
        story(
            "stories::owner_that_comes_back_takes_no_slot_from_one_that_lent_nothing",
            "Isolation",
        ),
    ),
    (
        "keep-while-stopped",
        story(
            "stories::neither_a_mode_nor_restarts_put_a_reclaim_off",
            "BoundedReturn",
        ),
    ),
    (
        "debt-shortens-all",
        story(
            "stories::debt_of_two_slots_shortens_at_most_two_sessions",
            "DebtSize",
        ),
    ),
    (
        "wish-outlives-holder",
        story("stories::wish_of_a_dead_holder_lapses", "PeopleFirst"),
    ),
    ("calendar-in-paris", law("law 1 is broken")),
    ("rename-forgets-date", law("law 2 is broken")),
    ("undo-forgets-date", law("law 3 is broken")),
    ("override-loses-own", law("law 4 is broken")),
    ("export-in-force", law("law 5 is broken")),
    ("booking-by-today", law("law 6 is broken")),
    ("set-ends-overrides", law("law 7 is broken")),
    ("host-for-each", morning("found Budget")),
    ("latest-is-first", morning("found Order")),
    ("borrower-keeps", morning("found Sharing")),
    ("apply-ends-pause", morning("found Commitments")),
    ("code-gives-no-class", morning("found Lessons")),
    ("dry-run-shows-nothing", morning("found Previews")),
    ("half-are-ahead", morning("found Pages")),
    ("audit-names-admin", morning("found Record")),
    ("free-unacknowledged", gates(1, 23, "found Budget")),
    ("copy-outlives-lease", gates(8, 115, "found Budget")),
    ("return-shared", gates(1, 0, "found Budget")),
    ("idle-anew", gates(1, 0, "found Idle")),
    ("release-unheard", gates(8, 357, "found Logout")),
    ("release-by-key", gates(8, 861, "found Refused")),
    ("half-is-enough", gates(64, 153, "found Stall")),
    ("witness-at-own-site", gates(32, 9, "found Stall")),
    ("ready-without-portal", gates(1, 5, "found Portal")),
    ("wait-for-disk", gates(1, 2, "found Idle")),
    ("unready-early", gates(1, 4, "found Refused")),
    // Each of these needs a story of several faults, which every 48th run has.
    ("promise-without-drift", gates(48, 7, "found Fence")),
    ("promise-from-answer", gates(48, 1_311, "found Fence")),
    ("promise-while-accusing", gates(48, 23, "found Fence")),
    ("absent-witness-accuses", gates(48, 31, "found Fence")),
    ("unknown-witness", gates(48, 39, "found Fence")),
    ("inherit-unchecked", gates(48, 2_063, "found Budget")),
];

const fn law(text: &'static str) -> Finder {
    Finder::Test {
        program: "--workspace --test stories",
        name: "in_force::settings_that_work_alone_work_in_pairs",
        text,
    }
}

const fn morning(text: &'static str) -> Finder {
    Finder::Test {
        program: "--workspace --test stories",
        name: "weeks::busy_morning_gives_each_checker_work_and_passes",
        text,
    }
}

const fn story(name: &'static str, text: &'static str) -> Finder {
    Finder::Test {
        program: "--workspace --test promises",
        name,
        text,
    }
}

const fn gates(step: usize, first: u64, text: &'static str) -> Finder {
    Finder::Seed {
        options: &["--gates"],
        first,
        step,
        text,
    }
}

const fn seed(first: u64, text: &'static str) -> Finder {
    every(1, first, text)
}

const fn every(step: usize, first: u64, text: &'static str) -> Finder {
    Finder::Seed {
        options: &[],
        first,
        step,
        text,
    }
}
