//! `share` against a slow and obvious reference, and its guarantees.

use proptest::prelude::*;
use quota::{RegionRequest, share};

use super::reference::*;
use crate::common::cases;

fn asked(scale: u64) -> impl Strategy<Value = (u64, Vec<Asked>)> {
    let region = (
        0..scale,
        0..scale,
        prop::option::of(0..scale),
        1u32..6,
        0u8..40,
    );
    (
        prop::collection::btree_map("[a-e]{1,3}", region, 0..9),
        0..scale,
    )
        .prop_map(|(regions, spare)| {
            let asked: Vec<Asked> = regions
                .into_iter()
                .map(|(name, (demand, nominal, ceiling, weight, zero))| {
                    let demand = if zero == 0 { 0 } else { demand };
                    let ceiling = ceiling.map(|c| c.max(nominal));
                    Asked {
                        name,
                        demand,
                        nominal,
                        ceiling,
                        weight,
                    }
                })
                .collect();
            let nominals: u64 = asked.iter().map(|a| a.nominal).sum();
            (nominals + spare, asked)
        })
}

fn requests(asked: &[Asked]) -> Vec<RegionRequest<'_>> {
    asked.iter().map(Asked::request).collect()
}

proptest! {
    #![proptest_config(cases(3_000))]

    #[test]
    fn equals_the_slow_reference((capacity, asked) in prop_oneof![asked(12), asked(1_000), asked(1_000_000_000_000)]) {
        prop_assert_eq!(share(capacity, &requests(&asked)), slow_share(capacity, &asked));
    }

    #[test]
    fn no_slot_is_idle_and_every_limit_holds((capacity, asked) in asked(100)) {
        let granted = share(capacity, &requests(&asked));
        let possible: u64 = asked.iter().map(Asked::limit).sum();
        prop_assert_eq!(granted.iter().sum::<u64>(), capacity.min(possible));
        for (asked, granted) in asked.iter().zip(granted) {
            prop_assert!(granted <= asked.limit());
            prop_assert!(granted >= asked.base());
        }
    }

    /// If the nominals add up to more than the capacity, each region is guaranteed its proportional part.
    #[test]
    fn nominals_over_the_capacity_shrink_in_proportion((capacity, asked) in asked(100), percent in 0u64..100) {
        let nominals: u64 = asked.iter().map(|a| a.nominal).sum();
        let capacity = capacity.min(nominals) * percent / 100;
        let granted = share(capacity, &requests(&asked));
        let possible: u64 = asked.iter().map(Asked::limit).sum();
        prop_assert_eq!(granted.iter().sum::<u64>(), capacity.min(possible));
        for (asked, granted) in asked.iter().zip(granted) {
            let sure = if nominals > capacity { asked.nominal * capacity / nominals } else { asked.nominal };
            prop_assert!(granted <= asked.limit());
            prop_assert!(granted >= asked.limit().min(sure));
        }
    }

    /// A region that gets less than it wants has as many slots above its nominal as
    /// any other, by weight and to the slot.
    #[test]
    fn lent_slots_are_max_min_fair((capacity, asked) in asked(100)) {
        let granted = share(capacity, &requests(&asked));
        for (short, mine) in asked.iter().zip(&granted) {
            if *mine == short.limit() {
                continue;
            }
            let mine = u128::from(mine - short.base());
            for (other, theirs) in asked.iter().zip(&granted) {
                let theirs = u128::from((theirs - other.base()).saturating_sub(1));
                prop_assert!(less_or_equal(
                    (theirs, other.weight.into()),
                    (mine + 1, short.weight.into()),
                ));
            }
        }
    }

    #[test]
    fn order_of_the_requests_makes_no_difference((capacity, asked) in asked(60), shift in 0usize..9) {
        let granted = share(capacity, &requests(&asked));
        let mut turned = asked.clone();
        let by = shift % asked.len().max(1);
        turned.rotate_left(by);
        turned.reverse();
        let again = share(capacity, &requests(&turned));
        for (asked, granted) in asked.iter().zip(granted) {
            let at = turned.iter().position(|t| t.name == asked.name).unwrap();
            prop_assert_eq!(again[at], granted);
        }
    }
}

#[test]
fn a_single_region_gets_all_it_may_have() {
    let request = RegionRequest {
        name: "normandie",
        demand: 1_000,
        nominal: 0,
        ceiling: Some(200),
        weight: 1,
    };
    assert_eq!(share(120, &[request]), [120]);
    assert_eq!(share(500, &[request]), [200]);
    assert_eq!(share(0, &[request]), [0]);
    assert_eq!(share(10, &[]), Vec::<u64>::new());
}

#[test]
fn nominals_over_the_capacity_never_give_more_than_the_capacity() {
    let request = |name| RegionRequest {
        name,
        demand: 10,
        nominal: 10,
        ceiling: None,
        weight: 1,
    };
    assert_eq!(share(7, &[request("b"), request("a")]), [3, 4]);
}
