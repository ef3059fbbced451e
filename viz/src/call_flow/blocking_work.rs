//! Adds the fsyncs or applies behind a finding to the call flow of Raft reads.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_graph::internal::units;
use raftlens_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, Latency, NodeId, NodeKind};
use raftlens_tracer::analysis::{Cause, Finding};
use raftlens_tracer::model::Span;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::view::{Key, SpanView as _};

/// Maximum number of stores in the record of background work.
const MAX_STORES: usize = 7;

/// The work of other traces that a finding's cause refers to.
pub(super) struct BlockingWork {
    /// The name of its spans.
    name: &'static str,
    title: &'static str,
    /// The work that has a span from its start.
    by_store: BTreeMap<i64, Latency>,
    /// The periods of work that got a span only once it was slow, in nanoseconds, by store and region.
    slow: BTreeMap<(i64, Option<i64>), Vec<Range<u64>>>,
}

impl BlockingWork {
    pub(super) fn new(finding: &Finding) -> Option<BlockingWork> {
        let (name, title) = match finding.cause? {
            Cause::DiskSync => ("raft.persist", "raft.persist (fsync)"),
            Cause::ApplyLagLeader | Cause::ApplyLagReplica => ("raft.apply", "raft.apply"),
            _ => return None,
        };
        Some(BlockingWork { name, title, by_store: BTreeMap::new(), slow: BTreeMap::new() })
    }

    pub(super) fn add(&mut self, spans: &[Span]) {
        for span in spans.iter().filter(|span| &*span.name == self.name) {
            let Some(store) = span.number(Key::Store) else { continue };
            let Some(fact) = span.store_fact() else {
                self.by_store.entry(store).or_default().record(span.duration_ns());
                continue;
            };

            let period = span.start_ns.saturating_sub(fact.elapsed_ns)..span.end_ns;
            self.slow.entry((store, span.number(Key::Region))).or_default().push(period);
        }
    }

    /// Returns the latency of the work on each store.
    fn latencies(&self) -> BTreeMap<i64, Latency> {
        let mut by_store = self.by_store.clone();
        for ((store, _), mut periods) in self.slow.clone() {
            // Long work gets a new span every second, each with about the same start. The last has all of it.
            periods.order_by_key(|period| std::cmp::Reverse(period.end));
            periods.dedup_by(|earlier, last| last.start < earlier.start.midpoint(earlier.end));

            for period in periods {
                by_store.entry(store).or_default().record(period.end.saturating_sub(period.start));
            }
        }
        by_store
    }

    /// Draws its latency on each store, and an edge to the wait that it prolongs.
    pub(super) fn draw(&self, graph: &mut FlowGraph, wait: NodeId) {
        let mut stores: Vec<(i64, Latency)> = self.latencies().into_iter().collect();
        stores.order_by_key(|(_, latency)| std::cmp::Reverse(latency.p99_ns()));
        let field = |(store, latency): &(i64, Latency)| {
            Some(format!(
                "store {store}: {}× · {}",
                units::count(latency.count()),
                units::p50_p99(latency)?
            ))
        };
        let mut fields: Vec<String> = stores.iter().take(MAX_STORES).filter_map(field).collect();
        if fields.is_empty() {
            return;
        }

        // Otherwise the count and the median would be taken for those of all work.
        if !self.slow.is_empty() {
            fields.push("only slow ones are recorded".to_owned());
        }

        let kind = NodeKind::Struct { fields };
        let work = graph.add_node(FlowNode {
            identity: self.name.to_owned(),
            title: self.title.to_owned(),
            kind,
            ..FlowNode::default()
        });
        let edge = FlowEdge { words: vec!["blocks".to_owned()], ..FlowEdge::new(EdgeKind::Data) };
        let edge = graph.add_edge(work, wait, edge);
        graph.emphasis.finding_nodes.insert(work);
        graph.emphasis.finding_edges.insert(edge);
    }
}
