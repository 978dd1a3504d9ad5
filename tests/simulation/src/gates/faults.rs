//! Writes the script of a run's faults, each with what it may cost.

use super::judge::Expectation::{self, Delay, Lesson, NoCluster, PagesFail, Unheard};
use super::plan::{NODE, OUTSIDE, Plan, Weather, machine_of};
use super::{chance, one_of};
use crate::net::MachineId;

/// The portal is full by then, and has silent users.
const FIRST_FAULT_MS: u64 = 25_000;
/// No fault begins later.
const LAST_FAULT_MS: u64 = 90_000;
/// Time for a gate to join, or for a connection to work again.
const RECOVERY_MS: u64 = 7_000;

/// One step of a script. Gates are named by their number.
#[derive(Debug, Clone, Copy)]
pub enum Action {
    /// Counts a kind of fault.
    Begin(&'static str),
    Expect(Expectation),
    Start(usize),
    Stop(usize),
    Kill(usize),
    PowerOff(usize),
    LoseFile(usize),
    Freeze(usize, u64),
    HangDisk(usize),
    Cut(MachineId, MachineId),
    /// Of 100 messages between gates, this many are late or lost, and more are doubled.
    Roughen(u32),
    SlowAnswers(usize),
    /// Mends the links between gates.
    MendGates,
    /// Mends all links and disks.
    Mend,
}

struct Script<'a> {
    plan: &'a Plan,
    all: Vec<usize>,
    loses_site: bool,
    now_ms: u64,
    steps: Vec<(u64, Action)>,
}

/// Returns the steps of a run in order, each with its time.
pub fn script(plan: &Plan) -> Vec<(u64, Action)> {
    let all = Vec::from_iter(0..plan.gates.len());
    let mut script = Script {
        loses_site: plan.loses_site,
        plan,
        all,
        now_ms: 0,
        steps: Vec::new(),
    };
    script.expect(Delay(FIRST_FAULT_MS - 10_000));
    script.now_ms = 2_000;
    script.heal();
    script.now_ms = FIRST_FAULT_MS;
    while script.now_ms < LAST_FAULT_MS {
        script.now_ms += fastrand::u64(..2_000);
        match plan.weather {
            Weather::OneFault => script.one_fault(),
            Weather::Storm => script.gust(),
            Weather::Edge(story) => script.edge(story),
        }
    }
    script.heal();
    script.expect(Lesson);
    script.steps
}

impl Script<'_> {
    fn add(&mut self, action: Action) {
        self.steps.push((self.now_ms, action));
    }

    fn each(&mut self, gates: &[usize], action: impl Fn(usize) -> Action) {
        gates.iter().for_each(|&at| self.add(action(at)));
    }

    fn expect(&mut self, expectation: Expectation) {
        self.add(Action::Expect(expectation));
    }

    fn heal(&mut self) {
        self.add(Action::Mend);
        self.each(&self.all.clone(), Action::Start);
    }

    fn cut_one_way(&mut self, from: &[usize], to: &[usize]) {
        for &from in from {
            self.each(to, |to| Action::Cut(machine_of(from), machine_of(to)));
        }
    }

    fn cut(&mut self, some: &[usize], others: &[usize]) {
        self.cut_one_way(some, others);
        self.cut_one_way(others, some);
    }

    fn cut_from_cluster(&mut self, gates: &[usize]) {
        self.each(gates, |at| Action::Cut(machine_of(at), NODE));
        self.each(gates, |at| Action::Cut(NODE, machine_of(at)));
    }

    /// Returns a gate or the gates of a site, and all others.
    fn sides(&self) -> (Vec<usize>, Vec<usize>) {
        let (gates, at) = (&self.plan.gates, one_of(&self.all));
        let is_site = self.plan.sites > 1 && chance(40);
        self.all
            .iter()
            .partition(|&&it| it == at || is_site && gates[it].site == gates[at].site)
    }

    /// Adds a fault, its end, and the time for the region to get over both.
    fn one_fault(&mut self) {
        let (short, long) = (fastrand::u64(300..2_000), fastrand::u64(30_000..40_000));
        let lasts_ms = one_of(&[short, fastrand::u64(2_000..16_000), long]);
        let (lasts_ms, delay_ms) = match std::mem::take(&mut self.loses_site) {
            true => {
                let sides = self
                    .all
                    .iter()
                    .partition(|&&at| self.plan.gates[at].site == 0);
                self.begin(0, sides, long)
            }
            false => self.begin_fault(lasts_ms),
        };
        self.expect(Delay(delay_ms));
        self.now_ms += lasts_ms;
        self.heal();
        self.expect(Delay(RECOVERY_MS));
        self.now_ms += delay_ms.saturating_sub(lasts_ms).max(RECOVERY_MS + 2_000);
    }

    /// Returns how long the fault lasts, and for how long it may delay slots.
    fn begin_fault(&mut self, lasts_ms: u64) -> (u64, u64) {
        let sides = self.sides();
        self.begin(fastrand::u32(..16), sides, lasts_ms)
    }

    fn begin(
        &mut self,
        kind: u32,
        (hit, rest): (Vec<usize>, Vec<usize>),
        mut lasts_ms: u64,
    ) -> (u64, u64) {
        let all = self.all.clone();
        let mut delay_ms = self.plan.fence_ms() + 6_000;
        let unheard = |at| Action::Expect(Unheard(at, lasts_ms));
        let name = match kind {
            0..=2 => {
                self.each(&hit, unheard);
                self.each(&hit, one_of(&[Action::Kill, Action::PowerOff]));
                // After several faults, its slots may need an operator or the lease's end.
                let is_safe = self.plan.weather == Weather::OneFault || self.plan.ttl_ms < 60_000;
                self.each(
                    if chance(30) && is_safe { &hit } else { &[] },
                    Action::LoseFile,
                );
                if hit.len() > 1 {
                    "fault: site lost"
                } else {
                    "fault: gate killed"
                }
            }
            3 => {
                self.add(Action::Stop(hit[0]));
                "fault: gate stopped"
            }
            4 => {
                self.add(unheard(hit[0]));
                self.add(Action::Freeze(hit[0], lasts_ms));
                "fault: gate frozen"
            }
            5..=7 => {
                let others = if chance(25) { &rest[..1] } else { &rest };
                match fastrand::u32(..4) {
                    0 => self.cut_one_way(&hit, others),
                    1 => self.cut_one_way(others, &hit),
                    _ => self.cut(&hit, others),
                }
                // The gates of one side step aside in turn.
                delay_ms += 4_000 * (hit.len() as u64 - 1);
                "fault: gates cut from each other"
            }
            8 => {
                self.each(&hit, unheard);
                self.cut(&hit, &rest);
                self.cut_from_cluster(&hit);
                "fault: gates cut from everything"
            }
            9 => {
                self.expect(NoCluster(lasts_ms + RECOVERY_MS));
                self.cut_from_cluster(if chance(50) { &hit } else { &all });
                "fault: gates cut from the cluster"
            }
            10 => {
                self.cut(&all, &all);
                self.cut_from_cluster(&all);
                lasts_ms = self.plan.fence_ms() - 2_000;
                "fault: network behind the gates cut"
            }
            11 | 12 => {
                self.expect(NoCluster(lasts_ms + RECOVERY_MS));
                self.each(if chance(60) { &hit[..1] } else { &all }, Action::HangDisk);
                "fault: disks hung"
            }
            13 => {
                let (cut, ms) = one_of(&[(&hit, 10_000), (&hit, 10_000), (&all, lasts_ms)]);
                self.expect(PagesFail(ms));
                self.each(cut, |at| Action::Cut(machine_of(at), OUTSIDE));
                delay_ms = 0;
                "fault: portal out of reach"
            }
            _ => {
                self.add(Action::Roughen(one_of(&[3, 10])));
                delay_ms = lasts_ms + RECOVERY_MS;
                "fault: messages late, lost and doubled"
            }
        };
        self.add(Action::Begin(name));
        (lasts_ms, delay_ms)
    }

    /// Adds a fault or a repair, whatever else goes on.
    fn gust(&mut self) {
        let at = one_of(&self.all);
        match fastrand::u32(..12) {
            0 => self.add(Action::Mend),
            1 => self.add(Action::Stop(at)),
            2..=5 => self.add(Action::Start(at)),
            _ => drop(self.begin_fault(fastrand::u64(..20_000))),
        }
        self.now_ms += fastrand::u64(..5_000);
    }

    /// Adds one of the few orders of faults in which a rule of the fence or of an heir matters.
    fn edge(&mut self, story: u64) {
        /// A gate that stops waits this long for one that can't drop it as its witness.
        const WITNESS_STAYS_MS: u64 = 15_000;
        self.add(Action::Begin("fault: edge of a fence"));
        match story % 6 {
            // A fast witness accuses a slow gate.
            0 => {
                self.cut_from_cluster(&[0]);
                self.cut(&[0], &[2]);
                self.now_ms += 1_500;
                self.cut(&[0], &[1]);
            }
            // The cluster's last promise has come slowly.
            1 => {
                self.add(Action::SlowAnswers(0));
                self.cut(&[0], &[1, 2]);
                self.now_ms += 3_500;
                self.cut_from_cluster(&[0]);
            }
            // A witness gets no answer to its accusation, and then hears from the gate again.
            2 => {
                self.cut_from_cluster(&[0]);
                self.cut(&[0], &[2]);
                self.now_ms += 1_300;
                self.cut(&[0], &[1]);
                self.now_ms += 9_850;
                self.add(Action::Cut(NODE, machine_of(1)));
                self.now_ms += 2_000;
                self.add(Action::MendGates);
            }
            // The only witness stops after its pledge.
            3 => {
                self.cut_from_cluster(&[0]);
                self.cut(&[0], &[2]);
                self.now_ms += 8_000;
                self.add(Action::Stop(1));
                self.now_ms += WITNESS_STAYS_MS;
            }
            // A gate hears only one that is no longer its witness.
            4 => {
                self.cut_from_cluster(&[1]);
                self.now_ms += 6_000;
                self.cut_from_cluster(&[0]);
                self.cut(&[0], &[2]);
            }
            // An heir can't tell the third gate to drop the old seats.
            _ => {
                self.add(Action::Stop(0));
                self.now_ms += 6_000;
                self.cut_from_cluster(&[2]);
                self.cut(&[1], &[2]);
                self.now_ms += WITNESS_STAYS_MS;
            }
        }
        self.now_ms += 15_000;
        self.heal();
        self.now_ms += RECOVERY_MS;
    }
}
