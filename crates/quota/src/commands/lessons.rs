//! Changes lessons, seats their users, and sets their slots aside.
//!
//! All lessons of a class have one entry of [`ClassSlots`], for the class's
//! [twin](crate::seated_class). It has the seats whose users are yet to come.

use std::sync::Arc;

use crate::budget::region::Region;
use crate::index::{PoolIndex, RegionIndex};
use crate::lessons::table::Staged;
use crate::limits::{MAX_SLOTS, lesson_room};
use crate::messages::audit::AuditEvent;
use crate::messages::check::invalid;
use crate::messages::lessons::{Attend, Attendance, FollowLessons, LessonEdit, SetLessons};
use crate::messages::refusal::Refusal;
use crate::messages::reply::Outcome;
use crate::messages::settings::class_booking::ClassSlots;
use crate::messages::settings::rules::{Rules, check_classes};
use crate::messages::settings::seated::{seated_class, twin_of};
use crate::state::State;
use crate::state::audit::Author;

impl State {
    fn place(&self, pool: &str, region: &str) -> Result<(PoolIndex, RegionIndex), Refusal> {
        let pool = self.pool_index(pool)?;
        Ok((pool, self.pools[pool].region_index(region)?))
    }

    pub(super) fn set_lessons(&mut self, author: Author<'_>, set: &SetLessons) -> Outcome {
        set.check()?;
        let (index, region) = self.place(&set.pool, &set.region)?;
        let pool = &mut self.pools[index];
        let mut staged = pool
            .staged
            .take()
            .filter(|_| set.part > 0)
            .unwrap_or_default();
        if staged.parts != set.part {
            return Err(invalid(
                "part",
                set.part,
                format!("{}; begin again", staged.parts),
            ));
        }
        let known = &pool.regions[region].lessons;
        let entry = staged.regions.entry(set.region.clone());
        let (lessons, changes) = entry.or_insert_with(|| (Arc::clone(known), Default::default()));
        let lessons = Arc::make_mut(lessons);
        for edit in &set.edits {
            let count = match edit {
                LessonEdit::Set(it) => {
                    staged.classes.insert(it.class.clone());
                    match lessons.set(*it.clone())? {
                        true => &mut changes.changed,
                        false => &mut changes.added,
                    }
                }
                LessonEdit::Remove(name) if lessons.remove(name) => &mut changes.removed,
                LessonEdit::Remove(name) | LessonEdit::Expire(name) => {
                    lessons.remove(name);
                    continue;
                }
            };
            *count = count.saturating_add(1);
            if changes.names.len() < 3 {
                changes.names.push(edit.name().clone());
            }
        }
        let room = lesson_room(pool.region_names.len());
        if [false, true]
            .iter()
            .any(|&it| lessons.count(it) > room.max(known.count(it)))
        {
            let what = format!("lessons of region {:?}", set.region);
            return Err(Refusal::TooMany {
                what,
                most: room as u64,
            });
        }
        staged.parts = staged.parts.saturating_add(1);
        match set.is_last {
            true => self.commit_lessons(author, index, staged)?,
            false => pool.staged = Some(staged),
        }
        Ok(self.revision_reply())
    }

    fn commit_lessons(
        &mut self,
        author: Author<'_>,
        index: PoolIndex,
        staged: Staged,
    ) -> Result<(), Refusal> {
        let pool = &mut self.pools[index];
        let (own, mut rules) = (pool.rules.without_twins(), Rules::clone(&pool.rules));
        for class in &staged.classes {
            if !own.has_class(class) {
                let expected = format!("a class of the pool: {:?}", own.class_names());
                return Err(invalid("class", format!("{class:?}"), expected));
            }
            rules.add_twin(class);
        }
        check_classes(
            "classes, of which each with lessons counts twice",
            &rules.classes,
        )?;
        let regions = staged.regions.keys().map(|it| pool.region_index(it));
        let regions = regions.collect::<Result<Vec<_>, _>>()?;
        if *pool.rules != rules {
            pool.rules = rules.into();
            pool.rules_revision += 1;
            self.update_modes(index);
        }
        let now_s = author
            .origin
            .map_or(0, |it| (it.unix_ms / 1_000).cast_signed());
        for (at, (region, (lessons, changes))) in regions.into_iter().zip(staged.regions) {
            let (pool, it) = (
                self.pools[index].name.to_string(),
                &mut self.pools[index].regions[at],
            );
            it.register.follow((&it.lessons, &lessons), now_s);
            it.lessons = lessons;
            if !changes.names.is_empty() {
                self.record(
                    author,
                    AuditEvent::Lessons {
                        pool,
                        region,
                        changes,
                    },
                );
            }
        }
        Ok(())
    }

    pub(super) fn follow_lessons(&mut self, follow: &FollowLessons) -> Outcome {
        follow.check()?;
        let (pool, region) = self.place(&follow.pool, &follow.region)?;
        let rules = Arc::clone(&self.pools[pool].rules);
        self.pools[pool].change_region(region, |region| {
            region.register.pass_time(follow.now_s);
            region
                .settings
                .class_slots
                .retain(|_, it| twin_of(&it.class).is_none());
            let users = region.register.users();
            for (class, seats) in follow
                .seats
                .iter()
                .filter(|it| rules.has_class(&seated_class(&it.0)))
            {
                region.set_aside(
                    class,
                    (
                        seats.saturating_sub(users.get(class).map_or(0, |it| it.1)),
                        0,
                    ),
                );
            }
        });
        Ok(self.revision_reply())
    }

    pub(super) fn attend(&mut self, it: &Attend) -> Outcome {
        it.check()?;
        let (pool, region) = self.place(&it.pool, &it.region)?;
        self.pools[pool].change_region(region, |region| match it.step {
            Attendance::Takes(begins_s, ends_s) => {
                let unknown = || invalid("code_hash", it.code_hash, "that of a lesson");
                let lesson = region.lessons.with_code(it.code_hash).ok_or_else(unknown)?;
                region.register.take(lesson, it, (begins_s, ends_s))
            }
            Attendance::Enters(person) => {
                region.note_entry(it, person);
                Ok(())
            }
        })?;
        Ok(self.revision_reply())
    }
}

impl Region {
    fn note_entry(&mut self, it: &Attend, person: Option<u64>) {
        let Some(running) = self.register.running.get_mut(&it.code_hash) else {
            return;
        };
        let before = running.turnout.came;
        running.enter(it.seat, person, it.now_s);
        let (more, class) = (
            i64::from(running.turnout.came) - i64::from(before),
            running.class.clone(),
        );
        let known = self.settings.class_slots.get(&seated_class(&class));
        let (slots, used) = known.map_or((0, 0), |it| (it.slots, it.used));
        // The user's admission has counted as `used` until now. A second device's seat comes back.
        let used = used.saturating_sub((more > 0).into());
        self.set_aside(
            &class,
            (slots.saturating_sub_signed(more).min(MAX_SLOTS), used),
        );
    }

    fn set_aside(&mut self, class: &str, (slots, used): (u64, u64)) {
        let (name, all) = (seated_class(class), &mut self.settings.class_slots);
        let it = ClassSlots {
            has_begun: true,
            used,
            ..ClassSlots::new(&name, slots, 0, i64::MAX)
        };
        match slots {
            0 => all.remove(&name),
            _ => all.insert(name, it),
        };
    }
}
