//! Times `preau report` over 30 days, from a node's files to the page, for 18 and 180 regions.
#![allow(clippy::unwrap_used, reason = "a benchmark")]

#[path = "../tests/recorded_days.rs"]
mod recorded_days;

use std::time::Instant;

use testkit::Cluster;

#[tokio::main]
async fn main() {
    let today = jiff::Timestamp::now().as_second() / recorded_days::DAY_S;
    let mut medians = Vec::new();
    for regions in [18, 180] {
        let cluster = Cluster::start(1).await;
        recorded_days::write(&cluster.data(1), today - 30..today, regions);
        let page = cluster.file("report.html").display().to_string();
        let mut times = [(); 5].map(|()| {
            let began = Instant::now();
            cluster.run(&["report", "--pool", "ent", "--from", "31d", "-o", &page]);
            began.elapsed()
        });
        times.sort();
        println!("{regions} regions: {times:.2?}");
        medians.push(times[2]);
    }
    println!(
        "ratio of the medians: {:.1}",
        medians[1].div_duration_f64(medians[0])
    );
}
