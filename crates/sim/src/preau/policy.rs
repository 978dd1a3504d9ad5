//! Passes the events of a run on to the front-ends and the coordinator.

use super::estimates::EstimateMeter;
use super::front_end::queue_time;
use super::gates::PULL_MS;
use super::{BEFORE_MS, NOWHERE, POLL_S, Preau, Tick, number_of, packed, unpacked};
use crate::run::{Policy, PolicyResults, Run, Stage};
use crate::scenario::Fault;
use crate::users::Ms;

impl Policy for Preau {
    fn begin(&mut self, run: &mut Run<'_>) {
        self.front_end_of = vec![NOWHERE; run.users.len()];
        self.queue_id_of = vec![0; run.users.len()];
        self.estimates = EstimateMeter::new(run.users.len());
        for index in 0..self.front_ends.len() {
            let front_end = &mut self.front_ends[index];
            front_end.is_running = true;
            let begins = run.users.by_region[front_end.region]
                .begins
                .saturating_sub(BEFORE_MS);
            run.set_timer(begins + front_end.phase, packed(Tick::Report, index, 0));
        }
        run.set_timer(1_000, packed(Tick::Second, 0, 0));
        if self.has_gates {
            run.set_timer(PULL_MS, packed(Tick::Pull, 0, 0));
        }
    }

    fn arrive(&mut self, run: &mut Run<'_>, user: u32) {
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
        let (tick, index, number) = unpacked(of);
        match tick {
            Tick::Report => self.report_due(run, index),
            Tick::Deliver => self.deliver(run, index, number),
            Tick::Answer => {
                let front_end = &mut self.front_ends[index];
                if !front_end.is_running || self.cut_off[front_end.region] {
                    return;
                }
                let again = front_end.handle_answer(run.now, |seq| number_of(seq) == number);
                self.handle_events(run, index);
                if again {
                    self.send_next_request(run, index);
                }
            }
            Tick::Timeout => {
                let front_end = &self.front_ends[index];
                let pending = front_end.pending.as_ref();
                if front_end.is_running
                    && pending.is_some_and(|pending| number_of(pending.seq) == number)
                {
                    self.send(run, index);
                }
            }
            Tick::LeaseExpires => {
                let front_end = &mut self.front_ends[index];
                if front_end.is_running && front_end.deadline <= run.now {
                    front_end.queue.lease_expired(queue_time(run.now), true);
                    self.handle_events(run, index);
                }
            }
            Tick::Admit => {
                if self.front_ends[index].is_running {
                    self.front_ends[index].queue.tick(queue_time(run.now));
                    self.handle_events(run, index);
                }
            }
            Tick::Remove => {
                let removal = self.front_ends[index].removal();
                let outcome = self.coordinator.apply(run.now, removal);
                debug_assert!(matches!(outcome, Some(Ok(_))), "{outcome:?}");
            }
            Tick::Pull => {
                self.exchange(run);
                run.set_timer(run.now + PULL_MS, packed(Tick::Pull, 0, 0));
            }
            Tick::Second => {
                self.check_budget(run);
                if (run.now / 1_000).is_multiple_of(POLL_S) {
                    self.poll_estimates(run);
                    self.serve_orphans(run);
                    self.check_copies(run);
                }
                self.watch_portals(run);
                run.set_timer(run.now + 1_000, packed(Tick::Second, 0, 0));
            }
        }
    }

    fn fault(&mut self, run: &mut Run<'_>, fault: &Fault, begins: bool) {
        let of = |name: &String| run.scenario.region.iter().position(|r| r.name == *name);
        match fault {
            Fault::LeaderLost { for_s, .. } if begins => {
                self.coordinator.lost_until = run.now + (for_s * 1_000.0) as Ms;
            }
            Fault::LeaderLost { .. } | Fault::PortalSlows { .. } => {}
            Fault::RegionCutOff { region, .. } => {
                if let Some(region) = of(region) {
                    self.cut_off[region] = begins;
                }
            }
            Fault::Capacity { capacity, .. } => self.coordinator.set_capacity(run.now, *capacity),
            Fault::ClassClosed { class, region, .. } => {
                let region = region.as_deref();
                self.coordinator.close_class(run.now, class, region, begins);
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
        self.coordinator.held()
    }

    fn end(&mut self, run: &Run<'_>) -> PolicyResults {
        PolicyResults {
            messages: self.coordinator.messages,
            bytes: self.coordinator.bytes,
            max_over_budget: self.max_over,
            portals: self.portal_figures(run),
            estimates: self.estimates.results(),
        }
    }
}
