//! The emergency cards, with each role, by what users at a gate then get.

use simulation::country::{
    Country, new_certificate, pass, preau_as, report, run, set_clocks, story, wait_for_turn,
};
use testkit::site::REGION;
use testkit::user::{BROWSER, User};

const CARDS: [&str; 2] = [
    include_str!("../../../../docs/src/how-to/emergency.md"),
    include_str!("../../../../docs/src/fr/urgence.md"),
];
/// The region's ceiling, and the pool's capacity.
const USUAL: usize = 3;

/// Returns the `preau pool` commands in the blocks of a card, with two slots for each step.
fn commands(card: &str) -> Vec<String> {
    let lines = card.lines().filter_map(|line| line.strip_prefix("preau "));
    let commands = lines.filter(|line| line.starts_with("pool ")).map(|line| {
        let mut words = shlex::split(line).unwrap();
        for number in words.iter_mut().filter(|it| it.parse::<u64>().is_ok()) {
            *number = "2".into();
        }
        shlex::try_join(words.iter().map(String::as_str)).unwrap()
    });
    commands.collect()
}

/// Starts a country that closes each night, with an operator of each kind.
async fn start() -> Country {
    let mut pool = "session = { max_s = 7_200 }\n".to_owned();
    for (at, action) in [("22:00", "'close'\nreason = 'Night'"), ("00:00", "'open'")] {
        for each in [false, true] {
            pool += &format!(
                "[[pool.calendar]]\nname = '{}-{each}'\ndays = 'mon-sun'\ntime = '{at}'\nzone = 'UTC'\n\
                 for_each_region = {each}\naction = {action}\n",
                &at[..2]
            );
        }
    }
    let country = Country::with_slots(USUAL).pool(&pool).start().await;
    run("region set ent normandie --ceiling 3").await;
    for (name, role) in [
        ("viewer", "viewer"),
        ("national", "operator"),
        ("regional", "operator --region normandie"),
    ] {
        new_certificate(name).await;
        run(&format!("access grant {name} {role}")).await;
    }
    country
}

async fn seated(country: &Country) -> User {
    let mut user = country.gate(0).user();
    user.get_in().await;
    user
}

/// Returns a newcomer who has waited for a while. The gate takes a moment to learn of a command.
async fn kept_out(country: &Country) -> User {
    pass(2).await;
    let mut user = country.gate(0).user();
    user.follow("/").await;
    pass(2).await;
    assert!(is_out(&mut user).await, "the newcomer got in");
    user
}

async fn is_out(user: &mut User) -> bool {
    ["waiting", "paused", "before"].contains(&user.state().await.as_str())
}

/// Pauses, opens for one more user, and goes back. Leaves the portal full.
async fn step_by_step(country: &Country, role: &str, [pause, open, reset]: [&String; 3]) -> User {
    let mut first = seated(country).await;
    preau_as(role, pause).await.ok();
    let mut second = kept_out(country).await;
    for night in ["2026-06-15T22:00:00Z", "2026-06-16T00:00:00Z"] {
        set_clocks(night.parse().unwrap());
        pass(3).await;
    }
    assert!(
        is_out(&mut second).await,
        "the calendar has lifted the pause"
    );
    assert_eq!(first.status("/", BROWSER).await, 200);
    preau_as(role, open).await.ok();
    second.get_in().await;
    let mut third = kept_out(country).await;
    preau_as(role, reset).await.ok();
    third.get_in().await;
    first
}

/// `tests/README.md` shows this story.
#[test]
fn pupil_gets_in_once_a_pause_has_ended() {
    story(async || {
        let country = Country::with_slots(10).start().await;
        run("pool pause ent --reason 'Work on the portal'").await;
        // The gate learns of it with its next renewal.
        pass(2).await;
        let mut pupil = country.gate(0).user();
        pupil.queue().await;
        run("pool open ent").await;
        wait_for_turn(&mut pupil, 60).await;
        pupil.get_in().await;
        assert_eq!(country.portal.requests().max_concurrent(), 1);
    });
}

#[test]
fn a_regional_operator_follows_the_card_and_is_refused_before_any_harm() {
    story(async || {
        let card = commands(CARDS[0]);
        assert_eq!(
            card,
            commands(CARDS[1]),
            "both cards have the same commands"
        );
        let (regional, national): (Vec<_>, Vec<_>) =
            card.iter().partition(|it| it.contains(REGION));
        let country = start().await;
        preau_as("national", national[0]).await.ok();
        let before = report("pool list").await["revision"].take();
        let beyond_a_viewer = [&regional[..2], &national[1..]].concat();
        for (role, commands) in [("regional", &national[1..]), ("viewer", &beyond_a_viewer)] {
            for command in commands {
                let ran = preau_as(role, command).await;
                assert!(ran.err.contains("NOT_ALLOWED"), "{role}: {command}: {ran}");
            }
        }
        assert_eq!(report("pool list").await["revision"], before);
        preau_as("national", national[2]).await.ok();
        step_by_step(
            &country,
            "regional",
            [regional[0], regional[1], regional[2]],
        )
        .await;
        kept_out(&country).await;
    });
}

#[test]
fn a_national_operator_lets_everyone_in_and_puts_everything_back() {
    story(async || {
        let card = commands(CARDS[1]);
        let [.., pause, open, reset, everyone, back] = &card[..] else {
            panic!("{card:?}");
        };
        let country = start().await;
        let mut first = step_by_step(&country, "national", [pause, open, reset]).await;
        let mut fourth = kept_out(&country).await;
        run("pool close ent --region normandie --reason x").await;
        preau_as("national", everyone).await.ok();
        fourth.get_in().await;
        for _ in 0..USUAL {
            seated(&country).await;
        }
        let limit = async || report("pool show ent").await["rules"]["max_s"].take();
        assert!(limit().await.is_null());
        preau_as("regional", "pool reset ent --region normandie")
            .await
            .ok();
        preau_as("national", back).await.ok();
        kept_out(&country).await;
        assert_eq!(first.status("/", BROWSER).await, 200);
        assert_eq!(limit().await, 7_200);
    });
}
