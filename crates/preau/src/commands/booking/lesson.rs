//! Makes one lesson, for `booking set` and `pass add`.

use admin::budget_file::booking;
use admin::cluster::{Changed, Cluster, Live};
use admin::failure::Failure;
use admin::lessons;
use admin::output::calendar::local_time;
use admin::output::note;
use admin::zone::now_s;
use api::v1::LessonOutcome;
use quota::{Change, Edit, EditPool, EditRegion, Lesson, PoolEdit, RegionBudget, RegionSetting};
use serde::Serialize;

/// A lesson as it was set.
#[derive(Debug, Serialize)]
pub struct Made {
    #[serde(flatten)]
    pub changed: Changed,
    /// Null if it has none, or has taken over that of a pass.
    pub code: Option<String>,
    /// Begins with the path if the portal's address is unknown.
    pub link: Option<String>,
    /// Start and end of the present or next occurrence.
    pub begins_unix_s: i64,
    pub until_unix_s: i64,
    #[serde(skip)]
    pub done: String,
}

/// Sets a lesson, which keeps the code that it has. It replaces the region's booking for a class
/// and its pass of that name.
pub async fn make(
    cluster: &Cluster,
    (pool, region): (&str, &RegionBudget),
    lesson: &Lesson,
    portal: &str,
) -> Result<Made, Failure> {
    let before = cluster
        .lessons_named(pool, vec![region.name.clone()], &lesson.name)
        .await?
        .pop();
    let result = cluster
        .set_lesson(pool, lessons::setting(&region.name, lesson, true))
        .await?;
    let leftovers = |live: &Live| {
        let (name, mut edits) = (lesson.name.to_string(), Vec::new());
        let own = live.pool(pool)?.budget.region(&region.name);
        if own.and_then(|it| it.settings.booking(&name)).is_some() {
            edits.push(Edit::Region(EditRegion::new(
                pool,
                &region.name,
                RegionSetting::NoBooking(name.clone()),
            )));
        }
        let mut passes = live
            .listed
            .iter()
            .flat_map(|it| &it.passes)
            .filter_map(|it| it.pass.as_ref());
        if passes.any(|it| (&it.name, &it.region) == (&name, &region.name)) {
            edits.push(Edit::Pool(EditPool::new(
                pool,
                PoolEdit::PassesOf(Some(region.name.clone())),
            )));
            edits.push(
                Change::RemovePass {
                    pool: pool.into(),
                    name,
                }
                .into(),
            );
        }
        Ok(edits)
    };
    let mut changed = cluster.edit_live(pool, leftovers).await?;
    changed.changed |= result.outcome() != LessonOutcome::Unchanged;
    let (begins_unix_s, until_unix_s) =
        calendar::lessons::next(lesson, region.own_zone(), now_s()).unwrap_or_default();
    if lesson.when.weekly().is_some() {
        note(&format!(
            "its next time is {}",
            local_time(begins_unix_s, &region.zone)
        ));
    }
    let text = |it| booking::text(&lessons::as_booking(it), &region.zone);
    let has = match before.as_ref().map(|it| text(&it.1)) {
        Some(was) if was != text(lesson) => format!("changed to {}; it had {was}", text(lesson)),
        _ => format!("has {}", text(lesson)),
    };
    let code = Some(result.code).filter(|it| !it.is_empty());
    Ok(Made {
        changed,
        link: code.as_ref().map(|it| lessons::link(portal, it)),
        code,
        begins_unix_s,
        until_unix_s,
        done: format!("lesson {:?} of region {:?} {has}", lesson.name, region.name),
    })
}

/// Returns a code and its link, for people.
pub fn code_text(code: &str, link: &str) -> String {
    let before = if link.starts_with('/') {
        "the portal's address, followed by "
    } else {
        ""
    };
    format!("code: {code}\nlink: {before}{link}")
}

impl Made {
    pub fn text(&self) -> String {
        match self.code.as_ref().zip(self.link.as_ref()) {
            Some((code, link)) => format!("{}\n{}", self.done, code_text(code, link)),
            None => self.done.clone(),
        }
    }
}
