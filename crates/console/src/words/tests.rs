use std::collections::BTreeSet;

use api::v1;
use api::v1::audit_record::Event;
use api::v1::change::Change;
use api::v1::{long_change, members_changed};

use super::{Description, Language, region_name, region_names};

/// Words that French and English spell alike, and the names in the samples.
const SHARED: &str =
    "x corse pool sessions session minimum minute message ppm min s ms préau version a";

fn changed(before: Option<Change>, after: Change) -> Event {
    let wrapped = |change| v1::Change {
        change: Some(change),
    };
    Event::SettingChanged(v1::SettingChanged {
        before: before.map(wrapped).into_iter().collect(),
        after: Some(wrapped(after)),
    })
}

fn sentence(event: &Event, language: Language) -> String {
    Description::new(Some(event), language)
        .sentence()
        .replace(['\u{a0}', '\u{202f}'], " ")
}

fn x() -> String {
    "x".into()
}

fn region(ceiling: Option<u64>) -> Change {
    let name = "ile-de-france".into();
    Change::SetRegion(v1::SetRegion {
        pool: x(),
        name,
        nominal: 50,
        ceiling,
        weight: None,
    })
}

fn portal(slots: Option<u64>) -> Change {
    let portal = Some(v1::PortalSettings {
        slow_ms: None,
        slots,
    });
    Change::SetPortal(v1::SetPortal {
        pool: x(),
        region: "corse".into(),
        portal,
    })
}

fn mode(mode: i32) -> Change {
    Change::SetMode(v1::SetMode {
        mode,
        ..Default::default()
    })
}

/// Rules with the `nth` value of each choice.
fn rules(nth: i32) -> Change {
    let class = v1::Class {
        name: format!("x{nth}"),
        priority: nth,
        ..Default::default()
    };
    let rules = v1::Rules {
        classes: vec![class],
        reclaim: nth.min(2),
        proof_of_work: nth > 1,
        ..Default::default()
    };
    Change::SetRules(v1::SetRules {
        pool: x(),
        rules: Some(rules),
    })
}

/// Returns events of every kind, with every setting, mode and role.
fn samples() -> Vec<Event> {
    use long_change::Setting;
    use members_changed::Change as Members;
    let option = Some(v1::RegionOption {
        option: Some(v1::region_option::Option::MinGates(2)),
    });
    let mut changes = vec![
        Change::SetPool(v1::SetPool {
            name: x(),
            capacity: 1,
            ttl_ms: Some(1_500),
            drift_ppm: Some(1),
        }),
        Change::RemovePool(Default::default()),
        Change::SetRegion(Default::default()),
        Change::RemoveRegion(v1::RemoveRegion {
            pool: x(),
            name: x(),
        }),
        Change::SetCapacity(Default::default()),
        Change::SetZone(Default::default()),
        Change::SetReserve(Default::default()),
        Change::SetReserve(v1::SetReserve {
            holder: x(),
            ..Default::default()
        }),
        Change::SetCalendar(Default::default()),
        Change::RemoveAccess(Default::default()),
        Change::RecoverPool(Default::default()),
        Change::SetTerm(Default::default()),
        Change::SetPass(v1::SetPass {
            pool: x(),
            pass: Some(Default::default()),
        }),
        Change::RemovePass(Default::default()),
        Change::SetOption(v1::SetOption {
            option,
            ..Default::default()
        }),
        portal(None),
    ];
    changes.extend(
        (1..)
            .take_while(|&n| v1::Mode::try_from(n).is_ok())
            .map(mode),
    );
    changes.extend(
        (1..)
            .take_while(|&n| v1::ClassPriority::try_from(n).is_ok())
            .map(rules),
    );
    let roles = (1..).take_while(|&n| v1::Role::try_from(n).is_ok());
    changes.extend(roles.map(|role| {
        Change::SetAccess(v1::AccessEntry {
            role,
            ..Default::default()
        })
    }));
    let mut events: Vec<Event> = changes
        .into_iter()
        .map(|after| changed(None, after))
        .collect();
    events.extend([
        changed(Some(rules(1)), rules(2)),
        changed(Some(mode(2)), mode(2)),
        changed(Some(portal(None)), portal(None)),
        Event::CalendarEntryRun(v1::CalendarEntryRun {
            after: Some(v1::Change {
                change: Some(mode(1)),
            }),
            ..Default::default()
        }),
    ]);
    events.extend([true, false].map(|stopped| {
        Event::HolderRemoved(v1::HolderRemoved {
            stopped,
            ..Default::default()
        })
    }));
    events.extend(quota::Setting::all().skip(1).map(|it| {
        let set = quota::Set::new("x", Default::default(), quota::Layer::Budget);
        let classes = quota::Value::Classes(vec![quota::Class::new("x", 1, Default::default())]);
        let value = if it == quota::Setting::Classes {
            classes
        } else {
            it.default_value()
        };
        Event::ValuesSet(v1::ValuesSet {
            after: Some(set.with(it, value).into()),
            ..Default::default()
        })
    }));
    let long = [
        Setting::Pool(x()),
        Setting::Rules(x()),
        Setting::Calendar(x()),
        Setting::Region(Default::default()),
        Setting::Access(Default::default()),
    ];
    events.extend(long.map(|setting| {
        Event::LongChange(v1::LongChange {
            setting: Some(setting),
        })
    }));
    let members = [
        Members::Added(Default::default()),
        Members::Promoted(1),
        Members::Removed(1),
        Members::LeadershipOffered(0),
        Members::LeadershipOffered(1),
        Members::NewLeader(1),
    ];
    events.push(Event::LessonsChanged(v1::LessonsChanged {
        pool: "ent".into(),
        region: "corse".into(),
        added: 2,
        names: vec!["latin".into()],
        ..Default::default()
    }));
    events.push(Event::CertificatesRevoked(v1::CertificatesRevoked {
        name: "marie".into(),
        count: 2,
    }));
    events.extend(members.map(|change| {
        Event::MembersChanged(v1::MembersChanged {
            change: Some(change),
        })
    }));
    events
}

#[test]
fn samples_have_every_kind_of_event_and_change_of_the_protocol() {
    let audit = include_str!("../../../../proto/preau/v1/audit.proto");
    let changes = include_str!("../../../../proto/preau/v1/changes.proto");
    let change = changes.split_once("message Change {").unwrap().1;
    let change = change.split_once("\n}").unwrap().0;
    // Only the fields of a `oneof` are indented by four spaces.
    let lines = audit.lines().chain(change.lines());
    let fields = lines.filter(|line| line.starts_with("    ") && line.ends_with(';'));
    let kinds: Vec<&str> = fields
        .filter_map(|line| line.split_whitespace().nth(1))
        .collect();
    assert!(kinds.len() >= 32, "{kinds:?}");
    let samples = format!("{:?}", samples()).to_lowercase();
    for kind in kinds {
        let variant = format!("{}(", kind.replace('_', ""));
        assert!(samples.contains(&variant), "no sample of {kind}");
    }
}

#[test]
fn no_english_word_or_field_name_shows_in_french() {
    let words = |language| -> BTreeSet<String> {
        let unknown = Description::new(None, language).sentence();
        let mut all: Vec<String> = samples()
            .iter()
            .map(|event| sentence(event, language))
            .collect();
        for sentence in &all {
            assert!(
                !sentence.is_empty() && !sentence.contains('_'),
                "{sentence}"
            );
            assert_ne!(*sentence, unknown);
        }
        all.push(unknown);
        let all = all.join(" ").to_lowercase();
        let words = all.split(|letter: char| !letter.is_alphabetic());
        words
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let (french, english) = (words(Language::Fr), words(Language::En));
    let both = french.intersection(&english);
    let both: Vec<_> = both
        .filter(|word| !SHARED.split(' ').any(|shared| shared == *word))
        .collect();
    assert!(both.is_empty(), "English in French: {both:?}");
}

#[test]
fn a_change_names_only_the_settings_that_differ() {
    for (event, french, english) in [
        (
            changed(Some(region(Some(50))), region(Some(6_000))),
            "Île-de-France, plafond : 6 000 places (avant : 50 places)",
            "Île-de-France, ceiling: 6,000 slots (was 50 slots)",
        ),
        (
            changed(Some(portal(None)), portal(Some(500))),
            "Corse, limite du portail : 500 places (avant : automatique)",
            "Corse, portal’s limit: 500 slots (was automatic)",
        ),
        (
            changed(Some(mode(1)), mode(2)),
            "Toutes les régions : mise en pause",
            "All regions: paused",
        ),
    ] {
        assert_eq!(sentence(&event, Language::Fr), french);
        assert_eq!(sentence(&event, Language::En), english);
    }
}

#[test]
fn regions_of_france_have_their_real_names_and_others_stay_as_typed() {
    assert_eq!(region_names().len(), 18);
    assert_eq!(
        region_name("provence-alpes-cote-d-azur"),
        "Provence-Alpes-Côte d’Azur"
    );
    assert_eq!(region_name("lycee-d'ete"), "lycee-d'ete");
}

#[test]
fn durations_are_exact() {
    let shown = [0, 1_500, 90_000, 600_000, 7_200_000].map(|ms| Language::En.duration(ms));
    assert_eq!(
        shown.join("|").replace('\u{a0}', " "),
        "0 s|1,500 ms|90 s|10 min|2 h"
    );
}

#[test]
fn time_zones_have_no_technical_name() {
    for (zone, expected) in [
        ("Etc/UTC", ["temps universel", "UTC"]),
        ("Europe/Paris", ["heure de Paris", "Paris time"]),
        ("Indian/Reunion", ["heure de La Réunion", "Réunion time"]),
        ("Asia/Kolkata", ["UTC+05:30"; 2]),
    ] {
        let zone = jiff::tz::TimeZone::get(zone).unwrap();
        let name = |language| super::zone_name(&zone, jiff::Timestamp::UNIX_EPOCH, language);
        assert_eq!([Language::Fr, Language::En].map(name), expected);
    }
}
