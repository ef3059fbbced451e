//! Makes a set of traces small: the slow requests, single traces, those that a service took part in.

use std::collections::{BTreeMap, HashMap, HashSet};

use foldhash::fast::RandomState;

use crate::explain::verdict::median;
use crate::explain::{Attribution, attribute, clocks, reads, slow_from_ns, usual_limit_ns};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::Key;
use raftlens_model::{Span, TraceId, TraceSet};

/// What is slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slow {
    /// What `raftlens slow` calls slow: three times the median of the same kind, and 1 ms. Requests
    /// that are no reads are compared with those whose first span has the same name.
    Usual,
    /// From so many nanoseconds on.
    FromNs(u64),
}

/// Which traces to take; each part that is set must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// Those with a slow or failed request, and those whose quorum a slow read shared or which was in
    /// front of it: without them nothing says why it was slow.
    pub slow: Option<Slow>,
    /// Those with one of these ids.
    pub trace_ids: Vec<TraceId>,
    /// Those with a span of one of these services; `store-2` is also store 2 of whatever service.
    pub services: Vec<String>,
}

/// The traces that were selected.
#[derive(Clone, Debug, Default)]
pub struct Selected {
    /// Their ids.
    pub traces: HashSet<TraceId, RandomState>,
    /// How many of them are there only because slow reads waited with them.
    pub waited_with: usize,
}

impl Selection {
    /// Whether everything is selected.
    pub fn is_all(&self) -> bool {
        *self == Selection::default()
    }

    /// Looks for the traces.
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
        let name = resource.and_then(|it| it.service_name()).unwrap_or_default();
        let store = span.attribute(Key::Store.as_str()).and_then(|it| it.as_int());
        self.services.iter().any(|wanted| {
            let is_store = |it: i64| wanted.strip_prefix("store-") == Some(&*it.to_string());
            wanted == name || store.is_some_and(is_store)
        })
    }
}

impl Selected {
    /// Only the selected traces.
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

/// The traces of slow requests, where there are no reads.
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
    let usual = |(name, all)| Some((name, usual_limit_ns(median(all)?)));
    let limits: BTreeMap<&str, u64> = durations.into_iter().filter_map(usual).collect();
    let is_slow = move |root: &&Span| root.duration_ns() >= limit(limits.get(&*root.name));
    roots.into_iter().filter(is_slow).map(|root| root.trace_id)
}
