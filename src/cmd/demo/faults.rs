//! The faults that the demo injects, what the analysis found while each was active, and what else it found.
//!
//! The analysis sees only the traces. A fault counts as found if reads that started during it have
//! its symptom.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_tracer::analysis::figures::CauseId;
use raftlens_tracer::analysis::{Analysis, Population};
use raftlens_tracer::document::Align::{Left, Right};
use raftlens_tracer::document::figures::duration;
use raftlens_tracer::document::{Document, Table};
use raftlens_tracer::model::{Span, TraceSet, Value, stored_verdicts};
use raftlens_tracer::view::SpanView as _;
use serde::Serialize;
use serde_json::json;

/// The sign of a fault in the traces.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Symptom {
    /// Reads are slow or fail, with one of these causes.
    Cause(&'static [CauseId]),
    /// Reads fall back to ReadIndex because the lease is suspect, which need not make them slow.
    SuspectLease,
}

/// One injected fault.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) what: &'static str,
    pub(crate) symptom: Symptom,
    /// When it was active, in nanoseconds since the Unix epoch.
    pub(crate) active_ns: Range<u64>,
}

/// The reads that have the symptom of a fault.
struct Matches {
    /// Their causes, in the order of the symptom.
    causes: Vec<String>,
    reads: usize,
    max_ns: u64,
}

impl Fault {
    /// Whether it accounts for a read that started at `start_ns` and has this cause.
    pub(crate) fn explains(&self, start_ns: u64, cause: CauseId) -> bool {
        let is_symptom = match self.symptom {
            Symptom::Cause(causes) => causes.contains(&cause),
            Symptom::SuspectLease => cause == CauseId::LeaseSuspect,
        };
        is_symptom && self.active_ns.contains(&start_ns)
    }

    /// Looks for the symptom among the root spans of the reader's view.
    fn find(&self, view: &TraceSet) -> Matches {
        let reads = view.spans.iter().filter(|span| &*span.name != "write");
        let during = reads.filter(|span| self.active_ns.contains(&span.start_ns));
        let is_bad =
            |span: &Span| span.has_failed() || span.attribute("slow") == Some(&Value::Bool(true));
        let mut found = Matches { causes: Vec::new(), reads: 0, max_ns: 0 };
        let mut add = |name: String, has_symptom: &dyn Fn(&Span) -> bool| {
            let before = found.reads;
            for read in during.clone().filter(|span| has_symptom(span)) {
                found.reads += 1;
                found.max_ns = found.max_ns.max(read.duration_ns());
            }
            found.causes.extend((found.reads > before).then_some(name));
        };
        match self.symptom {
            Symptom::Cause(causes) => {
                for cause in causes {
                    add(cause.as_str().to_owned(), &|span| {
                        let verdict = span.text(stored_verdicts::LABEL).or(span.text("cause"));
                        is_bad(span) && verdict == Some(cause.as_str())
                    });
                }
            }
            Symptom::SuspectLease => {
                let name = "lease suspect, ReadIndex fallback".to_owned();
                add(name, &|span| span.text("reject.reason") == Some("suspect"));
            }
        }
        found
    }
}

/// Returns the descriptions of the faults whose symptom no read has.
pub(crate) fn missed(faults: &[Fault], view: &TraceSet) -> Vec<&'static str> {
    let missed = faults.iter().filter(|fault| fault.find(view).reads == 0);
    missed.map(|fault| fault.what).collect()
}

/// Adds the table of faults.
pub(crate) fn render(report: &mut Document, faults: &[Fault], view: &TraceSet) {
    let mut table = Table::new([
        ("injected fault", Left),
        ("reads", Right),
        ("slowest", Right),
        ("cause found", Left),
    ]);
    let mut hits = 0;
    for fault in faults {
        let Matches { causes, reads, max_ns } = fault.find(view);
        hits += usize::from(reads > 0);
        match reads {
            0 => table.row([fault.what, "-", "-", "not found"]),
            _ => table.row([fault.what, &reads.to_string(), &duration(max_ns), &causes.join(", ")]),
        };
    }
    let faults = faults.len();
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
        if faults.iter().any(|fault| fault.explains(read.start_ns, explanation.id)) {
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

/// Adds the table of the findings that were not injected.
pub(crate) fn render_unplanned(report: &mut Document, rows: &[Unplanned]) {
    if rows.is_empty() {
        return;
    }

    let mut table = Table::new([("cause found", Left), ("reads", Right), ("slowest", Right)]);
    for row in rows {
        table.row([row.cause, &row.reads.to_string(), &duration(row.max_ns)]);
    }
    report.heading(
        "It also reports these, which were not injected: side effects, or load on this machine:",
    );
    report.table(table);
}

/// Returns the table of faults as JSON.
pub(crate) fn json(faults: &[Fault], view: &TraceSet) -> serde_json::Value {
    let row = |fault: &Fault| {
        let Matches { causes, reads, max_ns } = fault.find(view);
        json!({"fault": fault.what, "found": causes, "reads": reads, "max_ns": max_ns})
    };
    faults.iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use raftlens_tracer::model::{Attribute, Status};

    use super::*;

    #[test]
    fn only_the_expected_cause_during_the_fault_counts() {
        let read = |start_ns: u64, cause: &str| Span {
            start_ns,
            end_ns: start_ns + 5,
            status: Status::Error("".into()),
            attributes: vec![Attribute { key: "cause".into(), value: Value::Str(cause.into()) }],
            ..Span::default()
        };
        let write = Span { name: "write".into(), ..read(17, "no_leader") };
        let spans = vec![read(5, "no_leader"), read(15, "no_leader"), read(16, "refused"), write];
        let view = TraceSet { spans, ..TraceSet::default() };
        let fault = |active_ns| Fault {
            what: "",
            symptom: Symptom::Cause(&[CauseId::NoLeader]),
            active_ns,
        };
        assert_eq!([10..20, 16..20].map(|active_ns| fault(active_ns).find(&view).reads), [1, 0]);
        assert_eq!(missed(&[fault(10..20), fault(16..20)], &view).len(), 1);
    }
}
