//! Draws the users of a scenario. They are the same for every policy.

use std::ops::Range;

use crate::random::{Draw, exponential, normal, open_unit, rng};
use crate::scenario::{Class, Scenario, Shape};

/// Replay time in milliseconds, counted from the start of the first region's morning.
pub type Ms = u32;

/// A region's users and the start of its morning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionUsers {
    /// When the region's morning begins.
    pub begins: Ms,
    /// Ids of its users, in order of arrival.
    pub users: Range<u32>,
}

/// All users. One array per field keeps them at 6 bytes each.
#[derive(Debug)]
pub struct Users {
    /// When each user arrives.
    pub arrival: Vec<Ms>,
    /// Each user's region, as an index into the scenario's regions.
    pub region: Vec<u8>,
    /// Each user's class, as an index into [`Scenario::classes`].
    pub class: Vec<u8>,
    /// Start and users of each region.
    pub by_region: Vec<RegionUsers>,
    /// When the replay ends.
    pub ends: Ms,
    /// The script, if the users are not drawn at random.
    pub script: Option<Vec<ScriptedUser>>,
}

/// A user of a scripted morning. They wait for as long as it takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScriptedUser {
    /// When they arrive, in milliseconds of the replay.
    pub arrival_ms: u32,
    /// Their class, as an index into the scenario's classes.
    pub class: u8,
    /// The front-end that they arrive at, counted from 0 in their region.
    pub front_end: u16,
    /// Length of their session, in milliseconds.
    pub session_ms: u32,
}

/// Packs a user's arrival time and class into one integer that sorts by time. A time of day takes 27 bits, a
/// class 4.
fn packed(ms: u32, class: usize) -> u32 {
    ms << CLASS_BITS | class as u32
}
const CLASS_BITS: u32 = 4;

impl Users {
    /// Draws all users of a scenario.
    pub fn draw(scenario: &Scenario, seed: u64) -> Self {
        let offsets: Vec<i64> = scenario
            .region
            .iter()
            .map(|r| utc_offset(scenario, r))
            .collect();
        let own = i64::from(scenario.utc_offset.seconds);
        let eastmost = offsets.iter().copied().fold(own, i64::max);
        let counts = scenario.by_population(scenario.users);
        let times = scenario.bots.as_ref().map_or(0, |s| u64::from(s.times));
        let all = (scenario.users * (1 + times)) as usize;
        let mut users = Self {
            arrival: Vec::with_capacity(all),
            region: Vec::with_capacity(all),
            class: Vec::with_capacity(all),
            by_region: Vec::with_capacity(counts.len()),
            ends: 0,
            script: None,
        };
        let length = (scenario.to.seconds - scenario.from.seconds) * 1_000;
        let classes = scenario.classes();
        let mut drawn = 0;
        for (region, count) in counts.into_iter().enumerate() {
            let begins = (eastmost - offsets[region]) as u32 * 1_000;
            let mut stagger = rng(seed, Draw::Stagger, region as u64);
            let shift = scenario.arrivals.stagger_s * (2.0 * stagger.f64() - 1.0);
            let mut come: Vec<u32> = (drawn..drawn + count)
                .map(|i| {
                    let (at_s, class) =
                        arrival(scenario, &classes, shift, &mut rng(seed, Draw::Arrival, i));
                    // A user who would arrive outside the replayed period arrives at its edge.
                    let ms = (at_s * 1_000.0).clamp(0.0, f64::from(length - 1)) as u32;
                    packed(ms, class)
                })
                .collect();
            drawn += count;
            come.extend((drawn..drawn + count * times).map(|i| {
                let at_s = bot_arrival(scenario, offsets[region], &mut rng(seed, Draw::Arrival, i));
                let ms = (at_s * 1_000.0).clamp(0.0, f64::from(length - 1)) as u32;
                packed(ms, classes.len() - 1)
            }));
            drawn += count * times;
            come.sort_unstable();
            let first = users.arrival.len() as u32;
            users
                .arrival
                .extend(come.iter().map(|p| begins + (p >> CLASS_BITS)));
            users
                .class
                .extend(come.iter().map(|p| (p & ((1 << CLASS_BITS) - 1)) as u8));
            users.region.resize(users.arrival.len(), region as u8);
            users.ends = users.ends.max(begins + length);
            users.by_region.push(RegionUsers {
                begins,
                users: first..users.arrival.len() as u32,
            });
        }
        users
    }

    /// Returns the users of a script, all in the scenario's first region.
    pub fn scripted(scenario: &Scenario, mut script: Vec<ScriptedUser>) -> Self {
        script.sort_by_key(|user| user.arrival_ms);
        let users = script.len() as u32;
        let region_users = |at: usize| RegionUsers {
            begins: 0,
            users: if at == 0 { 0..users } else { users..users },
        };
        Self {
            arrival: script.iter().map(|user| user.arrival_ms).collect(),
            region: vec![0; script.len()],
            class: script.iter().map(|user| user.class).collect(),
            by_region: (0..scenario.region.len()).map(region_users).collect(),
            ends: (scenario.to.seconds - scenario.from.seconds) * 1_000,
            script: Some(script),
        }
    }

    /// The script's entry for a user.
    pub fn scripted_user(&self, user: u32) -> Option<&ScriptedUser> {
        self.script.as_ref()?.get(user as usize)
    }

    /// Number of users, bots included.
    pub fn len(&self) -> usize {
        self.arrival.len()
    }
}

/// UTC offset of a region's clock, in seconds.
fn utc_offset(scenario: &Scenario, region: &crate::scenario::Region) -> i64 {
    region
        .utc_offset
        .unwrap_or(scenario.utc_offset)
        .seconds
        .into()
}

/// Replay time at which the scenario's clock is this many seconds past midnight.
pub fn ms_of(scenario: &Scenario, seconds: u32) -> Ms {
    let own = i64::from(scenario.utc_offset.seconds);
    let offsets = scenario
        .region
        .iter()
        .map(|region| utc_offset(scenario, region));
    let ahead = offsets.fold(own, i64::max) - own;
    (i64::from(seconds) + ahead - i64::from(scenario.from.seconds)).max(0) as Ms * 1_000
}

/// Draws a user's arrival, in seconds since their region's morning began, and their class.
fn arrival(
    scenario: &Scenario,
    classes: &[Class],
    shift: f64,
    rng: &mut fastrand::Rng,
) -> (f64, usize) {
    let mut drawn = rng.f64();
    let class = classes
        .iter()
        .position(|class| {
            drawn -= class.share;
            drawn < 0.0
        })
        .unwrap_or(0);
    if let Some(lessons) = scenario
        .lessons
        .as_ref()
        .filter(|_| class + 1 == classes.len())
    {
        return (lessons.arrival_s(scenario, rng), class);
    }
    let arrivals = &scenario.arrivals;
    if rng.f64() < arrivals.strays {
        let length = scenario.to.seconds - scenario.from.seconds;
        return (rng.f64() * f64::from(length), class);
    }
    let around = match arrivals.shape {
        Shape::Logistic => {
            let part = open_unit(rng);
            (part / (1.0 - part)).ln()
        }
        Shape::Normal => normal(rng),
        Shape::Uniform => 2.0 * rng.f64() - 1.0,
    };
    let middle = f64::from(arrivals.opens.seconds - scenario.from.seconds);
    let at = middle + shift + around * arrivals.spread_s - classes[class].early_s;
    (at, class)
}

fn bot_arrival(scenario: &Scenario, utc_offset: i64, rng: &mut fastrand::Rng) -> f64 {
    let Some(bots) = &scenario.bots else {
        return 0.0;
    };
    let ahead = (utc_offset - i64::from(scenario.utc_offset.seconds)) as f64;
    let width = f64::from(bots.to.seconds - bots.from.seconds);
    let from = f64::from(bots.from.seconds) - f64::from(scenario.from.seconds);
    from + ahead + rng.f64() * width
}

/// Length of a user's session.
pub fn session_ms(scenario: &Scenario, seed: u64, user: u32, is_bot: bool) -> Ms {
    let sessions = &scenario.sessions;
    let seconds = match &scenario.bots {
        Some(bots) if is_bot => bots.session_s,
        _ => exponential(&mut rng(seed, Draw::Session, user.into()), sessions.mean_s)
            .clamp(sessions.shortest_s, sessions.longest_s),
    };
    (seconds * 1_000.0).max(1.0) as Ms
}

/// How long a user waits before giving up, and whether their page then tells the front-end.
pub fn patience(scenario: &Scenario, seed: u64, user: u32) -> (Ms, bool) {
    let patience = &scenario.patience;
    let mut rng = rng(seed, Draw::Patience, user.into());
    let more = (patience.mean_s - patience.shortest_s).max(0.001);
    let seconds = patience.shortest_s + exponential(&mut rng, more);
    let says_so = rng.f64() < patience.says_so;
    ((seconds * 1_000.0).clamp(1.0, 86_400_000.0) as Ms, says_so)
}

/// Draws the time until a user who was turned away tries again.
pub fn retry_ms(scenario: &Scenario, rng: &mut fastrand::Rng) -> Ms {
    let retry = &scenario.retry;
    let more = (retry.mean_s - retry.shortest_s).max(0.001);
    ((retry.shortest_s + exponential(rng, more)) * 1_000.0).min(86_400_000.0) as Ms
}
