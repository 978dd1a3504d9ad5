//! Order of admission: within a region and class, no user is admitted while a user from an earlier arrival
//! second waits.
//!
//! Users of the class [`LAST`] are admitted only while no user of another class waits in their
//! region. Among themselves, users of this class have no strict order: the slot of one can go to a
//! later user of another class. Users on booked slots wait for no other class, and
//! [`class_bookings`] judges that the users of any booked class enter at once.
//!
//! The cluster promises this only for front-ends that are in touch with it. A front-end that is cut off can't
//! report its queue or hear who is next. A user who brings an older ticket to another front-end is unknown to
//! the cluster until that front-end reports.
//!
//! A user must therefore have waited for some time, the *slack*, before the check begins. Both front-ends must have been
//! in touch with the cluster all that time. From then on, no later user may enter first: the cluster knew of both users
//! when it decided, and both front-ends had heard the decision.
//!
//! The slack starts again when a front-end is back in touch, and a user waits there who arrived no
//! later.
//!
//! A user who joins the queue with an older ticket takes the slot meant for another user of the
//! same class. For the length of the slack, each such user explains one user who is passed.
//!
//! # Tolerances
//!
//! Say that Léa arrived in second 11 and Tom in second 12, in the same class. If Tom enters 0.05 s
//! before Léa, the checker accepts it: their front-ends know cluster time only roughly. If he
//! enters a second before her, the run fails. The allowed lead is the *tolerance*. It follows the
//! limits of the order that the book lists.
//!
//! The slack is 3 s by default. After it, the tolerance is 0.1 s (`SHARPNESS_NS`), plus the error
//! in the front-end's estimate of cluster time. The error is the delay of the quickest of its last
//! eight answers, and 2 % of drift since then.
//!
//! In these cases, the tolerance is the time until the front-end's next answer, 1.25 s
//! (`TOUCH_NS`):
//! - The leader is new. Cluster time stood still during the election, and some front-ends don't
//!   know that yet.
//! - A later arrival second had its turn before: the waiting user came with an old ticket, or lost
//!   their slot to one. The cluster keeps a slot for each such user, and the front-end admits them
//!   when it hears of it.
//! - A front-end of the region has lost touch since the admitted user arrived. The schedule moved
//!   on without it.
//! - The admitted user has an older ticket, or belongs to the class that goes last.
//!
//! # Being in touch
//!
//! A front-end is in touch while the cluster answers its reports about once a second. After an answer without
//! a next one, the front-end may be paused. In the history, an answer shows as a [`Use`] with a later end. A
//! front-end without any [`Use`] counts as in touch.

use std::collections::{BTreeMap, BTreeSet};

use crate::class_bookings;
use crate::history::{Record, Use, Waits};
use crate::judged::{Judged, Subject};
use crate::touch::{TOUCH_NS, answers, times_in_touch};
use crate::verdict::{Rule, Violation, violation};

/// The name of the class with `priority = "last"` in the rules of the recorded pools.
pub const LAST: &str = "last";

/// How exactly front-ends follow the admission schedule and record it.
const SHARPNESS_NS: u64 = 100_000_000;

/// A front-end estimates cluster time from the quickest of its last answers. This is how many it uses.
const ANSWERS: usize = 8;
/// Two clocks drift apart by at most one part in this many.
const DRIFT: u64 = 50;

/// Checks the order of admission. `slack_ns` is how long a user must have waited before another may not pass
/// them.
///
/// An admission counts as judged if it could have broken the order, and kept it: more users of the
/// class had waited for the whole slack than older tickets can explain.
pub fn check(history: &[Record], slack_ns: u64, judged: &mut Judged) -> Vec<Violation> {
    let mut found = Vec::new();
    for queue in check_queues(history, slack_ns) {
        judged.add(Subject::Admissions, queue.admitted);
        found.extend(queue.violation);
    }
    found
}

/// The result for one queue, up to its first violation.
#[derive(Default)]
struct QueueVerdict {
    admitted: u64,
    violation: Option<Violation>,
}

fn check_queues(history: &[Record], slack_ns: u64) -> Vec<QueueVerdict> {
    let mut served: BTreeMap<u64, (u64, bool)> = BTreeMap::new();
    let mut regions: BTreeMap<(&str, &str), Vec<&Waits>> = BTreeMap::new();
    let mut uses: BTreeMap<(&str, &str), Vec<&Use>> = BTreeMap::new();
    let mut leads: Vec<u64> = Vec::new();
    for record in history {
        match record {
            Record::Served(user) => {
                served.insert(user.user, (user.at_ns, user.seated));
            }
            Record::Waits(user) => {
                let region = (user.pool.as_str(), user.region.as_str());
                regions.entry(region).or_default().push(user);
            }
            Record::Use(using) => {
                let holder = (using.pool.as_str(), using.holder.as_str());
                uses.entry(holder).or_default().push(using);
            }
            Record::Leads(leader) => leads.push(leader.at_ns),
            _ => {}
        }
    }
    leads.sort_unstable();
    uses.values_mut()
        .for_each(|uses| uses.sort_by_key(|using| using.at_ns));
    let (on_booked_slots, late) = class_bookings::check(history, &served);
    let of_each = || uses.iter().map(|(&holder, uses)| (holder, &uses[..]));
    let all = Queues {
        served,
        on_booked_slots,
        touch: of_each()
            .map(|(h, uses)| (h, times_in_touch(uses, slack_ns)))
            .collect(),
        answers: of_each().map(|(h, uses)| (h, answers(uses))).collect(),
        leads,
        slack_ns,
    };
    let verdicts = regions.values().flat_map(|region| {
        let classes: BTreeSet<&str> = region.iter().map(|user| user.class.as_str()).collect();
        let first = classes.into_iter().filter(|class| *class != LAST);
        first.map(|class| all.check(class, region))
    });
    let late = late.into_iter().map(|it| QueueVerdict {
        admitted: 0,
        violation: Some(it),
    });
    verdicts.chain(late).collect()
}

enum Event<'a> {
    /// From now until the given time, no later user may pass this one.
    Waits(&'a Waits, u64),
    Leaves(&'a Waits),
    Admitted(&'a Waits),
}

struct Queues<'a> {
    served: BTreeMap<u64, (u64, bool)>,
    on_booked_slots: BTreeSet<u64>,
    touch: BTreeMap<(&'a str, &'a str), Vec<(u64, u64)>>,
    answers: BTreeMap<(&'a str, &'a str), Vec<(u64, u64)>>,
    /// When each leader was elected.
    leads: Vec<u64>,
    slack_ns: u64,
}

impl Queues<'_> {
    /// Returns the times in which the user's front-end was in touch.
    fn times_in_touch<'l>(&'l self, user: &'l Waits) -> &'l [(u64, u64)] {
        let holder = (user.pool.as_str(), user.holder.as_str());
        self.touch
            .get(&holder)
            .map_or(&[(0, u64::MAX)], Vec::as_slice)
    }

    /// Returns how far the user's front-end may lag behind cluster time.
    fn lag_ns(&self, user: &Waits, at_ns: u64) -> u64 {
        let holder = (user.pool.as_str(), user.holder.as_str());
        let answers = self.answers.get(&holder).map_or(&[][..], Vec::as_slice);
        let known = answers.partition_point(|(answered_ns, _)| *answered_ns <= at_ns);
        let last = answers[known.saturating_sub(ANSWERS)..known].iter();
        last.map(|(answered_ns, slow_ns)| slow_ns + (at_ns - answered_ns) / DRIFT)
            .min()
            .unwrap_or(0)
    }

    /// Returns when a user was admitted by a front-end that was in touch.
    fn admission<'u>(&self, user: &'u Waits) -> Option<(u64, Event<'u>)> {
        let &(at, admitted) = self.served.get(&user.user)?;
        (admitted && self.was_in_touch(user, at)).then_some((at, Event::Admitted(user)))
    }

    /// Whether the user's front-end was in touch at that time.
    fn was_in_touch(&self, user: &Waits, at_ns: u64) -> bool {
        let mut times = self.times_in_touch(user).iter();
        times.any(|&(from, to)| from <= at_ns && at_ns < to)
    }

    /// Returns the events of a queue and the admissions of those who go last, sorted by time.
    fn events<'u>(&self, users: &[&'u Waits], last: &[&'u Waits]) -> Vec<(u64, Event<'u>)> {
        let reconnections = self.reconnections(users);
        let admissions = users.iter().chain(last);
        let mut events: Vec<(u64, Event<'u>)> =
            admissions.filter_map(|user| self.admission(user)).collect();
        for &user in users {
            let served = self.served.get(&user.user).copied();
            let until = served.map_or(u64::MAX, |(at, _)| at);
            let first = reconnections.iter().copied();
            let after = first.filter(|&(at, second)| second <= user.second && at > user.at_ns);
            let mut begins: Vec<u64> = [user.at_ns]
                .into_iter()
                .chain(after.map(|(at, _)| at))
                .collect();
            begins.sort_unstable();
            for (at, &begin_ns) in begins.iter().enumerate() {
                let next_ns = begins.get(at + 1).copied().unwrap_or(u64::MAX);
                for &(from, to) in self.times_in_touch(user) {
                    let from = from.max(begin_ns.saturating_add(self.slack_ns));
                    let to = to.min(until).min(next_ns);
                    if from < to {
                        events.push((from, Event::Waits(user, to)));
                        events.push((to, Event::Leaves(user)));
                    }
                }
            }
        }
        events.sort_by_key(|(at, event)| {
            let last = !matches!(event, Event::Leaves(_));
            (*at, last)
        });
        events
    }

    /// Checks the queue of a class. `region` are the users of all classes.
    fn check(&self, class: &str, region: &[&Waits]) -> QueueVerdict {
        let of_class = |class| {
            region
                .iter()
                .copied()
                .filter(move |user| user.class == class)
        };
        let users: &[&Waits] = &of_class(class).collect::<Vec<_>>();
        let last = of_class(LAST).filter(|it| !self.on_booked_slots.contains(&it.user));
        let last: &[&Waits] = &last.collect::<Vec<_>>();
        let mut verdict = QueueVerdict::default();
        let admitted = users.iter().filter_map(|user| {
            let (at, admitted) = *self.served.get(&user.user)?;
            admitted.then_some((at, user.second))
        });
        let mut admitted: Vec<(u64, u32)> = admitted.collect();
        admitted.sort_unstable();
        let mut admitted = admitted.into_iter().peekable();
        let disconnections = self.disconnections(users);
        let older = users.iter().copied().filter(|user| has_older_ticket(user));
        let older: Vec<&Waits> = older.collect();
        // The latest arrival second that has had its turn.
        let mut reached = None;
        let mut waiting: BTreeMap<(u32, u64), (&Waits, u64)> = BTreeMap::new();
        for (at, event) in self.events(users, last) {
            match event {
                Event::Waits(user, to) => {
                    waiting.insert((user.second, user.user), (user, to));
                }
                Event::Leaves(user) => {
                    waiting.remove(&(user.second, user.user));
                }
                Event::Admitted(user) => {
                    while let Some((_, second)) =
                        admitted.next_if(|(before, _)| before + SHARPNESS_NS < at)
                    {
                        reached = reached.max(Some(second));
                    }
                    // The earlier users may have had their turn without their front-end hearing of it.
                    let came_ns = user.at_ns.saturating_sub(self.slack_ns);
                    let goes_last = user.class == LAST;
                    let before_s = if goes_last { u32::MAX } else { user.second };
                    let is_late = goes_last
                        || has_older_ticket(user)
                        || disconnections.range(came_ns..=at).next().is_some()
                        || self.has_new_leader(at);
                    let earlier = waiting.range(..(before_s, 0));
                    let mut passed = earlier.filter(|((second, _), (first, to))| {
                        let hears = is_late || reached > Some(*second);
                        let late_ns = if hears {
                            TOUCH_NS
                        } else {
                            SHARPNESS_NS + self.lag_ns(first, at)
                        };
                        *to > at + late_ns
                    });
                    // An older ticket can take a slot until its front-end's next answer.
                    let recent = at.saturating_sub(self.slack_ns)..=at + TOUCH_NS;
                    let explained = older.iter().filter(|it| recent.contains(&it.at_ns));
                    let explained = explained.filter(|it| it.second < before_s).count();
                    if let Some((_, (first, _))) = passed.nth(explained) {
                        verdict.violation = Some(overtaken(at, user, first));
                        return verdict;
                    }
                    verdict.admitted += u64::from(!goes_last && waiting.len() > explained);
                }
            }
        }
        verdict
    }

    /// Returns when front-ends of a queue were in touch again, with the earliest arrival second that waited
    /// there.
    fn reconnections(&self, users: &[&Waits]) -> Vec<(u64, u32)> {
        let mut here: BTreeMap<&str, Vec<&Waits>> = BTreeMap::new();
        for user in users {
            here.entry(&user.holder).or_default().push(user);
        }
        let reconnections = here.into_values().flat_map(|users| {
            let times = users
                .first()
                .map_or(&[][..], |user| self.times_in_touch(user));
            times.iter().filter_map(move |&(from, _)| {
                let at = from.saturating_sub(self.slack_ns);
                let waits = users.iter().filter(|user| {
                    let served = self.served.get(&user.user);
                    user.at_ns <= at && served.is_none_or(|&(served, _)| served > at)
                });
                Some((at, waits.map(|user| user.second).min()?))
            })
        });
        reconnections.collect()
    }

    /// Returns when front-ends of a queue lost touch.
    fn disconnections(&self, users: &[&Waits]) -> BTreeSet<u64> {
        let holders: BTreeSet<(&str, &str)> = users
            .iter()
            .map(|user| (user.pool.as_str(), user.holder.as_str()))
            .collect();
        let touch = holders.iter().filter_map(|holder| self.touch.get(holder));
        touch.flatten().map(|(_, until)| *until).collect()
    }

    /// Whether some front-ends may not know the current leader yet.
    fn has_new_leader(&self, at_ns: u64) -> bool {
        let after = self.leads.partition_point(|leads| *leads <= at_ns);
        let last = after.checked_sub(1).map(|last| self.leads[last]);
        last.is_some_and(|last| last + TOUCH_NS > at_ns)
    }
}

/// Whether the user joined the queue after their arrival second: they came from another front-end
/// or class, or missed a turn.
fn has_older_ticket(user: &Waits) -> bool {
    user.joined_s.is_some_and(|joined_s| user.second < joined_s)
}

fn overtaken(at_ns: u64, user: &Waits, first: &Waits) -> Violation {
    let what = format!(
        "user {} of arrival second {} was admitted by {:?} before user {} of second {}, \
         who waits at {:?} (pool {:?}, region {:?}, class {:?})",
        user.user,
        user.second,
        user.holder,
        first.user,
        first.second,
        first.holder,
        user.pool,
        user.region,
        user.class
    );
    violation(Rule::Order, at_ns, what)
}
