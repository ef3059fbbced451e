//! The call flow of Raft reads, with its finding and its largest waits.

use std::collections::BTreeMap;

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::{Distribution, PlotKind, ReportSummary, Sample, units};
use raftlens_tracer::analysis::inputs::TraceIds;
use raftlens_tracer::analysis::spans::{Attribution, is_read};
use raftlens_tracer::analysis::{Finding, WaitState};
use raftlens_tracer::assemble::Assembly;

use super::blocking_work::BlockingWork;
use super::read_stages::Builder;
use super::requests::in_time_order;
use super::{
    CallFlow, CallFlowError, CallFlowOptions, Drawn, Waits, distribution, draws_reads, finding,
};

/// The time of reads in each wait state, in nanoseconds.
pub(super) type StateTimes = BTreeMap<WaitState, u128>;

fn state_times<'a>(reads: impl Iterator<Item = &'a Attribution>) -> StateTimes {
    let mut totals_ns = StateTimes::new();
    for share in reads.flat_map(|read| &read.shares) {
        *totals_ns.entry(share.state).or_default() += u128::from(share.to_ns - share.from_ns);
    }
    totals_ns
}

/// Builds the graph of Raft reads from chunks of complete traces.
pub(super) struct ReadFlow<'a> {
    finding: Option<&'a Finding>,
    affected: TraceIds,
    marked: Option<WaitState>,
    builder: Builder,
    /// The same reads with every function, if the options may ask for those.
    detailed: Option<Builder>,
    blocking_work: Option<BlockingWork>,
    /// Each read, and whether it is affected.
    samples: Vec<(Sample, bool)>,
    has_logged: bool,
    has_writes: bool,
    /// Whether the chart says where most of the time goes, and plots the latencies.
    is_diagnosis: bool,
}

impl<'a> ReadFlow<'a> {
    /// Adds the reads or writes at some spans of a whole input. Returns `None` if the chart is about other
    /// requests.
    pub(super) fn of(
        assembly: &Assembly<'_>,
        roots: &[usize],
        waits: Waits<'_>,
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Option<Self> {
        let reads = Vec::from_iter(roots.iter().filter_map(|root| waits(assembly, *root)));
        if !draws_reads(assembly, &reads, finding, options) {
            return None;
        }

        let mut flow = ReadFlow::new(&state_times(reads.iter()), reads.iter(), finding, options);
        flow.add(assembly, &reads);
        Some(flow)
    }

    pub(super) fn without_diagnosis(self) -> Self {
        ReadFlow { is_diagnosis: false, ..self }
    }

    /// Prepares for reads with these total times. `known` has at least those that `finding` affects.
    pub(super) fn new<'b>(
        totals_ns: &StateTimes,
        known: impl Iterator<Item = &'b Attribution>,
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Self {
        let affected: TraceIds =
            finding.iter().flat_map(|finding| &finding.requests).copied().collect();
        let own = known.filter(|read| affected.is_empty() || affected.contains(&read.trace_id));
        let marked =
            finding.and_then(|finding| marked_state(&state_times(own), finding.wait_state));

        let may_need_functions = options.max_nodes.is_some() || names_functions(options);
        let detailed = may_need_functions.then(|| Builder::new(totals_ns, marked).with_functions());
        ReadFlow {
            detailed,
            finding,
            affected,
            marked,
            builder: Builder::new(totals_ns, marked),
            blocking_work: finding.and_then(BlockingWork::new),
            samples: Vec::new(),
            has_logged: false,
            has_writes: false,
            is_diagnosis: true,
        }
    }

    pub(super) fn add(&mut self, assembly: &Assembly<'_>, reads: &[Attribution]) {
        let spans = &assembly.traces().spans;
        if let Some(work) = &mut self.blocking_work {
            work.add(spans);
        }

        for read in reads {
            for builder in std::iter::once(&mut self.builder).chain(&mut self.detailed) {
                builder.add_read(assembly, read);
            }
            self.samples.push((
                distribution::sample(&spans[read.root]),
                self.affected.contains(&read.trace_id),
            ));
            self.has_logged |= read.facts.logged.is_some();
            self.has_writes |= !is_read(&spans[read.root]);
        }
    }

    /// Returns the stages or, for a higher node limit, also the functions around them.
    pub(super) fn finish(mut self, options: &CallFlowOptions) -> Result<CallFlow, CallFlowError> {
        let stages = self.stages(options);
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
        self.describe(&mut graph, options);

        let full_node_count = graph.node_count();
        let graph = options.collapse(&options.edits.apply(graph)?)?;
        Ok(CallFlow { graph, drawn: Drawn::All, full_node_count })
    }

    /// Returns the graph of the stages and their waits.
    fn stages(&mut self, options: &CallFlowOptions) -> FlowGraph {
        let builder = std::mem::take(&mut self.builder);
        let mut graph = self.graph(builder);
        self.describe(&mut graph, options);

        for (identity, note) in &options.stage_notes {
            if let Some(id) = graph.find_identity(identity) {
                graph.node_mut(id).add_note(note.clone());
            }
        }
        graph
    }

    fn graph(&self, builder: Builder) -> FlowGraph {
        let (mut graph, state_nodes) = builder.finish();
        if let Some(finding) = self.finding.filter(|_| graph.node_count() > 0) {
            // Without a wait state, the finding is about the whole read.
            let id =
                self.marked.and_then(|state| state_nodes.get(&state)).copied().unwrap_or_default();
            finding::mark_store_node(&mut graph, id, finding);
            if let Some(work) = &self.blocking_work {
                work.draw(&mut graph, id);
            }
        }
        in_time_order(&graph)
    }

    /// Sets the title and the subtitle.
    fn describe(&self, graph: &mut FlowGraph, options: &CallFlowOptions) {
        graph.annotations.screen_width = options.edits.width;
        if self.is_diagnosis {
            return finding::describe(graph, self.finding, options, self.distribution());
        }

        let name = graph.nodes().next().map_or("", |(_, node)| &node.title);
        let noun = if self.has_logged { "logged request" } else { "read" };
        let mut title = match self.samples.len() as u64 {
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
        let subtitle = if self.samples.len() > 1 && !options.edits.omits_times {
            subtitle
        } else {
            String::new()
        };
        graph.annotations.report = Some(Box::new(ReportSummary { subtitle, distribution: None }));
    }

    fn distribution(&self) -> Option<Distribution> {
        let title = match (self.has_logged, self.has_writes) {
            (true, _) => "latency of the logged requests",
            (_, true) => "write latency",
            _ => "read latency",
        };
        let others = if self.affected.is_empty() { "all" } else { "others" };
        let names = [others, self.finding.map_or("", |finding| finding.label)].map(str::to_owned);
        distribution::split(
            title.to_owned(),
            PlotKind::OverTime,
            names,
            self.samples.iter().copied(),
        )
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
