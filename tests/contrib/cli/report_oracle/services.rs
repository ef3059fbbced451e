//! The figures of a report on the traces of a service are those of the generated requests.

mod explain;
mod generate;
mod text;
mod truth;

use super::{Checked, check_seeds, raftlens, slow};

/// These have two delays whose periods overlap, a burst of under twelve requests, or a threshold within
/// the jitter of a route.
const HARD_SEEDS: [u64; 7] = [91, 189, 371, 374, 376, 50_624, 50_828];

fn check(seed: u64) -> Checked {
    let input = generate::input(seed);
    let files = [("spans.jsonl", input.otlp())];
    let threshold = input.threshold_ns.map(|ns| format!("--threshold={ns}ns"));
    let mut options: Vec<&str> = threshold.iter().map(String::as_str).collect();

    let report = slow(&files, &options);
    text::check(&input, &report).map_err(|error| format!("{error}\n{report}"))?;

    // The last request stands for the ordinary ones.
    let longest = input.requests.iter().max_by_key(|request| request.ns());
    for request in longest.into_iter().chain(input.requests.last()) {
        let trace = format!("--trace-id={:032x}", request.number + 1);
        let report = raftlens("explain", &files, &[&trace]);
        explain::check(&input, request, &report).map_err(|error| format!("{error}\n{report}"))?;
    }

    options.push("--verbose");
    let report = slow(&files, &options);
    text::check_verbose(&input, &report).map_err(|error| format!("{error}\n{report}"))
}

#[test]
#[ignore = "long: a search over many seeds"]
fn every_figure_is_that_of_the_generated_requests_long_test() {
    check_seeds((0..20).chain(HARD_SEEDS).collect(), check);
}

#[test]
#[ignore = "long: requests of 20,000 spans"]
fn the_tables_count_every_call_of_large_requests_long_test() {
    check_seeds((0..3).collect(), |seed| {
        let input = generate::large_input(seed);
        let files = [("spans.jsonl", input.otlp())];

        let report = slow(&files, &[]);
        text::check(&input, &report).map_err(|error| format!("{error}\n{report}"))?;
        let report = slow(&files, &["--verbose"]);
        text::check_verbose(&input, &report).map_err(|error| format!("{error}\n{report}"))
    });
}
