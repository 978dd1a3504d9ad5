//! Random commands, and the invariants that must hold after each.

use std::collections::BTreeMap;

use arbitrary::Unstructured;
use quota::limits::MAX_SLOTS;
use quota::{
    Action, Bucket, CalendarEntry, Change, Class, ClassCount, ClassPriority, Command, Dates,
    EditBudget, Layer, LeaseId, LogEntry, Mode, Pass, PassCount, Place, PortalAnswers,
    PortalSettings, QueueReport, Reclaim, RemoveHolder, Renew, Reply, Return, Rules,
    RunCalendarEntry, SessionRules, Set, SetPool, SetRegion, Setting, State, Take, Term,
    TokenClaim, Value, When,
};

use crate::{lessons, messages, snapshot};

/// Most commands in a run.
const STEPS: usize = 300;
const POOLS: [&str; 2] = ["ent", "cned"];
const REGIONS: [&str; 3] = ["normandie", "bretagne", "corse"];
const CLASSES: [&str; 4] = ["pupils", "teachers", "exams", "parents"];
const HOLDERS: [&str; 4] = ["a", "b", "c", "d"];
const PASSES: [&str; 3] = ["exam", "oral", "jury"];

pub fn commands(data: &[u8]) {
    let mut data = Unstructured::new(data);
    let mut run = Run::default();
    run.apply(set_up());
    for _ in 0..STEPS {
        if data.is_empty() || run.step(&mut data).is_err() {
            break;
        }
    }
    run.end();
}

#[derive(Default)]
struct Run {
    state: State,
    log: Vec<LogEntry>,
    leases: Vec<LeaseId>,
    requests: u64,
    seq: u64,
    /// A copy that was restored from a snapshot. It gets the same commands from then on and must answer the
    /// same.
    restored: Option<State>,
}

fn set_up() -> Command {
    let mut changes = Vec::new();
    for pool in POOLS {
        changes.push(Change::SetPool(SetPool {
            name: pool.into(),
            capacity: 100,
            ttl_ms: None,
            drift_ppm: None,
        }));
        changes.extend(REGIONS.map(|region| {
            Change::SetRegion(SetRegion {
                pool: pool.into(),
                name: region.into(),
                nominal: 20,
                ceiling: None,
                weight: 1,
            })
        }));
    }
    Command::EditBudget(EditBudget {
        request_id: "set-up".into(),
        expected_revision: None,
        changes: changes.into_iter().map(Into::into).collect(),
    })
}

impl Run {
    fn step(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<()> {
        match data.int_in_range(0..=15)? {
            0 => self.wait(data.arbitrary::<u16>()?.into()),
            1 => self.wait(data.arbitrary::<u32>()?.into()),
            2 => self.wait(data.int_in_range(0..=1_500)?),
            3 => {
                let again = State::restore(&self.state.snapshot());
                self.restored = Some(again.expect("what was written can be read back"));
            }
            4 => {
                let count = self.log.len();
                let before = self.log[data.int_in_range(0..=count - 1)?]
                    .proposals
                    .clone();
                before.into_iter().for_each(|call| self.apply(call.command));
            }
            _ => {
                let command = self.command(data)?;
                self.apply(command);
            }
        }
        Ok(())
    }

    fn wait(&mut self, ms: u64) {
        let time_ms = self.state.now_ms().saturating_add(ms);
        self.batch(LogEntry::of(time_ms, Vec::new()));
    }

    fn apply(&mut self, command: Command) {
        let time_ms = self.state.now_ms();
        let commands = vec![command];
        self.batch(LogEntry::of(time_ms, commands));
    }

    fn batch(&mut self, batch: LogEntry) {
        let before = self.most_out(&batch);
        let bytes = batch.encode().expect("the batch is within the limits");
        let batch = LogEntry::decode(&bytes).expect("what was written can be read back");
        let outcomes = self.state.apply_entry(&batch);
        if let Some(restored) = &mut self.restored {
            assert_eq!(
                restored.apply_entry(&quota::LogEntry::decode(&bytes).expect("so can an entry")),
                outcomes,
                "the restored copy answers differently"
            );
        }
        for outcome in outcomes {
            if let Ok(Reply::Grant(grant)) = &outcome
                && !self.leases.contains(&grant.lease)
            {
                self.leases.push(grant.lease);
            }
            messages::answer(outcome, &self.state);
        }
        self.log.push(batch);
        self.check(&before);
    }

    /// Slots of each pool that may be in use after a batch, even if that is more than the capacity: those in use before,
    /// and those that front-ends bring along from a lost cluster.
    fn most_out(&self, batch: &LogEntry) -> BTreeMap<String, u64> {
        let mut most = out(&self.state);
        for call in &batch.proposals {
            if let Command::Take(Take { pool, kept, .. })
            | Command::TakeOver(Take { pool, kept, .. }) = &call.command
                && let Some(most) = most.get_mut(pool.as_str())
            {
                let lost = Some(quota::LOST_CLUSTER);
                let recovers = !self.state.leases(pool, None, lost, None, 1).is_empty();
                *most += if recovers { *kept } else { 0 };
            }
        }
        most
    }

    /// Checks that no pool is over budget. After a capacity cut, the slots in use may exceed the capacity but
    /// must not grow.
    fn check(&self, before: &BTreeMap<String, u64>) {
        let now = out(&self.state);
        for pool in self.state.pools() {
            let before = before.get(&pool.name).copied().unwrap_or(0);
            let (out, most) = (now[&pool.name], before.max(pool.capacity));
            assert!(out <= most, "{out} of {most}: {pool:?}");
            let regions = self.state.regions(&pool.name);
            let leases = self.state.leases(&pool.name, None, None, None, usize::MAX);
            assert_eq!(regions.iter().map(|r| r.held).sum::<u64>(), pool.held);
            assert_eq!(leases.iter().map(|l| l.slots).sum::<u64>(), pool.held);
            assert_eq!(leases.len() as u64, pool.leases);
            for lease in leases {
                assert!(lease.expires_ms > self.state.now_ms(), "{lease:?}");
            }
        }
    }

    fn end(mut self) {
        let bytes = self.state.snapshot();
        snapshot::round_trip(&self.state);
        let mut replayed = State::default();
        for batch in &self.log {
            replayed.apply_entry(batch);
        }
        assert_eq!(
            replayed.snapshot(),
            bytes,
            "replaying the log gives another state"
        );
        if let Some(restored) = &self.restored {
            assert_eq!(
                restored.snapshot(),
                bytes,
                "the restored copy is in another state"
            );
        }
        messages::views(&self.state);
        // By now all leases have expired.
        self.wait(2 * quota::limits::TTL_MS.end());
        for pool in self.state.pools() {
            assert_eq!(
                pool.held, 0,
                "slots are still held after every lease expired: {pool:?}"
            );
        }
    }

    fn command(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<Command> {
        self.seq += 1;
        let kind = data.int_in_range(0..=19)?;
        let take = [Command::Take, Command::TakeOver][usize::from(kind == 3)];
        Ok(match kind {
            0..=3 => take(Take {
                pool: name(data, &POOLS)?.into(),
                region: name(data, &REGIONS)?.into(),
                holder: name(data, &HOLDERS)?.into(),
                epoch: data.int_in_range(1..=3)?,
                seq: self.seq,
                wanted: slots(data)?,
                kept: match data.int_in_range(0..=3)? {
                    0 => slots(data)?,
                    _ => 0,
                },
            }),
            4..=5 => Command::Renew(Renew {
                lease: self.lease(data)?,
                seq: self.seq,
                kept: slots(data)?,
                wanted: slots(data)?,
                queue: None,
            }),
            6 => Command::Return(Return {
                lease: self.lease(data)?,
                seq: self.seq,
            }),
            7..=10 => Command::Renew(self.renew_with_queue(data)?),
            11 => Command::RemoveHolder(RemoveHolder {
                request_id: self.request(),
                holder: name(data, &HOLDERS)?,
                pool: match data.arbitrary()? {
                    true => Some(name(data, &POOLS)?),
                    false => None,
                },
                is_stopped: data.arbitrary()?,
            }),
            12 => Command::RunCalendarEntry(RunCalendarEntry {
                pool: name(data, &POOLS)?,
                entry: "entry".into(),
                occurrence_s: data.arbitrary()?,
            }),
            16.. => {
                let class = data.choose(&CLASSES)?;
                lessons::command(data, (POOLS[0], REGIONS[0]), class)?
            }
            13 => EditBudget::new(self.request(), vec![set(data)?.into()]).into(),
            _ => {
                let count = data.int_in_range(1..=3)?;
                let changes = (0..count)
                    .map(|_| change(data))
                    .collect::<Result<Vec<_>, _>>()?;
                Command::EditBudget(EditBudget {
                    request_id: self.request(),
                    expected_revision: None,
                    changes: changes.into_iter().map(Into::into).collect(),
                })
            }
        })
    }

    fn request(&mut self) -> String {
        self.requests += 1;
        format!("r{}", self.requests)
    }

    fn lease(&self, data: &mut Unstructured<'_>) -> arbitrary::Result<LeaseId> {
        match data.int_in_range(0..=31)? {
            0 => Ok(LeaseId(data.arbitrary()?)),
            _ if self.leases.is_empty() => Ok(LeaseId(0)),
            _ => {
                let recent = self.leases.len().saturating_sub(8);
                Ok(*data.choose(&self.leases[recent..])?)
            }
        }
    }

    fn renew_with_queue(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<Renew> {
        let lease = self.lease(data)?;
        let now_s = (self.state.now_ms() / 1_000) as u32;
        let held = self.state.lease(lease).map_or(0, |lease| lease.slots);
        // Most reports are plausible. The state machine would refuse nearly all purely random ones.
        let kept = match data.int_in_range(0..=15)? {
            0 => slots(data)?,
            _ => held.saturating_sub(data.int_in_range(0..=3)?),
        };
        let in_use = kept.saturating_sub(data.int_in_range(0..=3)?);
        let mut waiting = BTreeMap::new();
        for _ in 0..data.int_in_range(0..=4)? {
            let class = data.int_in_range(0..=2)?;
            let ago: u32 = data.int_in_range(0..=40)?;
            let users = data.int_in_range(1..=9)?;
            waiting.insert((class, now_s.saturating_sub(ago)), users);
        }
        let ids = |data: &mut Unstructured<'_>| -> arbitrary::Result<Vec<u64>> {
            let count = data.int_in_range(0..=2)?;
            (0..count).map(|_| data.int_in_range(1..=6)).collect()
        };
        let users: u64 = waiting.values().map(|&users| u64::from(users)).sum();
        let wanted = in_use + users + data.int_in_range(0..=5)?;
        let queue = QueueReport {
            in_use,
            waiting: waiting
                .into_iter()
                .map(|((class, second), users)| Bucket {
                    class,
                    second,
                    users,
                })
                .collect(),
            complete_before_s: match data.arbitrary()? {
                true => now_s,
                false => data.arbitrary()?,
            },
            counts: match data.arbitrary()? {
                true => vec![ClassCount {
                    class: 0,
                    arrived: data.arbitrary()?,
                    admitted: data.arbitrary()?,
                    abandoned: data.arbitrary()?,
                    ended: (0..data.int_in_range(0..=21)?)
                        .map(|_| data.arbitrary())
                        .collect::<Result<_, _>>()?,
                }],
                false => Vec::new(),
            },
            passes: match data.arbitrary()? {
                true => vec![PassCount {
                    code_hash: data.int_in_range(1..=3)?,
                    users: data.arbitrary()?,
                }],
                false => Vec::new(),
            },
            reserve: data.int_in_range(0..=2)?,
            claims: ids(data)?
                .into_iter()
                .map(|id| TokenClaim {
                    id,
                    issuer: quota::issuer(HOLDERS[id as usize % HOLDERS.len()], 1),
                })
                .collect(),
            released: ids(data)?,
            refused: ids(data)?,
            portal: PortalAnswers {
                answers: data.int_in_range(0..=90)?,
                slow: data.int_in_range(0..=30)?,
            },
        };
        Ok(Renew {
            lease,
            seq: self.seq,
            kept,
            wanted,
            queue: Some(queue),
        })
    }
}

/// Slots of each pool that may be in use: those held, and the reserves promised to holders for when they are
/// cut off.
fn out(state: &State) -> BTreeMap<String, u64> {
    let of = |pool: quota::PoolView| {
        let regions = state.regions(&pool.name);
        let reserves = regions.iter().flat_map(|region| &region.reserves);
        let told: u64 = reserves.map(|reserve| reserve.promised).sum();
        (pool.name, pool.held + told)
    };
    state.pools().map(of).collect()
}

fn name(data: &mut Unstructured<'_>, of: &[&str]) -> arbitrary::Result<String> {
    Ok(data.choose(of)?.to_string())
}

fn slots(data: &mut Unstructured<'_>) -> arbitrary::Result<u64> {
    Ok(match data.int_in_range(0..=15)? {
        0 => MAX_SLOTS,
        1 => data.arbitrary()?,
        _ => data.int_in_range(0..=120)?,
    })
}

/// Any settings, at any place and in any layer. Half of the changes are of a host.
fn set(data: &mut Unstructured<'_>) -> arbitrary::Result<Set> {
    let mut place = Place::new(region(data)?, class(data)?);
    if data.arbitrary()? {
        place = Place::host(data.choose(&["east", "west"])?);
    }
    let layers = [
        Layer::Budget,
        Layer::Budget,
        Layer::Signal,
        Layer::ByHand,
        Layer::OVERRIDE,
    ];
    let mut set = Set::new(&name(data, &POOLS)?, place, *data.choose(&layers)?);
    let settings = Vec::from_iter(set.place.settings().chain([Setting::Mode]));
    for _ in 0..data.int_in_range(1..=2)? {
        let setting = *data.choose(&settings)?;
        set = match setting {
            _ if data.ratio(1, 5)? => set.without(setting),
            Setting::Mode => set.with(setting, Value::Mode(Mode::Paused, "panne".into())),
            Setting::HostRegions => {
                let names = [name(data, &REGIONS)?, name(data, &REGIONS)?];
                set.with(setting, Value::Regions(names.into()))
            }
            _ => set.with(setting, Some(slots(data)?)),
        };
    }
    Ok(set)
}

fn change(data: &mut Unstructured<'_>) -> arbitrary::Result<Change> {
    let pool = name(data, &POOLS)?;
    Ok(match data.int_in_range(0..=16)? {
        15 => Change::SetTerm {
            pool,
            term: Term::Usual,
        },
        16 => Change::SetTerm {
            pool,
            term: Term::Override {
                until_s: data.arbitrary()?,
            },
        },
        0 => Change::SetPool(SetPool {
            name: pool,
            capacity: slots(data)?,
            ttl_ms: data.arbitrary::<Option<u16>>()?.map(u64::from),
            drift_ppm: data.arbitrary()?,
        }),
        1 => Change::RemovePool { name: pool },
        2 => Change::SetRegion(SetRegion {
            pool,
            name: name(data, &REGIONS)?,
            nominal: slots(data)?,
            ceiling: match data.arbitrary()? {
                true => Some(slots(data)?),
                false => None,
            },
            weight: data.int_in_range(0..=9)?,
        }),
        3 => Change::RemoveRegion {
            pool,
            name: name(data, &REGIONS)?,
        },
        4 => Change::SetRules {
            pool,
            rules: rules(data)?,
        },
        5..=6 => Change::SetMode {
            pool,
            region: region(data)?,
            class: class(data)?,
            mode: *data.choose(&[
                Mode::Open,
                Mode::Paused,
                Mode::Draining,
                Mode::Frozen,
                Mode::Closed,
            ])?,
            reason: name(data, &["", "why"])?,
        },
        7 => Change::SetCapacity {
            pool,
            capacity: slots(data)?,
        },
        8 => Change::SetZone {
            pool,
            region: name(data, &REGIONS)?,
            zone: name(data, &["", "Europe/Paris"])?,
        },
        9 => Change::SetReserve {
            pool,
            region: name(data, &REGIONS)?,
            holder: match data.arbitrary()? {
                true => Some(name(data, &HOLDERS)?),
                false => None,
            },
            slots: data.int_in_range(0..=12)?,
        },
        10 => Change::RecoverPool { name: pool },
        11 => Change::SetPass {
            pool,
            pass: Pass {
                name: name(data, &PASSES)?,
                code_hash: data.int_in_range(1..=3)?,
                region: region(data)?,
                class: name(data, &["pupils", "teachers"])?,
                until_s: data.arbitrary()?,
                max_users: data.int_in_range(0..=9)?,
            },
        },
        12 => Change::RemovePass {
            pool,
            name: name(data, &PASSES)?,
        },
        13 => Change::SetPortal {
            pool,
            region: name(data, &REGIONS)?,
            portal: PortalSettings {
                slow_ms: data.int_in_range(9..=60_001)?,
                slots: data.arbitrary::<Option<u8>>()?.map(u64::from),
            },
        },
        _ => Change::SetCalendar {
            pool,
            entries: match data.arbitrary()? {
                true => vec![entry(data)?],
                false => Vec::new(),
            },
            since_s: data.arbitrary()?,
        },
    })
}

fn class(data: &mut Unstructured<'_>) -> arbitrary::Result<Option<String>> {
    Ok(match data.int_in_range(0..=3)? {
        0 => Some(name(data, &CLASSES)?),
        _ => None,
    })
}

fn region(data: &mut Unstructured<'_>) -> arbitrary::Result<Option<String>> {
    Ok(match data.arbitrary()? {
        true => Some(name(data, &REGIONS)?),
        false => None,
    })
}

fn entry(data: &mut Unstructured<'_>) -> arbitrary::Result<CalendarEntry> {
    let reason = "why".to_string();
    Ok(CalendarEntry {
        name: "entry".into(),
        region: region(data)?,
        class: class(data)?,
        when: match data.int_in_range(0..=4)? {
            3 => When::Period {
                from_s: data.arbitrary()?,
                until_s: data.arbitrary()?,
            },
            2 => When::Dated {
                days: data.arbitrary()?,
                minute: 0,
                zone: None,
                dates: Dates {
                    from: data.arbitrary()?,
                    until: data.arbitrary()?,
                    except: Vec::from_iter(data.arbitrary::<Option<(i32, i32)>>()?),
                    known_until: None,
                },
            },
            4 => When::WeeklyPeriod {
                days: data.arbitrary()?,
                minute: data.int_in_range(0..=1_440)?,
                zone: None,
                dates: Dates::default(),
                minutes: data.int_in_range(0..=1_441)?,
            },
            1 => When::At {
                unix_s: data.arbitrary()?,
            },
            _ => When::Weekly {
                days: data.arbitrary()?,
                minute: data.arbitrary()?,
                zone: None,
            },
        },
        action: match data.int_in_range(0..=4)? {
            0 => Action::SetCapacity(slots(data)?),
            1 => Action::Open,
            2 => Action::Close { reason },
            3 => Action::Pause { reason },
            _ => Action::Resume,
        },
    })
}

fn rules(data: &mut Unstructured<'_>) -> arbitrary::Result<Rules> {
    let count = data.int_in_range(0..=3)?;
    let class = |(n, data): (usize, &mut Unstructured<'_>)| -> arbitrary::Result<Class> {
        Ok(Class::new(
            CLASSES[n],
            data.int_in_range(0..=5)?,
            *data.choose(&[
                ClassPriority::First,
                ClassPriority::Normal,
                ClassPriority::Last,
            ])?,
        ))
    };
    let mut classes = Vec::new();
    for n in 0..count {
        classes.push(class((n, data))?);
    }
    Ok(Rules {
        classes,
        priority_after_s: data.int_in_range(0..=90)?,
        session: SessionRules {
            max_s: data.arbitrary::<Option<u16>>()?.map(u32::from),
            idle_s: data.arbitrary::<Option<u16>>()?.map(u32::from),
            when_waiting_s: data.arbitrary::<Option<u16>>()?.map(u32::from),
            warning_s: data.int_in_range(0..=60)?,
            min_s: data.int_in_range(0..=60)?,
        },
        reclaim: *data.choose(&[Reclaim::Wait, Reclaim::Shorten])?,
        reclaim_after_s: data.arbitrary::<Option<u8>>()?.map(u32::from),
        proof_of_work: data.arbitrary()?,
    })
}
