//! Passes the events of a run on to the front-ends and the coordinator.

use quota::{Command, RemoveHolder};

use super::coordinator::time_of;
use super::estimates::EstimateMeter;
use super::{BEFORE_MS, NOWHERE, POLL_S, Preau, Tick};
use crate::random::{Draw, rng};
use crate::run::{Policy, PolicyResults, Run, Stage};
use crate::scenario::Fault;
use crate::users::Ms;

impl Policy for Preau {
    fn begin(&mut self, run: &mut Run<'_>) {
        self.lessons = super::lessons::Timetable::new(&mut self.network.links, run);
        self.front_end_of = vec![NOWHERE; run.users.len()];
        self.queue_id_of = vec![0; run.users.len()];
        self.estimates = EstimateMeter::new(run.users.len());
        // Front-ends don't all report at once.
        let mut phases = rng(run.seed, Draw::Network, 1);
        for (front_ends, users) in self.of_region.iter().zip(&run.users.by_region) {
            for at in front_ends.clone() {
                let phase = phases.u32(..run.scenario.front_ends.report_ms);
                let begins = users.begins.saturating_sub(BEFORE_MS);
                self.network.start(at, time_of(begins + phase));
            }
        }
        self.arm(run);
        run.set_timer(1_000, Tick::Second.packed());
    }

    fn arrive(&mut self, run: &mut Run<'_>, user: u32) {
        self.lessons.arrive(&mut self.network.links, run, user);
        self.join_queue(run, user);
        if run.stage(user) == Stage::Waiting {
            run.keep_waiting(user);
        }
    }

    fn retry(&mut self, run: &mut Run<'_>, user: u32) {
        self.join_queue(run, user);
    }

    fn ended(&mut self, run: &mut Run<'_>, user: u32) {
        #[cfg(test)]
        (self.estimates.first.ended_s).push(super::Coordinator::cluster_s(run.now));
        self.leave(run, user);
    }

    fn gave_up(&mut self, run: &mut Run<'_>, user: u32, says_so: bool) {
        if says_so {
            self.leave(run, user);
        } else {
            run.falls_silent(user, run.scenario.front_ends.poll_timeout_s * 1_000);
        }
    }

    fn silent(&mut self, run: &mut Run<'_>, user: u32) {
        let silence = run.scenario.front_ends.poll_timeout_s * 1_000;
        match self.admitted_absent.remove(&user) {
            // A user who was admitted after leaving keeps the slot for the full time, counted from the
            // admission.
            Some(called) if called + silence > run.now => {
                run.falls_silent(user, called + silence - run.now);
            }
            _ => self.leave(run, user),
        }
    }

    fn tick(&mut self, run: &mut Run<'_>, of: u32) {
        match Tick::unpacked(of) {
            Tick::Network if self.network_due.is_some_and(|due| due <= run.now) => {
                self.network_due = None;
                self.advance(run);
            }
            Tick::Network => {}
            Tick::Remove(front_end) => {
                let holder = self.network.hosts[front_end].names.holder.clone();
                let removal = Command::RemoveHolder(RemoveHolder {
                    request_id: format!("{holder}-stopped"),
                    holder,
                    pool: None,
                    is_stopped: true,
                });
                // Its lease may have ended already.
                self.network.links.apply(run.now, removal);
            }
            Tick::Second => {
                self.advance(run);
                self.network.links.run_bookings(run.now);
                self.lessons.second(&mut self.network.links, run);
                self.check_budget(run);
                if (run.now / 1_000).is_multiple_of(POLL_S) {
                    self.poll_estimates(run);
                    self.serve_orphans(run);
                    self.end_mornings(run);
                }
                self.watch_portals(run);
                run.set_timer(run.now + 1_000, Tick::Second.packed());
            }
        }
        self.arm(run);
    }

    fn fault(&mut self, run: &mut Run<'_>, fault: &Fault, begins: bool) {
        let of = |name: &String| run.scenario.region.iter().position(|r| r.name == *name);
        match fault {
            Fault::LeaderLost { for_s, .. } if begins => {
                self.network.links.lost_until = run.now + (for_s * 1_000.0) as Ms;
            }
            Fault::LeaderLost { .. } | Fault::PortalSlows { .. } => {}
            Fault::RegionCutOff { region, .. } => {
                if let Some(region) = of(region) {
                    for host in &mut self.network.hosts[self.of_region[region].clone()] {
                        host.reaches_cluster = !begins;
                    }
                }
            }
            Fault::Capacity { capacity, .. } => self.network.links.set_capacity(run.now, *capacity),
            Fault::ClassClosed { class, region, .. } => {
                let region = region.as_deref();
                self.network
                    .links
                    .close_class(run.now, class, region, begins);
            }
            Fault::FrontEndsKilled {
                region,
                count,
                freed_after_s,
                ..
            } => {
                if let Some(region) = of(region) {
                    let freed_ms = freed_after_s.map(|seconds| (seconds * 1_000.0) as Ms);
                    self.kill(run, region, *count as usize, freed_ms);
                }
            }
        }
    }

    fn handed_out(&self) -> u64 {
        self.network.links.held()
    }

    fn end(&mut self, run: &Run<'_>) -> PolicyResults {
        PolicyResults {
            messages: self.network.links.messages,
            bytes: self.network.links.bytes,
            max_over_budget: self.max_over,
            portals: self.portal_figures(run),
            estimates: self.estimates.results(),
        }
    }
}
