//! A model of three gates that share one slot. The first has it, and may leave it to the second.
//!
//! No gate has to take a step, and no answer has to arrive. Frozen gates and cuts therefore need no
//! steps of their own. Users keep their cookie after a logout: every user in a valid copy is in.

use stateright::{Model, Property};

const GATES: usize = 3;
const FIRST: usize = 0;
const HEIR: usize = 1;
/// Time to live of the lease, in ticks.
const TTL: u8 = 3;
const USERS: u8 = 3;

/// Bugs that can be planted to test the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// The issuer takes an answer for applied as soon as it has sent it.
    FreeUnacknowledged,
    /// A copy counts its time from the answer instead of the pull.
    CountFromAnswer,
    /// The slot of a gate that stops is free at once.
    ReturnShared,
    /// The heir doesn't wait until the other gates have dropped the old copy.
    InheritUnchecked,
}

/// The model, with a bug or without.
#[derive(Debug, Clone, Copy)]
pub struct Gates(pub Option<Bug>);

/// Users as bits, and the ticks for which they are valid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Seats {
    users: u8,
    ticks: u8,
}

impl Seats {
    fn tick(&mut self) {
        self.ticks = self.ticks.saturating_sub(1);
        self.users *= u8::from(self.ticks > 0);
    }
}

/// One gate as a reader, and what the slot's owner knows of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Reader {
    /// Its copies of the first gate's seats and of the heir's.
    copies: [Seats; 2],
    /// The answer on its way, and its sender.
    answer: Option<(usize, Seats)>,
    /// The sender of the last answer, if the reader has applied it.
    applied: Option<usize>,
    /// The users in the owner's last answer.
    sent: u8,
    /// The seats that this reader may honour, as far as the owner knows.
    lent: Seats,
    /// Ticks for which the heir takes the reader to honour the first gate's seats.
    in_doubt: u8,
}

/// The gates and the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct World {
    /// The gate that has the slot; `None` between a stop and the inheritance.
    owner: Option<usize>,
    /// The owner's session, and the rest of its lease.
    own: Seats,
    /// Ticks for which the cluster counts the slot.
    counted: u8,
    /// Whether another region has got the slot.
    is_lent_out: bool,
    /// Users who have been admitted so far.
    admitted: u8,
    readers: [Reader; GATES],
}

/// A step of the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Time passes for all.
    Tick,
    /// The owner renews its lease.
    Renew,
    /// The owner lets a new user in.
    Admit,
    /// The session ends.
    Logout,
    /// The owner answers a gate's pull. An earlier answer is then lost.
    Pull(usize),
    /// A gate gets the answer.
    Apply(usize),
    /// The first gate stops, and returns its lease.
    Stop,
    /// The heir learns of the slot.
    Inherit,
    /// The cluster gives the slot to another region.
    LendOut,
}

impl World {
    /// Users whom some gate lets through.
    fn let_in(&self) -> u8 {
        let copies = self.readers.iter().flat_map(|reader| reader.copies);
        copies.fold(self.own.users, |all, copy| all | copy.users)
    }

    fn is_free(&self) -> bool {
        let is_needed = |reader: &Reader| reader.lent.users > 0 || reader.in_doubt > 0;
        self.own.ticks > 0 && self.own.users == 0 && !self.readers.iter().any(is_needed)
    }
}

impl Gates {
    fn has(self, bug: Bug) -> bool {
        self.0 == Some(bug)
    }

    fn tick(self, world: &mut World) {
        world.own.tick();
        world.counted = world.counted.saturating_sub(1);
        for reader in &mut world.readers {
            reader.copies.iter_mut().for_each(Seats::tick);
            reader.lent.tick();
            reader.in_doubt = reader.in_doubt.saturating_sub(1);
            if let Some((_, answer)) = &mut reader.answer
                && !self.has(Bug::CountFromAnswer)
            {
                answer.tick();
            }
        }
    }

    fn pull(self, reader: &mut Reader, owner: usize, own: Seats) {
        if self.has(Bug::FreeUnacknowledged) {
            reader.lent.users = 0;
        } else if reader.applied == Some(owner) {
            (reader.lent.users, reader.in_doubt) = (reader.lent.users & reader.sent, 0);
        }
        reader.lent.users |= own.users;
        reader.lent.ticks = reader.lent.ticks.max(own.ticks);
        (reader.answer, reader.applied, reader.sent) = (Some((owner, own)), None, own.users);
    }

    fn inherit(self, world: &mut World) {
        let users = std::mem::take(&mut world.readers[HEIR]).copies[FIRST].users;
        let ticks = world.counted;
        (world.owner, world.own) = (Some(HEIR), Seats { users, ticks });
        let third = &mut world.readers[GATES - 1];
        third.lent = Seats::default();
        third.in_doubt = ticks * u8::from(!self.has(Bug::InheritUnchecked));
    }
}

impl Model for Gates {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        vec![World {
            owner: Some(FIRST),
            own: Seats {
                users: 0,
                ticks: TTL,
            },
            counted: TTL,
            ..World::default()
        }]
    }

    fn actions(&self, _: &World, steps: &mut Vec<Step>) {
        use Step::{Admit, Apply, Inherit, LendOut, Logout, Pull, Renew, Stop, Tick};
        steps.extend([Tick, Renew, Admit, Logout, Stop, Inherit, LendOut]);
        steps.extend((HEIR..GATES).flat_map(|gate| [Pull(gate), Apply(gate)]));
    }

    fn next_state(&self, before: &World, step: Step) -> Option<World> {
        let mut world = before.clone();
        match (step, world.owner) {
            (Step::Tick, _) => self.tick(&mut world),
            (Step::Renew, Some(_)) if world.counted > 0 => {
                (world.counted, world.own.ticks) = (TTL, TTL)
            }
            (Step::Admit, Some(_)) if world.is_free() && world.admitted < USERS => {
                world.own.users = 1 << world.admitted;
                world.admitted += 1;
            }
            (Step::Logout, _) => world.own.users = 0,
            (Step::Pull(gate), Some(owner)) if gate != owner => {
                self.pull(&mut world.readers[gate], owner, world.own);
            }
            (Step::Apply(gate), _) => {
                let reader = &mut world.readers[gate];
                let (from, seats) = reader.answer.take()?;
                // The heir's answer revokes the first gate's seats.
                reader.copies = Default::default();
                (reader.copies[from], reader.applied) = (seats, Some(from));
            }
            (Step::Stop, Some(FIRST)) => {
                (world.owner, world.own) = (None, Seats::default());
                world.counted *= u8::from(!self.has(Bug::ReturnShared));
            }
            (Step::Inherit, None) if world.counted > 0 => self.inherit(&mut world),
            (Step::LendOut, _) if world.counted == 0 => world.is_lent_out = true,
            _ => return None,
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("within the budget", |_, world: &World| {
                world.let_in().count_ones() + u32::from(world.is_lent_out) <= 1
            }),
            Property::sometimes("the heir continues a session", |_, world: &World| {
                let is_shared = world.readers[GATES - 1].copies[FIRST].users > 0;
                world.owner == Some(HEIR) && world.own.users == 1 && is_shared
            }),
            Property::sometimes("the last user is in at all gates", |_, world: &World| {
                let has_last = |reader: &Reader| reader.copies[FIRST].users == 1 << (USERS - 1);
                world.readers[HEIR..].iter().all(has_last)
            }),
        ]
    }
}
