//! Random events, and the rules of the pool in which they happen.

use proptest::prelude::*;
use quota::{Class, ClassPriority, Mode, PortalAnswers, Reclaim, Rules, SessionRules};

use super::gates::Terms;

pub const REGIONS: [&str; 3] = ["bretagne", "corse", "normandie"];
pub const CLASSES: u8 = 4;
/// The class that goes last.
pub const PARENTS: u8 = 3;
/// Two front-ends in each region.
pub const FRONT_ENDS: usize = 6;
pub const PRIORITY_AFTER_S: u32 = 6;

/// A random event.
#[derive(Debug, Clone)]
pub enum Event {
    Wait(u64),
    Arrive {
        front_end: usize,
        class: u8,
        users: u32,
    },
    Leave {
        front_end: usize,
        percent: u64,
    },
    GiveUp {
        front_end: usize,
        percent: u32,
    },
    Report {
        front_end: usize,
        spare: u64,
        idle: bool,
        coarse: u32,
        lost: bool,
    },
    Retry {
        front_end: usize,
    },
    Restart {
        front_end: usize,
    },
    Return {
        front_end: usize,
    },
    Remove {
        front_end: usize,
    },
    Capacity(u64),
    Mode {
        region: Option<usize>,
        mode: Mode,
    },
    ClassMode {
        region: Option<usize>,
        class: u8,
        mode: Mode,
    },
    /// The holder without a queue takes or renews its lease.
    RenewWithoutQueue {
        kept_percent: u64,
        wanted: u64,
    },
    /// From now on, a front-end sees this of the portal between two reports.
    Portal {
        front_end: usize,
        answers: PortalAnswers,
    },
    Reserve {
        region: usize,
        front_end: Option<usize>,
        slots: u64,
    },
    /// From now on, a gate reports a fence with these terms, or none.
    Terms {
        front_end: usize,
        terms: Option<Terms>,
    },
}

pub fn event() -> impl Strategy<Value = Event> {
    let front_end = 0..FRONT_ENDS;
    let mode = prop_oneof![
        4 => Just(Mode::Open),
        1 => prop::sample::select(vec![Mode::Paused, Mode::Frozen, Mode::Closed, Mode::Draining]),
    ];
    let class_mode = prop::sample::select(vec![Mode::Open, Mode::Open, Mode::Paused, Mode::Closed]);
    prop_oneof![
        6 => prop_oneof![0u64..400, Just(1_000), Just(1_000), 0u64..12_000].prop_map(Event::Wait),
        5 => (front_end.clone(), 0..CLASSES, 1u32..12)
            .prop_map(|(front_end, class, users)| Event::Arrive { front_end, class, users }),
        4 => (front_end.clone(), 0u64..=100).prop_map(|(front_end, percent)| Event::Leave { front_end, percent }),
        1 => (front_end.clone(), 0u32..=100).prop_map(|(front_end, percent)| Event::GiveUp { front_end, percent }),
        16 => (front_end.clone(), 0u64..3, prop::bool::weighted(0.2), 0u32..4, prop::bool::weighted(0.15))
            .prop_map(|(front_end, spare, idle, coarse, lost)| Event::Report { front_end, spare, idle, coarse, lost }),
        1 => front_end.clone().prop_map(|front_end| Event::Retry { front_end }),
        1 => front_end.clone().prop_map(|front_end| Event::Restart { front_end }),
        1 => front_end.clone().prop_map(|front_end| Event::Return { front_end }),
        1 => front_end.clone().prop_map(|front_end| Event::Remove { front_end }),
        1 => (0u64..60).prop_map(Event::Capacity),
        1 => (prop::option::of(0..REGIONS.len()), mode).prop_map(|(region, mode)| Event::Mode { region, mode }),
        1 => (prop::option::of(0..REGIONS.len()), 0..CLASSES, class_mode)
            .prop_map(|(region, class, mode)| Event::ClassMode { region, class, mode }),
        2 => (0u64..=100, 0u64..30).prop_map(|(kept_percent, wanted)| Event::RenewWithoutQueue { kept_percent, wanted }),
        2 => (front_end.clone(), 0u32..60, 0u32..=100).prop_map(|(front_end, answers, percent)| {
            let answers = PortalAnswers { answers, slow: answers * percent / 100 };
            Event::Portal { front_end, answers }
        }),
        1 => (0..REGIONS.len(), prop::option::of(front_end), 0u64..5)
            .prop_map(|(region, front_end, slots)| Event::Reserve { region, front_end, slots }),
    ]
}

pub fn rules(reclaim_after_s: Option<u32>) -> Rules {
    let class = |name: &str, weight, priority| Class::new(name, weight, priority);
    Rules {
        classes: vec![
            class("teachers", 1, ClassPriority::First),
            class("exams", 3, ClassPriority::Normal),
            class("everyone", 1, ClassPriority::Normal),
            class("parents", 1, ClassPriority::Last),
        ],
        priority_after_s: PRIORITY_AFTER_S,
        session: SessionRules {
            when_waiting_s: Some(60),
            ..SessionRules::default()
        },
        reclaim: Reclaim::Shorten,
        reclaim_after_s,
        proof_of_work: false,
    }
}

pub fn region_of(front_end: usize) -> &'static str {
    REGIONS[front_end % REGIONS.len()]
}
