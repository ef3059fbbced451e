//! The chart of the calls of Raft reads: their stages, largest waits and messages and, given room, their functions.

use std::collections::BTreeMap;

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::{ReportSummary, units};
use raftlens_tracer::analysis::inputs::TraceIds;
use raftlens_tracer::analysis::spans::Attribution;
use raftlens_tracer::analysis::{Finding, WaitState};
use raftlens_tracer::assemble::Assembly;

use super::read_stages::Builder;
use super::requests::in_time_order;
use super::sample::{SAMPLE, is_of_tail_sample};
use super::{CallFlow, CallFlowError, CallFlowOptions, Drawn, finding};

/// The time of reads in each wait state, in nanoseconds.
pub(super) type StateTimes = BTreeMap<WaitState, u128>;

pub(super) fn state_times<'a>(reads: impl Iterator<Item = &'a Attribution>) -> StateTimes {
    let mut totals_ns = StateTimes::new();
    for share in reads.flat_map(|read| &read.shares) {
        *totals_ns.entry(share.state).or_default() += u128::from(share.to_ns - share.from_ns);
    }
    totals_ns
}

/// Builds the graph of Raft reads from chunks of complete traces.
pub(super) struct ReadCalls<'a> {
    finding: Option<&'a Finding>,
    marked: Option<WaitState>,
    builder: Builder,
    /// The same reads with every function, if the options may ask for those.
    detailed: Option<Builder>,
    count: u64,
    has_logged: bool,
    is_tail_sample: bool,
}

impl<'a> ReadCalls<'a> {
    /// Prepares for reads with these total times. `known` has at least those that `finding` affects.
    pub(super) fn new(
        totals_ns: &StateTimes,
        known: &[Attribution],
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Self {
        let affected: TraceIds =
            finding.iter().flat_map(|finding| &finding.requests).copied().collect();
        let own =
            known.iter().filter(|read| affected.is_empty() || affected.contains(&read.trace_id));
        let marked =
            finding.and_then(|finding| marked_state(&state_times(own), finding.wait_state));

        let may_need_functions = options.max_nodes.is_some() || names_functions(options);
        let detailed = may_need_functions.then(|| Builder::new(totals_ns, marked).with_functions());
        let builder = Builder::new(totals_ns, marked);
        ReadCalls {
            finding,
            marked,
            builder,
            detailed,
            count: 0,
            has_logged: false,
            is_tail_sample: false,
        }
    }

    pub(super) fn add(&mut self, assembly: &Assembly<'_>, reads: &[Attribution]) {
        for read in reads {
            for builder in std::iter::once(&mut self.builder).chain(&mut self.detailed) {
                builder.add_read(assembly, read);
            }
            self.count += 1;
            self.has_logged |= read.facts.logged.is_some();
            self.is_tail_sample |= is_of_tail_sample(assembly, read.root);
        }
    }

    /// Returns the stages or, for a higher node limit, also the functions around them.
    pub(super) fn finish(
        mut self,
        options: &CallFlowOptions,
        is_diagnosis: bool,
    ) -> Result<CallFlow, CallFlowError> {
        let builder = std::mem::take(&mut self.builder);
        let mut stages = self.graph(builder);
        self.describe(&mut stages, options, is_diagnosis);
        let has_room = options.max_nodes.is_some_and(|max| max > stages.node_count());

        let Some(builder) = self.detailed.take().filter(|_| has_room || names_functions(options))
        else {
            return Ok(CallFlow {
                full_node_count: stages.node_count(),
                graph: options.edits.apply(stages)?,
                drawn: Drawn::Reads,
            });
        };
        let mut graph = self.graph(builder);
        self.describe(&mut graph, options, is_diagnosis);

        let full_node_count = graph.node_count();
        let graph = options.collapse(&options.edits.apply(graph)?)?;
        Ok(CallFlow { graph, drawn: Drawn::All, full_node_count })
    }

    fn graph(&self, builder: Builder) -> FlowGraph {
        let (mut graph, state_nodes) = builder.finish();
        if let Some(finding) = self.finding.filter(|_| graph.node_count() > 0) {
            // Without a wait state, the finding is about the whole read.
            let id =
                self.marked.and_then(|state| state_nodes.get(&state)).copied().unwrap_or_default();
            finding::mark_store_node(&mut graph, id, finding);
        }
        in_time_order(&graph)
    }

    /// Sets the title and the subtitle.
    fn describe(&self, graph: &mut FlowGraph, options: &CallFlowOptions, is_diagnosis: bool) {
        graph.annotations.screen_width = options.edits.width;
        if self.is_tail_sample {
            graph.annotations.legend.push(format!("This is a sample. {SAMPLE}"));
        }
        if is_diagnosis {
            return finding::describe(graph, self.finding, options, None);
        }

        let name = graph.nodes().next().map_or("", |(_, node)| &node.title);
        let noun = if self.has_logged { "logged request" } else { "read" };
        let mut title = match self.count {
            1 => format!("{name}: 1 {noun}"),
            count => format!("{name}: {} {noun}s", units::count(count)),
        };
        if let Some(trace) = options.spans.trace_id {
            title += &format!(", trace {trace}");
        }
        graph.title = options.title.clone().unwrap_or(title);

        // The bold path leads to the most time, as in any chart.
        finding::largest_share(graph);
        let subtitle = "Each step has its number of calls, and their p50 / p99 latency".to_owned();
        let subtitle =
            if self.count > 1 && !options.edits.omits_times { subtitle } else { String::new() };
        graph.annotations.report = Some(Box::new(ReportSummary { subtitle, distribution: None }));
    }
}

fn names_functions(options: &CallFlowOptions) -> bool {
    options.max_depth.is_some() || !options.expand.is_empty()
}

/// Returns the wait state to mark: the one that the finding names or, if these reads never entered
/// it, the one in which they spent the most time.
fn marked_state(totals_ns: &StateTimes, named: Option<WaitState>) -> Option<WaitState> {
    let largest = || totals_ns.iter().max_by_key(|(_, ns)| **ns).map(|(state, _)| *state);
    named.filter(|state| totals_ns.contains_key(state)).or_else(largest)
}
