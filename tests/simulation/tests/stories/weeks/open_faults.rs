//! Faults that the product still has, and which keep their checkers out of the random weeks.

use simulation::country::story;

use super::checkers::Checker;
use super::school;
use super::steps::{ADMIN, CAEN, CORSE, Edit, NATIONAL, Place, Step};
use super::users::Habit;

/// Checks that a checker finds a fault which the product still has. Once that is fixed, its story
/// must assert that the checker finds nothing.
fn finds(checker: Checker, words: &'static str, steps: &'static [Step]) {
    story(async move || {
        let findings = checker.check(&school::live(1, steps).await).findings;
        assert!(findings.iter().any(|it| it.contains(words)), "{findings:?}");
    });
}

#[test]
fn commitments_finds_the_lessons_and_the_pause_of_a_misspelt_region() {
    const STEPS: &[Step] = &[
        Step::Import(NATIONAL, CORSE, 2),
        Step::Pause(NATIONAL, Place::Region(CORSE)),
        Step::Apply(Edit::RenameRegion),
    ];
    finds(Checker::Commitments, "has removed the lesson", STEPS);
}

#[test]
fn commitments_finds_the_exam_that_an_unchanged_file_removes() {
    const STEPS: &[Step] = &[Step::BookExam(ADMIN, CORSE, 4), Step::Apply(Edit::Nothing)];
    finds(
        Checker::Commitments,
        "has removed the booking \"exam\"",
        STEPS,
    );
}

#[test]
fn commitments_finds_the_pause_of_a_renamed_host() {
    const STEPS: &[Step] = &[
        Step::Pause(ADMIN, Place::Host),
        Step::Apply(Edit::RenameHost),
    ];
    finds(Checker::Commitments, "has removed the override", STEPS);
}

#[test]
fn commitments_finds_the_seats_that_a_lower_nominal_strands() {
    const STEPS: &[Step] = &[
        Step::Import(NATIONAL, CORSE, 4),
        Step::Apply(Edit::Nominal(CORSE, 2)),
    ];
    finds(Checker::Commitments, "without its seats", STEPS);
}

#[test]
fn commitments_finds_the_lesson_that_another_school_replaces() {
    const STEPS: &[Step] = &[
        Step::Import(NATIONAL, CORSE, 2),
        Step::ImportNamesake(CORSE),
    ];
    finds(Checker::Commitments, "has removed the lesson", STEPS);
}

#[test]
fn previews_finds_the_late_booking_that_only_the_command_warns_of() {
    finds(
        Checker::Previews,
        "a file's booking",
        &[Step::BookExamSoon(CORSE)],
    );
}

#[test]
fn previews_finds_the_opening_that_a_paused_host_makes_useless() {
    const STEPS: &[Step] = &[
        Step::Pause(ADMIN, Place::Host),
        Step::OpenInConsole("normandie"),
    ];
    finds(Checker::Previews, "its stopped host", STEPS);
}

#[test]
fn previews_finds_the_ceiling_that_an_operator_may_preview_but_not_set() {
    const STEPS: &[Step] = &[
        Step::Ceiling(ADMIN, "normandie", 8),
        Step::CeilingInConsole(CAEN, "normandie", 30),
    ];
    finds(Checker::Previews, "the dry run of CeilingInConsole", STEPS);
}

#[test]
#[ignore = "long: 6 simulated minutes"]
fn lessons_finds_the_lesson_that_begins_in_closed_hours() {
    const STEPS: &[Step] = &[
        Step::Apply(Edit::WhenWaiting(120)),
        Step::NextDawn,
        Step::Lesson("normandie", 1),
    ];
    finds(Checker::Lessons, "is not in after a minute", STEPS);
}

#[test]
fn previews_finds_the_roles_that_a_viewers_dry_run_adds() {
    finds(
        Checker::Previews,
        "the dry run",
        &[Step::ApplyReviewed(Edit::Nothing)],
    );
}

#[test]
fn previews_finds_the_closure_that_outlasts_the_next_opening() {
    finds(
        Checker::Previews,
        "still closed",
        &[Step::Close(ADMIN), Step::NextDay],
    );
}

#[test]
fn previews_finds_the_room_that_is_booked_for_another_region() {
    const STEPS: &[Step] = &[
        Step::Arrive("bretagne", 16, Habit::StaysOnOnePage),
        Step::Apply(Edit::Booking(CORSE)),
        Step::Pause(ADMIN, Place::Region("normandie")),
        Step::Pass(3),
        Step::Arrive("normandie", 6, Habit::Reads),
        Step::Pass(5),
        Step::OpenInConsole("normandie"),
    ];
    finds(Checker::Previews, "has room for", STEPS);
}

#[test]
#[ignore = "long: 6 simulated minutes"]
fn lessons_finds_the_seats_that_users_on_one_page_hold() {
    const STEPS: &[Step] = &[
        Step::Apply(Edit::WhenWaiting(120)),
        Step::Arrive("normandie", 24, Habit::StaysOnOnePage),
        Step::Lesson("normandie", 3),
    ];
    finds(Checker::Lessons, "is not in after a minute", STEPS);
}

#[test]
fn record_finds_the_undo_that_names_no_operator() {
    const STEPS: &[Step] = &[Step::Capacity(ADMIN, 9), Step::Undo];
    finds(Checker::Record, "from 9 to 20", STEPS);
}

#[test]
fn record_finds_the_calendar_that_the_report_invents() {
    const STEPS: &[Step] = &[
        Step::Capacity(ADMIN, 9),
        Step::Undo,
        Step::Pass(65),
        Step::NextDay,
    ];
    finds(Checker::Record, "to calendar “none”", STEPS);
}

#[test]
#[ignore = "long: 15 simulated minutes"]
fn pages_finds_the_pupil_whom_those_with_a_long_wait_pass() {
    const STEPS: &[Step] = &[
        Step::Apply(Edit::WhenWaiting(120)),
        Step::Apply(Edit::PriorityAfter(60)),
        Step::Arrive("normandie", 18, Habit::StaysOnOnePage),
        Step::Arrive("normandie", 20, Habit::Reads),
        Step::Lesson("normandie", 3),
        Step::Pass(520),
    ];
    finds(Checker::Pages, "says that 0 are ahead", STEPS);
}
