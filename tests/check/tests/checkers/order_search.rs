//! Compares the search for an order with stateright's tester and with trying every order.

use check::order_search::{Model, SearchResult, Timed, check};
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};

/// A register that holds one number.
struct Cell;

type Op = (RegisterOp<u8>, Option<RegisterRet<u8>>);

impl Model for Cell {
    type State = u8;
    type Operation = Op;

    fn initial(&self) -> u8 {
        0
    }

    fn step(&self, state: &u8, operation: &Op) -> Vec<u8> {
        match operation {
            (RegisterOp::Write(value), _) => vec![*value],
            (RegisterOp::Read, Some(RegisterRet::ReadOk(value))) if value != state => vec![],
            (RegisterOp::Read, _) => vec![*state],
        }
    }
}

/// Returns the random history of three threads and stateright's verdict. Each thread runs one operation at a
/// time, and its last one may have no answer.
fn random_history(random: &mut fastrand::Rng) -> (Vec<Timed<Op>>, bool) {
    let mut theirs = LinearizabilityTester::new(Register(0_u8));
    let mut open: [Option<usize>; 3] = [None; 3];
    let mut operations: Vec<Timed<Op>> = Vec::new();
    for now in 0..14 {
        let thread = random.usize(0..open.len());
        match open[thread].take() {
            None => {
                let op = match random.bool() {
                    true => RegisterOp::Read,
                    false => RegisterOp::Write(random.u8(0..3)),
                };
                theirs.on_invoke(thread, op.clone()).unwrap();
                open[thread] = Some(operations.len());
                operations.push(Timed {
                    from: now,
                    until: u64::MAX,
                    certain: false,
                    operation: (op, None),
                });
            }
            Some(at) => {
                let answer = match operations[at].operation.0 {
                    RegisterOp::Read => RegisterRet::ReadOk(random.u8(0..3)),
                    RegisterOp::Write(_) => RegisterRet::WriteOk,
                };
                theirs.on_return(thread, answer.clone()).unwrap();
                (operations[at].until, operations[at].certain) = (now, true);
                operations[at].operation.1 = Some(answer);
            }
        }
    }
    (operations, theirs.is_consistent())
}

/// Searches for an order by trying all of them.
fn by_force<M: Model>(
    model: &M,
    operations: &[Timed<M::Operation>],
    done: u32,
    state: &M::State,
) -> bool {
    let left = |at: &usize| done & 1 << at == 0;
    let must: Vec<usize> = (0..operations.len())
        .filter(left)
        .filter(|&at| operations[at].certain)
        .collect();
    let soonest = must.iter().map(|&at| operations[at].until).min();
    must.is_empty()
        || (0..operations.len())
            .filter(left)
            .filter(|&at| Some(operations[at].from) <= soonest)
            .any(|at| {
                model
                    .step(state, &operations[at].operation)
                    .iter()
                    .any(|state| by_force(model, operations, done | 1 << at, state))
            })
}

#[test]
fn search_agrees_with_stateright_and_brute_force() {
    let mut random = fastrand::Rng::with_seed(1);
    let (mut right, mut wrong) = (0, 0);
    for _ in 0..4_000 {
        let (operations, theirs) = random_history(&mut random);
        let ours = check(&Cell, &operations, 1_000_000) == SearchResult::Linearizable;
        assert_eq!(ours, theirs, "{operations:?}");
        assert_eq!(ours, by_force(&Cell, &operations, 0, &0), "{operations:?}");
        *(if ours { &mut right } else { &mut wrong }) += 1;
    }
    assert!(right > 500 && wrong > 500, "{right} right, {wrong} wrong");
}

/// A register with numbered writes. A write takes effect only if no write with a higher number has.
struct Numbered {
    remembers: bool,
}

#[derive(Debug)]
enum Ask {
    Write { number: u8, value: u8 },
    Read { value: u8 },
}

impl Model for Numbered {
    type State = (u8, u8);
    type Operation = Ask;

    fn initial(&self) -> (u8, u8) {
        (0, 0)
    }

    fn step(&self, state: &(u8, u8), operation: &Ask) -> Vec<(u8, u8)> {
        match *operation {
            Ask::Write { number, value } if number > state.0 => vec![(number, value)],
            Ask::Read { value } if value != state.1 => vec![],
            _ => vec![*state],
        }
    }

    fn remembers(&self, operation: &Ask) -> bool {
        self.remembers && matches!(operation, Ask::Write { .. })
    }
}

#[test]
#[ignore = "release: searches many orders"]
fn remembering_operations_in_the_state_keeps_the_verdict() {
    let mut random = fastrand::Rng::with_seed(2);
    let (mut right, mut wrong) = (0, 0);
    for _ in 0..4_000 {
        let operations: Vec<Timed<Ask>> = (0..8)
            .map(|_| {
                let (from, lasts, value) = (random.u64(0..12), random.u64(0..6), random.u8(0..4));
                let write = random.bool();
                let certain = !write || random.u8(0..4) == 0;
                Timed {
                    from,
                    until: if certain { from + lasts } else { u64::MAX },
                    certain,
                    operation: match write {
                        true => Ask::Write {
                            number: random.u8(1..5),
                            value,
                        },
                        false => Ask::Read { value },
                    },
                }
            })
            .collect();
        let expected = by_force(&Numbered { remembers: false }, &operations, 0, &(0, 0));
        for remembers in [false, true] {
            let found = check(&Numbered { remembers }, &operations, 1_000_000);
            assert_eq!(
                found == SearchResult::Linearizable,
                expected,
                "{operations:?}"
            );
        }
        *(if expected { &mut right } else { &mut wrong }) += 1;
    }
    assert!(right > 500 && wrong > 500, "{right} right, {wrong} wrong");
}

#[test]
fn remembering_operations_in_the_state_shortens_the_search() {
    // Twelve writes with unknown outcomes, each with a higher number than the one before. There are many sets
    // of them, but few states.
    let mut operations: Vec<Timed<Ask>> = (1..=12)
        .map(|number| Timed {
            from: 0,
            until: u64::MAX,
            certain: false,
            operation: Ask::Write {
                number,
                value: number,
            },
        })
        .collect();
    let read = |value, from| Timed {
        from,
        until: from + 1,
        certain: true,
        operation: Ask::Read { value },
    };
    operations.extend([read(12, 1), read(11, 3)]);
    let search = |remembers| check(&Numbered { remembers }, &operations, 2_000);
    assert_eq!(search(false), SearchResult::Undecided { stuck: 13 });
    assert_eq!(search(true), SearchResult::NotLinearizable { stuck: 13 });
    operations.pop();
    operations.push(read(12, 3));
    let found = check(&Numbered { remembers: true }, &operations, 2_000);
    assert_eq!(found, SearchResult::Linearizable);
}

#[test]
fn search_names_the_stuck_operation_and_stops_at_its_limit() {
    let write = |value, from, until| Timed {
        from,
        until,
        certain: true,
        operation: (RegisterOp::Write(value), Some(RegisterRet::WriteOk)),
    };
    let read = |value, from, until| Timed {
        from,
        until,
        certain: true,
        operation: (RegisterOp::Read, Some(RegisterRet::ReadOk(value))),
    };
    let stale = [write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)];
    assert_eq!(
        check(&Cell, &stale, 100),
        SearchResult::NotLinearizable { stuck: 2 }
    );
    assert_eq!(
        check(&Cell, &stale, 2),
        SearchResult::Undecided { stuck: 2 }
    );
    // The same read is right if the second write took effect after it.
    let late = [write(1, 0, 1), write(2, 2, 6), read(1, 4, 5)];
    assert_eq!(check(&Cell, &late, 100), SearchResult::Linearizable);
}

#[test]
#[ignore = "release: searches many orders"]
fn search_is_quick_with_a_hundred_operations_at_a_time() {
    let operations: Vec<Timed<Op>> = (0..20_000_u64)
        .map(|i| Timed {
            from: i.saturating_sub(50),
            until: i + 50,
            certain: true,
            operation: match i % 2 {
                0 => (
                    RegisterOp::Write((i % 251) as u8),
                    Some(RegisterRet::WriteOk),
                ),
                _ => (
                    RegisterOp::Read,
                    Some(RegisterRet::ReadOk(((i - 1) % 251) as u8)),
                ),
            },
        })
        .collect();
    assert_eq!(
        check(&Cell, &operations, 100_000),
        SearchResult::Linearizable
    );
}
