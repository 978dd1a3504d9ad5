// A status for every variant of the waiting page, with the name of the variant.

use quota::Wait;

use super::{CodeForm, PassForm, State, UserStatus};

const REASON: &str = "Travaux sur le réseau. Merci de votre patience !";

pub fn statuses() -> Vec<(&'static str, UserStatus)> {
    let now = std::time::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs();
    // Any later time would be tomorrow, late in the evening.
    let today = i64::try_from(now).ok();
    let polls = |state, ask_in_s| UserStatus {
        ask_in_s: Some(ask_in_s),
        ..UserStatus::new(state)
    };
    let waiting = |ahead, p50_s, p90_s, ask_in_s| UserStatus {
        ahead: Some(ahead),
        wait: Some(Wait { p50_s, p90_s }),
        ..polls(State::Waiting, ask_in_s)
    };
    let with_pass = |has_pass| UserStatus {
        pass_form: Some(PassForm::Link),
        has_pass,
        ..waiting(1_340, 380, 610, 30)
    };
    let left = |state, left_s| UserStatus {
        left_s: Some(left_s),
        ..polls(state, 10)
    };
    let with_reason = |status| UserStatus {
        reason: REASON.into(),
        ..status
    };
    vec![
        ("waiting-first", waiting(0, 12, 40, 3)),
        ("waiting-one", waiting(1, 65, 65, 3)),
        ("waiting", waiting(1_340, 380, 610, 30)),
        ("waiting-soon", waiting(12, 40, 170, 3)),
        ("waiting-long", waiting(28_412, 4_000, 7_300, 60)),
        ("waiting-day", waiting(1_234_567, 50_000, 100_000, 60)),
        ("waiting-hour", waiting(9_000, 3_600, 3_600, 60)),
        (
            "waiting-unknown",
            UserStatus {
                wait: None,
                ..waiting(17, 0, 0, 10)
            },
        ),
        (
            "waiting-fewer",
            with_reason(UserStatus {
                fewer: true,
                ..waiting(2_210, 1_500, 2_800, 60)
            }),
        ),
        ("called", left(State::Called, 110)),
        (
            "before",
            UserStatus {
                opens_unix_s: today,
                ahead: Some(800),
                ..polls(State::Before, 30)
            },
        ),
        (
            "before-days",
            UserStatus {
                opens_unix_s: Some(2_000_000_000),
                ..polls(State::Before, 30)
            },
        ),
        (
            "paused",
            with_reason(UserStatus {
                ahead: Some(127),
                opens_unix_s: today,
                ..polls(State::Paused, 10)
            }),
        ),
        ("waiting-pass", with_pass(false)),
        ("waiting-accepted-code", with_pass(true)),
        ("checking", polls(State::Checking, 1)),
        (
            "working",
            UserStatus {
                work: Some("0123456789abcdef0123456789abcdef".into()),
                ..polls(State::Working, 40)
            },
        ),
        ("unreachable", polls(State::Unreachable, 10)),
        (
            "unreachable-placed",
            UserStatus {
                ahead: Some(127),
                ..polls(State::Unreachable, 10)
            },
        ),
        ("no-entry", with_reason(polls(State::NoEntry, 30))),
        ("no-entry-for-good", UserStatus::new(State::NoEntry)),
        ("full", polls(State::Full, 30)),
        ("no-cookies", UserStatus::new(State::NoCookies)),
        ("too-many", polls(State::TooMany, 20)),
        ("lost", UserStatus::new(State::Lost)),
        ("over", UserStatus::new(State::Over)),
        ("seated", left(State::Seated, 1_520)),
        ("seated-long", left(State::Seated, 7_500)),
        ("seated-two-hours", left(State::Seated, 7_200)),
        ("seated-free", polls(State::Seated, 60)),
        ("ending", left(State::Ending, 170)),
        ("ending-now", left(State::Ending, 42)),
        ("ending-last", left(State::Ending, 4)),
    ]
}

/// Returns the form for a code, without a problem and with each one.
pub fn code_forms() -> [(&'static str, CodeForm<'static>); 6] {
    let problems = [
        ("code", PassForm::Field),
        ("code-wrong", PassForm::Wrong),
        ("code-early", PassForm::Early(4_102_480_800)),
        ("code-over", PassForm::Over),
        ("code-full", PassForm::Full),
        ("code-unchecked", PassForm::Unchecked),
    ];
    let (code, to, may_wait) = ("K7QM-2XRT-9DPA", "/cours", false);
    problems.map(|(name, why)| {
        (
            name,
            CodeForm {
                why,
                code,
                to,
                may_wait,
            },
        )
    })
}
