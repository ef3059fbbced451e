//! The faults that the demo injects, what the analysis found while each was active, and what else it found.
//!
//! The analysis sees only the traces. A fault counts as found if the report has a finding with its cause,
//! and a request of that finding started during the fault.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_core::StoreId;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_tracer::analysis::{Analysis, Population};
use serde::Serialize;

/// One injected fault.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) what: &'static str,
    /// The causes that name it.
    pub(crate) causes: &'static [Cause],
    /// When it was active, in nanoseconds since the Unix epoch.
    pub(crate) active_ns: Range<u64>,
    /// The store that led when the first fault began.
    pub(crate) first_leader: StoreId,
}

/// What the report has of one fault.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Found {
    fault: &'static str,
    /// The labels of its findings; empty if it was missed.
    found: Vec<&'static str>,
    reads: usize,
    writes: usize,
    max_ns: u64,
}

impl Fault {
    /// Whether it accounts for a request that started at `start_ns` and has this cause.
    pub(crate) fn explains(&self, start_ns: u64, cause: Cause) -> bool {
        self.causes.contains(&cause) && self.active_ns.contains(&start_ns)
    }

    /// Looks for it among the requests of the findings.
    pub(crate) fn find(&self, analysis: &Analysis) -> Found {
        let mut found = Found { fault: self.what, ..Found::default() };
        for request in analysis.requests() {
            let finding =
                request.findings.first().and_then(|at| analysis.report().findings.get(*at));
            let Some(label) = finding.map(|finding| finding.label) else { continue };
            if !Cause::parse(label).is_some_and(|cause| self.explains(request.start_ns, cause)) {
                continue;
            }

            found.reads += usize::from(request.population == Population::Reads);
            found.writes += usize::from(request.population == Population::Writes);
            found.max_ns = found.max_ns.max(request.duration_ns);
            if !found.found.contains(&label) {
                found.found.push(label);
            }
        }
        found.found.sort_by_key(|label| self.causes.iter().position(|it| it.as_str() == *label));
        found
    }
}

/// Returns the descriptions of the faults that the report does not have.
pub(crate) fn missed(found: &[Found]) -> Vec<&'static str> {
    found.iter().filter(|it| it.found.is_empty()).map(|it| it.fault).collect()
}

/// The titles of the table of faults.
pub(crate) const TITLES: [&str; 4] = ["injected fault", "requests", "slowest", "cause found"];

impl Found {
    /// Returns its row in the table of faults.
    pub(crate) fn cells(&self) -> [String; 4] {
        let Found { fault, found, reads, writes, max_ns } = self;
        if found.is_empty() {
            return [fault, "-", "-", "not found"].map(str::to_owned);
        }
        [(*fault).to_owned(), (reads + writes).to_string(), duration(*max_ns), found.join(", ")]
    }
}

/// Adds the table of faults.
pub(crate) fn render(report: &mut Document, all: &[Found]) {
    let mut table = Table::new(TITLES.into_iter().zip([Left, Right, Right, Left]));
    for found in all {
        table.row(found.cells());
    }

    let (faults, hits) = (all.len(), all.len() - missed(all).len());
    report.heading(format!(
        "raftlens found {hits} of {faults} injected faults, from the traces alone:"
    ));
    report.table(table);
}

/// The reads of one cause that no injected fault accounts for.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Unplanned {
    cause: &'static str,
    reads: usize,
    max_ns: u64,
}

/// Returns the findings that were not injected, such as a stall of this machine, by their number of reads.
pub(crate) fn unplanned(faults: &[Fault], analysis: &Analysis) -> Vec<Unplanned> {
    let reads = analysis.requests().iter().filter(|read| read.population == Population::Reads);

    // A slow read without a finding is part of the ordinary latency tail.
    let mut by_cause: BTreeMap<&str, Unplanned> = BTreeMap::new();
    for read in reads.filter(|read| !read.findings.is_empty()) {
        let Some(explanation) = read.explanation() else { continue };
        if faults.iter().any(|fault| fault.explains(read.start_ns, explanation.cause)) {
            continue;
        }

        let cause = explanation.label;
        let row = by_cause.entry(cause).or_insert(Unplanned { cause, ..Unplanned::default() });
        row.reads += 1;
        row.max_ns = row.max_ns.max(read.duration_ns);
    }

    let mut rows = Vec::from_iter(by_cause.into_values());
    rows.sort_by_key(|row| std::cmp::Reverse(row.reads));
    rows
}

/// Returns one sentence on the findings that were not injected; `None` without any.
pub(crate) fn describe(rows: &[Unplanned]) -> Option<String> {
    let max_ns = rows.iter().map(|row| row.max_ns).max()?;
    let reads = count(rows.iter().map(|row| row.reads).sum::<usize>(), "read");
    let causes = Vec::from_iter(rows.iter().map(|row| row.cause)).join(", ");
    Some(format!(
        "Side effects, or load on this machine, harmed {reads} of up to {}: {causes}.",
        duration(max_ns)
    ))
}

#[cfg(test)]
mod tests {
    use raftlens_tracer::analysis::{Options, Retain};
    use raftlens_tracer::model::{Attribute, Span, SpanId, TraceId, TraceSet, Value};

    use super::*;

    #[test]
    fn only_a_finding_with_the_expected_cause_during_the_fault_counts() {
        let read = |start_ns: u64, key: &str, value: &str| Span {
            trace_id: TraceId(start_ns.into()),
            span_id: SpanId(1),
            name: "raft.read".into(),
            start_ns,
            end_ns: start_ns + 5,
            attributes: vec![Attribute { key: key.into(), value: Value::Str(value.into()) }],
            ..Span::default()
        };
        let spans = vec![
            read(5, "error.type", "no_leader"),
            read(15, "error.type", "no_leader"),
            read(16, "error.type", "epoch_not_match"),
            read(17, "reject.reason", "suspect"),
        ];
        let mut options = Options::default();
        options.retain = Retain::Requests;
        let analysis = Analysis::from_traces(TraceSet { spans, ..TraceSet::default() }, &options);

        let find = |causes, active_ns| {
            Fault { what: "", causes, active_ns, first_leader: StoreId(1) }.find(&analysis)
        };
        let found = [
            find(&[Cause::NoLeader], 10..20),
            find(&[Cause::NoLeader], 16..20),
            find(&[Cause::LeaseSuspect], 10..20),
        ];
        assert_eq!(found.each_ref().map(|it| it.reads), [1, 0, 0]);
        assert_eq!(missed(&found).len(), 2);
    }
}
