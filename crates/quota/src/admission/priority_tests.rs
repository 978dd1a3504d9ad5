//! Class priority against its definition.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::admission::queue::ClassTerms;

/// The definition: chooses one user after the other.
fn slow(classes: &[ClassQueue], priority: &Priority, free: u64) -> UsersByClass {
    let mut left: Vec<BTreeMap<u32, u64>> =
        classes.iter().map(|class| class.seconds.clone()).collect();
    let mut passes: Vec<u128> = classes.iter().map(|class| class.pass).collect();
    let mut next = [0; MAX_CLASSES];
    for free in (1..=free).rev() {
        let terms = &priority.terms;
        let open = || (0..left.len()).filter(|&at| !terms[at].is_shut);
        let heads: Vec<(usize, u32)> = open()
            .filter_map(|at| Some((at, *left[at].first_key_value()?.0)))
            .filter(|&(_, second)| second < priority.complete_before_s)
            .collect();
        let of = |wanted| {
            let heads = heads.iter();
            heads.filter(move |(at, _)| terms[*at].priority == wanted)
        };
        let since = |(at, second): &(usize, u32)| terms[*at].opened_s.max(*second);
        let late = heads
            .iter()
            .filter(|head| terms[head.0].priority != ClassPriority::Last)
            .filter(|head| priority.overdue_s.is_some_and(|s| since(head) <= s));
        let late = late.min_by_key(|head| (since(head), head.1, head.0));
        let first = of(ClassPriority::First).next();
        let by_weight = of(ClassPriority::Normal).min_by_key(|(at, _)| (passes[*at], *at));
        let others = open().filter(|&at| terms[at].priority != ClassPriority::Last);
        let others: u64 = others.map(|at| left[at].values().sum::<u64>()).sum();
        let last = of(ClassPriority::Last).next().filter(|_| others < free);
        let Some(&(at, second)) = late.or(first).or(by_weight).or(last) else {
            break;
        };
        if late.or(first).is_none() && by_weight.is_some() {
            passes[at] += priority.stride(at);
        }
        next[at] += 1;
        let users = left[at].get_mut(&second).unwrap();
        *users -= 1;
        if *users == 0 {
            left[at].remove(&second);
        }
    }
    next
}

fn class_queue() -> impl Strategy<Value = ClassQueue> {
    let seconds = prop::collection::btree_map(0u32..20, 1u64..8, 0..8);
    (seconds, 0u128..(5 * STRIDE)).prop_map(|(seconds, pass)| ClassQueue {
        users: seconds.values().sum(),
        seconds,
        pass,
        ..ClassQueue::default()
    })
}

fn terms() -> impl Strategy<Value = TermsByClass> {
    let priority = prop_oneof![
        3 => Just(ClassPriority::Normal),
        1 => Just(ClassPriority::First),
        1 => Just(ClassPriority::Last),
    ];
    let class = (
        prop_oneof![1u32..5, Just(1_000_000)],
        priority,
        prop::bool::weighted(0.15),
        prop_oneof![Just(0), 0u32..20],
    );
    prop::array::uniform4(class).prop_map(|classes| {
        let mut terms = TermsByClass::default();
        for (terms, (weight, priority, is_shut, opened_s)) in terms.iter_mut().zip(classes) {
            *terms = ClassTerms {
                priority,
                weight,
                is_shut,
                opened_s,
            };
        }
        terms
    })
}

proptest! {
    #[test]
    fn next_users_equal_those_chosen_one_by_one(
        classes in prop::collection::vec(class_queue(), 0..5),
        terms in terms(),
        complete_before_s in 0u32..25,
        overdue_s in prop::option::of(0u32..20),
        free in 0u64..120,
    ) {
        let priority = &Priority { terms, complete_before_s, overdue_s };
        let classes = &classes[..classes.len().min(4)];
        let next = next_users(classes, priority, &NO_USERS, free);
        prop_assert_eq!(next.others, slow(classes, priority, free));
    }

    /// Whichever front-end reports first, all of them together admit the users who are next, and charge the same
    /// passes as a single front-end would.
    #[test]
    fn front_ends_together_admit_the_next_users(
        all in prop::collection::vec((0u8..3, 0u32..12, 1u32..6, 0usize..3), 0..40),
        terms in terms(),
        free in 0u64..100,
    ) {
        let mut front_ends = vec![BTreeMap::<(u8, u32), u32>::new(); 3];
        let mut classes = vec![ClassQueue::default(); 3];
        for (class, second, users, front_end) in all {
            *front_ends[front_end].entry((class, second)).or_default() += users;
            let class = &mut classes[usize::from(class)];
            *class.seconds.entry(second).or_default() += u64::from(users);
            class.users += u64::from(users);
        }
        let priority = &Priority { terms, complete_before_s: 10, overdue_s: Some(2) };
        let expected = next_users(&classes, priority, &NO_USERS, free).others;
        let mut free = free;
        let mut sum = [0; MAX_CLASSES];
        for front_end in front_ends {
            let buckets: Vec<Bucket> = front_end
                .into_iter()
                .map(|((class, second), users)| Bucket { class, second, users })
                .collect();
            let next = next_users(&classes, priority, &NO_USERS, free);
            let mut rest = Vec::new();
            let admitted = admit(&mut classes, priority, &next, &buckets, &mut rest);
            let users = |buckets: &[Bucket]| buckets.iter().map(|b| u64::from(b.users)).sum::<u64>();
            let all: u64 = admitted.iter().map(|a| u64::from(a.users)).sum();
            prop_assert_eq!(users(&rest) + all, users(&buckets));
            for (class, second, gone) in gone(&buckets, &rest) {
                let class = &mut classes[usize::from(class)];
                let left = class.seconds.get_mut(&second).unwrap();
                *left -= gone;
                class.users -= gone;
                class.seconds.retain(|_, users| *users > 0);
            }
            for admission in admitted {
                sum[usize::from(admission.class)] += u64::from(admission.users);
                free -= u64::from(admission.users);
            }
        }
        prop_assert_eq!(sum, expected);
    }
}

/// Users of each bucket who no longer wait.
fn gone(buckets: &[Bucket], rest: &[Bucket]) -> Vec<(u8, u32, u64)> {
    let left = |b: &Bucket| {
        rest.iter()
            .find(|r| (r.class, r.second) == (b.class, b.second))
    };
    let gone = |b: &Bucket| u64::from(b.users - left(b).map_or(0, |r| r.users));
    buckets
        .iter()
        .map(|b| (b.class, b.second, gone(b)))
        .collect()
}
