//! Benchmarks the overhead of spans in a lease read: reads per second with stage spans, with a span
//! per function, and with recording off. The cases alternate on one thread and one embedded
//! cluster.
//!
//! `cargo bench --features rocksdb --bench spans` prints a table, or with `-- --json` one object per row.

#![allow(clippy::print_stdout)]

mod lease_reads;

use raftlens_core::MonotonicRawClock;
use raftlens_test_support::rounds::{median, spread};
use raftlens_tracer::{Guard, init};
use serde_json::json;
use tracing::level_filters::LevelFilter;

use crate::lease_reads::{ROUNDS, Reads};

const LEVELS: [(&str, LevelFilter); 3] = [
    ("off", LevelFilter::OFF),
    ("stage spans", LevelFilter::INFO),
    ("function spans", LevelFilter::TRACE),
];

fn main() {
    let as_json = std::env::args().any(|arg| arg == "--json");
    // The buffer fills at once, so this measures creating spans through tracing-opentelemetry, not
    // storing them.
    let guard = init().service_name("bench").memory().max_spans(10_000).install().expect("once");
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let rates = runtime.block_on(measure(&guard));
    let off = median(&rates[0]);
    for ((name, _), rates) in LEVELS.iter().zip(&rates).skip(1) {
        let (low, ours, high) = spread(rates);
        if as_json {
            let row = json!({
                "bench": "spans", "case": format!("lease read, {name}"), "ours": ours, "peer": off,
                "peer_name": "recording off", "ratio": ours / off, "unit": "reads/s", "runs": ROUNDS,
                "low": low, "high": high,
            });
            println!("{row}");
        } else {
            println!(
                "{name:<16} {ours:>10.0} reads/s ({low:.0} to {high:.0}), off {off:>10.0}, ratio {:.3}",
                ours / off
            );
        }
    }
}

async fn measure(guard: &Guard) -> [Vec<f64>; LEVELS.len()] {
    guard.set_level(LevelFilter::OFF);
    let reads = Reads::start(MonotonicRawClock).await;
    let mut rates: [Vec<f64>; LEVELS.len()] = Default::default();
    for _ in 0..ROUNDS {
        for (rates, (_, level)) in rates.iter_mut().zip(LEVELS) {
            guard.set_level(level);
            rates.push(reads.round().await);
        }
    }
    guard.set_level(LevelFilter::OFF);
    reads.cluster.stop().await;
    rates
}
