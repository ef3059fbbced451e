//! Assigns each slow or failed Raft read the same cause as `raftlens slow`.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::analysis::{
    Cause, Classified, Found, RESOLVED_AFTER_NS, Verdict, operation_of, service_of,
};
use crate::forward::Ongoing;
use raftlens_analysis::explain::logged::Logs;
use raftlens_analysis::explain::verdict::ReadBaseline;
use raftlens_analysis::explain::{
    Attribution, attribute, clocks, is_read, is_store_span, judge, reads, slow_from_ns,
};
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::{Resource, Span, Status, TraceId, TraceSet};

/// Minimum number of reads for a cause to count as ongoing.
const MIN_ONGOING_READS: usize = 3;

/// Spans partitioned into those of Raft stores and all others.
#[derive(Debug, Default)]
pub(super) struct Partitioned {
    pub(super) stores: TraceSet,
    pub(super) others: Vec<TraceSet>,
}

impl Partitioned {
    pub(super) fn new(mut batches: Vec<TraceSet>) -> Partitioned {
        let mut serving: Vec<Resource> = Vec::new();
        for batch in &batches {
            for span in batch.spans.iter().filter(|span| is_read(*span)) {
                let resource = batch.resources.get(span.resource as usize);
                serving.extend(resource.filter(|resource| !serving.contains(resource)).cloned());
            }
        }
        // A process with an embedded store serves ordinary requests too.
        let all_spans =
            batches.iter().filter(|_| !serving.is_empty()).flat_map(|batch| &batch.spans);
        let store_traces: HashSet<TraceId> =
            all_spans.filter(|span| is_store_span(*span)).map(|span| span.trace_id).collect();
        let mut spans = Vec::new();
        for batch in batches.iter_mut().filter(|_| !serving.is_empty()) {
            let place = |it: &Resource| serving.iter().position(|known| known == it);
            let places: Vec<Option<usize>> = batch.resources.iter().map(place).collect();
            let place = |it: &Span| places.get(it.resource as usize).copied().flatten();
            let of_stores = batch.spans.extract_if(.., |span| {
                place(span).is_some() && store_traces.contains(&span.trace_id)
            });
            spans.extend(of_stores.map(|span| {
                let resource = place(&span).unwrap_or_default() as u32;
                Span { resource, ..span }
            }));
        }
        Partitioned { stores: TraceSet { resources: serving, spans }, others: batches }
    }
}

/// Analyses the stores' spans and adds the results to `found`.
pub(super) fn explain(mut stores: TraceSet, found: &mut Found) {
    if stores.spans.is_empty() {
        return;
    }
    clocks::correct(&mut stores);
    let assembly = Assembly::new(&stores);
    let all: Vec<Attribution> =
        reads(&assembly).into_iter().filter_map(|root| attribute(&assembly, root)).collect();
    let usual =
        ReadBaseline::from_reads(&all).with_spans(&assembly).with_logs(Logs::from_traces(&stores));
    let limits_ns = slow_from_ns(&all);
    let mut common = CauseGroup::default();
    for read in &all {
        let Some(span) = stores.spans.get(read.root) else { continue };
        let limit_ns = limits_ns.get(&read.facts.asked).copied().unwrap_or(u64::MAX);
        let verdict = if read.facts.error.is_some() {
            Verdict::Failed
        } else if read.duration_ns >= limit_ns {
            Verdict::Slow
        } else {
            Verdict::Normal
        };
        let service = service_of(&stores, span);
        let operation = format!("{service} {} read", read.facts.asked.as_str());
        let operation = operation.trim_start();
        let classified = found.requests.entry(span.trace_id);
        let classified = classified.or_insert_with(|| Classified {
            verdict,
            operation: operation.into(),
            trace_state: span.trace_state.clone(),
        });
        classified.verdict = classified.verdict.max(verdict);
        common.last_ns = common.last_ns.max(read.start_ns);
        if verdict == Verdict::Normal {
            continue;
        }
        let told = judge(read, &usual);
        let cause = Cause {
            verdict: verdict.as_str(),
            operation: operation.to_owned(),
            what: told.cause.as_str().to_owned(),
            kind: "read",
            sentence: told.sentence,
            evidence: told.evidence,
            service: service.to_owned(),
        };
        common.add(&cause, read.start_ns);
        found.causes.insert(span.span_id, Arc::new(cause));
    }
    // Writes, and background work of Raft threads.
    for span in assembly.roots().filter_map(|root| stores.spans.get(root)) {
        let has_failed = matches!(span.status, Status::Error(_));
        let verdict = if has_failed { Verdict::Failed } else { Verdict::Normal };
        let classified = || Classified {
            verdict,
            operation: operation_of(&stores, span).into(),
            trace_state: span.trace_state.clone(),
        };
        found.requests.entry(span.trace_id).or_insert_with(classified);
    }
    found.ongoing.extend(common.ongoing());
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
        let is_there = move |it: &Group| {
            it.reads >= MIN_ONGOING_READS
                && last_ns.saturating_sub(it.until_ns) <= RESOLVED_AFTER_NS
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
    use super::*;
    use raftlens_model::SpanId;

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
        let Partitioned { stores, others } = Partitioned::new(vec![batch]);
        assert_eq!((stores.spans.len(), others[0].spans.len()), (60, 1));
    }

    #[test]
    fn slow_reads_have_causes_and_other_requests_stay_apart() {
        let Partitioned { stores, others } = Partitioned::new(vec![batch(), batch()]);
        assert_eq!((stores.spans.len(), others[0].spans.len()), (120, 1));
        let stores = Partitioned::new(vec![batch()]).stores;
        let mut found = Found::default();
        explain(stores, &mut found);
        let mut slow: Vec<u64> = found.causes.keys().map(|id| id.0).collect();
        slow.sort_unstable();
        assert_eq!(slow, [10, 20, 30, 40, 50, 60]);
        let cause = &found.causes[&SpanId(10)];
        assert_eq!((cause.verdict, cause.kind, &*cause.service), ("slow", "read", "store"));
        assert_eq!(cause.operation, "store leader read");
        assert_eq!((found.requests.len(), found.ongoing.len()), (60, 1));
    }
}
