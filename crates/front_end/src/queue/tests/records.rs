//! The merging of records, and their bounds.

use proptest::prelude::*;

use crate::queue::Hold;
use crate::queue::records::{End, Record, Records};

/// Few values, so that fields often tie.
fn record() -> impl Strategy<Value = Record> {
    let hold = prop_oneof![
        Just(None),
        (0..6_u64, 0..3_u32).prop_map(|(at, until_s)| Some(Hold::Work {
            at_ms: at * 500,
            until_s
        })),
        (0..3_u32, 0..3_u32).prop_map(|(since_s, until_s)| Some(Hold::Logout { since_s, until_s })),
    ];
    let end = prop::sample::select(&[None, Some(End::RanOut), Some(End::LoggedOut)]);
    (
        0..3_u32,
        prop::option::of(0..2_u64),
        any::<[bool; 2]>(),
        hold,
        end,
    )
        .prop_map(
            |(seen_s, person, [is_known, is_on_page], hold, end)| Record {
                id: 1,
                seen_s,
                person,
                is_known,
                is_on_page,
                hold,
                end,
            },
        )
}

proptest! {
    #[test]
    fn neither_order_nor_repetition_matters(a in record(), b in record(), c in record()) {
        prop_assert_eq!(a.merge(b), b.merge(a));
        prop_assert_eq!(a.merge(b).merge(c), a.merge(b.merge(c)));
        prop_assert_eq!(a.merge(a), a);
        prop_assert_eq!(a.merge(b).is_logged_out(), a.is_logged_out() || b.is_logged_out());
    }
}

#[test]
fn gate_that_never_acknowledges_keeps_no_more_tombstones_alive() {
    let mut records = Records::default();
    records.introduce(7);
    for id in 0..210_000 {
        records.merge(Record {
            person: Some(id),
            ..Record::new(id, 0)
        });
        records.merge(Record::new(id, 0).with_end(End::LoggedOut));
        records.tell(id, |_| true);
    }
    let sizes = [
        records.all.len(),
        records.untold[&7].len(),
        records.by_person.len(),
    ];
    assert_eq!(sizes, [200_000, 200_000, 0]);
    assert!(records.get(10_000).is_logged_out() && !records.get(9_999).is_logged_out());
}
