//! Events of the morning, from the audit trail, in words for readers who don't know Préau.

use api::v1;
use api::v1::audit_record::Event as Recorded;
use api::v1::change::Change;
use api::v1::members_changed::Change as MembersChange;
use quota::limits::MAX_SLOTS;

use super::language::Language;

/// Something that happened.
#[derive(Debug, PartialEq, Eq)]
pub struct Event {
    pub unix_s: i64,
    pub what: String,
    /// Name of the operator, or `None` for the calendar and the cluster itself.
    pub who: Option<String>,
    /// The operator's reason; may be empty.
    pub comment: String,
}

/// Returns the events that concern a pool, oldest first. Changes of roles are left out: they say nothing about the morning.
pub fn events(trail: &[v1::AuditRecord], pool: &str, language: Language) -> Vec<Event> {
    let events = trail.iter().rev().filter_map(|record| {
        let what = describe(record.event.as_ref()?, pool, language)?;
        Some(Event {
            unix_s: i64::try_from(record.unix_ms / 1_000).unwrap_or(i64::MAX),
            what,
            who: Some(record.caller.clone()).filter(|caller| !caller.is_empty()),
            comment: record.comment.clone(),
        })
    });
    events.collect()
}

fn describe(event: &Recorded, pool: &str, language: Language) -> Option<String> {
    let t = |french, english| language.pick(french, english);
    match event {
        Recorded::SettingChanged(v1::SettingChanged { after, .. }) => {
            change(after.as_ref()?.change.as_ref()?, pool, language)
        }
        Recorded::CalendarEntryRun(run) => {
            let what = change(run.after.as_ref()?.change.as_ref()?, pool, language)?;
            Some(format!(
                "{what} ({} « {} »)",
                t("calendrier :", "calendar:"),
                run.entry
            ))
        }
        Recorded::HolderRemoved(removed) if removed.pool == pool => Some(format!(
            "{} : {} {}",
            removed.region,
            t("serveur d’accueil retiré,", "gate removed,"),
            removed.holder
        )),
        Recorded::MembersChanged(change) => Some(match change.change.as_ref()? {
            MembersChange::NewLeader(id) => format!(
                "{} {id} {}",
                t("le nœud", "node"),
                t("dirige désormais le système", "now leads the system")
            ),
            MembersChange::Added(added) => {
                format!("{} {}", t("nœud ajouté :", "node added:"), added.node_id)
            }
            MembersChange::Removed(id) => format!("{} {id}", t("nœud retiré :", "node removed:")),
            MembersChange::Promoted(_) | MembersChange::LeadershipOffered(_) => return None,
        }),
        Recorded::LongChange(_) | Recorded::HolderRemoved(_) => None,
    }
}

/// Describes a change of the pool. Returns `None` if it is about another pool, or about the roles of callers.
fn change(change: &Change, pool: &str, language: Language) -> Option<String> {
    let t = |french, english| language.pick(french, english);
    let place = |region: &str| match region {
        "" => t("tout le pays", "the whole country").to_owned(),
        region => region.to_owned(),
    };
    let (about, what) = match change {
        Change::SetMode(set) => {
            let mode = match set.mode() {
                v1::Mode::Open | v1::Mode::Unspecified => t("ouvert", "open"),
                v1::Mode::Paused => t("entrées suspendues", "paused"),
                v1::Mode::Draining => t("fermé, les sessions se terminent", "closed, sessions end"),
                v1::Mode::Frozen => t("partage figé", "sharing frozen"),
                v1::Mode::Closed => t("fermé avant l’ouverture", "closed before opening"),
            };
            let reason = match set.reason.as_str() {
                "" => String::new(),
                reason => format!(" « {reason} »"),
            };
            let class = match set.class.as_str() {
                "" => String::new(),
                class => format!(", {class}"),
            };
            let place = place(&set.region);
            (&set.pool, format!("{place}{class} : {mode}{reason}"))
        }
        Change::SetCapacity(set) => (&set.pool, capacity(set.capacity, language)),
        Change::SetPool(set) => (&set.name, capacity(set.capacity, language)),
        Change::SetRegion(set) => {
            let share = language.number(set.nominal);
            let what = t("part garantie :", "guaranteed share:");
            (&set.pool, format!("{} : {what} {share}", set.name))
        }
        Change::SetReserve(set) => {
            let what = t("réserve modifiée", "reserve changed");
            (&set.pool, format!("{} : {what}", set.region))
        }
        Change::SetOption(set) => {
            let what = t("option modifiée", "option changed");
            (&set.pool, format!("{} : {what}", set.region))
        }
        Change::SetPortal(set) => {
            let what = t(
                "réglage du portail modifié",
                "settings of the portal changed",
            );
            (&set.pool, format!("{} : {what}", set.region))
        }
        Change::RemoveRegion(set) => {
            let what = t("région retirée", "region removed");
            (&set.pool, format!("{} : {what}", set.name))
        }
        Change::SetRules(set) => {
            let what = t("règles d’attente modifiées", "rules of the queue changed");
            (&set.pool, what.into())
        }
        Change::SetCalendar(set) => (
            &set.pool,
            t("calendrier modifié", "calendar changed").into(),
        ),
        Change::RecoverPool(set) => {
            let what = t(
                "reprise après la perte des données",
                "recovery after the loss of data",
            );
            (&set.name, what.into())
        }
        Change::SetZone(_)
        | Change::SetPass(_)
        | Change::RemovePass(_)
        | Change::RemovePool(_)
        | Change::SetAccess(_)
        | Change::RemoveAccess(_) => return None,
    };
    (about == pool).then_some(what)
}

fn capacity(slots: u64, language: Language) -> String {
    if slots >= MAX_SLOTS {
        let what = language.pick("capacité : sans limite", "capacity: no limit");
        return what.into();
    }
    let what = language.pick("capacité :", "capacity:");
    format!("{what} {}", language.number(slots))
}
