//! A pool of cluster version 6 is upgraded. Then each layer gets each type of value.

use quota::{
    Class, ClassPriority, Command, EditBudget, Layer, LogEntry, Mode, Place, Set, Setting, Value,
};

use crate::common::*;

fn request(time_ms: u64, sets: impl IntoIterator<Item = Set>) -> LogEntry {
    let edits = sets.into_iter().map(Into::into).collect();
    LogEntry::of(
        time_ms,
        [EditBudget::new(time_ms.to_string(), edits).into()],
    )
}

fn pool(layer: Layer) -> Set {
    Set::new("ent", Place::default(), layer)
}

fn corse(layer: Layer) -> Set {
    Set::new("ent", Place::region("corse"), layer)
}

pub fn story() -> Vec<LogEntry> {
    let first = configure("first", vec![set_pool("ent", 100)]);
    let classes = vec![Class::new("pupils", 2, ClassPriority::Last)];
    let rules = pool(Layer::Budget)
        .with(Setting::MaxS, Some(7_200))
        .with(Setting::Classes, Value::Classes(classes));
    let region = corse(Layer::Budget)
        .with(Setting::Nominal, Some(10))
        .with(Setting::LendingLimit, Some(5))
        .with(Setting::Zone, Value::Text("Europe/Paris".into()));
    let host = Set::new("ent", Place::host("sud"), Layer::Budget)
        .with(Setting::HostCapacity, Some(50))
        .with(
            Setting::HostRegions,
            Value::Regions(["corse".into()].into()),
        );
    let host_limit =
        Set::new("ent", Place::host("sud"), Layer::OVERRIDE).with(Setting::HostCapacity, Some(7));
    let until_s = Some(9_000);
    let emergency = pool(Layer::Override { until_s })
        .with(Setting::Mode, Value::Mode(Mode::Paused, "panne".into()))
        .with(Setting::Capacity, Some(20))
        .with(Setting::MaxS, None);
    vec![
        LogEntry::of(0, [Command::RaiseVersion(6), first]),
        LogEntry::of(1_000, [Command::RaiseVersion(7)]),
        request(2_000, [rules, region, host]),
        request(
            3_000,
            [corse(Layer::Signal).with(Setting::PortalSlots, Some(8))],
        ),
        request(
            4_000,
            [corse(Layer::Budget).with(Setting::PortalSlots, Some(6))],
        ),
        request(
            5_000,
            [pool(Layer::ByHand).with(Setting::Capacity, Some(9))],
        ),
        request(6_000, [emergency, host_limit]),
    ]
}

pub fn tail() -> Vec<LogEntry> {
    let reset = pool(Layer::OVERRIDE)
        .without(Setting::Mode)
        .without(Setting::Capacity);
    vec![
        request(
            7_000,
            [reset, pool(Layer::ByHand).without(Setting::Capacity)],
        ),
        request(
            8_000,
            [corse(Layer::Budget).with(Setting::Nominal, Some(101))],
        ),
        request(9_000, [corse(Layer::Signal).with(Setting::Weight, Some(2))]),
        request(
            10_000,
            [corse(Layer::Budget).without(Setting::LendingLimit)],
        ),
    ]
}
