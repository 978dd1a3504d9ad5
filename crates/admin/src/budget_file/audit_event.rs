//! The event of an audit record, in words and as values.
//!
//! Each event has a line in the terms of budget files, which `preau audit` prints, and a title for
//! the readers of the console and the report.

use crate::terminal::calendar::local_time;
use crate::terminal::modes::{mode_name, part_text};
use api::v1;
use api::v1::audit_record::Event as Recorded;
use api::v1::change::Change;
use api::v1::set_term::Term;
use api::v1::{long_change, members_changed};
use quota::{CalendarEntry, Layer, Place, Set, Setting, Words};
use serde::Serialize;

use crate::budget_file::access::{self, role_name};

use crate::budget_file::values::{
    self, Field, Value, Values, differences, number, text, value_text,
};

/// A line names further fields up to this length. The JSON has all of them.
const MAX_LINE_BYTES: usize = 160;
const POOL_REMOVED: Words = ("pool supprimé", "pool removed");
const REGION_REMOVED: Words = ("région retirée", "region removed");
const HIDDEN: Words = (
    "réglages modifiés, sans effet immédiat",
    "budget changed, for later",
);
const CALENDAR_CHANGED: Words = ("calendrier modifié", "calendar changed");

/// A change, and the pool or region that it concerns.
#[derive(Debug, Default, Serialize)]
pub struct Event {
    /// Unset for roles and members.
    pub pool: Option<String>,
    /// Unset if the event is about the whole pool.
    pub region: Option<String>,
    /// One line for people.
    pub what: String,
    /// The values that have changed.
    fields: Vec<Field>,
    /// Whether the event is about a caller's role, and so may name a person.
    #[serde(skip)]
    pub is_about_access: bool,
    /// In French and English, without the place. Empty if the changed settings say all.
    #[serde(skip)]
    pub title: (String, String),
    /// Whether it creates its pool or region.
    #[serde(skip)]
    pub is_new: bool,
    /// The settings that it changes, each with its values before and after.
    #[serde(skip)]
    pub settings: Vec<(Setting, Option<quota::Value>, quota::Value)>,
}

fn by_entry(entry: &str) -> String {
    match entry {
        quota::SET_BY_HAND => ", as it was set by hand".into(),
        "none" => ", as the budget says for now".into(),
        entry => format!(" by calendar entry {entry:?}"),
    }
}

impl Event {
    pub fn of_record(record: &v1::AuditRecord) -> Self {
        Self::new(record.event.clone()).with_values(record.edited.clone())
    }

    /// Describes an event alone, which lacks the values of an edit of a region.
    pub fn new(event: Option<Recorded>) -> Self {
        match event {
            Some(Recorded::SettingChanged(v1::SettingChanged { before, after })) => {
                let until_s = before.iter().find_map(|it| match &it.change {
                    Some(Change::SetTerm(v1::SetTerm {
                        term: Some(Term::Override(it)),
                        ..
                    })) => it.until_unix_s,
                    _ => None,
                });
                let event = Self::changed(before.into_iter().next(), after);
                event.until(until_s)
            }
            Some(Recorded::ValuesSet(it)) => {
                let before = it
                    .before
                    .into_iter()
                    .filter_map(v1::SettingValue::known)
                    .collect();
                let set = it.after.and_then(v1::Set::known);
                let mut event =
                    set.map_or_else(Self::unknown, |set| Self::set(before, set, it.cleared));
                if !it.entry.is_empty() {
                    event.what += &by_entry(&it.entry);
                }
                if it.hidden {
                    event.what += ", in the budget alone";
                    event = event.titled(HIDDEN);
                }
                event
            }
            Some(Recorded::LessonsChanged(it)) => Self::lessons(&it),
            Some(Recorded::CertificatesRevoked(it)) => Self::certificates_revoked(&it),
            Some(Recorded::LongChange(change)) => Self::long_change(change.setting),
            Some(Recorded::CalendarEntryRun(run)) => {
                let mut event = Self::changed(run.before, run.after);
                event.what += &by_entry(&run.entry);
                event
            }
            Some(Recorded::HolderRemoved(removed)) => {
                let (stopped, fr, en) = match removed.stopped {
                    true => (", as it had stopped", "aussitôt", "at once"),
                    false => ("", "à la fin du bail", "when the lease ends"),
                };
                let what = format!("holder {:?} removed{stopped}", removed.holder);
                Self::about(&removed.pool, &removed.region, &what)
                    .titled(("retrait de la salle d’attente", "removal of gate"))
                    .named(&removed.holder)
                    .titled((", places libérées ", ", slots freed "))
                    .titled((fr, en))
            }
            Some(Recorded::MembersChanged(it)) => {
                it.change.map_or_else(Self::unknown, Self::members)
            }
            None => Self::unknown(),
        }
    }

    fn with_values(self, edit: Option<v1::RegionEdited>) -> Self {
        let (Some(edit), Some(pool), Some(region)) = (edit, &self.pool, &self.region) else {
            return self;
        };
        let [before, after] = [edit.before, edit.after].map(|it| {
            it.and_then(v1::RegionSetting::known)
                .as_ref()
                .map(values::of_edit)
                .unwrap_or_default()
        });
        let fields = differences(before, after);
        let event = Self::about(pool, region, &fields_text(false, &fields));
        Self { fields, ..event }
    }

    /// Describes a change of settings. Without values `before` it, its place is new.
    fn set(before: Vec<(Setting, quota::Value)>, after: Set, is_cleared: bool) -> Self {
        let (is_new, region) = (before.is_empty(), after.place.region.unwrap_or_default());
        if is_cleared && after.layer == Layer::Budget {
            return Self::about(&after.pool, &region, "removed")
                .titled(("hébergement retiré", "host removed"));
        }
        let earlier = |setting| Some(before.iter().find(|it| it.0 == setting)?.1.clone());
        let named = after.values.into_iter();
        let named = Vec::from_iter(named.filter_map(|it| Some((it.0, earlier(it.0), it.1?))));
        let from = named
            .iter()
            .flat_map(|it| it.1.iter().flat_map(|old| values::of_setting(it.0, old)));
        let to = named.iter().flat_map(|it| values::of_setting(it.0, &it.2));
        let fields = differences(from.collect(), to.collect());
        let mut what = match fields.is_empty() && !is_new {
            true => Vec::from_iter(named.iter().map(|it| it.0.name())).join(", ") + " as before",
            false => fields_text(is_new, &fields),
        };
        what += match (after.layer, is_cleared) {
            (Layer::Budget, _) => "",
            (Layer::Signal, false) => ", by a signal",
            (Layer::Signal, true) => ", as its signal ends",
            (Layer::ByHand, false) => ", by hand",
            (Layer::ByHand, true) => ", no longer by hand",
            (Layer::Override { .. }, false) => ", by an override",
            (Layer::Override { .. }, true) => ", as its override ends",
        };
        let title = match (is_new, region.is_empty()) {
            (true, true) => ("pool créé", "pool created"),
            (true, false) if Place::host_in(&region).is_some() => {
                ("hébergement ajouté", "host added")
            }
            (true, false) => ("région ajoutée", "region added"),
            (false, _) => ("", ""),
        };
        let settings = named
            .into_iter()
            .filter(|it| it.1.as_ref() != Some(&it.2))
            .collect();
        let event = Self::about(&after.pool, &region, &what).titled(title);
        Self {
            fields,
            is_new,
            settings,
            ..event
        }
        .until(after.layer.until_s())
    }

    fn certificates_revoked(it: &v1::CertificatesRevoked) -> Self {
        let count = crate::output::counted(it.count, "certificate");
        let what = match &*it.name {
            "" => format!("{count} revoked by a node's list"),
            name => format!("caller {name:?}: {count} revoked"),
        };
        let event = Self {
            what,
            is_about_access: true,
            ..Self::default()
        };
        event.titled(("certificats révoqués", "certificates revoked"))
    }

    fn lessons(it: &v1::LessonsChanged) -> Self {
        let counts = [
            ("added", it.added),
            ("changed", it.changed),
            ("removed", it.removed),
        ];
        let counts = Vec::from_iter(
            counts
                .into_iter()
                .filter(|it| it.1 > 0)
                .map(|it| (it.0, u64::from(it.1))),
        );
        let more = if counts.iter().map(|it| it.1).sum::<u64>() > it.names.len() as u64 {
            ", …"
        } else {
            ""
        };
        let words =
            Vec::from_iter(counts.iter().map(|(what, count)| {
                format!("{} {what}", crate::output::counted(*count, "lesson"))
            }));
        let names = Vec::from_iter(
            it.names
                .iter()
                .map(|it| format!("\"{}\"", input::echo::value(it))),
        );
        let what = format!("{} ({}{more})", words.join(", "), names.join(", "));
        let fields = differences(
            Values::new(),
            counts.iter().map(|it| number(it.0, it.1)).collect(),
        );
        Self {
            fields,
            ..Self::about(&it.pool, &it.region, &what)
        }
        .titled(("cours modifiés", "lessons changed"))
    }

    /// Adds the end of an override.
    fn until(mut self, until_s: Option<i64>) -> Self {
        if let Some(until) = until_s.map(|it| local_time(it, "")) {
            self.what += &format!(" until {until}");
            self.fields
                .extend(differences(Values::new(), vec![text("until", until)]));
        }
        self
    }

    /// Adds words to the title.
    fn titled(mut self, (french, english): (&str, &str)) -> Self {
        self.title.0 += french;
        self.title.1 += english;
        self
    }

    fn named(self, name: &str) -> Self {
        self.titled((&format!(" «\u{a0}{name}\u{a0}»"), &format!(" “{name}”")))
    }

    fn of_cluster(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            ..Self::default()
        }
    }

    /// Returns an event about a pool, or about a region unless `region` is empty.
    fn about(pool: &str, region: &str, what: &str) -> Self {
        let item = match region {
            "" => format!("pool {pool:?}"),
            region => format!("pool {pool:?}, {}", part_text(region)),
        };
        Self {
            pool: Some(pool.into()),
            region: Some(region.to_owned()).filter(|region| !region.is_empty()),
            what: format!("{item}: {what}"),
            ..Self::default()
        }
    }

    /// Returns an event about the users of a class in a pool or region; about all users if `class` is empty.
    fn about_class(pool: &str, region: &str, class: &str, what: &str) -> Self {
        match class {
            "" => Self::about(pool, region, what),
            class => Self::about(pool, region, &format!("class {class:?} {what}")),
        }
    }

    fn about_pass(set: &v1::SetPass, what: &str, title: Words) -> Self {
        let v1::Pass { name, region, .. } = set.pass.clone().unwrap_or_default();
        let event = Self::about(&set.pool, &region, &format!("pass {name:?} {what}"));
        event.titled(title).named(&name)
    }

    fn about_access(name: &str, role: v1::Role, what: &str) -> Self {
        let mut event = Self::of_cluster(format!("access {name:?}: {what}"));
        event.is_about_access = true;
        let event = event.titled(("droits de", "rights of")).named(name);
        event.titled(("\u{a0}: ", ": ")).titled(match role {
            v1::Role::Unspecified => ("aucun", "none"),
            v1::Role::Viewer => ("lecture seule", "viewer"),
            v1::Role::FrontEnd => ("salle d’attente", "front-end"),
            v1::Role::Operator => ("opérateur", "operator"),
            v1::Role::Admin => ("administrateur", "admin"),
        })
    }

    /// Stands for an event of a newer version.
    fn unknown() -> Self {
        let what = "a change that this version of preau does not know";
        Self::of_cluster(what).titled(("changement inconnu de cette version de Préau", what))
    }

    fn changed(before: Option<v1::Change>, after: Option<v1::Change>) -> Self {
        let as_set = |it: &Option<v1::Change>| quota::Change::try_from(it.clone()?).ok()?.as_set();
        if let Some(set) = as_set(&after) {
            let before = as_set(&before).into_iter().flat_map(|it| it.values);
            return Self::set(
                before.filter_map(|it| Some((it.0, it.1?))).collect(),
                set,
                false,
            );
        }
        let before = before.and_then(|change| change.change);
        let Some(after) = after.and_then(|change| change.change) else {
            return Self::unknown();
        };
        let fields = differences(
            before.as_ref().map(values).unwrap_or_default(),
            values(&after),
        );
        let what = what(before.is_none(), &after, &fields);
        let about = |pool, region| Self::about(pool, region, &what);

        let event = match &after {
            Change::RemovePool(it) => about(&it.name, "").titled(POOL_REMOVED),
            Change::RecoverPool(it) => about(&it.name, "").titled((
                "reprise après la perte des données",
                "recovery after data loss",
            )),
            Change::SetTerm(it) => {
                let what = "budget changed, but nothing in force; see `preau budget history`";

                Self::about(&it.pool, "", what).titled(HIDDEN)
            }
            Change::SetCalendar(it) => about(&it.pool, "").titled(CALENDAR_CHANGED),

            Change::RemoveRegion(it) => about(&it.pool, &it.name).titled(REGION_REMOVED),
            Change::SetMode(set) => Self::about_class(&set.pool, &set.region, &set.class, &what)
                .titled(mode_title(set.mode(), &fields)),
            Change::SetOption(v1::SetOption { pool, region, .. })
            | Change::SetReserve(v1::SetReserve { pool, region, .. }) => about(pool, region),
            Change::SetPass(set) => Self::about_pass(set, &what, ("laissez-passer", "pass")),
            Change::RemovePass(it) => {
                let title = ("retrait du laissez-passer", "removal of pass");
                match &before {
                    Some(Change::SetPass(set)) => Self::about_pass(set, &what, title),
                    _ => about(&it.pool, "").titled(title).named(&it.name),
                }
            }
            Change::SetAccess(it) => Self::about_access(&it.name, it.role(), &what),
            Change::RemoveAccess(it) => Self::about_access(&it.name, v1::Role::Unspecified, &what),
            _ => return Self::unknown(),
        };
        Self { fields, ..event }
    }

    fn long_change(setting: Option<long_change::Setting>) -> Self {
        use long_change::Setting;
        match setting {
            // Of a pool or region, only the removal is too long for a record.
            Some(Setting::Pool(pool)) => Self::about(&pool, "", "removed").titled(POOL_REMOVED),
            Some(Setting::Region(it)) => {
                Self::about(&it.pool, &it.name, "removed").titled(REGION_REMOVED)
            }
            Some(Setting::Rules(pool)) => Self::about(&pool, "", "rules changed")
                .titled(("règles d’attente modifiées", "queue rules changed")),
            Some(Setting::Calendar(pool)) => {
                Self::about(&pool, "", CALENDAR_CHANGED.1).titled(CALENDAR_CHANGED)
            }
            Some(Setting::Access(caller)) => {
                let what = match caller.role() {
                    v1::Role::Unspecified => "removed".into(),
                    role => format!(
                        "role {}, many pools or regions",
                        role.known().map_or("unknown", role_name)
                    ),
                };
                Self::about_access(&caller.name, caller.role(), &what)
            }
            None => Self::unknown(),
        }
    }

    fn members(change: members_changed::Change) -> Self {
        use members_changed::Change;
        let node = |id: u64, french: &str, what: &str| {
            let title = (
                format!("le nœud {id} {french}"),
                format!("node {id} {what}"),
            );
            Self {
                title,
                ..Self::of_cluster(format!("node {id}: {what}"))
            }
        };
        let handed = |french: &str, to: &str| {
            let what = format!("leadership handed to {to}");
            Self::of_cluster(&what).titled((french, &what))
        };
        match change {
            Change::Added(it) => node(
                it.node_id,
                "est ajouté",
                &format!("added, at {}", it.address),
            ),
            Change::Promoted(id) => node(id, "obtient le droit de vote", "promoted to a voter"),
            Change::Removed(id) => node(id, "est retiré", "removed"),
            Change::NewLeader(id) => node(id, "devient le principal", "became the leader"),
            Change::LeadershipOffered(0) => {
                handed("le nœud principal passe la main", "another node")
            }
            Change::LeadershipOffered(id) => handed(
                &format!("le nœud {id} est invité à devenir le principal"),
                &format!("node {id}"),
            ),
        }
    }
}

fn mode_title(mode: v1::Mode, fields: &[Field]) -> Words {
    match mode {
        _ if fields.is_empty() => ("nouvelle durée", "new end"),
        _ if fields.iter().all(|it| it.field != "mode") => ("nouveau message", "new message"),
        v1::Mode::Open | v1::Mode::Unspecified => ("ouverture", "opened"),
        v1::Mode::Paused => ("mise en pause", "paused"),
        v1::Mode::Draining => (
            "fermeture, les sessions se terminent",
            "closing as sessions end",
        ),
        v1::Mode::Frozen => ("partage figé", "sharing frozen"),
        v1::Mode::Closed => (
            "fermeture jusqu’à la prochaine ouverture",
            "closed until the next opening",
        ),
    }
}

/// Returns a change in words: `capacity 4,000,000 → 2,600,000`.
fn what(is_new: bool, after: &Change, fields: &[Field]) -> String {
    match after {
        Change::RemovePool(_)
        | Change::RemoveRegion(_)
        | Change::RemoveAccess(_)
        | Change::RemovePass(_) => return "removed".into(),
        Change::RecoverPool(_) => return "recovers from the loss of all data".into(),
        // If only the reason has changed, the fields say so.
        Change::SetMode(set) if fields.is_empty() || fields.iter().any(|it| it.field == "mode") => {
            return mode_name(set.mode()).into();
        }
        _ => {}
    }
    fields_text(is_new, fields)
}

fn fields_text(is_new: bool, fields: &[Field]) -> String {
    let shown = |value: &Option<Value>| value_text(value.as_ref());
    let field = |f: &Field| match is_new {
        true => format!("{} {}", f.field, shown(&f.to)),
        false => format!("{} {} → {}", f.field, shown(&f.from), shown(&f.to)),
    };
    let added = is_new.then(|| "added".to_owned());
    let parts: Vec<String> = added.into_iter().chain(fields.iter().map(field)).collect();
    let Some((first, others)) = parts.split_first() else {
        return "order of the calendar entries changed".into();
    };
    let mut line = first.clone();
    for (at, part) in others.iter().enumerate() {
        if line.len() + part.len() > MAX_LINE_BYTES {
            return format!("{line}, and {} more", others.len() - at);
        }
        line += &format!(", {part}");
    }
    line
}

/// Returns the values that a change sets.
fn values(change: &Change) -> Values {
    let given = |field: &str, value: &str| {
        let value = Some(value.to_owned()).filter(|value| !value.is_empty());
        (field.to_owned(), value.map(Value::Text))
    };
    match change {
        Change::SetMode(set) => vec![
            text("mode", mode_name(set.mode())),
            given("reason", &set.reason),
        ],
        Change::SetReserve(set) => vec![number(&format!("reserve of {:?}", set.holder), set.slots)],
        Change::SetCalendar(set) => {
            let entries = set
                .entries
                .iter()
                .cloned()
                .flat_map(CalendarEntry::try_from);
            entries.map(|it| values::of_entry(&it)).collect()
        }
        Change::SetAccess(entry) => entry
            .clone()
            .known()
            .iter()
            .flat_map(access::values)
            .collect(),
        Change::SetPass(set) => {
            let pass = set.pass.clone().unwrap_or_default();
            vec![
                text("class", pass.class),
                number("users", u64::from(pass.max_users)),
                text("until", local_time(pass.until_unix_s, "")),
            ]
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use quota::{
        AccessEntry, AuditEvent, AuditRecord, Change, MemberChange, Mode, Origin, Role, Rules,
        SetRegion, Subject,
    };

    use super::*;

    fn what(event: AuditEvent) -> String {
        let record = AuditRecord {
            number: 1,
            caller: String::new(),
            origin: Origin::default(),
            event,
        };
        Event::new(v1::AuditRecord::from(record).event).what
    }

    fn capacity(capacity: u64) -> Change {
        let pool = "ent".into();
        Change::SetCapacity { pool, capacity }
    }

    fn mode(mode: Mode, reason: &str) -> Change {
        Change::SetMode {
            pool: "ent".into(),
            region: Some("normandie".into()),
            class: None,
            mode,
            reason: reason.into(),
        }
    }

    #[test]
    fn each_event_is_one_short_line() {
        let changed = |before, after| AuditEvent::Changed { before, after };
        let region = Change::SetRegion(SetRegion {
            pool: "ent".into(),
            name: "corse".into(),
            nominal: 4_000,
            ceiling: None,
            weight: 1,
        });
        let rules = |priority_after_s| Change::SetRules {
            pool: "ent".into(),
            rules: Rules {
                priority_after_s,
                ..Rules::default()
            },
        };
        let marie = |role| {
            Change::SetAccess(AccessEntry {
                name: "marie".into(),
                role,
                pools: Vec::new(),
                regions: vec!["corse".into()],
            })
        };
        let parents = |mode, reason: &str| Change::SetMode {
            pool: "ent".into(),
            region: None,
            class: Some("parents".into()),
            mode,
            reason: reason.into(),
        };
        let remove = Change::RemovePool { name: "ent".into() };
        let pass = |max_users| Change::SetPass {
            pool: "ent".into(),
            pass: quota::Pass {
                name: "exam".into(),
                code_hash: 71,
                region: Some("corse".into()),
                class: "candidates".into(),
                until_s: 1_798_113_600,
                max_users,
            },
        };
        let remove_pass = Change::RemovePass {
            pool: "ent".into(),
            name: "exam".into(),
        };
        for (event, expected) in [
            (
                changed(vec![capacity(4_000_000)], capacity(2_600_000)),
                "pool \"ent\": capacity 4,000,000 → 2,600,000",
            ),
            (
                changed(
                    vec![mode(Mode::Open, "")],
                    mode(Mode::Paused, "Back at 10:00"),
                ),
                "pool \"ent\", region \"normandie\": paused",
            ),
            (
                changed(vec![mode(Mode::Paused, "a")], mode(Mode::Paused, "b")),
                "pool \"ent\", region \"normandie\": reason a → b",
            ),
            (
                changed(Vec::new(), region.clone()),
                "pool \"ent\", region \"corse\": added, nominal 4,000, weight 1",
            ),
            (changed(vec![region], remove), "pool \"ent\": removed"),
            (
                changed(vec![pass(30)], pass(40)),
                "pool \"ent\", region \"corse\": pass \"exam\" users 30 → 40",
            ),
            (
                changed(vec![pass(30)], remove_pass),
                "pool \"ent\", region \"corse\": pass \"exam\" removed",
            ),
            (
                changed(vec![rules(600)], rules(60)),
                "pool \"ent\": priority_after_s 600 → 60",
            ),
            (
                changed(vec![marie(Role::Viewer)], marie(Role::Operator)),
                "access \"marie\": role viewer → operator",
            ),
            (
                AuditEvent::CalendarEntryRun {
                    entry: "night".into(),
                    before: mode(Mode::Open, ""),
                    after: mode(Mode::Closed, "night"),
                },
                "pool \"ent\", region \"normandie\": closed by calendar entry \"night\"",
            ),
            (
                changed(vec![parents(Mode::Open, "")], parents(Mode::Closed, "x")),
                "pool \"ent\": class \"parents\" closed",
            ),
            (
                AuditEvent::LongChange(Subject::Calendar("ent".into())),
                "pool \"ent\": calendar changed",
            ),
            (
                AuditEvent::MembersChanged(MemberChange::TransferLeadership { node_id: None }),
                "leadership handed to another node",
            ),
            (
                AuditEvent::MembersChanged(MemberChange::Lead { node_id: 2 }),
                "node 2: became the leader",
            ),
        ] {
            assert_eq!(what(event), expected);
        }
    }
}
