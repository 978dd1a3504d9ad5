//! The coordinator: the real state machine behind a network that delays and loses messages.

use std::time::Duration;

use calendar::bookings;
use front_end::fake_network::{Host, Links};
use quota::{
    Action, BookedClass, Booking, CalendarEntry, Change, Class, Command, Edit, EditBudget,
    EditRegion, Forecast, Layer, LogEntry, Mode, Outcome, PastDays, Place, Proposal, RegionSetting,
    Reply, Rules, Set, SetPool, SetRegion, Setting, State, Value, When,
};

use crate::clock::TimeOfDay;
use crate::random::{Draw, exponential, rng};
use crate::scenario::{Fault, FrontEnds, Lending, Scenario};
use crate::users::{self, Ms, Users};

pub const POOL: &str = "ent";
/// Cluster time when the replay begins. Whole seconds keep the seconds of both clocks aligned.
const EPOCH_MS: u64 = 1_000_000;
/// Age at which a forecast is replaced by a new one, in seconds.
const FORECAST_S: u32 = 5;
/// Overhead of a message in bytes: HTTP/2 and gRPC frames, TLS, TCP and IP.
const ENVELOPE_BYTES: u64 = 120;

/// The coordinator, and the network in front of it.
#[derive(Debug)]
pub struct Coordinator {
    pub state: State,
    network: FrontEnds,
    random: fastrand::Rng,
    configured: u64,
    /// Calendar entries, with their times.
    planned: Vec<(Ms, CalendarEntry)>,
    /// Changes of the regions' booked slots that are to come, by their times on the wall clock.
    bookings: Vec<(i64, String, RegionSetting)>,
    /// The newest forecast of the waits.
    pub forecast: Forecast,
    /// The pool's earlier days, and the time at which this one's replay begins, since 1970.
    pub past: (PastDays, u64),
    /// When there is a leader again.
    pub lost_until: Ms,
    /// Messages in both directions.
    pub messages: u64,
    /// Size of these messages in bytes.
    pub bytes: u64,
}

impl Coordinator {
    /// Returns a coordinator with the scenario's pool, regions and rules.
    pub fn new(scenario: &Scenario, seed: u64) -> Self {
        let mut coordinator = Self {
            state: State::default(),
            network: scenario.front_ends.clone(),
            random: rng(seed, Draw::Network, 0),
            configured: 0,
            planned: planned_entries(scenario),
            bookings: Vec::new(),
            forecast: Forecast::default(),
            past: Default::default(),
            lost_until: 0,
            messages: 0,
            bytes: 0,
        };
        coordinator.configure(0, changes(scenario));
        for host in hosts(scenario) {
            coordinator.edit(0, vec![host.into()]);
        }
        coordinator
    }

    /// Converts a replay time to cluster time in milliseconds.
    pub fn cluster_ms(now: Ms) -> u64 {
        EPOCH_MS + u64::from(now)
    }

    /// Converts a replay time to a second of cluster time.
    pub fn cluster_s(at: Ms) -> u32 {
        (Self::cluster_ms(at) / 1_000) as u32
    }

    /// Converts a second of cluster time to a second of the replay.
    pub fn second_of(cluster_s: u32) -> u32 {
        cluster_s.saturating_sub((EPOCH_MS / 1_000) as u32)
    }

    /// Most slots that each region may use because its portal was slow, by name.
    pub fn portal_limits(&self) -> impl Iterator<Item = (String, Option<u64>)> {
        let regions = self.state.regions(POOL).into_iter();
        regions.map(|region| (region.name, region.portal.limit))
    }

    /// Slots that the state machine counts as held.
    pub fn held(&self) -> u64 {
        self.state.pool(POOL).map_or(0, |pool| pool.held)
    }

    pub fn apply(&mut self, now: Ms, proposal: impl Into<Proposal>) -> Option<Outcome> {
        let entry = LogEntry::new(Self::cluster_ms(now), vec![proposal.into()]);
        self.state.apply_entry(&entry).pop()
    }

    /// Adds the newest forecast to the answer for a front-end that knows an older one.
    fn add_forecast(&mut self, now: Ms, region: &str, known_s: u32, outcome: &mut Outcome) {
        if Self::cluster_s(now) >= self.forecast.made_s() + FORECAST_S {
            self.forecast = self.new_forecast(now);
        }
        if let Ok(Reply::QueueGrant(granted)) = outcome {
            let forecast = self.forecast.region(region);
            granted.forecast = forecast
                .filter(|forecast| forecast.made_s > known_s)
                .cloned();
        }
    }

    fn new_forecast(&mut self, now: Ms) -> Forecast {
        let unix_s = self.past.1 + u64::from(now / 1_000);
        self.past.0.record(&self.state, POOL, unix_s);
        let Some(mut outlook) = self.state.outlook(POOL) else {
            return Forecast::default();
        };
        for (at, entry) in self.planned.iter().filter(|(at, _)| *at > now) {
            outlook.plan_entry((at - now) / 1_000, entry);
        }
        for (at_s, region, booked) in &self.bookings {
            let in_s = u32::try_from(at_s - wall_s(now)).unwrap_or(0);
            outlook.plan_booked(in_s, region, booked.clone());
        }
        outlook.recall(&self.past.0, unix_s);
        outlook.forecast()
    }

    /// Sets the lending limits and the bookings.
    pub fn set_lending(&mut self, scenario: &Scenario, users: &Users, lending: &Lending) {
        let timetable = self.state.timetable(POOL).unwrap_or_default();
        for (region, users) in scenario.region.iter().zip(&users.by_region) {
            let known = timetable.regions.iter().find(|it| it.name == region.name);
            let of_nominal = |share: f64| (known.map_or(0, |it| it.nominal) as f64 * share) as u64;
            let limit = lending.limit.map(of_nominal);
            self.set(0, &region.name, RegionSetting::LendingLimit(limit));
            let booking = |name: String, times: &[TimeOfDay], slots| {
                let [from, to] = times else { return None };
                let ahead_s = i64::from(from.seconds) - i64::from(scenario.from.seconds);
                let unix_s = wall_s(users.begins) + ahead_s;
                Some(Booking::new(
                    name,
                    When::At { unix_s },
                    to.seconds - from.seconds,
                    slots,
                ))
            };
            let of_classes = lending.class.iter().enumerate().filter_map(|(at, it)| {
                let slots = Some(of_nominal(it.share)).filter(|&it| it > 0)?;
                let mut booking = booking(at.to_string(), &it.booked, Some(slots))?;
                booking.class = Some(BookedClass::new(&it.name, it.on_top));
                Some(booking)
            });
            for it in of_classes.chain(booking("all".into(), &lending.booked, None)) {
                self.set(0, &region.name, RegionSetting::Booking(it));
            }
        }
        self.follow_bookings(0);
    }

    /// Begins and ends the bookings that are due, as a leader does.
    pub fn run_bookings(&mut self, now: Ms) {
        let is_due = self.bookings.first().is_some_and(|it| it.0 <= wall_s(now));
        if is_due && self.lost_until <= now {
            self.follow_bookings(now);
        }
    }

    fn follow_bookings(&mut self, now: Ms) {
        let timetable = self.state.timetable(POOL).unwrap_or_default();
        for edit in bookings::due(&timetable, wall_s(now)) {
            self.edit(now, vec![Edit::Region(edit)]);
        }
        let next = bookings::next_settings(&timetable, wall_s(now)).into_iter();
        self.bookings = next
            .map(|(at_s, region, it)| (at_s, region.into(), it))
            .collect();
    }

    fn set(&mut self, now: Ms, region: &str, setting: RegionSetting) {
        self.edit(
            now,
            vec![Edit::Region(EditRegion::new(POOL, region, setting))],
        );
    }

    fn configure(&mut self, now: Ms, changes: Vec<Change>) {
        self.edit(now, changes.into_iter().map(Edit::Change).collect());
    }

    /// Edits the budget. That always succeeds, because the scenario has been checked.
    fn edit(&mut self, now: Ms, edits: Vec<Edit>) {
        self.configured += 1;
        let request = EditBudget::new(format!("replay-{}", self.configured), edits);
        let outcome = self.apply(now, Command::from(request));
        debug_assert!(matches!(outcome, Some(Ok(_))), "{outcome:?}");
    }

    /// Changes the pool's capacity.
    pub fn set_capacity(&mut self, now: Ms, capacity: u64) {
        let pool = POOL.to_owned();
        self.configure(now, vec![Change::SetCapacity { pool, capacity }]);
    }

    /// Closes or opens a class in a region, or in the whole pool.
    pub fn close_class(&mut self, now: Ms, class: &str, region: Option<&str>, is_closed: bool) {
        let (mode, reason) = match is_closed {
            true => (Mode::Closed, "closed"),
            false => (Mode::Open, ""),
        };
        let change = Change::SetMode {
            pool: POOL.to_owned(),
            region: region.map(Into::into),
            class: Some(class.to_owned()),
            mode,
            reason: reason.to_owned(),
        };
        self.configure(now, vec![change]);
    }

    /// Sends a message of this many bytes. Returns its delay, or `None` if it is lost.
    fn send(&mut self, bytes: usize) -> Option<Duration> {
        let network = &self.network;
        self.messages += 1;
        self.bytes += bytes as u64 + ENVELOPE_BYTES;
        let lost = self.random.f64() < network.loss;
        let delay = network.delay_ms + exponential(&mut self.random, network.jitter_ms);
        (!lost).then(|| time_of((delay.round() as Ms).max(1)))
    }
}

impl Links for Coordinator {
    fn state(&self) -> &State {
        &self.state
    }

    fn request_delay(&mut self, proposal: &Proposal) -> Option<Duration> {
        self.send(proposal.encoded_len())
    }

    fn carry_out(&mut self, now: Duration, host: &Host, proposal: &Proposal) -> Option<Outcome> {
        let now = Some(ms_of(now)).filter(|&now| now >= self.lost_until)?;
        let mut outcome = self.apply(now, proposal.clone())?;
        let known_s = host.gate.queue.forecast_s();
        self.add_forecast(now, &host.names.region, known_s, &mut outcome);
        Some(outcome)
    }

    fn answer_delay(&mut self, outcome: &Outcome) -> Option<Duration> {
        self.send(answer_bytes(outcome))
    }

    /// The gates of a region share a network without delay.
    fn peer_delay(&mut self) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}

/// Converts a replay time to the wall clock of the bookings, in seconds. Any date will do.
pub fn wall_s(now: Ms) -> i64 {
    1_800_000_000 + i64::from(now / 1_000)
}

/// Converts a replay time to the front-ends' clock.
pub fn time_of(now: Ms) -> Duration {
    Duration::from_millis(now.into())
}

/// Converts a time of the front-ends' clock to the replay's, rounded up.
pub fn ms_of(time: Duration) -> Ms {
    Ms::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(Ms::MAX)
}

/// The calendar that the forecast knows: planned capacities, and the hours of classes.
fn planned_entries(scenario: &Scenario) -> Vec<(Ms, CalendarEntry)> {
    let mut planned = Vec::new();
    let mut plan = |at: &TimeOfDay, region: Option<&String>, class: Option<&String>, action| {
        let entry = CalendarEntry {
            name: String::new(),
            region: region.cloned(),
            class: class.cloned(),
            when: When::At { unix_s: 0 },
            action,
        };
        planned.push((users::ms_of(scenario, at.seconds), entry));
    };
    for fault in &scenario.fault {
        match fault {
            Fault::Capacity {
                at,
                capacity,
                planned: true,
            } => plan(at, None, None, Action::SetCapacity(*capacity)),
            Fault::ClassClosed {
                class,
                region,
                from,
                to,
            } => {
                let reason = String::new();
                plan(from, region.as_ref(), Some(class), Action::Close { reason });
                plan(to, region.as_ref(), Some(class), Action::Open);
            }
            _ => {}
        }
    }
    planned.sort_by_key(|(at, _)| *at);
    planned
}

fn changes(scenario: &Scenario) -> Vec<Change> {
    let pool = || POOL.to_owned();
    let bots_s = scenario.bots.as_ref().map_or(0.0, |bots| bots.session_s);
    let longest_s = scenario.sessions.longest_s.max(bots_s).ceil() as u32;
    let mut changes = vec![
        Change::SetPool(SetPool {
            name: pool(),
            capacity: scenario.capacity,
            ttl_ms: Some(scenario.front_ends.ttl_ms),
            drift_ppm: None,
        }),
        Change::SetRules {
            pool: pool(),
            rules: Rules {
                classes: scenario
                    .classes()
                    .into_iter()
                    .filter(|class| quota::twin_of(&class.name).is_none())
                    .map(|class| Class::new(class.name, class.weight, class.priority))
                    .collect(),
                priority_after_s: scenario.rules.priority_after_s,
                reclaim_after_s: scenario.rules.reclaim_after_s.or(Some(longest_s)),
                // The leader counts on this limit when it sets slots aside. Sessions end before it.
                session: quota::SessionRules {
                    max_s: scenario.lessons.as_ref().map(|_| longest_s + 5),
                    ..Default::default()
                },
                ..Rules::default()
            },
        },
    ];
    for region in &scenario.region {
        let reserve = (region.nominal as f64 * scenario.front_ends.reserve) as u64;
        changes.push(Change::SetRegion(SetRegion {
            pool: pool(),
            name: region.name.clone(),
            // A reserve is set aside in addition to `nominal`, so it is taken out of the region's guaranteed
            // slots.
            nominal: region.nominal - reserve,
            ceiling: region.ceiling,
            weight: region.weight,
        }));
        if reserve > 0 {
            changes.push(Change::SetReserve {
                pool: pool(),
                region: region.name.clone(),
                holder: None,
                slots: reserve,
            });
        }
    }
    changes
}

/// Returns the changes that create the hosts. Each carries what its regions' portals do.
fn hosts(scenario: &Scenario) -> impl Iterator<Item = Set> {
    scenario.hosts.iter().enumerate().map(|(at, names)| {
        let regions = scenario.region.iter().filter(|it| names.contains(&it.name));
        Set::new(POOL, Place::host(&at.to_string()), Layer::Budget)
            .with(
                Setting::HostCapacity,
                Value::Number(regions.map(|it| it.portal).sum()),
            )
            .with(
                Setting::HostRegions,
                Value::Regions(names.iter().cloned().collect()),
            )
    })
}

/// Estimated size of an answer in bytes. Most numbers are small: two bytes each, plus one for the tag.
fn answer_bytes(outcome: &Outcome) -> usize {
    const NUMBER: usize = 3;
    match outcome {
        Ok(Reply::QueueGrant(granted)) => {
            let tokens = 2 * granted.claims.len() + granted.claimed.len();
            let forecast = granted
                .forecast
                .iter()
                .flat_map(|forecast| &forecast.classes);
            let entries: usize = forecast.map(|class| class.entries.len()).sum();
            // Cluster times are larger numbers than the others.
            (20 + 3 * granted.admissions.len()) * NUMBER
                + entries * 14
                + tokens * 10
                + granted.reason.len()
        }
        Ok(_) => 5 * NUMBER,
        Err(refusal) => refusal.to_string().len(),
    }
}
