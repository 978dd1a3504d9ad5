//! Cost of a seat: 1 to 16 threads take a seat and free it at once. `cargo bench -p client --bench seat` prints the time
//! that each thread takes for one seat, and the number of seats that all threads take in a second.
#![allow(missing_docs)]

use std::hint::black_box;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use client::Seats;
use client::clock;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use front_end::seats::SeatCounter;

const THREADS: [usize; 5] = [1, 2, 4, 8, 16];
const SLOTS: u64 = 1_000;

/// Time from the start of the first thread to the end of the last.
fn together(threads: usize, rounds: u64, seats: &Seats) -> Duration {
    let ready = AtomicUsize::new(0);
    let one = || {
        let seats = seats.clone();
        ready.fetch_add(1, Ordering::AcqRel);
        while ready.load(Ordering::Acquire) < threads {
            std::thread::yield_now();
        }
        let began = Instant::now();
        for _ in 0..rounds {
            drop(black_box(seats.try_seat()));
        }
        (began, Instant::now())
    };
    let times: Vec<_> = std::thread::scope(|scope| {
        let all: Vec<_> = (0..threads).map(|_| scope.spawn(one)).collect();
        all.into_iter().filter_map(|one| one.join().ok()).collect()
    });
    let began = times.iter().map(|(began, _)| *began).min();
    let ended = times.iter().map(|(_, ended)| *ended).max();
    began
        .zip(ended)
        .map_or(Duration::ZERO, |(began, ended)| ended - began)
}

fn group(criterion: &mut Criterion, name: &str, taken: u64) {
    let counter = Arc::new(SeatCounter::default());
    counter.open(SLOTS, Duration::MAX);
    let seats = Seats::of(counter);
    let held: Vec<_> = (0..taken).map_while(|_| seats.try_seat()).collect();
    let mut group = criterion.benchmark_group(name);
    for threads in THREADS {
        group.throughput(Throughput::Elements(threads as u64));
        group.bench_function(BenchmarkId::from_parameter(threads), |bencher| {
            bencher.iter_custom(|rounds| together(threads, rounds, &seats));
        });
    }
    group.finish();
    drop(held);
}

fn seats(criterion: &mut Criterion) {
    criterion.bench_function("clock", |bencher| bencher.iter(clock::now));
    group(criterion, "admitted", 0);
    group(criterion, "refused", SLOTS);
}

criterion_group!(
    name = benches;
    config = Criterion::default()
        .sample_size(50)
        .warm_up_time(Duration::from_secs(1))
        .measurement_time(Duration::from_secs(3));
    targets = seats
);
criterion_main!(benches);
