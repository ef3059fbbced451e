//! Draws the stages of a read of TiKV from its metrics, with the stage that grew marked.
//!
//! The functions are those of TiKV 8.5 in which each histogram is measured. Metrics have means and no
//! calls, so each node has its time as a note.

use raftlens_analysis::internal::results::figures::percent;
use raftlens_analysis::internal::results::{ReadBudget, ReadStage, StageTime};
use raftlens_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};
use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::{Mark, ReportSummary};
use raftlens_tracer::analysis::Finding;

/// Maximum number of stores that the subtitle names.
const MEMBERS_MAX: usize = 3;

/// Returns the chart of the kind of read that a finding harmed most; `None` unless it is in TiKV's metrics.
pub fn read_budget_chart(found: &Finding) -> Option<FlowGraph> {
    let budget = found.read_budgets().first()?;
    let is_scan = budget.requests.starts_with("coprocessor");
    let (handler, reader) = if is_scan {
        ("future_copr", "handle_request")
    } else {
        ("future_get", "PointGetter::get")
    };

    let mut chart = ReadBudgetChart { graph: FlowGraph::new(""), budget };
    let request = chart.add_function(handler, "gRPC request, in total", "gRPC");
    chart.graph.node_mut(request).add_note(change(budget.before, budget.during));

    let pool = chart.add_wait(ReadStage::Pool, "");
    chart.connect(request, pool, None);
    let snapshot = chart.add_stage("async_snapshot", ReadStage::Snapshot, "linearizable read");
    chart.connect(pool, snapshot, None);

    let branches = chart.add_branches(snapshot);
    let engine = chart.add_stage(reader, ReadStage::Engine, "storage");
    for branch in branches {
        chart.connect(branch, engine, None);
    }
    let rest = chart.add_wait(ReadStage::Unexplained, "");
    chart.connect(engine, rest, None);

    chart.graph.title = format!("{}: {}", found.label, found.headline);
    let subtitle = format!("{} · {}", found.confidence.as_str(), subtitle(budget));
    chart.graph.annotations.report = Some(Box::new(ReportSummary { subtitle, distribution: None }));
    Some(chart.graph)
}

struct ReadBudgetChart<'a> {
    graph: FlowGraph,
    budget: &'a ReadBudget,
}

impl ReadBudgetChart<'_> {
    /// Adds the ways through `async_snapshot`, and returns their last nodes. Before 6.5.4 it has no metrics
    /// of its own for them.
    fn add_branches(&mut self, snapshot: NodeId) -> Vec<NodeId> {
        const OWNER: &str = "linearizable read";

        let mut ends = Vec::new();
        if let Some(time) = self.budget.stage(ReadStage::LocalRead) {
            let local = self.add_stage("LocalReader::read", ReadStage::LocalRead, OWNER);
            self.connect(snapshot, local, Some(("lease valid", time)));
            ends.push(local);
        }

        let redirected =
            self.budget.stage(ReadStage::ProposeWait).or(self.budget.stage(ReadStage::Confirm));
        if let Some(time) = redirected {
            let wait = self.add_wait(ReadStage::ProposeWait, OWNER);
            self.connect(snapshot, wait, Some(("no valid lease", time)));
            let round = self.add_stage("Peer::read_index", ReadStage::Confirm, OWNER);
            self.connect(wait, round, None);
            ends.push(round);
        }
        if ends.is_empty() { vec![snapshot] } else { ends }
    }

    fn add_function(&mut self, name: &str, note: &str, owner: &str) -> NodeId {
        self.graph.add_node(FlowNode {
            identity: name.to_owned(),
            title: name.to_owned(),
            note: Some(note.to_owned()).filter(|note| !note.is_empty() && note != name),
            owner: Vec::from_iter((!owner.is_empty()).then(|| owner.to_owned())),
            ..FlowNode::default()
        })
    }

    fn add_stage(&mut self, function: &str, stage: ReadStage, owner: &str) -> NodeId {
        let id = self.add_function(function, stage.name(), owner);
        let Some(time) = self.budget.stage(stage) else {
            self.graph.node_mut(id).add_note("no metric".to_owned());
            return id;
        };

        self.graph.node_mut(id).add_note(change(time.before, time.during));
        if time.has_grown {
            self.graph.node_mut(id).add_note("grew".to_owned());
            self.graph.emphasis.finding_nodes.insert(id);
            self.graph.emphasis.main_targets.insert(id);
        }
        id
    }

    fn add_wait(&mut self, stage: ReadStage, owner: &str) -> NodeId {
        let id = self.add_stage(stage.name(), stage, owner);
        self.graph.annotations.marks.insert(stage.name().to_owned(), Mark::Wait);
        id
    }

    /// Adds an edge; for a branch, with its condition and the share of reads that take it.
    fn connect(&mut self, from: NodeId, to: NodeId, branch: Option<(&str, &StageTime)>) {
        let mut edge = FlowEdge::new(EdgeKind::Call);
        if let Some((condition, time)) = branch {
            let shares = time.shares.map(|shares| match shares.map(percent) {
                [before, during] if before == during => format!("{during} of reads"),
                [before, during] => format!("{before} → {during} of reads"),
            });
            edge.words.extend([condition.to_owned()].into_iter().chain(shares));
        }
        self.graph.add_edge(from, to, edge);
    }
}

/// Formats two means, which are in seconds.
fn change(before_s: f64, during_s: f64) -> String {
    let [before, during] =
        [before_s, during_s].map(|seconds| write_duration((seconds * 1e9) as u64));
    format!("{before} → {during}")
}

fn subtitle(budget: &ReadBudget) -> String {
    let place = match budget.members.len() {
        ..=MEMBERS_MAX => budget.members.join(", "),
        stores => format!("{stores} stores"),
    };
    format!("mean time of {} on {place}, before → during", budget.requests)
}
