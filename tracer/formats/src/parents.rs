//! Models how a trace viewer chooses parents, to find the links that must be hidden from it.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use petgraph::unionfind::UnionFind;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

/// Truncates nanoseconds to microseconds, the resolution of viewers.
pub fn truncate_to_us(ns: u64) -> u64 {
    ns / 1_000
}

/// Groups span indices by trace, preserving their order.
pub fn by_trace(traces: &TraceSet) -> Vec<Vec<usize>> {
    let mut places: HashMap<TraceId, usize, RandomState> = HashMap::default();
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (at, span) in traces.spans.iter().enumerate() {
        let place = *places.entry(span.trace_id).or_insert_with(|| {
            groups.push(Vec::new());
            groups.len() - 1
        });
        if let Some(group) = groups.get_mut(place) {
            group.push(at);
        }
    }
    groups
}

/// The span indices of one trace, by span id. The first of duplicate ids wins.
pub type Places = HashMap<SpanId, usize, RandomState>;

pub fn places(traces: &TraceSet, trace: &[usize]) -> Places {
    let mut places = Places::default();
    for at in trace {
        if let Some(span) = traces.spans.get(*at) {
            places.entry(span.span_id).or_insert(*at);
        }
    }
    places
}

/// The links that a viewer would mistake for parents, creating a cycle or a parent that starts
/// after its child.
///
/// ```
/// # use {raftlens_formats::internal::parents::Parents, raftlens_model::TraceSet};
/// # let traces = TraceSet::default();
/// let parents = Parents::of(&traces);
/// for (at, span) in traces.spans.iter().enumerate() {
///     let references = span.links.iter().enumerate().filter(|(link, _)| !parents.hides(at, *link));
///     println!("{}: {} references", span.name, references.count());
/// }
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parents {
    /// The indices of the hidden links, by span index. Only links into the trace that precede the
    /// first valid parent are hidden.
    hidden: HashMap<usize, Vec<usize>, RandomState>,
}

impl Parents {
    /// Analyzes all traces of a set, in time linear in its spans and links.
    pub fn of(traces: &TraceSet) -> Parents {
        let mut parents = Parents::default();
        // Each parent-child tree is one set. At most one link attaches a tree to another.
        let mut trees = UnionFind::<u32>::new(traces.spans.len());
        for trace in by_trace(traces) {
            let places = places(traces, &trace);
            parents.add(traces, &trace, &places, &mut trees);
        }
        parents
    }

    /// Whether a link must not be shown as a reference. `span` and `link` are indices.
    pub fn hides(&self, span: usize, link: usize) -> bool {
        self.hidden.get(&span).is_some_and(|links| links.contains(&link))
    }

    /// Returns the number of hidden links.
    pub fn hidden(&self) -> usize {
        self.hidden.values().map(Vec::len).sum()
    }

    fn add(
        &mut self,
        traces: &TraceSet,
        trace: &[usize],
        places: &Places,
        trees: &mut UnionFind<u32>,
    ) {
        let spans = trace.iter().filter_map(|at| Some((*at, traces.spans.get(*at)?)));
        let is_root = |span: &Span| span.parent_span_id.and_then(|id| places.get(&id)).is_none();
        let roots: Vec<_> = spans.clone().filter(|(_, span)| is_root(span)).collect();
        if roots.iter().all(|(_, span)| span.links.is_empty()) {
            return;
        }
        for (at, span) in spans {
            if let Some(parent) = span.parent_span_id.and_then(|id| places.get(&id)) {
                trees.union(at as u32, *parent as u32);
            }
        }
        for (at, span) in roots {
            for (number, link) in span.links.iter().enumerate() {
                // Like the Jaeger UI, ignore the link's trace id in this lookup.
                let Some(to) = places.get(&link.span_id) else { continue };
                let is_earlier = traces
                    .spans
                    .get(*to)
                    .is_some_and(|to| truncate_to_us(to.start_ns) <= truncate_to_us(span.start_ns));
                if is_earlier
                    && link.trace_id == span.trace_id
                    && trees.union(at as u32, *to as u32)
                {
                    break;
                }
                self.hidden.entry(at).or_default().push(number);
            }
        }
    }
}
