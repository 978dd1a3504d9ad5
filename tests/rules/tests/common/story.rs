//! Commands and outcomes of scenarios that concern queues, rules, modes, reserves and calendars.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::{Report, is_open};

use quota::{
    AccessEntry, Action, Bucket, CalendarEntry, Change, Class, ClassMode, ClassPriority, Mode,
    Pass, PassCount, PortalAnswers, PortalSettings, QueueGrant, Reclaim, Role, Rules,
    RunCalendarEntry, SessionRules, State, TokenClaim, When,
};

/// A line as words and `key=value` pairs. [`Line::end`] checks that all of them were read.
pub struct Line<'a> {
    text: &'a str,
    words: Vec<&'a str>,
    pairs: BTreeMap<&'a str, &'a str>,
}

impl<'a> Line<'a> {
    pub fn new(text: &'a str) -> Self {
        let (pairs, words): (Vec<&str>, Vec<&str>) =
            text.split_whitespace().partition(|w| w.contains('='));
        let pairs = pairs.iter().filter_map(|pair| pair.split_once('='));
        Self {
            text,
            pairs: pairs.collect(),
            words,
        }
    }

    pub fn word(&mut self) -> &'a str {
        assert!(!self.words.is_empty(), "a word is missing: {}", self.text);
        self.words.remove(0)
    }

    pub fn flag(&mut self, word: &str) -> bool {
        let at = self.words.iter().position(|w| *w == word);
        at.map(|at| self.words.remove(at)).is_some()
    }

    pub fn maybe<T: std::str::FromStr>(&mut self, key: &str) -> Option<T> {
        let value = self.pairs.remove(key)?;
        let value = value.replace('_', "").parse().ok();
        Some(value.unwrap_or_else(|| panic!("{key}: {}", self.text)))
    }

    pub fn number(&mut self, key: &str) -> u64 {
        self.maybe(key)
            .unwrap_or_else(|| panic!("{key} is missing: {}", self.text))
    }

    /// Text, with spaces written as underscores.
    pub fn text_of(&mut self, key: &str) -> Option<String> {
        Some(self.pairs.remove(key)?.replace('_', " "))
    }

    /// A list separated by commas.
    pub fn list(&mut self, key: &str) -> Vec<&'a str> {
        let list = self
            .pairs
            .remove(key)
            .into_iter()
            .flat_map(|l| l.split(','));
        list.filter(|item| !item.is_empty()).collect()
    }

    pub fn end(self) {
        let all_read = self.words.is_empty() && self.pairs.is_empty();
        assert!(all_read, "more than it takes: {}", self.text);
    }
}

/// `report #1 seq=2 kept=4 in_use=4 waiting=everyone@12:3,everyone@13:1 ...`
pub fn report(state: &State, lease: quota::LeaseId, line: &mut Line<'_>) -> Report {
    let rules = state.lease_rules(lease).map(|(rules, _)| rules.clone());
    let class = |name: &str| {
        let classes = rules.iter().flat_map(|rules| &rules.classes);
        let at = classes.into_iter().position(|class| class.name == name);
        at.unwrap_or_else(|| panic!("{name}: no such class")) as u8
    };
    let mut waiting: Vec<Bucket> = line
        .list("waiting")
        .into_iter()
        .map(|bucket| {
            let (name, rest) = bucket.split_once('@').expect("class@second:users");
            let (second, users) = rest.split_once(':').expect("class@second:users");
            let (second, users) = (second.parse().unwrap(), users.parse().unwrap());
            let class = class(name);
            Bucket {
                class,
                second,
                users,
            }
        })
        .collect();
    waiting.sort_by_key(|bucket| (bucket.class, bucket.second));
    let claims = line.list("claims").into_iter().map(|claim| {
        let (id, issuer) = claim.split_once('/').expect("id/holder.epoch");
        let (holder, epoch) = issuer.rsplit_once('.').expect("id/holder.epoch");
        let issuer = quota::issuer(holder, epoch.parse().unwrap());
        let id = id.parse().unwrap();
        TokenClaim { id, issuer }
    });
    let claims = claims.collect();
    let passes = line.list("passes").into_iter().map(|pass| {
        let (code, users) = pass.split_once(':').expect("code:users");
        let (code_hash, users) = (code.parse().unwrap(), users.parse().unwrap());
        PassCount { code_hash, users }
    });
    let ids = |list: Vec<&str>| list.iter().map(|id| id.parse().unwrap()).collect();
    Report {
        lease,
        seq: line.number("seq"),
        kept: line.number("kept"),
        in_use: line.number("in_use"),
        spare: line.maybe("spare").unwrap_or(0),
        waiting,
        complete_before_s: line.maybe("complete-before").unwrap_or(u32::MAX),
        counts: Vec::from_iter(line.maybe("arrived").map(|arrived| quota::ClassCount {
            arrived,
            ..Default::default()
        })),
        passes: passes.collect(),
        reserve: line.maybe("reserve").unwrap_or(0),
        claims,
        released: ids(line.list("released")),
        refused: ids(line.list("refused")),
        portal: PortalAnswers {
            answers: line.maybe("answers").unwrap_or(0),
            slow: line.maybe("slow").unwrap_or(0),
        },
    }
}

/// The answer to a report.
pub fn queue_grant(state: &State, name: &str, grant: &QueueGrant) -> String {
    let mut text = format!("{name} has {} slots", grant.grant.slots);
    let rules = state.lease_rules(grant.grant.lease).map(|(rules, _)| rules);
    let class = |at: u8| rules.map_or("?", |rules| rules.classes[usize::from(at)].name.as_str());
    let mode = match grant.mode {
        Mode::Open if is_open(grant) => "open".to_owned(),
        Mode::Open => "queueing".to_owned(),
        mode => format!("{} ({})", format!("{mode:?}").to_lowercase(), grant.reason),
    };
    write!(text, ", {mode}").unwrap();
    if let Some(switch_ms) = grant.walk_in.next_ms(grant.now_ms) {
        write!(text, " until {} s", switch_ms as f64 / 1_000.0).unwrap();
    }
    for shut in &grant.class_modes {
        let (class, mode) = (class(shut.class), format!("{:?}", shut.mode));
        let (mode, reason) = (mode.to_lowercase(), &shut.reason);
        write!(text, "; {class}: {mode} ({reason})").unwrap();
    }
    for a in &grant.admissions {
        let (users, class, until) = (a.users, class(a.class), a.step.before_s - 1);
        write!(text, "; admits {users} of {class} up to second {until}").unwrap();
        if a.step.at_ms > 0 {
            write!(text, " at {} s", a.step.at_ms as f64 / 1_000.0).unwrap();
        }
    }
    if grant.grant.target < grant.grant.slots {
        write!(text, "; target {}", grant.grant.target).unwrap();
    }
    if grant.shorten > 0 {
        write!(text, "; limits {} sessions", grant.shorten).unwrap();
    }
    if grant.others_wait {
        text += "; others wait";
    }
    if grant.reserve > 0 {
        write!(text, "; reserve {}", grant.reserve).unwrap();
    }
    for (id, state) in &grant.claims {
        write!(text, "; token {id} {state:?}").unwrap();
    }
    if !grant.claimed.is_empty() {
        write!(text, "; is asked to release {:?}", grant.claimed).unwrap();
    }
    text
}

/// `run-entry POOL ENTRY at=N`
pub fn run_entry(line: &mut Line<'_>) -> RunCalendarEntry {
    RunCalendarEntry {
        pool: line.word().into(),
        entry: line.word().into(),
        occurrence_s: line.maybe("at").expect("at=N"),
    }
}

/// Makes a change. `entries` are the lines that follow a calendar.
pub fn change(verb: &str, line: &mut Line<'_>, entries: Vec<Line<'_>>) -> Change {
    let pool = line.word().to_owned();
    match verb {
        "rules" => Change::SetRules {
            pool,
            rules: rules(line),
        },
        "mode" => {
            let mode = match line.word() {
                "open" => Mode::Open,
                "paused" => Mode::Paused,
                "draining" => Mode::Draining,
                "frozen" => Mode::Frozen,
                "closed" => Mode::Closed,
                other => panic!("{other}: no such mode"),
            };
            Change::SetMode {
                pool,
                region: line.text_of("region"),
                class: line.text_of("class"),
                mode,
                reason: line.text_of("reason").unwrap_or_default(),
            }
        }
        "capacity" => Change::SetCapacity {
            pool,
            capacity: line.number("slots"),
        },
        "zone" => Change::SetZone {
            pool,
            region: line.word().into(),
            zone: line.word().into(),
        },
        "reserve" => Change::SetReserve {
            pool,
            region: line.word().into(),
            holder: line.text_of("holder"),
            slots: line.number("slots"),
        },
        "portal" => Change::SetPortal {
            pool,
            region: line.word().into(),
            portal: PortalSettings {
                slow_ms: line.maybe("slow-ms").unwrap_or(2_000),
                slots: line.maybe("slots"),
            },
        },
        "calendar" => Change::SetCalendar {
            pool,
            entries: entries.into_iter().map(entry).collect(),
            since_s: line.maybe("since").unwrap_or(0),
        },
        "pass" => Change::SetPass {
            pool,
            pass: Pass {
                name: line.word().into(),
                code_hash: line.number("code"),
                region: line.text_of("region"),
                class: line.text_of("class").expect("class=NAME"),
                until_s: line.maybe("until").expect("until=N"),
                max_users: line.maybe("users").expect("users=N"),
            },
        },
        other => panic!("{other}: no such change"),
    }
}

/// `teachers:1:first` and so on.
fn rules(line: &mut Line<'_>) -> Rules {
    let class = |text: &str| {
        let mut parts = text.split(':');
        Class::new(
            parts.next().unwrap(),
            parts.next().map_or(1, |weight| weight.parse().unwrap()),
            match parts.next() {
                None => ClassPriority::Normal,
                Some("first") => ClassPriority::First,
                Some("last") => ClassPriority::Last,
                Some(other) => panic!("{other}: no such priority"),
            },
        )
    };
    let reclaim = match line.flag("shorten") {
        true => Reclaim::Shorten,
        false => Reclaim::Wait,
    };
    Rules {
        classes: line.list("classes").into_iter().map(class).collect(),
        priority_after_s: line.maybe("priority-after").unwrap_or(600),
        session: SessionRules {
            max_s: line.maybe("max"),
            idle_s: line.maybe("idle"),
            when_waiting_s: line.maybe("when-waiting"),
            warning_s: line.maybe("warning").unwrap_or(0),
            min_s: line.maybe("min").unwrap_or(0),
        },
        reclaim,
        reclaim_after_s: line.maybe("reclaim-after"),
        proof_of_work: line.flag("proof-of-work"),
    }
}

/// `NAME at=N` or `NAME days=N minute=N [zone=Z]`, followed by the action.
fn entry(mut line: Line<'_>) -> CalendarEntry {
    let name = line.word().into();
    let when = match line.maybe("at") {
        Some(unix_s) => When::At { unix_s },
        None => When::Weekly {
            days: line.maybe("days").expect("days=N"),
            minute: line.maybe("minute").expect("minute=N"),
            zone: line.text_of("zone"),
        },
    };
    let region = line.text_of("region");
    let class = line.text_of("class");
    let reason = line.text_of("reason").unwrap_or_default();
    let action = match line.word() {
        "open" => Action::Open,
        "resume" => Action::Resume,
        "close" => Action::Close { reason },
        "pause" => Action::Pause { reason },
        "capacity" => Action::SetCapacity(line.number("slots")),
        other => panic!("{other}: no such action"),
    };
    line.end();
    CalendarEntry {
        name,
        region,
        class,
        when,
        action,
    }
}

const ROLES: [Role; 4] = [Role::Viewer, Role::FrontEnd, Role::Operator, Role::Admin];

/// `NAME ROLE [pools=NAME,...] [regions=NAME,...]`
pub fn access_entry(line: &mut Line<'_>) -> AccessEntry {
    let (name, role) = (line.word().into(), line.word());
    let role = ROLES.into_iter().find(|known| known.to_string() == role);
    let names = |list: Vec<&str>| list.into_iter().map(Into::into).collect();
    AccessEntry {
        name,
        role: role.expect("a role"),
        pools: names(line.list("pools")),
        regions: names(line.list("regions")),
    }
}

/// The access list.
pub fn access_list(state: &State) -> String {
    let mut text = String::new();
    for entry in state.access() {
        write!(text, "{}: {}", entry.name, entry.role).unwrap();
        for (kind, names) in [("pools", &entry.pools), ("regions", &entry.regions)] {
            if !names.is_empty() {
                write!(text, ", {kind} {}", names.join(" ")).unwrap();
            }
        }
        text.push('\n');
    }
    text
}

/// The modes, queues and reserves of a pool.
pub fn show(state: &State, pool: &str) -> String {
    let mut text = String::new();
    let Some(view) = state.pool(pool) else {
        return text;
    };
    if view.mode != Mode::Open || view.reserved > 0 {
        writeln!(
            text,
            "  mode {:?}, {} slots set aside",
            view.mode, view.reserved
        )
        .unwrap();
    }
    let shut = |modes: &[ClassMode], of: &str| -> String {
        let lines = modes.iter().map(|shut| {
            let class = &view.rules.classes[usize::from(shut.class)].name;
            let mode = format!("{:?}", shut.mode).to_lowercase();
            format!("  {class}{of}: {mode} ({})\n", shut.reason)
        });
        lines.collect()
    };
    text += &shut(&view.class_modes, "");
    for region in state.regions(pool) {
        text += &shut(&region.class_modes, &format!(" of {}", region.name));
    }
    for known in state.passes(pool) {
        let (name, users, of) = (&known.pass.name, known.users, known.pass.max_users);
        let end = match known {
            known if known.is_used_up() => ", used up",
            _ => "",
        };
        writeln!(text, "  pass {name}: {users} of {of} users{end}").unwrap();
    }
    if !state.passes(pool).is_empty() {
        let revision = view.rules_revision;
        writeln!(
            text,
            "  front-ends get revision {revision} of rules and passes"
        )
        .unwrap();
    }
    for (queue, region) in state
        .queues(pool, &state.forecast(pool))
        .iter()
        .zip(state.regions(pool))
    {
        if queue.mode == Mode::Open && queue.front_ends == 0 && region.reserves.is_empty() {
            continue;
        }
        let state = match (queue.mode, queue.walk_in) {
            (Mode::Open, true) => "open".into(),
            (Mode::Open, false) => "queueing".into(),
            (mode, _) => format!("{mode:?}").to_lowercase(),
        };
        let (name, in_use, waiting) = (&queue.region, queue.in_use, queue.waiting);
        writeln!(
            text,
            "  {name} is {state}: {in_use} sessions, {waiting} waiting"
        )
        .unwrap();
        let portal = region.portal;
        if portal.slow > 0 || portal.limit.is_some() {
            let usable = portal
                .limit
                .map_or(String::new(), |limit| format!(": {limit} slots usable"));
            let (slow, answers) = (portal.slow, portal.answers);
            writeln!(text, "    portal: {slow} of {answers} answers slow{usable}").unwrap();
        }
        for class in &queue.classes {
            let name = &view.rules.classes[usize::from(class.class)].name;
            let (waiting, oldest) = (class.waiting, class.oldest_s);
            let shut = if class.is_shut { ", kept out" } else { "" };
            writeln!(text, "    {waiting} of {name} since second {oldest}{shut}").unwrap();
        }
        for reserve in &region.reserves {
            let holder = reserve.holder.as_deref().unwrap_or("all");
            let (slots, reserve) = (reserve.slots, reserve.promised);
            writeln!(
                text,
                "    reserve of {holder}: {slots} configured, {reserve} promised"
            )
            .unwrap();
        }
    }
    text
}
