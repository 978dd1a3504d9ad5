//! An operator looks for a user who has called for help.

use simulation::country::{Country, pass, preau, report, run, story};
use testkit::user::{BROWSER, reference};

#[test]
fn operator_finds_a_user_by_the_reference_on_their_page() {
    story(async || {
        let plan = Country::with_slots(1).gates(2).settings("site = 'west'");
        let country = plan.start().await;
        let [mut seated, mut ahead, mut pupil] = [0, 1, 0].map(|it| country.gate(it).user());
        seated.get_in().await;
        ahead.queue().await;
        pass(2).await;
        pupil.queue().await;
        // Gates tell each other their queues once a second, and her own first request was in one.
        pass(3).await;
        let reference = reference(&pupil.get("/preau/enter?to=/", BROWSER).await.unwrap());
        let find = format!("ticket find {reference}");

        let found = report(&find.to_lowercase()).await;
        assert_eq!(found["state"], "waiting", "{found}");
        assert_eq!(found["ahead"], 1, "{found}");
        assert!(found["reason"].to_string().contains("the portal is full"));
        run("pool pause ent --reason Travaux.").await;
        assert!(
            report(&find).await["reason"]
                .to_string()
                .contains("Travaux.")
        );

        pupil.leave().await;
        let gone = preau(&find).await.failed(1);
        assert!(gone.contains("no user has the reference"), "{gone}");
        let status = report("status").await.to_string();
        let release = format!("\"release\":\"{}\"", env!("CARGO_PKG_VERSION"));
        assert_eq!(status.matches(&release).count(), 2, "{status}");
        assert!(status.contains("\"site\":\"west\""), "{status}");
    });
}
