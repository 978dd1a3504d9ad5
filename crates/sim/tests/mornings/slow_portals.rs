//! Replays portals that carry another number of sessions than configured, with and without front-ends that notice it.

use std::path::Path;

use sim::{Morning, PolicyKind, PortalFigures, Scenario};

fn portals(name: &str) -> Vec<PortalFigures> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/scenarios");
    let scenario = Scenario::load(&path.join(name)).unwrap();
    let morning = Morning::new(scenario.scaled(0.05).unwrap(), 1);
    let results = morning.replay(PolicyKind::Preau, &mut |_, _| {});
    assert_eq!(results.max_over_budget, 0, "{results:?}");
    results.portals
}

#[test]
#[ignore = "long: replays whole mornings"]
fn regions_that_follow_their_portals_serve_more_users_with_fewer_failed_pages() {
    let fixed = portals("slow-portals-unwatched.toml");
    let following = portals("slow-portals.toml");
    for (fixed, following) in fixed.iter().zip(&following) {
        let both = format!("{fixed:?}\n{following:?}");
        assert!(following.served >= fixed.served, "{both}");
        // Slightly fewer sessions may end: some users give up while they wait, who would have borne a slow portal.
        assert!(following.finished * 1_000 >= fixed.finished * 995, "{both}");
        assert!(following.failed_pages * 2 <= fixed.failed_pages, "{both}");
        assert!(following.swing < 0.1, "{both}");
    }
    let all = |portals: &[PortalFigures]| portals.iter().map(|portal| portal.finished).sum::<u64>();
    assert!(all(&following) >= all(&fixed), "{following:?}");
}
