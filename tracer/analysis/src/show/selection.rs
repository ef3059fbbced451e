//! Filters traces by latency, trace id or service.

use std::collections::{BTreeMap, HashMap, HashSet};

use foldhash::fast::RandomState;

use crate::explain::verdict::median;
use crate::explain::{Attribution, attribute, automatic_threshold_ns, clocks, reads, slow_from_ns};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanView as _};
use raftlens_model::{Span, TraceId, TraceSet};

/// The threshold for a slow request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slow {
    /// The threshold of `raftlens slow`: three times the median of the same kind, and at least 1
    /// ms. Requests other than reads are grouped by root span name.
    Usual,
    /// A fixed, inclusive threshold in nanoseconds.
    FromNs(u64),
}

/// A trace filter. A trace must match every criterion that is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// Selects traces with a slow or failed request. Also selects those that shared a slow read's
    /// quorum round or were queued ahead of it, because they explain its latency.
    pub slow: Option<Slow>,
    /// Selects traces with one of these ids.
    pub trace_ids: Vec<TraceId>,
    /// Selects traces with a span of one of these services. `store-2` also matches store 2 of any
    /// service.
    pub services: Vec<String>,
}

/// The traces that were selected.
#[derive(Clone, Debug, Default)]
pub struct Selected {
    /// The selected trace ids.
    pub traces: HashSet<TraceId, RandomState>,
    /// The number of traces included only because a slow read waited with them.
    pub waited_with: usize,
}

impl Selection {
    /// Whether everything is selected.
    pub fn is_all(&self) -> bool {
        *self == Selection::default()
    }

    /// Applies the filter to `traces`.
    pub fn of(&self, traces: &TraceSet) -> Selected {
        let mut all: HashSet<TraceId, RandomState> =
            traces.spans.iter().map(|span| span.trace_id).collect();
        if !self.trace_ids.is_empty() {
            all.retain(|trace| self.trace_ids.contains(trace));
        }
        if !self.services.is_empty() {
            let of_service = traces.spans.iter().filter(|span| self.is_of_service(traces, span));
            let of_service: HashSet<TraceId, RandomState> =
                of_service.map(|span| span.trace_id).collect();
            all.retain(|trace| of_service.contains(trace));
        }
        match self.slow {
            None => Selected { traces: all, waited_with: 0 },
            Some(slow) => slow_traces(traces, slow, &all),
        }
    }

    fn is_of_service(&self, traces: &TraceSet, span: &Span) -> bool {
        let resource = traces.resources.get(span.resource as usize);
        let name = resource.and_then(|resource| resource.service_name()).unwrap_or_default();
        let store = span.attribute(Key::Store.as_str()).and_then(|value| value.as_int());
        self.services.iter().any(|wanted| {
            let is_store = |id: i64| wanted.strip_prefix("store-") == Some(&*id.to_string());
            wanted == name || store.is_some_and(is_store)
        })
    }
}

impl Selected {
    /// Removes all spans but those of the selected traces.
    pub fn only(&self, mut traces: TraceSet) -> TraceSet {
        traces.spans.retain(|span| self.traces.contains(&span.trace_id));
        traces
    }
}

fn slow_traces(traces: &TraceSet, slow: Slow, among: &HashSet<TraceId, RandomState>) -> Selected {
    let mut corrected = traces.clone();
    clocks::correct(&mut corrected);
    let assembly = Assembly::new(&corrected);
    let all: Vec<Attribution> =
        reads(&assembly).into_iter().filter_map(|root| attribute(&assembly, root)).collect();
    let limits = slow_from_ns(&all);
    let limit = |usual_ns: Option<&u64>| match slow {
        Slow::FromNs(ns) => ns,
        Slow::Usual => usual_ns.copied().unwrap_or(u64::MAX),
    };
    let slow_reads = all.iter().filter(|read| {
        read.facts.error.is_some() || read.duration_ns >= limit(limits.get(&read.facts.asked))
    });
    let mut found: HashSet<TraceId, RandomState> = HashSet::default();
    let mut beside: HashSet<TraceId, RandomState> = HashSet::default();
    for read in slow_reads.filter(|read| among.contains(&read.trace_id)) {
        found.insert(read.trace_id);
        let others = read.facts.carrier.into_iter().chain(read.facts.in_front);
        beside.extend(others.map(|(trace, _)| trace));
    }
    if all.is_empty() {
        found.extend(slow_requests(&assembly, limit).filter(|trace| among.contains(trace)));
    }
    beside.retain(|trace| !found.contains(trace));
    let waited_with = beside.len();
    found.extend(beside);
    Selected { traces: found, waited_with }
}

/// Returns the traces of slow or failed requests, for input without Raft reads.
fn slow_requests(
    assembly: &Assembly<'_>,
    limit: impl Fn(Option<&u64>) -> u64,
) -> impl Iterator<Item = TraceId> {
    let spans = &assembly.traces().spans;
    let roots: Vec<&Span> = assembly.roots().filter_map(|root| spans.get(root)).collect();
    let mut durations: HashMap<&str, Vec<u64>, RandomState> = HashMap::default();
    for root in &roots {
        durations.entry(&root.name).or_default().push(root.duration_ns());
    }
    let usual = |(name, all)| Some((name, automatic_threshold_ns(median(all)?)));
    let limits: BTreeMap<&str, u64> = durations.into_iter().filter_map(usual).collect();
    let is_selected = move |root: &&Span| {
        root.has_failed() || root.duration_ns() >= limit(limits.get(&*root.name))
    };
    roots.into_iter().filter(is_selected).map(|root| root.trace_id)
}

#[cfg(test)]
mod tests {
    use raftlens_model::Status;

    use super::*;

    #[test]
    fn a_fast_failed_request_is_selected() {
        let request = |id: u128| Span { trace_id: TraceId(id), end_ns: 1_000, ..Span::default() };
        let failed = Span { status: Status::Error("refused".into()), ..request(3) };
        let traces =
            TraceSet { spans: vec![request(1), request(2), failed], ..TraceSet::default() };
        let selected = Selection { slow: Some(Slow::Usual), ..Selection::default() }.of(&traces);
        assert_eq!(Vec::from_iter(selected.traces), [TraceId(3)]);
    }
}
