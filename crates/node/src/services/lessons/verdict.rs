//! Judges each edit of a request, and finds the edits that change something. The state machine can't:
//! it knows no time zones.

use std::collections::{BTreeMap, BTreeSet};

use api::v1::{self, LessonOutcome as Outcome, lesson_edit::Edit};
use calendar::Calendar;
use calendar::lessons::{self, Hours};
use quota::limits::{KEEP_TURNOUTS_S, lesson_room};
use quota::{
    AccessEntry, Lesson, LessonEdit, Refusal, RegionLessons, RegionTimetable, Rules, State,
    Timetable,
};

/// The parts of the state that a verdict needs.
pub(super) struct Judge {
    pool: Timetable,
    rules: Rules,
    /// In the order of the pool's regions, each with the bookings that its own operator can't replace.
    regions: Vec<(RegionLessons, BTreeSet<String>)>,
    /// `None` for an admin.
    role: Option<AccessEntry>,
    now_s: i64,
}

/// An edit's outcome, the lesson's code, and the edit if it changes something.
type Verdict = Result<(Outcome, String, Option<LessonEdit>), String>;

impl Judge {
    pub fn new(
        state: &State,
        pool: &str,
        role: Option<AccessEntry>,
        now_s: i64,
    ) -> Result<Self, Refusal> {
        let found = state.timetable(pool).zip(state.pool(pool));
        let (timetable, view) = found.ok_or_else(|| Refusal::NoSuchPool { pool: pool.into() })?;
        let national = timetable.regions.iter().map(|own| {
            let names = own.settings.bookings.iter().map(|it| it.name.clone());
            names
                .filter(|it| state.is_national((pool, &own.name), it))
                .collect()
        });
        let regions = state.lessons(pool).into_iter().zip(national).collect();
        Ok(Self {
            pool: timetable,
            rules: view.rules.without_twins(),
            regions,
            role,
            now_s,
        })
    }

    /// Returns a result for each edit, and the changes of each region unless one is refused.
    pub fn verdict(
        &self,
        edits: Vec<v1::LessonEdit>,
    ) -> (Vec<v1::LessonResult>, Vec<(String, Vec<LessonEdit>)>) {
        let (mut by_region, mut named) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        let mut all = Vec::from_iter(edits.into_iter().enumerate().map(|(nth, edit)| {
            let at = self.region(&edit.region)?;
            let name = match &edit.edit {
                Some(Edit::Remove(name)) => name.clone(),
                Some(Edit::Set(v1::Lesson {
                    booking: Some(it), ..
                })) => it.name.clone(),
                _ => {
                    return Err("edit: nothing given, expected a lesson or a name to remove".into());
                }
            };
            let verdict = self.judge(at, &name, edit)?;
            if let Some((_, name)) = named.replace((at, name)) {
                return Err(format!(
                    "name: {name:?} given twice, expected one edit for each lesson"
                ));
            }
            by_region
                .entry(at)
                .or_default()
                .extend(verdict.2.is_some().then_some(nth));
            Ok(verdict)
        }));
        let calendar = Calendar::of(&self.pool);
        let mut changes = Vec::new();
        for (at, own) in by_region.into_iter().filter(|it| !it.1.is_empty()) {
            let edits = Vec::from_iter(
                own.iter()
                    .filter_map(|nth| all[*nth].as_mut().ok()?.2.take()),
            );
            let (problems, expired) = self.judge_together((at, &calendar), &edits);
            problems
                .into_iter()
                .for_each(|(nth, why)| all[own[nth]] = Err(why));
            changes.push((
                self.pool.regions[at].name.clone(),
                expired.into_iter().chain(edits).collect(),
            ));
        }
        let is_refused = all.iter().any(Result::is_err);
        changes.retain(|_| !is_refused);
        let results = all.into_iter().map(|it| match it {
            Ok((outcome, code, _)) => v1::LessonResult {
                outcome: outcome.into(),
                code,
                problem: String::new(),
            },
            Err(problem) => v1::LessonResult {
                outcome: Outcome::Refused.into(),
                problem,
                code: String::new(),
            },
        });
        (results.collect(), changes)
    }

    fn may(&self, region: Option<&str>) -> bool {
        self.role
            .as_ref()
            .is_none_or(|it| it.has(&self.pool.pool, region))
    }

    fn region(&self, name: &str) -> Result<usize, String> {
        let found = self
            .pool
            .regions
            .binary_search_by(|it| it.name.as_str().cmp(name));
        let expected = |what| format!("region: {name:?} given, expected {what}");
        let at = found.map_err(|_| expected("a region of the pool"))?;
        self.may(Some(name))
            .then_some(at)
            .ok_or_else(|| expected("one that you operate"))
    }

    fn judge(&self, at: usize, name: &str, edit: v1::LessonEdit) -> Verdict {
        let ((region, national), zone) = (&self.regions[at], self.pool.regions[at].zone.as_deref());
        let known = region.lessons.get(name);
        if !self.may(None) && (known.is_some_and(|it| it.is_national) || national.contains(name)) {
            return Err(format!(
                "name: {name:?} given, expected another: an operator of all regions has booked that one, and only such an operator can change it"
            ));
        }
        let Some(Edit::Set(new)) = edit.edit else {
            let removal = known.map(|it| LessonEdit::Remove(it.name.clone()));
            return Ok((
                known.map_or(Outcome::Unchanged, |_| Outcome::Removed),
                String::new(),
                removal,
            ));
        };
        let mut new = new
            .known(&edit.code)
            .ok_or("when: nothing given, expected a time")?;
        new.check().map_err(|it| it.to_string())?;
        if let Some(zone) = new.when.zone().filter(|it| calendar::zone(it).is_none()) {
            return Err(format!(
                "zone: {zone:?} given, expected a name such as Europe/Paris"
            ));
        }
        if !self.rules.classes.iter().any(|it| it.name == new.class) {
            return Err(format!(
                "class: {:?} given, expected a class of the pool; an operator of all regions adds one with [[pool.class]]",
                new.class
            ));
        }
        if let Some(code) = known
            .and_then(|it| it.code.clone())
            .filter(|_| edit.keeps_code)
        {
            new.code = Some(code);
        }
        let code = new
            .code
            .as_ref()
            .map(|it| it.text.to_string())
            .unwrap_or_default();
        if let Some(known) = known {
            (new.is_national, new.lasts_s) = (known.is_national, known.lasts_s);
            if new == *known {
                return Ok((Outcome::Unchanged, code, None));
            }
        }
        (new.is_national, new.lasts_s) =
            (self.may(None), (self.now_s, lessons::last_end(&new, zone)));
        if new.is_over(self.now_s) {
            return match known.is_some_and(|it| !it.is_over(self.now_s)) {
                true => Err(format!(
                    "a time that is over given, but {name:?} is booked for a coming one; correct the date, or remove the lesson"
                )),
                false => Ok((Outcome::Over, String::new(), None)),
            };
        }
        Ok((
            known.map_or(Outcome::Added, |_| Outcome::Changed),
            code,
            Some(LessonEdit::Set(new.into())),
        ))
    }

    /// Returns the problems of a region's edits by their positions, and the past lessons that go.
    fn judge_together(
        &self,
        (at, calendar): (usize, &Calendar<'_>),
        edits: &[LessonEdit],
    ) -> (BTreeMap<usize, String>, Vec<LessonEdit>) {
        let (region, own): (_, &RegionTimetable) = (&self.regions[at].0, &self.pool.regions[at]);
        let (positions, new): (Vec<usize>, Vec<&Lesson>) = edits
            .iter()
            .enumerate()
            .filter_map(|(nth, it)| match it {
                LessonEdit::Set(it) => Some((nth, &**it)),
                _ => None,
            })
            .unzip();
        let named = BTreeSet::from_iter(edits.iter().map(LessonEdit::name));
        let others = region.lessons.iter().filter(|it| !named.contains(&it.name));
        let hours = Hours::new(
            (&self.pool, calendar),
            &own.name,
            region.is_closed,
            self.now_s,
        );
        let mut problems = lessons::problems((own, &hours), &new, others.clone(), self.now_s);

        let same_owner = others.filter(|it| it.is_national == self.may(None));
        let (mut over, coming): (Vec<_>, Vec<_>) =
            same_owner.partition(|it| it.is_over(self.now_s));
        let room = lesson_room(self.regions.len());
        for nth in room.saturating_sub(coming.len())..new.len() {
            problems.insert(nth, format!("the region has {room} coming lessons, which is the limit; make some weekly, or remove some"));
        }
        // The report needs them for as long as it has their turnouts.
        over.sort_by_key(|it| std::cmp::Reverse(it.lasts_s.1));
        let recent = over.partition_point(|it| !it.is_over(self.now_s - KEEP_TURNOUTS_S));
        let expired = over.split_off(recent.min(room.saturating_sub(coming.len() + new.len())));
        (
            problems
                .into_iter()
                .map(|(nth, why)| (positions[nth], why))
                .collect(),
            expired
                .into_iter()
                .map(|it| LessonEdit::Expire(it.name.clone()))
                .collect(),
        )
    }
}
