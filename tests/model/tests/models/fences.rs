//! Explores all states of the fence model within small bounds, with and without planted bugs.

use std::collections::BTreeSet;
use std::time::Instant;

use model::fences::Origin::{Founder, Joiner, Unfenced};
use model::fences::{Bug, Fences};
use stateright::{Checker, HasDiscoveries, Model};

const SAFE: &str = "a declared gate never serves";
const DECLARED: &str = "a dead gate is declared";
const OUTVOTED: &str = "declared although a witness vouches";
const ON_WITNESSES: &str = "serves on witnesses alone";
const ON_PLEDGE: &str = "serves on a pledge alone";
const ON_LATER: &str = "serves on a later witness";
const ON_FORGOTTEN: &str = "serves on a forgotten witness";
const UNFENCED_GOES_ON: &str = "an unfenced gate goes on";

/// The subject joins, any message can be late, and the peer can stop.
const TWO: Fences = Fences {
    subject: Joiner,
    peers: &[Founder],
    promise_ticks: 1,
    is_subject_late: true,
    late_peers: 1,
    fewest_witnesses: 0,
    most_terms: 2,
    leaves: 1,
    has_pledges: true,
    peers_unfence: false,
    bug: None,
};

/// The third gate joins, and the subject changes its witnesses.
const THREE: Fences = Fences {
    subject: Founder,
    peers: &[Founder, Joiner],
    is_subject_late: false,
    late_peers: 0,
    fewest_witnesses: 1,
    leaves: 0,
    ..TWO
};

/// The subject needs two of its four witnesses, and one of them can stop.
const FIVE: Fences = Fences {
    peers: &[Founder; 4],
    fewest_witnesses: 4,
    most_terms: 1,
    leaves: 1,
    has_pledges: false,
    ..THREE
};

/// The subject names any three of its peers, or all four.
const FIVE_CHANGING: Fences = Fences {
    fewest_witnesses: 3,
    most_terms: 2,
    leaves: 0,
    ..FIVE
};

/// The subject and one peer can turn their fence on, and the other peer can turn it off.
const MIXED: Fences = Fences {
    subject: Unfenced,
    peers: &[Founder, Unfenced],
    peers_unfence: true,
    has_pledges: false,
    ..THREE
};

/// Checks that all states are safe, and returns the examples among them.
fn explore(model: Fences) -> BTreeSet<&'static str> {
    let begun = Instant::now();
    let checker = model.checker().threads(2).spawn_bfs().join();
    let states = checker.unique_state_count();
    println!("{model:?}: {states} states in {:?}", begun.elapsed());
    checker.assert_no_discovery(SAFE);
    checker.discoveries().into_keys().collect()
}

/// Checks that all states are safe, and show these examples and no others.
fn assert_safe(model: Fences, examples: &[&str]) {
    assert_eq!(explore(model), examples.iter().copied().collect());
}

/// Whether a declared gate can serve. Prints a trace.
fn is_unsafe(model: Fences) -> bool {
    let checker = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let trace = checker.spawn_bfs().join().discovery(SAFE);
    let trace = trace.map(|path| path.into_actions());
    println!("{:?}: {trace:?}", model.bug);
    trace.is_some()
}

#[test]
fn two_gates_are_fenced() {
    assert_safe(TWO, &[DECLARED, ON_WITNESSES, ON_PLEDGE, ON_FORGOTTEN]);
}

#[test]
fn three_gates_are_fenced() {
    assert_safe(THREE, &[DECLARED, ON_WITNESSES, ON_PLEDGE, ON_LATER]);
}

/// The subject needs two of three witnesses, or one of the two that another site has.
#[test]
fn four_gates_are_fenced_although_one_that_is_lost_too_still_vouches() {
    let four = Fences {
        peers: &[Founder; 3],
        fewest_witnesses: 3,
        ..FIVE
    };
    assert_safe(four, &[DECLARED, OUTVOTED, ON_WITNESSES, ON_FORGOTTEN]);
    let in_sites = Fences {
        peers: four.peers,
        fewest_witnesses: 2,
        ..FIVE_CHANGING
    };
    assert_safe(in_sites, &[DECLARED, OUTVOTED, ON_WITNESSES]);
}

#[test]
fn five_gates_are_fenced() {
    assert_safe(FIVE, &[DECLARED, OUTVOTED, ON_WITNESSES, ON_FORGOTTEN]);
}

#[test]
fn gates_without_a_fence_go_on_undeclared() {
    assert_safe(MIXED, &[DECLARED, ON_WITNESSES, ON_LATER, UNFENCED_GOES_ON]);
}

#[test]
#[ignore = "release: two hundred thousand states"]
fn two_gates_are_fenced_with_longer_promises() {
    let model = Fences {
        promise_ticks: 2,
        ..TWO
    };
    assert_safe(model, &[DECLARED, ON_WITNESSES, ON_PLEDGE, ON_FORGOTTEN]);
}

#[test]
#[ignore = "release: a hundred and fifty thousand states"]
fn three_gates_are_fenced_when_one_joins_and_one_leaves() {
    let model = Fences {
        fewest_witnesses: 0,
        leaves: 1,
        ..THREE
    };
    assert_safe(
        model,
        &[DECLARED, ON_WITNESSES, ON_PLEDGE, ON_LATER, ON_FORGOTTEN],
    );
}

#[test]
#[ignore = "long: a hundred thousand states"]
fn three_gates_are_fenced_when_messages_are_late() {
    let model = Fences {
        is_subject_late: true,
        late_peers: 1,
        has_pledges: false,
        ..THREE
    };
    assert_safe(model, &[DECLARED, ON_WITNESSES, ON_LATER]);
}

#[test]
#[ignore = "release: a hundred thousand states"]
fn five_gates_are_fenced_while_the_witnesses_change() {
    assert_safe(FIVE_CHANGING, &[DECLARED, OUTVOTED, ON_WITNESSES]);
}

#[test]
#[ignore = "manual: some minutes"]
fn gates_are_fenced_within_wider_bounds() {
    let late = |model| Fences {
        is_subject_late: true,
        late_peers: 1,
        ..model
    };
    for model in [
        Fences {
            promise_ticks: 2,
            most_terms: 3,
            peers_unfence: true,
            ..TWO
        },
        Fences {
            late_peers: 2,
            ..late(THREE)
        },
        Fences {
            promise_ticks: 2,
            leaves: 2,
            ..THREE
        },
        Fences {
            has_pledges: true,
            leaves: 1,
            ..MIXED
        },
        Fences {
            promise_ticks: 2,
            leaves: 2,
            ..FIVE
        },
        Fences {
            leaves: 1,
            ..FIVE_CHANGING
        },
        Fences {
            peers: &[Founder, Founder, Founder, Joiner],
            ..FIVE_CHANGING
        },
        late(FIVE),
    ] {
        assert!(explore(model).contains(DECLARED));
    }
}

/// Each model is safe without its bug, as the tests above show.
#[test]
fn planted_bugs_are_found() {
    for (bug, model) in [
        (Bug::ForgetDrift, TWO),
        (Bug::CountFromAnswer, TWO),
        (Bug::CountUnnamed, THREE),
        (Bug::NewTermsAtOnce, THREE),
        (Bug::KeepPledge, TWO),
        (Bug::AcceptLatePledge, TWO),
        (Bug::PromiseWhileAccusing, TWO),
        (Bug::PromiseUnconfirmed, TWO),
        (Bug::PromiseToDeclared, TWO),
        (Bug::AbsentAccuses, TWO),
        (Bug::StoppedAccuses, TWO),
        (Bug::UnfencedWitnessAccuses, MIXED),
        (Bug::DeclareUnfenced, MIXED),
    ] {
        let model = Fences {
            bug: Some(bug),
            ..model
        };
        assert!(is_unsafe(model), "{bug:?} stays hidden");
    }
}
