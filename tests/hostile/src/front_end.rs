//! A front-end that gets arbitrary answers at arbitrary times, and whose users do anything.

use std::collections::BTreeMap;
use std::time::Duration;

use ::front_end::gates::Gate;
use ::front_end::lease::{Admitter, Answer, Keeper, Refused, Request, Settings, Tag};
use ::front_end::seats::SeatCounter;
use api::v1;
use arbitrary::Unstructured;
use bytes::Bytes;
use client::MAX_SEATS;
use client::fuzzing::{Known, KnownRules, granted, refused, response};
use client::queue::{self, Arrival, ForeignToken, Queue};
use quota::Grant;
use tonic::{Code, Status};

use crate::said;

/// Most steps in a run.
const STEPS: usize = 400;

pub fn front_end(data: &[u8]) {
    let mut data = Unstructured::new(data);
    let waits = data.arbitrary().unwrap_or(false);
    let mut run = Run::new(waits);
    for _ in 0..STEPS {
        if data.is_empty() || run.step(&mut data).is_err() {
            break;
        }
    }
}

struct Run {
    now: Duration,
    keeper: Keeper,
    seats: SeatCounter,
    gate: Option<Gate>,
    rules: KnownRules,
    /// All requests so far, and when each was first sent.
    out: Vec<(Tag, Request)>,
    sent: BTreeMap<Tag, Duration>,
    /// Most slots ever granted, and the latest time until which a grant can last.
    granted: (u64, Duration),
    users: Vec<u64>,
}

impl Run {
    fn new(waits: bool) -> Self {
        let settings = Settings {
            spare: 4,
            renew_every: None,
        };
        Self {
            now: Duration::from_secs(1),
            keeper: Keeper::new(settings, 1),
            seats: SeatCounter::default(),
            gate: waits.then(|| Gate::new(Queue::new(queue::Settings::default(), 1))),
            rules: KnownRules::default(),
            out: Vec::new(),
            sent: BTreeMap::new(),
            granted: (0, Duration::ZERO),
            users: Vec::new(),
        }
    }

    fn with<T>(&mut self, f: impl FnOnce(&mut Keeper, Duration, Admitter<'_>) -> T) -> T {
        let front = match &mut self.gate {
            Some(gate) => Admitter::Queue(gate),
            None => Admitter::Seats(&self.seats),
        };
        f(&mut self.keeper, self.now, front)
    }

    fn step(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<()> {
        match data.int_in_range(0..=7)? {
            0 => self.now += Duration::from_millis(data.arbitrary::<u16>()?.into()),
            1 => self.now += Duration::from_millis(data.arbitrary::<u32>()?.into()),
            2..=3 => {
                if let Some((tag, request)) =
                    self.with(|keeper, now, front| keeper.poll(now, front))
                {
                    self.sent.entry(tag).or_insert(self.now);
                    if let Request::Renew {
                        queue: Some(queue), ..
                    } = &request
                    {
                        let known = Known {
                            rules: self.rules.clone(),
                            ..Known::default()
                        };
                        client::fuzzing::request(queue, &known);
                    }
                    self.out.push((tag, request));
                }
            }
            4..=5 => self.answer(data)?,
            6 => self.user(data)?,
            _ => {
                if data.int_in_range(0..=15)? == 0 {
                    self.with(|keeper, _, front| keeper.close(front));
                }
            }
        }
        let status = self.with(|keeper, now, front| keeper.status(now, front));
        assert!(status.slots <= MAX_SEATS, "{status:?}");
        assert!(status.overdue <= status.in_use, "{status:?}");
        if let Some(Gate { queue, .. }) = &mut self.gate {
            queue.events().for_each(drop);
        }
        Ok(())
    }

    /// Answers one of the last requests, perhaps for the second time.
    fn answer(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<()> {
        let Some(last) = self.out.len().checked_sub(1) else {
            return Ok(());
        };
        let at = last - data.int_in_range(0..=last.min(3))?;
        let (tag, asked) = self.out[at].clone();
        match data.int_in_range(0..=7)? {
            0 => {
                let details = Bytes::copy_from_slice(data.arbitrary()?);
                let status = Status::with_details(Code::FailedPrecondition, "no", details);
                client::retry_after(&status);
                client::leader_address(&status);
                let refused = refused(&status);
                self.with(|keeper, now, front| keeper.refused(now, tag, refused, front));
            }
            1 => {
                let current = data.arbitrary()?;
                let refused = *data.choose(&[
                    Refused::Ended,
                    Refused::Closing,
                    Refused::Unknown,
                    Refused::Invalid,
                    Refused::StaleSeq,
                    Refused::Other,
                    Refused::StaleEpoch { current },
                ])?;
                self.with(|keeper, now, front| keeper.refused(now, tag, refused, front));
            }
            2 => {
                let pause = Duration::from_millis(data.arbitrary::<u16>()?.into());
                self.keeper.failed(self.now, tag, pause);
            }
            _ => {
                let answer = match asked {
                    Request::Take { .. } | Request::Renew { queue: None, .. } => {
                        Answer::Grant(self.grant(tag, grant(data)?))
                    }
                    Request::Return { .. } => Answer::Returned,
                    Request::Renew { queue: Some(_), .. } => {
                        let grant = self.grant(tag, grant(data)?);
                        let (grant, rules) = response(grant, queue_grant(data)?, &self.rules);
                        if let (Some(rules), Some(Gate { queue, .. })) = (rules, &mut self.gate) {
                            queue.set_classes(rules.classes.iter().map(|(_, first)| *first));
                            self.rules = rules;
                        }
                        Answer::QueueGrant(Box::new(grant))
                    }
                };
                self.with(|keeper, now, front| keeper.answered(now, tag, answer, front));
            }
        }
        Ok(())
    }

    /// Reads a grant as the client does, and records what it allows.
    fn grant(&mut self, tag: Tag, grant: Option<v1::Grant>) -> Grant {
        let grant = match granted(grant) {
            Ok(grant) => grant,
            Err(status) => {
                said(status.message());
                Grant::default()
            }
        };
        let ttl = Duration::from_millis(grant.ttl_ms);
        let until = self.sent[&tag].saturating_add(ttl);
        self.granted = (self.granted.0.max(grant.slots), self.granted.1.max(until));
        grant
    }

    fn user(&mut self, data: &mut Unstructured<'_>) -> arbitrary::Result<()> {
        let now = self.now;
        let Some(Gate { queue, .. }) = &mut self.gate else {
            if data.arbitrary()? {
                if self.seats.admit(|| now) {
                    let in_use = self.seats.usage().in_use;
                    let (slots, until) = self.granted;
                    assert!(in_use <= slots && now < until, "{in_use} in use at {now:?}");
                }
            } else if self.seats.usage().in_use > 0 {
                self.seats.release();
            }
            return Ok(());
        };
        let known = data.choose(&self.users).copied();
        let id = known.unwrap_or(data.arbitrary()?);
        match data.int_in_range(0..=4)? {
            0..=1 => match queue.arrive(now, data.int_in_range(0..=17)?) {
                Arrival::Seated(user) | Arrival::Waiting(user, _) => self.users.push(user.id),
                Arrival::Refused(why) => said(&why.to_string()),
            },
            2 => drop(queue.poll(now, id)),
            3 => drop(queue.leave(now, id)),
            _ => {
                let token = ForeignToken {
                    id,
                    issuer: data.arbitrary()?,
                    class: data.arbitrary()?,
                    second: data.arbitrary()?,
                    start_s: data.arbitrary()?,
                };
                queue.claim(now, token);
            }
        }
        Ok(())
    }
}

/// Returns a number that is often an edge case.
fn number(data: &mut Unstructured<'_>) -> arbitrary::Result<u64> {
    Ok(match data.int_in_range(0..=7)? {
        0 => 0,
        1 => u64::MAX,
        2 => data.arbitrary()?,
        3 => data.arbitrary::<u32>()?.into(),
        _ => data.arbitrary::<u8>()?.into(),
    })
}

fn grant(data: &mut Unstructured<'_>) -> arbitrary::Result<Option<v1::Grant>> {
    if data.int_in_range(0..=15)? == 0 {
        return Ok(None);
    }
    Ok(Some(v1::Grant {
        lease_id: number(data)?,
        slots: number(data)?,
        target: number(data)?,
        ttl_ms: match data.arbitrary()? {
            true => 10_000,
            false => number(data)?,
        },
        drift_ppm: data.arbitrary()?,
    }))
}

fn some<T>(
    data: &mut Unstructured<'_>,
    make: impl Fn(&mut Unstructured<'_>) -> arbitrary::Result<T>,
) -> arbitrary::Result<Vec<T>> {
    let count = data.int_in_range(0..=4)?;
    (0..count).map(|_| make(data)).collect()
}

fn second(data: &mut Unstructured<'_>) -> arbitrary::Result<u32> {
    Ok(number(data)? as u32)
}

fn class(data: &mut Unstructured<'_>) -> arbitrary::Result<String> {
    Ok(data
        .choose(&["", "everyone", "teachers", "other"])?
        .to_string())
}

fn step(data: &mut Unstructured<'_>) -> arbitrary::Result<v1::ScheduleStep> {
    Ok(v1::ScheduleStep {
        at_ms: number(data)?,
        before_s: second(data)?,
    })
}

fn queue_grant(data: &mut Unstructured<'_>) -> arbitrary::Result<v1::QueueGrant> {
    let session = |data: &mut Unstructured<'_>| {
        Ok(v1::SessionRules {
            max_s: data.arbitrary()?,
            idle_s: data.arbitrary()?,
            when_waiting_s: data.arbitrary()?,
            warning_s: second(data)?,
            min_s: second(data)?,
        })
    };
    let one_class = |data: &mut Unstructured<'_>| {
        Ok(v1::Class {
            name: class(data)?,
            weight: data.arbitrary()?,
            priority: data.arbitrary()?,
        })
    };
    let rules = match data.arbitrary()? {
        true => Some(v1::Rules {
            classes: match data.int_in_range(0..=15)? {
                0 => vec![v1::Class::default(); 300],
                _ => some(data, one_class)?,
            },
            priority_after_s: None,
            session: Some(session(data)?),
            reclaim: data.arbitrary()?,
            reclaim_after_s: None,
            proof_of_work: data.arbitrary()?,
        }),
        false => None,
    };
    Ok(v1::QueueGrant {
        walk_in: some(data, step)?,
        mode: data.int_in_range(0..=7)?,
        reason: String::new(),
        class_modes: some(data, |data| {
            Ok(v1::ClassMode {
                class: class(data)?,
                mode: data.int_in_range(0..=7)?,
                reason: String::new(),
                closed_s: data.arbitrary()?,
            })
        })?,
        admissions: some(data, |data| {
            Ok(v1::Admission {
                class: class(data)?,
                users: number(data)?,
                step: match data.int_in_range(0..=15)? {
                    0 => None,
                    _ => Some(step(data)?),
                },
            })
        })?,
        shorten: number(data)?,
        others_wait: data.arbitrary()?,
        reserve: number(data)?,
        cluster_time_ms: match data.arbitrary()? {
            true => 1_000_000,
            false => number(data)?,
        },
        closed_s: data.arbitrary()?,
        rules_revision: number(data)?,
        rules,
        forecast: match data.arbitrary()? {
            true => Some(forecast(data)?),
            false => None,
        },
        passes: some(data, |data| {
            Ok(v1::PassStatus {
                pass: match data.arbitrary()? {
                    true => Some(v1::Pass {
                        code_hash: data.int_in_range(0..=3)?,
                        max_users: data.arbitrary()?,
                        ..v1::Pass::default()
                    }),
                    false => None,
                },
                users: number(data)?,
            })
        })?,
        claims: some(data, |data| {
            Ok(v1::ClaimStatus {
                id: number(data)?,
                state: data.int_in_range(0..=5)?,
            })
        })?,
        claimed: some(data, number)?,
        slow_ms: data.arbitrary()?,
    })
}

fn forecast(data: &mut Unstructured<'_>) -> arbitrary::Result<v1::Forecast> {
    let second = |data: &mut Unstructured<'_>| {
        Ok(match data.arbitrary()? {
            true => 1_000 + data.int_in_range(0..=100)?,
            false => data.arbitrary()?,
        })
    };
    Ok(v1::Forecast {
        made_s: second(data)?,
        classes: some(data, |data| {
            Ok(v1::ClassForecast {
                class: class(data)?,
                entries: some(data, |data| {
                    Ok(v1::ExpectedEntry {
                        arrived_s: second(data)?,
                        enters_p50_s: second(data)?,
                        enters_p90_s: second(data)?,
                    })
                })?,
            })
        })?,
    })
}
