//! Layout benchmarks: quality, speed, stability and scalability compared with `dot` on
//! the same charts, legibility on a screen, and the time from a million spans to a chart.
//!
//! `cargo bench -p raftlens-graph --bench layout` prints a table, or with `-- --json` one JSON object
//! per row. `--only quality|speed|stability|scale|legibility|spans` runs one part, `--charts N`
//! takes the first N charts, and `--seed N` changes which nodes the stability part removes.

#![allow(clippy::print_stdout, clippy::print_stderr)]

mod corpus;
mod legibility;
mod peers;
mod quality;
mod scale;
mod spans;
mod speed;
mod stability;
mod table;

use table::Table;

/// One part of the measurements.
type Part = fn(&Options, &mut Table);

/// Command-line options.
struct Options {
    only: Option<String>,
    charts: usize,
    seed: u64,
}

fn main() {
    let words: Vec<String> = std::env::args().collect();
    let after = |name: &str| {
        let place = words.iter().position(|word| word == name)?;
        words.get(place + 1).cloned()
    };
    if let Some(child) = after("--child") {
        return scale::child(&child);
    }
    let options = Options {
        only: after("--only"),
        charts: after("--charts").and_then(|value| value.parse().ok()).unwrap_or(corpus::CHARTS),
        seed: after("--seed").and_then(|value| value.parse().ok()).unwrap_or(stability::SEED),
    };
    let mut table = Table::new(words.iter().any(|word| word == "--json"));
    let parts: [(&str, Part); 6] = [
        ("quality", quality::measure),
        ("speed", speed::measure),
        ("stability", stability::measure),
        ("scale", scale::measure),
        ("legibility", legibility::measure),
        ("spans", spans::measure),
    ];
    for (name, measure) in parts {
        if options.only.as_deref().is_none_or(|only| only == name) {
            measure(&options, &mut table);
        }
    }
}
