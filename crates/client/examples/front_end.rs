//! A front-end without a queue, whose made-up users stay for 2 to 8 s. It reads the variables of
//! `preau-chaos front-end`, and without them calls `preau dev`.
//!
//! `cargo run -p client --example front_end`

use std::env::var;
use std::time::{Duration, Instant};

use client::Holder;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = var("PREAU_NODES").unwrap_or("127.0.0.1:4501".into());
    let mut builder = Holder::connect(nodes.split(','))
        .pool(var("PREAU_POOL").unwrap_or("ent".into()))
        .region(var("PREAU_REGION").unwrap_or("normandie".into()));
    if let Ok(ca) = var("PREAU_TLS_CA") {
        builder = builder.tls(ca, var("PREAU_TLS_CERT")?, var("PREAU_TLS_KEY")?)?;
    }
    let holder = builder.await?;
    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut sessions = Vec::new();
    loop {
        let before = sessions.len();
        sessions.retain(|(_, end)| Instant::now() < *end);
        // The lease no longer covers these.
        sessions.truncate(
            sessions
                .len()
                .saturating_sub(holder.status().overdue as usize),
        );
        if sessions.len() < before {
            println!("users {}", sessions.len());
        }
        if let Some(seat) = holder.try_seat() {
            let stay = Duration::from_millis(fastrand::u64(2_000..8_000));
            sessions.push((seat, Instant::now() + stay));
            println!("users {}", sessions.len());
        }
        tokio::select! {
            () = tokio::time::sleep(Duration::from_millis(50)) => {}
            _ = terminated.recv() => break,
            _ = interrupted.recv() => break,
        }
    }
    drop(sessions);
    println!("users 0");
    holder.close().await;
    Ok(())
}
