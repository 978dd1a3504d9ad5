//! Calendar entries take effect once, however often leaders report them.

use proptest::prelude::*;
use quota::{Action, CalendarEntry, Change, Command, Reply, RunCalendarEntry, State, When};

use crate::common::*;

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn each_occurrence_takes_effect_once(reported in prop::collection::vec((0usize..2, 0i64..9), 0..40)) {
        let mut state = State::default();
        let entry = |name: &str, slots| CalendarEntry {
            name: name.into(),
            region: None,
            class: None,
            when: When::Weekly { days: 127, minute: 0, zone: None },
            action: Action::SetCapacity(slots),
        };
        let entries = vec![entry("less", 10), entry("more", 20)];
        let set = Change::SetCalendar { pool: "ent".into(), entries, since_s: 0 };
        run(&mut state, 0, configure("start", vec![set_pool("ent", 5), set])).unwrap();
        let mut last = [None; 2];
        for (at, occurrence_s) in reported {
            let command = Command::RunCalendarEntry(RunCalendarEntry {
                pool: "ent".into(),
                entry: ["less", "more"][at].into(),
                occurrence_s,
            });
            let before = state.snapshot();
            let Ok(Reply::CalendarRun(done)) = run(&mut state, 0, command) else { panic!("refused") };
            prop_assert_eq!(done.applied, last[at].is_none_or(|last| occurrence_s > last));
            prop_assert_eq!(done.revision, state.revision());
            if done.applied {
                last[at] = Some(occurrence_s);
                prop_assert_eq!(state.pool("ent").unwrap().capacity, [10, 20][at]);
            } else {
                prop_assert_eq!(state.snapshot(), before);
            }
        }
    }
}
