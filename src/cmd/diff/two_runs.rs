//! Compares two runs in one table: their counts, their latencies, and where their time went.

use raftlens_analysis::internal::analysis::{Pair, TwoRuns};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::Table;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_tracer::analysis::Population;

/// The paths and the steps of one population that get a row without `--verbose`, so that it fits a screen.
const BRIEF_ROWS: usize = 5;
/// Without `--verbose`, a step gets a row if it changed by 1/N of the longer mean latency.
const STEP_DIVISOR: u64 = 100;
/// The least change in the share of requests on a path: more than two runs of 500 differ by chance.
const MIN_REROUTED_SHARE: f64 = 0.1;

/// Returns the table. Only the population that changed most is divided, unless it is `is_verbose`.
pub(super) fn table(populations: &[TwoRuns], is_verbose: bool) -> Table {
    let mut table = Table::new([("before", Right), ("after", Right), ("", Left)]);
    let change = |runs: &TwoRuns| {
        u128::from(runs.mean_ns[0].abs_diff(runs.mean_ns[1])) * u128::from(runs.requests[1])
    };
    let largest =
        populations.iter().rev().max_by_key(|runs| change(runs)).map(|runs| runs.population);

    for runs in populations {
        let noun = match runs.population {
            Population::Reads => "read",
            Population::Writes => "write",
            _ => "request",
        };
        let is_divided = is_verbose || largest == Some(runs.population);
        let limit = if is_verbose { usize::MAX } else { BRIEF_ROWS };
        let number = |value: u64| value.to_string();

        add(&mut table, runs.requests.map(number), &format!("{noun}s"));
        if is_divided && runs.population != Population::Reads {
            // A request waits for several operations, so these are no parts of a total.
            for path in runs.paths.iter().filter(|path| is_rerouted(path, runs)).take(limit) {
                add(
                    &mut table,
                    path.values.map(number),
                    &format!("requests through {}", path.name),
                );
            }
        }
        if runs.failed != [0, 0] {
            add(&mut table, runs.failed.map(number), &format!("failed {noun}s"));
        }

        for (name, values) in [("p50", runs.p50_ns), ("p99", runs.p99_ns)] {
            let values = values.map(|ns| ns.map_or("-".to_owned(), duration));
            add(&mut table, values, &format!("{name} of the {noun}s"));
        }
        if is_divided {
            let least_ns =
                if is_verbose { 0 } else { runs.mean_ns[0].max(runs.mean_ns[1]) / STEP_DIVISOR };
            let has_changed = |step: &&Pair| step.values[0].abs_diff(step.values[1]) >= least_ns;
            let shown = runs.steps.iter().take(limit).take_while(has_changed).count();

            add(&mut table, runs.mean_ns.map(duration), &format!("average {noun}"));
            add_parts(&mut table, &runs.steps[..shown], runs.mean_ns);
        }
    }
    table
}

/// Whether the share of the requests that took a path has changed much.
fn is_rerouted(path: &Pair, runs: &TwoRuns) -> bool {
    let [before, after] =
        [0, 1].map(|run| path.values[run] as f64 / runs.requests[run].max(1) as f64);
    (after - before).abs() >= MIN_REROUTED_SHARE
}

/// Adds parts of a total, and then their rest.
fn add_parts(table: &mut Table, parts: &[Pair], total: [u64; 2]) {
    let mut rest = total;
    for Pair { name, values, .. } in parts {
        add(table, values.map(duration), &format!("- {name}"));
        rest = [0, 1].map(|run| rest[run].saturating_sub(values[run]));
    }

    // Each mean is rounded down to a nanosecond.
    let is_rounding = |run: usize| rest[run] <= total[run] / 1000;
    if !(parts.is_empty() || is_rounding(0) && is_rounding(1)) {
        add(table, rest.map(duration), "- all others");
    }
}

fn add(table: &mut Table, [before, after]: [String; 2], name: &str) {
    table.row([&*before, &after, name]);
}
