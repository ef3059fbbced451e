//! Aggregates a trace file of any size in constant memory: the count and duration of spans by name.
//!
//! `cargo run --release -p raftlens-tracer --example aggregate -- FILE` prints a table.

#![allow(clippy::print_stdout, reason = "an example prints")]

use std::collections::HashMap;
use std::error::Error;
use std::fs::File;
use std::io::{BufRead, BufReader};

use raftlens_tracer::format::{FormatError, stream};
use raftlens_tracer::model::ArcStr;
use raftlens_tracer::model::sketch::Sketch;

/// The aggregates over all spans.
#[derive(Default)]
struct Totals {
    spans: u64,
    total_ns: u128,
    by_name: HashMap<ArcStr, Sketch>,
}

/// Maximum number of span names; further ones are counted together.
const MAX_NAMES: usize = 10_000;

fn aggregate(input: impl BufRead) -> Result<Totals, FormatError> {
    let mut totals = Totals::default();
    for batch in stream(input)? {
        for span in batch?.spans {
            let duration_ns = span.duration_ns();
            totals.spans += 1;
            totals.total_ns += u128::from(duration_ns);
            if let Some(sketch) = totals.by_name.get_mut(&span.name) {
                sketch.add(duration_ns);
                continue;
            }
            let is_full = totals.by_name.len() >= MAX_NAMES;
            let name = if is_full { "(other)".into() } else { span.name };
            totals.by_name.entry(name).or_default().add(duration_ns);
        }
    }
    Ok(totals)
}

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("usage: aggregate FILE")?;
    print_table(&aggregate(BufReader::new(File::open(path)?))?);
    Ok(())
}

fn micros(sketch: &Sketch, share: f64) -> f64 {
    sketch.quantile_ns(share).unwrap_or_default() as f64 / 1e3
}

fn print_table(totals: &Totals) {
    println!("{} spans, {:.3} s in total", totals.spans, totals.total_ns as f64 / 1e9);
    let mut names: Vec<_> = totals.by_name.iter().collect();
    names.sort_by_key(|(name, sketch)| (std::cmp::Reverse(sketch.count()), (*name).clone()));
    println!("{:>12}{:>14}{:>14}  name", "spans", "p50 us", "p99 us");
    for (name, sketch) in names.into_iter().take(40) {
        println!(
            "{:>12}{:>14.1}{:>14.1}  {name}",
            sketch.count(),
            micros(sketch, 0.5),
            micros(sketch, 0.99)
        );
    }
}
