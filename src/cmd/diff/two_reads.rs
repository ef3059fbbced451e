//! Compares two Raft reads: where the slower one waited longer, and why.

use std::cmp::Reverse;

use raftlens_analysis::internal::results::wait_label;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_model::internal::duration::write_duration;
use raftlens_tracer::analysis::{Analysis, Population, Request, WaitState};
use serde_json::{Value, json};

use crate::cmd::slow;
use crate::cmd::slow::json::NOT_SLOW;

/// Minimum difference for a wait to be reported, as a fraction of the longer read.
const MIN_SHARE: f64 = 0.02;

/// One read from each of two inputs.
pub(crate) struct TwoReads<'a>([&'a Request; 2]);

/// Time that each read spent in one wait state.
struct Wait {
    state: WaitState,
    ns: [u64; 2],
}

impl<'a> TwoReads<'a> {
    /// Returns `None` unless each input has exactly one read.
    pub(crate) fn new(before: &'a Analysis, after: &'a Analysis) -> Option<Self> {
        Some(TwoReads([only_read(before)?, only_read(after)?]))
    }

    fn durations_ns(&self) -> [u64; 2] {
        self.0.map(|read| read.duration_ns)
    }

    /// Whether both took about the same time.
    pub(crate) fn have_similar_duration(&self, same_share: f64) -> bool {
        let [before, after] = self.durations_ns();
        before.abs_diff(after) as f64 <= before as f64 * same_share
    }

    /// The waits that differ, largest difference first.
    fn waits(&self) -> Vec<Wait> {
        let [Some(before), Some(after)] = self.0.map(Request::waits) else { return Vec::new() };
        let both = before.by_state().zip(after.by_state());
        let mut waits: Vec<Wait> =
            both.map(|((state, before), (_, after))| Wait { state, ns: [before, after] }).collect();
        let longest = self.durations_ns().into_iter().max().unwrap_or(0) as f64;
        waits.retain(|wait| wait.ns[0].abs_diff(wait.ns[1]) as f64 > longest * MIN_SHARE);
        waits.sort_by_key(|wait| Reverse(wait.ns[0].abs_diff(wait.ns[1])));
        waits
    }

    pub(crate) fn render(&self, report: &mut Document) {
        let [before, after] = self.durations_ns();
        let [shorter, longer] = [before.min(after), before.max(after)].map(write_duration);
        let (which, slower) = if after >= before { ("second", 1) } else { ("first", 0) };
        let difference = write_duration(before.abs_diff(after));
        let explanation = self.0[slower].explanation();
        let reason = explanation.map_or(NOT_SLOW, |explanation| &explanation.headline);
        report.paragraph(format!(
            "the {which} read took {difference} longer ({longer} vs {shorter}): {reason}"
        ));
        for line in explanation.iter().flat_map(|explanation| &explanation.evidence) {
            report.item(line);
        }
        let mut table = Table::new([
            ("change", Right),
            ("before", Right),
            ("after", Right),
            ("wait state", Left),
        ]);
        for Wait { state, ns: [before, after] } in self.waits() {
            let sign = if after >= before { '+' } else { '-' };
            let change = format!("{sign}{}", write_duration(before.abs_diff(after)));
            let [before, after] = [before, after].map(write_duration);
            let label = self.0[slower]
                .waits()
                .map_or(wait_label(state), |read| read.facts.wait_label(state));
            table.row([&*change, &before, &after, label]);
        }
        report.blank().table(table);
    }

    pub(crate) fn as_json(&self) -> Value {
        let wait = |item: Wait| json!({ "state": item.state.as_str(), "ns": item.ns });
        json!({
            "reads": self.0.map(slow::json::request),
            "waits": self.waits().into_iter().map(wait).collect::<Vec<_>>(),
        })
    }
}

fn only_read(analysis: &Analysis) -> Option<&Request> {
    // A single read among many other requests is not the subject of the input.
    let breakdown = analysis.breakdown();
    if breakdown.reads.records.all != 1 || breakdown.requests.received > 1 {
        return None;
    }
    analysis
        .requests()
        .iter()
        .find(|request| request.population == Population::Reads && request.waits().is_some())
}
