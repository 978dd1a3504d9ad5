//! A front-end without a queue, whose made-up users stay for 2 to 8 s. It reads the variables of
//! `preau-chaos front-end`, and without them calls `preau dev`.
//!
//! `cargo run -p client --example front_end`

use std::collections::HashMap;
use std::env::var;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use client::Holder;
use tokio::signal::unix::{SignalKind, signal};

/// When each user who is in will leave.
type Users = Mutex<HashMap<String, Instant>>;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = var("PREAU_NODES").unwrap_or("127.0.0.1:4501".into());
    let mut builder = Holder::connect(nodes.split(','))
        .pool(var("PREAU_POOL").unwrap_or("ent".into()))
        .region(var("PREAU_REGION").unwrap_or("normandie".into()));
    if let Ok(ca) = var("PREAU_TLS_CA") {
        builder = builder.tls(ca, var("PREAU_TLS_CERT")?, var("PREAU_TLS_KEY")?)?;
    }
    let users = Arc::new(Users::default());
    let own = Arc::clone(&users);
    let sessions = builder.await?.sessions(move |user| {
        log_out(
            &mut own.lock().unwrap_or_else(PoisonError::into_inner),
            &user,
        );
        async {}
    });
    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    for pupil in 0_u64.. {
        {
            let (mut users, now) = (
                users.lock().unwrap_or_else(PoisonError::into_inner),
                Instant::now(),
            );
            let done = users.iter().filter(|it| *it.1 < now).map(|it| it.0.clone());
            for user in Vec::from_iter(done) {
                log_out(&mut users, &user);
                sessions.leave(&user);
            }
            let user = format!("pupil-{pupil}");
            if sessions.enter(&user) {
                users.insert(
                    user,
                    now + Duration::from_millis(fastrand::u64(2_000..8_000)),
                );
                println!("users {}", users.len());
            }
        }
        tokio::select! {
            () = tokio::time::sleep(Duration::from_millis(50)) => {}
            _ = terminated.recv() => break,
            _ = interrupted.recv() => break,
        }
    }
    sessions.close().await;
    Ok(())
}

fn log_out(users: &mut HashMap<String, Instant>, user: &str) {
    users.remove(user);
    println!("users {}", users.len());
}
