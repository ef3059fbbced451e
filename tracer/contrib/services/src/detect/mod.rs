//! Stage 2: labels critical-path time with the pattern in which it was lost. A detector neither
//! ranks nor writes text.
//!
//! | file | patterns | needs |
//! |---|---|---|
//! | `siblings.rs` | N+1, retries, straggler | one request |
//! | `waits.rs` | queue wait, gap before the first query | one request |
//! | `stalls.rs`, `backlogs.rs` | pause of a process or backend | all requests |
//! | `locks.rs` | lock wait and its holder | all requests |
//! | `limits/` | concurrency limit: a mutex, a pool, a single thread | all requests |
//! | `holders.rs` | the task that held a mutex or a thread | the calls of a finding |
//!
//! Delayed ACKs and gaps between log events are labelled when a row is extracted.

mod backlogs;
pub(super) mod holders;
pub(super) mod limits;
pub(super) mod locks;
mod rounding;
mod siblings;
pub(super) mod stalls;
pub(super) mod waits;

use raftlens_analysis::Pattern;

use super::extract::row::{Label, Row};

/// Recognises one kind of pattern.
pub(super) trait Detector {
    /// Appends a label for each occurrence in a request.
    fn detect(&self, row: &Row, labels: &mut Vec<Label>);
}

/// The detectors that need no other request.
pub(super) const PER_REQUEST: [&dyn Detector; 2] = [&siblings::Siblings, &waits::Waits];

/// Labels the patterns among sibling spans anew, after their operations have changed.
pub(super) fn relabel_siblings(row: &mut Row) {
    // Only the calls that a limit does not explain are left of an N+1.
    let had_repeats = row.labels.iter().any(|label| label.pattern == Pattern::RepeatedCalls);
    let is_about_peers = |label: &Label| {
        matches!(label.pattern, Pattern::RepeatedCalls | Pattern::Retries | Pattern::OneSlowOfMany)
    };
    let mut labels = Vec::new();
    siblings::Siblings.detect(row, &mut labels);
    labels.retain(|label| {
        is_about_peers(label) && (had_repeats || label.pattern != Pattern::RepeatedCalls)
    });
    row.labels.retain(|label| !is_about_peers(label));
    row.labels.append(&mut labels);
}

/// Adds the labels of `detectors` to a row.
pub(super) fn label(row: &mut Row, detectors: &[&dyn Detector]) {
    let mut labels = std::mem::take(&mut row.labels);
    detectors.iter().for_each(|detector| detector.detect(row, &mut labels));
    row.labels = labels;
}

/// Returns the median of durations in nanoseconds; zero without any.
fn median_ns(all: impl Iterator<Item = u64>) -> u64 {
    let mut all: Vec<u64> = all.collect();
    let middle = all.len() / 2;
    if all.is_empty() { 0 } else { *all.select_nth_unstable(middle).1 }
}
