//! The gate's connections to the portal.

use std::sync::{Arc, Mutex};

use api::net::Listener;
use simulation::country::{Country, pass, story};
use testkit::until;
use testkit::user::BROWSER;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::Instant;

#[test]
fn no_connection_to_the_portal_is_used_for_long_so_that_the_gate_follows_its_name() {
    story(async || {
        let country = Country::with_slots(1).prepare().await;
        let (mut listener, address) = Listener::bind(([127, 0, 0, 1], 3_001).into()).unwrap();
        let ages_s = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&ages_s);
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let (noted, opened) = (Arc::clone(&noted), Instant::now());
                tokio::spawn(async move {
                    let mut lines = BufReader::new(socket).lines();
                    while let Ok(Some(line)) = lines.next_line().await {
                        if line.is_empty() {
                            noted.lock().unwrap().push(opened.elapsed().as_secs());
                            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
                            lines.get_mut().write_all(answer).await.unwrap();
                        }
                    }
                });
            }
        });
        country.gate(0).set_upstream(address.port());
        country.gate(0).start();
        country.gate(0).wait_until_ready().await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        for _ in 0..70 {
            assert_eq!(pupil.status("/", BROWSER).await, 200);
            pass(1).await;
        }
        let oldest_s = ages_s.lock().unwrap().iter().copied().max().unwrap();
        assert!((20..35).contains(&oldest_s), "{oldest_s} s");
    });
}

#[test]
fn gate_that_stops_answers_a_form_that_is_still_at_the_portal() {
    story(async || {
        let country = Country::with_slots(1).start().await;
        let mut pupil = country.gate(0).user();
        pupil.get_in().await;
        let before = country.portal.requests().total;
        let stop = async {
            until("the form", async || {
                country.portal.requests().total > before
            })
            .await;
            country.gate(0).stop().await;
        };
        let (answer, ()) = tokio::join!(pupil.submit("/never", "answer=4"), stop);
        assert_eq!(answer.status, 504);
        assert!(
            answer.text().contains("Nous ne savons pas si"),
            "{answer:?}"
        );
    });
}
