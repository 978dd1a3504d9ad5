//! Front-ends see how their portal answers, and report it.

use quota::PortalAnswers;

use super::Preau;
use crate::pages::PortalFigures;
use crate::run::Run;

/// How far the sessions of a region swing while a slow portal limits them and users wait.
#[derive(Debug, Clone, Default)]
pub struct Swing {
    /// Fewest sessions so far; `None` while nobody waits for the portal.
    fewest: Option<u64>,
    /// The furthest that the sessions rose again after a fall, as a part of the fewest.
    rise: f64,
}

impl Swing {
    fn add(&mut self, sessions: u64, is_limited: bool) {
        if !is_limited {
            self.fewest = None;
            return;
        }
        let fewest = self.fewest.unwrap_or(sessions).min(sessions);
        self.fewest = Some(fewest);
        let rise = (sessions - fewest) as f64 / fewest.max(1) as f64;
        self.rise = self.rise.max(rise);
    }
}

impl Preau {
    /// Lets all front-ends see the answers of the last second.
    pub fn watch_portals(&mut self, run: &mut Run<'_>) {
        let watched = run.scenario.pages.as_ref().map(|pages| pages.watched);
        let (Some(watched), Some(portals)) = (watched, &mut run.portals) else {
            return;
        };
        for (region, front_ends) in self.of_region.iter().enumerate() {
            let running =
                &mut self.network.hosts[front_ends.start..front_ends.start + self.running[region]];
            let slow_ms = running[0].gate.queue.slow_after().as_millis() as f64;
            let sessions = run.meter.used[region];
            let seen = portals.second(region, sessions, slow_ms, run.now);
            if !watched {
                continue;
            }
            let count = running.len() as u32;
            // Users are spread evenly over the front-ends.
            let part = |of: u32, i: u32| of / count + u32::from(i < of % count);
            for (i, front_end) in (0..).zip(running) {
                front_end.gate.queue.count_portal_answers(PortalAnswers {
                    answers: part(seen.answers, i),
                    slow: part(seen.slow, i).min(part(seen.answers, i)),
                });
            }
        }
        for (name, limit) in self.network.links.portal_limits() {
            let region = run
                .scenario
                .region
                .iter()
                .position(|region| region.name == name);
            if let Some(region) = region {
                let (sessions, waiting) = (run.meter.used[region], run.meter.waiting[region]);
                self.swings[region].add(sessions, limit.is_some() && waiting > 0);
            }
        }
    }

    /// Returns how the portals did.
    pub fn portal_figures(&self, run: &Run<'_>) -> Vec<PortalFigures> {
        let figures = run.portals.iter().flat_map(|portals| portals.figures());
        let figures = figures.zip(&self.swings).enumerate();
        let figures = figures.map(|(region, (figures, swing))| PortalFigures {
            finished: run.meter.finished[region],
            swing: swing.rise,
            ..figures
        });
        figures.collect()
    }
}
