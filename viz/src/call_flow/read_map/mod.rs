//! The map of the read path: the stages on one line, the waits between them, and their times in columns beside it.
//!
//! A read takes one of a few known ways, so each stop has a fixed place (`stops.rs`). `way.rs` finds the way of a read,
//! and `tally.rs` adds those up. `line.rs` makes the nodes and edges, `columns.rs` the figures, `caption.rs` the
//! sentences, and `glossary.rs` the tooltips. All formats are drawn from that one graph.
//! `statement.rs` has the rows of TiDB's statements.

mod caption;
mod columns;
mod glossary;
mod line;
mod statement;
mod stops;
mod tally;
mod way;

use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::prepare::TraceIds;
use raftlens_graph::internal::site_of;
use raftlens_graph::{FlowGraph, FlowNode};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::read_stages::STAGES;
use raftlens_tracer::analysis::Finding;
use raftlens_tracer::model::conventions::FUNCTION;
use raftlens_tracer::model::{Span, TraceId, TraceSet, WaitState};

use super::sample::is_of_tail_sample;
use super::{CallFlowOptions, IsNormal};
use stops::Stop;
use tally::Tally;
use way::{Recording, Way};

/// The name of the first node if the requests have several names.
const MIXED_REQUESTS: &str = "request";

/// What the columns compare.
#[derive(Clone, Copy, PartialEq, Eq)]
enum View {
    /// Nothing: they describe all reads.
    All,
    /// The reads of a finding with the others.
    Finding,
    /// A later run with an earlier one.
    Difference,
}

/// A row of the map: a stop, or the exit after the stop with an index.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadMapRow {
    Stop(Stop),
    Exit(usize),
}

/// The reads so far.
pub(super) struct ReadMap<'a> {
    finding: Option<&'a Finding>,
    affected: TraceIds,
    is_difference: bool,
    /// The reads that are compared with: the others, or the earlier ones. In a plain map, all.
    reference: Tally,
    /// Those of them that are in no other finding either.
    normal: Tally,
    /// The reads of the finding, or the later ones.
    subject: Tally,
    /// The nodes of the request and of the stages, and the titles of the waits, by the index of their stop.
    nodes: BTreeMap<usize, FlowNode>,
    wait_titles: BTreeMap<usize, &'static str>,
    /// The subject's time in the finding's wait state, in nanoseconds, by the index of the stop and whether it is
    /// the exit after that.
    blamed_ns: BTreeMap<(usize, bool), u64>,
    recordings: Vec<Recording>,
    noun: &'static str,
    is_tail_sample: bool,
}

impl<'a> ReadMap<'a> {
    pub(super) fn new(finding: Option<&'a Finding>) -> ReadMap<'a> {
        ReadMap {
            finding,
            affected: finding.iter().flat_map(|finding| &finding.requests).copied().collect(),
            is_difference: false,
            reference: Tally::default(),
            normal: Tally::default(),
            subject: Tally::default(),
            nodes: BTreeMap::new(),
            wait_titles: BTreeMap::new(),
            blamed_ns: BTreeMap::new(),
            recordings: Vec::new(),
            noun: "read",
            is_tail_sample: false,
        }
    }

    /// Lets each row remember the traces that it counts.
    pub(super) fn list_traces(&mut self) {
        self.reference.lists_traces = true;
        self.subject.lists_traces = true;
    }

    /// Returns those traces for each row.
    pub(super) fn traces(&self) -> Vec<Vec<TraceId>> {
        let of_row = |row: ReadMapRow| {
            let visits = [&self.reference, &self.subject].map(|tally| tally.visits(row));
            visits.into_iter().flatten().flat_map(|it| it.traces.iter().copied()).collect()
        };
        self.rows().into_iter().map(of_row).collect()
    }

    /// Adds some reads of the only run.
    pub(super) fn add(
        &mut self,
        assembly: &Assembly<'_>,
        reads: &[Attribution],
        is_normal: IsNormal<'_>,
    ) {
        for read in reads {
            let is_normal = is_normal(&assembly.traces().spans[read.root]);
            let is_affected = self.affected.contains(&read.trace_id) && is_normal != Some(true);

            let way = Way::of(assembly, read);
            if self.finding.is_some() && !is_affected && is_normal != Some(false) {
                self.normal.add(&way, read);
            }
            self.add_read(assembly, &way, read, is_affected);
        }
    }

    /// Adds the reads of one of two runs.
    pub(super) fn add_run(
        &mut self,
        assembly: &Assembly<'_>,
        reads: &[Attribution],
        is_later: bool,
    ) {
        self.is_difference = true;
        for read in reads {
            self.add_read(assembly, &Way::of(assembly, read), read, is_later);
        }
    }

    fn add_read(
        &mut self,
        assembly: &Assembly<'_>,
        way: &Way<'_>,
        read: &Attribution,
        is_subject: bool,
    ) {
        self.add_names(assembly.traces(), way, read);
        self.is_tail_sample |= is_of_tail_sample(assembly, read.root);
        if !self.recordings.contains(&way.recording) {
            self.recordings.push(way.recording);
        }
        if !is_subject {
            return self.reference.add(way, read);
        }

        self.subject.add(way, read);
        if read.is_statement() {
            self.blame_statement(read);
        } else if let Some(state) = self.explained_wait() {
            let last = way.shown.iter().next_back().unwrap_or(Stop::Request);
            for (stop, share) in
                way.places(read).into_iter().filter(|(_, share)| share.state == state)
            {
                let row = (stop.unwrap_or(last).index(), stop.is_none());
                *self.blamed_ns.entry(row).or_default() += share.to_ns - share.from_ns;
            }
        }
    }

    /// Takes the names and the source locations of the stops from the first read that has them.
    fn add_names(&mut self, traces: &TraceSet, way: &Way<'_>, read: &Attribution) {
        let root = &traces.spans[read.root];
        if read.facts.logged.is_some() {
            self.noun = "logged request";
        } else if read.facts.is_write() {
            self.noun = "write";
        }

        // A log has several kinds of request.
        let request = self.nodes.entry(0).or_insert_with(|| node_of(root));
        if request.title != *root.name {
            *request = FlowNode {
                identity: MIXED_REQUESTS.into(),
                title: MIXED_REQUESTS.into(),
                ..FlowNode::default()
            };
        }

        for (role, span) in &way.stages {
            let stop = Stop::Stage(*role);
            if !way.shown.has(stop) {
                continue;
            }

            // Another function runs `apply_reads` for a lease read. The node is that of the usual one.
            let node = self.nodes.entry(stop.index()).or_insert_with(|| node_of(span));
            let is_usual = |function: &str| STAGES.iter().any(|stage| stage.function == function);
            if !is_usual(&node.identity) && span.text(FUNCTION).is_some_and(is_usual) {
                *node = node_of(span);
            }
        }
        for (stop, span) in &way.calls {
            self.nodes.entry(stop.index()).or_insert_with(|| node_of(span));
        }
        for stop in way.shown.iter() {
            if let Stop::Wait(state) = stop {
                self.wait_titles.entry(stop.index()).or_insert(read.facts.wait_label(state));
            }
        }
    }

    /// Returns the wait that the finding explains in the drawn kind of request.
    fn explained_wait(&self) -> Option<WaitState> {
        let finding = self.finding?;
        finding
            .store()
            .read_wait_state
            .filter(|_| self.noun == "read")
            .or(finding.store().wait_state)
    }

    fn view(&self) -> View {
        match self.subject.count() {
            _ if self.is_difference => View::Difference,
            0 => View::All,
            _ => View::Finding,
        }
    }

    /// Returns the map. A diagnosis also names its input.
    pub(super) fn finish(&self, options: &CallFlowOptions, is_diagnosis: bool) -> FlowGraph {
        let rows = self.rows();
        let mut graph = FlowGraph::default();
        let mut map = self.draw_line(&rows, &mut graph);

        self.add_columns(&rows, &mut graph, &mut map);
        self.mark_finding(&rows, &mut graph, &mut map);
        graph.annotations.route_map = Some(Box::new(map));
        self.describe(&mut graph, options, is_diagnosis);
        graph
    }
}

/// Returns the node of a stage, which has the name of its span and the identity of its function.
fn node_of(span: &Span) -> FlowNode {
    let site = site_of(span);
    let (identity, file, line) = (site.function.unwrap_or(site.name), site.file, site.line);
    FlowNode { identity, title: span.name.to_string(), file, line, ..FlowNode::default() }
}
