//! Measures how well the estimated waits come true. Bots don't count.

use std::collections::BTreeMap;

use quota::Wait;

use crate::run::Estimates;

/// Largest error with a count of its own, in per cent. Larger ones count as this one.
const MOST_PERCENT: usize = 1_000;
/// One user in `SAMPLE` asks for their estimate again and again...
const SAMPLE: usize = 64;
/// ... or more of them, if the sample would have fewer users than this.
const FEWEST_SAMPLED: usize = 1_000;
/// A jump is at least this long, in seconds...
const JUMP_S: u32 = 60;
/// ... and at least 1 / `JUMP_PART` of the remaining wait.
const JUMP_PART: u32 = 5;

/// What users were told on arrival and while they waited, and what came of it.
#[derive(Debug)]
pub struct EstimateMeter {
    /// The wait that each user was told on arrival, in seconds: median and 90th percentile; 0 for none.
    told_s: Vec<[u16; 2]>,
    made: u64,
    within: [u64; 2],
    /// Number of users by the error of the wait that they read on arrival.
    errors: Errors,
    /// Number of answers to waiting users by their error.
    later_errors: Errors,
    /// Waiting users of the sample, and the answers that they got.
    sample: BTreeMap<u32, Vec<Answer>>,
    /// The sample has one user in this many.
    one_in: u32,
    #[cfg(test)]
    pub first: FirstFigures,
    polls: u64,
    jumps: u64,
}

/// The first figure that users read, on arrival or later. A forecast that withholds its figures
/// can't hide from it.
#[cfg(test)]
#[derive(Debug, Default)]
pub struct FirstFigures {
    /// When each session ended.
    pub ended_s: Vec<u32>,
    /// For each answer without a figure to a user of the sample: (arrival, time of the answer).
    pub missing_s: Vec<(u32, u32)>,
    /// The error of the first figure of each user of the sample, in per cent of the actual wait.
    pub errors: Vec<f64>,
    /// When each user of the sample arrived, and the first answer with a figure.
    users: BTreeMap<u32, (u32, Option<Answer>)>,
}

#[cfg(test)]
impl FirstFigures {
    fn reads(&mut self, user: u32, now_s: u32, wait: Option<Wait>) {
        let (arrived_s, first) = self.users.entry(user).or_insert((now_s, None));
        match wait.map(|wait| now_s + wait.p50_s) {
            Some(enters_s) => _ = first.get_or_insert(Answer { now_s, enters_s }),
            None => self.missing_s.push((*arrived_s, now_s)),
        }
    }

    fn enters(&mut self, user: u32, now_s: u32) {
        if let Some((_, Some(first))) = self.users.remove(&user) {
            let waited_s = f64::from(now_s - first.now_s).max(1.0);
            let error_s = f64::from(now_s.abs_diff(first.enters_s));
            self.errors.push(error_s / waited_s * 100.0);
        }
    }
}

/// An answer to a waiting user.
#[derive(Debug, Clone, Copy)]
struct Answer {
    now_s: u32,
    /// When the user expected to enter.
    enters_s: u32,
}

impl EstimateMeter {
    pub fn new(users: usize) -> Self {
        Self {
            told_s: vec![[0; 2]; users],
            made: 0,
            within: [0; 2],
            errors: Errors::new(),
            later_errors: Errors::new(),
            sample: BTreeMap::new(),
            one_in: (users / FEWEST_SAMPLED).clamp(1, SAMPLE) as u32,
            #[cfg(test)]
            first: FirstFigures::default(),
            polls: 0,
            jumps: 0,
        }
    }

    /// Records what a user is told on arrival.
    pub fn arrives(&mut self, user: u32, wait: Option<Wait>) {
        if user.is_multiple_of(self.one_in) {
            self.sample.insert(user, Vec::new());
        }
        let Some(wait) = wait else { return };
        let told = [wait.p50_s, wait.p90_s];
        self.told_s[user as usize] = told.map(|s| s.clamp(1, u16::MAX.into()) as u16);
    }

    /// Records what a user reads, if they belong to the sample.
    #[cfg(test)]
    pub fn reads(&mut self, user: u32, now_s: u32, wait: Option<Wait>) {
        if self.sample.contains_key(&user) {
            self.first.reads(user, now_s, wait);
        }
    }

    /// The waiting users of the sample.
    pub fn sample(&self) -> Vec<u32> {
        self.sample.keys().copied().collect()
    }

    /// Forgets a user of the sample who no longer waits.
    pub fn leaves(&mut self, user: u32) {
        self.sample.remove(&user);
    }

    /// Records what a waiting user of the sample is told now.
    pub fn polls(&mut self, user: u32, now_s: u32, wait: Option<Wait>) {
        let Some(wait) = wait else { return };
        let Some(answers) = self.sample.get_mut(&user) else {
            return;
        };
        let enters_s = now_s + wait.p50_s;
        if let Some(last) = answers.last() {
            self.polls += 1;
            let later_s = enters_s.saturating_sub(last.enters_s);
            self.jumps += u64::from(later_s > JUMP_S.max(wait.p50_s / JUMP_PART));
        }
        answers.push(Answer { now_s, enters_s });
    }

    /// Records that a user is admitted now, after `waited_s`. If they read an estimate on arrival,
    /// returns whether they are in by its higher figure.
    pub fn enters(&mut self, user: u32, now_s: u32, waited_s: f64) -> Option<bool> {
        #[cfg(test)]
        self.first.enters(user, now_s);
        for answer in self.sample.remove(&user).unwrap_or_default() {
            let left_s = now_s.saturating_sub(answer.now_s);
            let told_s = answer.enters_s - answer.now_s;
            self.later_errors.add(left_s.into(), told_s.into());
        }
        let told = std::mem::take(&mut self.told_s[user as usize]).map(f64::from);
        if told[0] == 0.0 {
            return None;
        }
        self.made += 1;
        for (within, told) in self.within.iter_mut().zip(told) {
            *within += u64::from(waited_s <= told);
        }
        self.errors.add(waited_s, told[0]);
        Some(waited_s <= told[1])
    }

    pub fn results(&self) -> Option<Estimates> {
        let part = |of: u64, all: u64| of as f64 / all.max(1) as f64;
        (self.made > 0).then(|| Estimates {
            made: self.made,
            within_p50: part(self.within[0], self.made),
            within_p90: part(self.within[1], self.made),
            error_percent: self.errors.median(),
            later_error_percent: self.later_errors.median(),
            jumps: part(self.jumps, self.polls),
        })
    }
}

/// Number of estimates by their error, in per cent of the actual wait.
#[derive(Debug)]
struct Errors(Vec<u64>);

impl Errors {
    fn new() -> Self {
        Self(vec![0; MOST_PERCENT + 1])
    }

    fn add(&mut self, waited_s: f64, told_s: f64) {
        let percent = (waited_s - told_s).abs() / waited_s.max(1.0) * 100.0;
        self.0[(percent.round() as usize).min(MOST_PERCENT)] += 1;
    }

    fn median(&self) -> f64 {
        let all: u64 = self.0.iter().sum();
        let mut seen = 0;
        let at = self.0.iter().position(|estimates| {
            seen += estimates;
            seen * 2 >= all
        });
        at.unwrap_or(0) as f64
    }
}
