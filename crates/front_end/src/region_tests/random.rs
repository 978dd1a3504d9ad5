//! Lets random events happen to a region, and checks the budget and the order.

use super::*;

/// A random event in a region.
#[derive(Debug, Clone)]
enum Action {
    Arrive {
        at: usize,
        class: u8,
    },
    /// The user with the longest session at a front-end leaves.
    Leave {
        at: usize,
    },
    Wait {
        ms: u64,
    },
    /// The connection to the nodes breaks, or works again.
    Link {
        at: usize,
        connected: bool,
    },
    /// The cluster carries out the next request of a front-end, but the answer gets lost.
    Lose {
        at: usize,
    },
    Kill {
        at: usize,
    },
    /// A front-end restarts and resumes its lease. If `late` is set, a request of the earlier process arrives afterwards.
    Restart {
        at: usize,
        late: bool,
    },
    /// A user shows their token at any front-end.
    Show {
        at: usize,
        which: usize,
    },
    /// Another region wants slots.
    Compete {
        wanted: u64,
    },
}

fn action(faults: bool) -> impl Strategy<Value = Action> {
    let at = || 0..3_usize;
    let calm = prop_oneof![
        6 => (at(), 0..3_u8).prop_map(|(at, class)| Action::Arrive { at, class }),
        4 => at().prop_map(|at| Action::Leave { at }),
        5 => (1..40_u64).prop_map(|steps| Action::Wait { ms: steps * STEP_MS }),
    ];
    let fault = prop_oneof![
        3 => (at(), any::<bool>()).prop_map(|(at, connected)| Action::Link { at, connected }),
        3 => at().prop_map(|at| Action::Lose { at }),
        1 => at().prop_map(|at| Action::Kill { at }),
        2 => (at(), any::<bool>()).prop_map(|(at, late)| Action::Restart { at, late }),
        6 => (at(), 0..100_usize).prop_map(|(at, which)| Action::Show { at, which }),
        6 => (0..9_u64).prop_map(|wanted| Action::Compete { wanted }),
    ];
    prop_oneof![20 => calm, u32::from(faults) * 6 => fault]
}

impl Region {
    /// A region with two ordinary classes and one that is served first. One front-end has a reserve.
    fn eventful() -> Self {
        let class = |name: &str, weight, priority| Class::new(name, weight, priority);
        let rules = Rules {
            classes: vec![
                class("a", 2, ClassPriority::Normal),
                class("b", 1, ClassPriority::Normal),
                class("c", 1, ClassPriority::First),
            ],
            session: SessionRules {
                max_s: Some(60),
                when_waiting_s: Some(20),
                warning_s: 5,
                min_s: 5,
                ..SessionRules::default()
            },
            reclaim_after_s: Some(2),
            ..Rules::default()
        };
        let mut region = Self::with(12, 3, rules);
        let smaller = SetRegion {
            pool: "ent".into(),
            name: "normandie".into(),
            nominal: 9,
            ceiling: None,
            weight: 1,
        };
        let reserve = Change::SetReserve {
            pool: "ent".into(),
            region: "normandie".into(),
            holder: Some("portal-0".into()),
            slots: 3,
        };
        region.configure("reserve", vec![Change::SetRegion(smaller), reserve]);
        region.run(2_000);
        region
    }

    /// Whether, within 10 s, all slots outside the reserve are in use or no user waits. Sessions end meanwhile, so one
    /// moment is enough.
    fn fills_up(&mut self) -> bool {
        (0..200).any(|_| {
            self.run(STEP_MS);
            let running = || self.front_ends.iter().filter(|front| front.runs);
            let in_use: u64 = running().map(|front| front.gate.queue.in_use()).sum();
            in_use >= 9 || running().all(|front| front.gate.queue.waiting() == 0)
        })
    }

    fn is_ready(&self, at: usize) -> bool {
        let front = &self.front_ends[at];
        front.runs && front.gate.queue.second(self.now()).is_some()
    }

    fn apply_action(&mut self, action: &Action, tokens: &mut Vec<ForeignToken>) {
        match *action {
            Action::Arrive { at, class } if self.is_ready(at) => {
                tokens.extend(self.arrive(at, class));
            }
            Action::Leave { at } if self.front_ends[at].runs => {
                let queue = &self.front_ends[at].gate.queue;
                let seated = tokens.iter().find(|token| {
                    queue.arrival(token.id).is_some() && !self.waiting.contains_key(&token.id)
                });
                if let Some(&ForeignToken { id, .. }) = seated {
                    self.leave(at, id);
                }
            }
            Action::Wait { ms } => self.run(ms),
            Action::Link { at, connected } => self.front_ends[at].connected = connected,
            Action::Lose { at } => self.front_ends[at].loses_answer = true,
            Action::Kill { at } if at > 0 => self.front_ends[at].runs = false,
            Action::Restart { at, late } if self.is_ready(at) && self.front_ends[at].connected => {
                self.restart(at, late);
            }
            Action::Show { at, which } if self.front_ends[at].runs && which < tokens.len() => {
                self.show_token(at, tokens[which]);
            }
            Action::Compete { wanted } => self.bretagne_wants(wanted),
            _ => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// `Region` checks the order at every call, and the budget at every step.
    #[test]
    fn users_are_called_in_order_of_arrival(
        actions in proptest::collection::vec(action(false), 1..250),
    ) {
        let (mut region, mut tokens) = (Region::eventful(), Vec::new());
        for action in &actions {
            // With several classes, another class may be next by the time that a front-end reports.
            let action = match *action {
                Action::Arrive { at, .. } => Action::Arrive { at, class: 0 },
                ref other => other.clone(),
            };
            region.apply_action(&action, &mut tokens);
        }
        prop_assert!(region.fills_up(), "slots stay idle while users wait");
    }

    #[test]
    fn the_budget_holds_whatever_fails(
        actions in proptest::collection::vec(action(true), 1..250),
        ttl_ms in prop_oneof![Just(TTL_MS), Just(6 * TTL_MS)],
    ) {
        let (mut region, mut tokens) = (Region::eventful(), Vec::new());
        region.set_ttl(ttl_ms);
        region.any_order = true;
        region.share_with_bretagne(5, 4);
        for action in &actions {
            region.apply_action(action, &mut tokens);
        }
        for front in &mut region.front_ends {
            (front.connected, front.loses_answer) = (true, false);
        }
        // Slots that are reclaimed now count for another time to live.
        region.run(2 * ttl_ms + 5_000);
        prop_assert!(region.fills_up(), "slots stay idle while users wait");
    }
}
