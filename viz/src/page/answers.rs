//! The first answer: why requests are slow, as `raftlens slow` says it of the same traces, with the
//! requests that each reason is about.

use std::ops::Range;

use foldhash::{HashMap, HashSet};
use raftlens_tracer::Threads;
use raftlens_tracer::explain::{
    Asked, ClockPair, Explained as Found, Explainer, Reason, Reasons, RequestLimit, Settings,
};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::sorting::Order as _;

use super::document::{Answer, Limit};
use super::overview::Rows;

/// Most operations whose limits are told.
const MAX_LIMITS: usize = 50;

/// What is known of traces that came together.
pub(super) struct Explained {
    /// Clocks that differ; the traces were corrected.
    pub(super) clocks: Vec<ClockPair>,
    /// None if there are only reads of a store, each of which has a verdict of its own.
    pub(super) reasons: Option<Reasons>,
    /// What counts as slow.
    pub(super) limits: Vec<Limit>,
    /// The same of reads, and of writes that a log tells.
    pub(super) reads_ns: HashMap<(bool, Asked), u64>,
    /// Requests that begin with a span whose caller is not there: of a trace the page has one row.
    pub(super) parts: usize,
}

/// Explains the traces, or those that begin in a period, and corrects their clocks.
pub(super) fn explain(traces: &mut TraceSet, period_ns: Option<Range<u64>>) -> Explained {
    // They are in memory already, so the window may take them whole, and gives them back.
    let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
    let mut explainer = Explainer::new(settings).with_threads(Threads::available());
    explainer.keep_requests();
    period_ns.into_iter().for_each(|it| explainer.explain_only(it));
    explainer.add(std::mem::take(traces));
    let mut explained = explainer.finish();
    explained.explain_few();
    *traces = explained.whole.take().unwrap_or_default();
    of(&explained)
}

/// What the page says of what was found.
pub(super) fn of(explained: &Found) -> Explained {
    let has_reads = explained.reads.count() + explained.writes.count() > 0
        || !explained.reads.logs().is_empty();
    let found = explained.paths.reasons();
    // "Nothing sets slow requests apart" must not head a page whose slow reads have verdicts.
    let has_verdicts = explained.reads.judged() + explained.writes.judged() > 0;
    let has_answer = found.requests > 0 && !(has_verdicts && found.reasons.is_empty());
    let reasons = (!has_reads || has_answer).then(|| found.clone());
    let (mut limits, reads_ns) = limits_of_reads(explained);
    limits.extend(reasons.iter().flat_map(limits_of_requests));
    let parts = explained.paths.without_root();
    Explained { clocks: explained.clocks.pairs(), reasons, limits, reads_ns, parts }
}

fn limits_of_requests(reasons: &Reasons) -> Vec<Limit> {
    let limit = |it: &RequestLimit| Limit {
        what: it.operation.clone(),
        from: it.limit_ns,
        median: Some(it.median_ns),
        slow: Some(it.slow),
        requests: it.requests,
    };
    // Of few requests nobody knows what is usual.
    let known = reasons.limits.iter().filter(|it| it.limit_ns < u64::MAX);
    known.take(MAX_LIMITS).map(limit).collect()
}

fn limits_of_reads(explained: &Found) -> (Vec<Limit>, HashMap<(bool, Asked), u64>) {
    let mut limits = Vec::new();
    let mut reads_ns = HashMap::default();
    for (is_write, of) in [(false, &explained.reads), (true, &explained.writes)] {
        for it in of.limits().filter(|it| it.reads > 0) {
            let kind = it.asked.as_str();
            limits.push(Limit {
                what: if is_write { "writes".to_owned() } else { format!("{kind} reads") },
                from: it.last_ns,
                median: None,
                slow: None,
                requests: it.reads,
            });
            reads_ns.insert((is_write, it.asked), it.last_ns);
        }
    }
    (limits, reads_ns)
}

/// The reasons as the page shows them, with the rows of their requests.
pub(super) fn answers<'a>(reasons: &'a [Reason], rows: &Rows<'_>, base_ns: u64) -> Vec<Answer<'a>> {
    if reasons.is_empty() {
        return Vec::new();
    }
    let places: HashMap<TraceId, u32> =
        (0..).zip(&rows.requests).map(|(row, it)| (it.trace_id, row)).collect();
    let answer = |reason: &'a Reason| {
        let since_ns = reason.changed.as_ref().and_then(|it| it.since_ns);
        let of_requests = reason.requests.iter().filter_map(|it| places.get(it).copied());
        let of_requests: HashSet<u32> = of_requests.collect();
        let mut of_requests: Vec<u32> = of_requests.into_iter().collect();
        of_requests.order();
        let mut examples = reason.traces.iter().filter_map(|it| u128::from_str_radix(it, 16).ok());
        let example = examples.find_map(|it| places.get(&TraceId(it)).copied());
        Answer {
            word: format!("{} {}", reason.kind.as_str(), reason.what),
            sentence: &reason.sentence,
            evidence: &reason.evidence,
            example: example.or(of_requests.first().copied()),
            since: since_ns.map(|it| it.saturating_sub(base_ns)),
            rows: distances(&of_requests),
        }
    };
    reasons.iter().map(answer).collect()
}

/// Of sorted numbers, each as how much it is above the one before, which takes few digits.
fn distances(sorted: &[u32]) -> Vec<u32> {
    let mut last = 0;
    sorted.iter().map(|it| it - std::mem::replace(&mut last, *it)).collect()
}
