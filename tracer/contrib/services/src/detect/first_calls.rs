//! Detects cold starts: the first call of an operation between two processes opens a connection or
//! fills a cache, and takes many times as long as later ones.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::results::finding::Pattern;
use raftlens_analysis::internal::stats::significance::Distribution;
use raftlens_analysis::internal::tuning::TUNING;

use super::Detector;
use crate::extract::row::{Call, Label, Row};

/// An operation, and the fingerprints of the calling and the called process.
type Connection = (u32, u64, u64);

/// The detector of cold starts.
pub(crate) struct FirstCalls {
    /// The start of the first call, and the operation's median time, for each connection of the
    /// operations whose first calls are mostly slow.
    first: HashMap<Connection, (u64, u64), RandomState>,
}

fn connection(row: &Row, call: &Call) -> Option<Connection> {
    let [caller, callee] = [row.call(call.parent)?, row.call(call.callee).unwrap_or(call)];
    Some((call.operation, row.process_of(caller), row.process_of(callee)))
}

impl FirstCalls {
    /// Finds the first calls of `rows`.
    pub(crate) fn new(rows: &[Row]) -> Self {
        let mut first: HashMap<Connection, (u64, u64), RandomState> = HashMap::default();
        let mut times: HashMap<u32, Vec<(f64, f64)>, RandomState> = HashMap::default();
        for row in rows {
            for call in &row.calls {
                // A call is not the first if its operation has already run as a root span.
                let own = row.process_of(call);
                let connection = connection(row, call).unwrap_or((call.operation, own, own));
                let new = (call.start_ns, call.self_ns);
                first
                    .entry(connection)
                    .and_modify(|earliest| *earliest = new.min(*earliest))
                    .or_insert(new);
                times.entry(call.operation).or_default().push((call.self_ns as f64, row.weight));
            }
        }
        // For each operation: its median, and the numbers of slow and of all first calls.
        let summarize =
            |(operation, times)| (operation, (Distribution::from_iter(times).median(), 0.0, 0.0));
        let mut operations: HashMap<u32, (f64, f64, f64), RandomState> =
            times.into_iter().map(summarize).collect();
        for ((operation, ..), (_, ns)) in &first {
            if let Some((median_ns, slow, all)) = operations.get_mut(operation) {
                *slow += f64::from(u8::from((ns / TUNING.first_call_ratio) as f64 > *median_ns));
                *all += 1.0;
            }
        }
        first.retain(|(operation, ..), (_, ns)| {
            let (median_ns, slow, all) = operations.get(operation).copied().unwrap_or_default();
            *ns = median_ns as u64;
            slow >= all * TUNING.agreement
        });
        FirstCalls { first }
    }
}

impl Detector for FirstCalls {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        let least_ns = row.least_label_ns();
        for (at, call) in row.calls.iter().enumerate().filter(|entry| entry.1.path_ns >= least_ns) {
            let first = connection(row, call).and_then(|connection| self.first.get(&connection));
            if let Some(&(_, peers_ns)) = first.filter(|(start_ns, _)| *start_ns == call.start_ns) {
                let ns = call.path_ns.saturating_sub(peers_ns);
                labels.push(Label { peers_ns, ..Label::new(Pattern::FirstCall, at, ns) });
            }
        }
    }
}
