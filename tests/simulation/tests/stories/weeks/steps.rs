//! The steps of operators, users and machines, and random weeks made of them.

use fastrand::Rng;

use super::users::Habit;

/// The regions with a gate and users.
pub const SERVED: [&str; 2] = ["normandie", "bretagne"];
/// The region without a gate, which a file can remove.
pub const CORSE: &str = "corse";

/// Operators, by the names in their certificates.
pub const ADMIN: &str = "admin";
pub const NATIONAL: &str = "national";
/// The operator of Normandie.
pub const CAEN: &str = "caen";
/// A viewer.
pub const REVIEWER: &str = "reviewer";

/// The scope of a command.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Place {
    Pool,
    Region(&'static str),
    /// The host of the served regions.
    Host,
}

/// A change of the admin's file.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Edit {
    Nothing,
    Capacity(u64),
    Nominal(&'static str, u64),
    /// The session limit while others wait, in seconds.
    WhenWaiting(u64),
    /// The wait that gives priority, in seconds.
    PriorityAfter(u64),
    /// Keeps a region's nominal for it all day.
    Booking(&'static str),
    /// Misspells Corse, or corrects it.
    RenameRegion,
    RenameHost,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Step {
    /// Seconds pass.
    Pass(u64),
    /// The clocks go to 9:00 on the next day.
    NextDay,
    /// The clocks go to 8:35 on the next day, before the portal opens.
    NextDawn,
    /// This many users come to a region.
    Arrive(&'static str, usize, Habit),
    /// The admin changes the file, and applies it with `--prune` after a dry run.
    Apply(Edit),
    /// The same, but a viewer makes the dry run.
    ApplyReviewed(Edit),
    Undo,
    Capacity(&'static str, u64),
    Ceiling(&'static str, &'static str, u64),
    Pause(&'static str, Place),
    Close(&'static str),
    Open(&'static str, Place),
    Reset(&'static str, Place),
    ResetAll(&'static str),
    /// A region opens in the console, after its preview.
    OpenInConsole(&'static str),
    /// An operator sets a region's ceiling in the console, after its preview.
    CeilingInConsole(&'static str, &'static str, u64),
    /// The admin books an exam that begins in 20 minutes, after a dry run of the same in the file.
    BookExamSoon(&'static str),
    /// An exam of a region gets slots next week.
    BookExam(&'static str, &'static str, u64),
    /// A school of a region imports a lesson of this many seats for next week.
    Import(&'static str, &'static str, u64),
    /// Another school of the region imports a lesson that has the name of the last one.
    ImportNamesake(&'static str),
    /// A lesson is booked as far ahead as the book asks, and this many pupils come to it.
    Lesson(&'static str, usize),
    RemoveRegion,
    /// A region's gate is down for these seconds.
    GateCrash(&'static str, u64),
    LeaderCrash,
}

const KINDS: usize = 20;

/// Returns a seed's week. Each seed leaves out some kinds of steps, so that the others meet more
/// often.
pub fn week(seed: u64) -> Vec<Step> {
    let mut rng = Rng::with_seed(seed);
    let mut kinds = Vec::from_iter(0..KINDS);
    rng.shuffle(&mut kinds);
    kinds.truncate(rng.usize(6..=KINDS));
    let mut steps = Vec::new();
    // With the limits of `deploy/france.toml`, a lesson takes most of an hour.
    if seed % 4 != 3 {
        steps.push(Step::Apply(Edit::WhenWaiting(120)));
    }
    for _ in 0..5 {
        for region in SERVED {
            steps.push(Step::Arrive(region, rng.usize(1..12), habit(&mut rng)));
        }
        for _ in 0..4 {
            let kind = one(&mut rng, &kinds);
            steps.extend([
                step(&mut rng, kind),
                Step::Pass(one(&mut rng, &[5, 20, 70])),
            ]);
        }
        steps.push(Step::NextDay);
    }
    steps
}

fn one<T: Copy>(rng: &mut Rng, of: &[T]) -> T {
    of[rng.usize(..of.len())]
}

fn habit(rng: &mut Rng) -> Habit {
    let rare = one(
        rng,
        &[
            Habit::StaysOnOnePage,
            Habit::Types,
            Habit::ClosesTheTab,
            Habit::GivesUp,
        ],
    );
    one(rng, &[Habit::Reads, Habit::Reads, Habit::Reads, rare])
}

fn step(rng: &mut Rng, kind: usize) -> Step {
    let who = one(rng, &[ADMIN, NATIONAL, CAEN]);
    let served = one(rng, &SERVED);
    let region = one(rng, &[served, CORSE]);
    let place = one(
        rng,
        &[
            Place::Pool,
            Place::Region(region),
            Place::Region(served),
            Place::Host,
        ],
    );
    match kind {
        0 => Step::Arrive(served, rng.usize(5..20), habit(rng)),
        1 => Step::Apply(one(rng, &[Edit::Nothing, Edit::PriorityAfter(60)])),
        2 => Step::ApplyReviewed(Edit::Capacity(one(rng, &[20, 24, 30]))),
        3 => Step::Apply(Edit::Nominal(region, one(rng, &[2, 4, 8]))),
        4 => Step::Apply(Edit::Booking(region)),
        5 => Step::Apply(one(rng, &[Edit::RenameRegion, Edit::RenameHost])),
        6 => Step::Undo,
        7 => Step::Capacity(who, one(rng, &[9, 20, 30])),
        8 => Step::Ceiling(who, served, one(rng, &[8, 12, 30])),
        9 => Step::Pause(who, place),
        10 => Step::Close(who),
        11 => Step::Open(who, place),
        12 => one(rng, &[Step::Reset(who, place), Step::ResetAll(who)]),
        13 => Step::OpenInConsole(served),
        14 => Step::BookExam(who, region, one(rng, &[4, 8, 12])),
        15 => Step::Import(who, region, one(rng, &[2, 4, 8])),
        16 => Step::Lesson(served, rng.usize(1..5)),
        17 => Step::RemoveRegion,
        18 => Step::GateCrash(served, one(rng, &[1, 40])),
        _ => Step::LeaderCrash,
    }
}
