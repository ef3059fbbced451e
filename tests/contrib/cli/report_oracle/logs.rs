//! The figures of a report on logs are those of the generated requests.

mod generate;
mod json;
mod text;
mod truth;

use std::ops::Range;

use super::{Checked, check_seeds, slow};

/// Every mix of programs occurs three times in these.
const DEFAULT_SEEDS: Range<u64> = 0..15;

/// These give reports that fit one screen only with the tightest limits.
const LONG_REPORT_SEEDS: [u64; 3] = [10_002, 10_185, 10_193];
/// This has a statement that takes exactly the threshold, in seconds that a float cannot hold.
const THRESHOLD_SEED: u64 = 50_227;

fn check(seed: u64) -> Checked {
    let input = generate::input(seed);
    let threshold = input.threshold_ms.map(|ms| format!("--threshold={ms}ms"));
    let run = |option: Option<&str>| {
        let options: Vec<&str> = threshold.as_deref().into_iter().chain(option).collect();
        slow(&input.files, &options)
    };

    let report = run(None);
    text::check(&input, &report).map_err(|error| format!("{error}\n{report}"))?;

    let report = run(Some("--verbose"));
    text::check_verbose(&input, &report).map_err(|error| format!("{error}\n{report}"))?;

    json::check(&input, &serde_json::from_str(&run(Some("--json"))).unwrap())
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn every_figure_is_that_of_the_generated_requests_long_test() {
    check_seeds(DEFAULT_SEEDS.chain(LONG_REPORT_SEEDS).chain([THRESHOLD_SEED]).collect(), check);
}
