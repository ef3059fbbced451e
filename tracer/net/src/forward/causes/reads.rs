//! Assigns each slow or failed Raft read or write the verdict of `raftlens slow`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::analysis::{Cause, Classified, Found, RESOLVED_AFTER_NS, Verdict, service_of};
use crate::forward::Ongoing;
use raftlens_analysis::explain::{ReadVerdicts, attribute, reads_and_writes};
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;

/// Minimum number of reads for a cause to count as ongoing.
const MIN_ONGOING_READS: usize = 3;

/// Adds the reads of `assembly` and their `verdicts` to `found`.
pub(super) fn add(assembly: &Assembly<'_>, verdicts: &ReadVerdicts, found: &mut Found) {
    let traces = assembly.traces();
    let mut common = CauseGroup::default();
    for read in reads_and_writes(assembly).into_iter().filter_map(|root| attribute(assembly, root))
    {
        let Some(span) = traces.spans.get(read.root) else { continue };
        let judged = verdicts.get(span);
        let verdict = match judged {
            None => Verdict::Normal,
            Some(_) if read.facts.error.is_some() => Verdict::Failed,
            Some(_) => Verdict::Slow,
        };
        let service = service_of(traces, span);
        let (operation, kind) = match read.facts.is_write() {
            true => (format!("{service} write"), "write"),
            false => (format!("{service} {} read", read.facts.asked.as_str()), "read"),
        };
        let operation = operation.trim_start();
        let classified = found.requests.entry(span.trace_id);
        let classified = classified.or_insert_with(|| Classified {
            verdict,
            operation: operation.into(),
            trace_state: span.trace_state.clone(),
        });
        classified.verdict = classified.verdict.max(verdict);
        common.last_ns = common.last_ns.max(read.start_ns);
        let Some(judged) = judged else { continue };
        let cause = Cause {
            verdict: verdict.as_str(),
            operation: operation.to_owned(),
            what: judged.verdict.label().to_owned(),
            kind,
            sentence: judged.verdict.sentence.clone(),
            evidence: judged.verdict.evidence.clone(),
            service: service.to_owned(),
        };
        if !judged.is_tail {
            common.add(&cause, read.start_ns);
        }
        found.causes.insert(span.span_id, Arc::new(cause));
    }
    found.ongoing.splice(..0, common.ongoing());
}

/// Slow and failed reads, grouped by cause.
#[derive(Default)]
struct CauseGroup {
    causes: BTreeMap<String, Group>,
    reads: usize,
    /// Start of the latest read, in nanoseconds since the Unix epoch.
    last_ns: u64,
}

struct Group {
    reads: usize,
    since_ns: u64,
    until_ns: u64,
    sentence: String,
}

impl CauseGroup {
    fn add(&mut self, cause: &Cause, start_ns: u64) {
        self.reads += 1;
        let group = self.causes.entry(cause.what.clone()).or_insert_with(|| Group {
            reads: 0,
            since_ns: start_ns,
            until_ns: start_ns,
            sentence: cause.sentence.clone(),
        });
        group.reads += 1;
        group.since_ns = group.since_ns.min(start_ns);
        group.until_ns = group.until_ns.max(start_ns);
    }

    /// Causes that are still active, by descending number of reads.
    fn ongoing(self) -> impl Iterator<Item = Ongoing> {
        let CauseGroup { causes, reads, last_ns } = self;
        let mut causes: Vec<(String, Group)> = causes.into_iter().collect();
        causes.order_by_key(|(_, it)| std::cmp::Reverse(it.reads));
        let is_there = move |group: &Group| {
            group.reads >= MIN_ONGOING_READS
                && last_ns.saturating_sub(group.until_ns) <= RESOLVED_AFTER_NS
        };
        causes.into_iter().filter(move |(_, it)| is_there(it)).map(move |(cause, it)| Ongoing {
            sentence: format!("{} of {reads} slow reads: {}", it.reads, it.sentence),
            cause,
            since_ns: it.since_ns,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::analysis::analyse;
    use raftlens_model::{Resource, Span, SpanId, TraceId, TraceSet};

    const MS: u64 = 1_000_000;

    /// Store reads, every tenth of which takes 40 ms, and one request to a shop service.
    fn batch() -> TraceSet {
        let span = |name: &str, id: u64, resource: u32| Span {
            trace_id: TraceId(id.into()),
            span_id: SpanId(id),
            name: name.into(),
            start_ns: id * 100 * MS,
            end_ns: id * 100 * MS + if id.is_multiple_of(10) { 40 * MS } else { MS / 10 },
            resource,
            ..Span::default()
        };
        let reads = (1..=60).map(|id| span("async_snapshot", id, 1));
        let name = |name: &str| raftlens_model::Attribute {
            key: "service.name".into(),
            value: raftlens_model::Value::Str(name.into()),
        };
        let resources =
            ["shop", "store"].map(|service| Resource { attributes: vec![name(service)] });
        TraceSet {
            resources: resources.into(),
            spans: reads.chain([span("GET /", 61, 0)]).collect(),
        }
    }

    #[test]
    fn an_ordinary_request_in_the_process_of_a_store_stays_with_the_others() {
        let mut batch = batch();
        batch.spans.iter_mut().for_each(|span| span.resource = 1);
        let found = analyse(vec![batch]);
        assert_eq!(&*found.requests[&TraceId(61)].operation, "store GET /");
        assert_eq!(&*found.requests[&TraceId(60)].operation, "store leader read");
    }

    #[test]
    fn slow_reads_have_causes_and_other_requests_stay_apart() {
        let found = analyse(vec![batch(), batch()]);
        let mut slow: Vec<u64> = found.causes.keys().map(|id| id.0).collect();
        slow.sort_unstable();
        assert_eq!(slow, [10, 20, 30, 40, 50, 60]);
        let cause = &found.causes[&SpanId(10)];
        assert_eq!((cause.verdict, cause.kind, &*cause.service), ("slow", "read", "store"));
        assert_eq!(cause.operation, "store leader read");
        assert_eq!((found.requests.len(), found.ongoing.len()), (61, 1));
    }
}
