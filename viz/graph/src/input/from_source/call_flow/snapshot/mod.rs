//! What a chart says about the source, kept in its SVG so that `check` can tell what changed since.
//!
//! It has no line numbers and no times, which change without making a chart wrong.

mod changes;
mod renames;

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::sorting::Order as _;
use serde::{Deserialize, Serialize};

use super::program::{Node, Program, Relation};
use super::relevance::{Noise, Relevance};
use super::{CallFlow, CallFlowError, CallFlowOptions, SourceModel, render, select};
use crate::graph::flow_graph::{FlowGraph, NodeKind};
pub use changes::{Change, ChangeKind};
pub use renames::Rename;

/// The start of the element that the SVG writer puts a snapshot in.
const ELEMENT: &str = "<metadata class=\"raftlens-snapshot\">";

/// The facts behind one picture.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Hash of the visible texts and edges.
    digest: String,
    functions: Vec<DrawnFunction>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct DrawnFunction {
    name: String,
    module: String,
    /// Its position among the functions of that name and module.
    twin: usize,
    /// Hash of its signature and body, by which it is recognized under another name.
    fingerprint: String,
    /// The steps that are drawn, in the order of execution.
    steps: Vec<Step>,
    /// The names of its other steps, if any step is drawn.
    others: BTreeSet<String>,
}

/// All calls of one callee in a function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Step {
    name: String,
    /// For each call, the branches around it; empty if there is none.
    conditions: BTreeSet<String>,
}

/// A step as the source has it now.
struct CurrentStep {
    step: Step,
    nodes: Vec<Node>,
    noise: Option<Noise>,
    line: u32,
}

impl SourceModel {
    /// As [`SourceModel::call_flow`], with a snapshot in the graph.
    #[doc(hidden)]
    pub fn call_flow_with_snapshot(
        &self,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let program = Program::new(self, options);
        let selection = select::select(&program, options)?;
        let mut graph = render::render(&program, &selection, options)?;

        // The functions in `via` notes are part of the picture too.
        let mut drawn = selection.displayed.clone();
        drawn.extend(selection.passed_functions(&program).into_iter().map(Node::Function));
        let functions: BTreeSet<usize> =
            drawn.iter().filter_map(|node| Some(node.body()?.0)).collect();
        let functions = functions
            .into_iter()
            .map(|function| drawn_function(&program, function, &drawn))
            .collect();

        Snapshot { digest: digest(&graph), functions }.store(&mut graph);
        Ok(CallFlow { graph, collapsed: selection.collapsed })
    }
}

impl Snapshot {
    /// Returns the snapshot of a graph. One that has none gets a snapshot without steps.
    pub fn of(graph: &mut FlowGraph) -> Snapshot {
        let known =
            graph.annotations.snapshot.as_deref().and_then(|json| serde_json::from_str(json).ok());
        let snapshot =
            known.unwrap_or_else(|| Snapshot { digest: digest(graph), functions: Vec::new() });
        snapshot.store(graph);
        snapshot
    }

    fn store(&self, graph: &mut FlowGraph) {
        graph.annotations.snapshot = serde_json::to_string(self).ok();
    }

    /// Reads the snapshot of an SVG; none if it was not drawn from a recipe.
    pub fn from_svg(svg: &str) -> Option<Snapshot> {
        let mut json = svg.split_once(ELEMENT)?.1.split_once('<')?.0.to_owned();
        for (entity, character) in
            [("&quot;", "\""), ("&#39;", "'"), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")]
        {
            json = json.replace(entity, character);
        }
        // A damaged snapshot matches no chart, so its picture is drawn again.
        Some(serde_json::from_str(&json).unwrap_or_default())
    }

    /// Whether both pictures show the same, apart from times and links.
    pub fn looks_like(&self, other: &Snapshot) -> bool {
        self.digest == other.digest
    }
}

fn drawn_function(program: &Program<'_>, index: usize, drawn: &BTreeSet<Node>) -> DrawnFunction {
    let functions = &program.model.graph.functions;
    let function = &functions[index];
    let (steps, others): (Vec<_>, Vec<_>) = current_steps(program, index)
        .into_iter()
        .partition(|step| step.nodes.iter().any(|node| drawn.contains(node)));
    DrawnFunction {
        name: function.name.clone(),
        module: function.module.clone(),
        twin: functions[..index]
            .iter()
            .filter(|other| other.name == function.name && other.module == function.module)
            .count(),
        fingerprint: renames::fingerprint(program, index, &[]),
        others: others
            .into_iter()
            .filter(|_| !steps.is_empty())
            .map(|other| other.step.name)
            .collect(),
        steps: steps.into_iter().map(|current| current.step).collect(),
    }
}

/// Returns the steps of a function and of its closures, in the order of their first calls.
fn current_steps(program: &Program<'_>, function: usize) -> Vec<CurrentStep> {
    let outline = program.outline(function);
    let ranks = outline.execution_ranks();
    let mut order: Vec<usize> = (0..ranks.len())
        .filter(|index| Relevance::context_noise(&outline.steps[*index]).is_none())
        .collect();
    order.order_by_key(|index| ranks[*index]);

    let mut steps: Vec<CurrentStep> = Vec::new();
    let mut positions = BTreeMap::new();
    for index in order {
        let call = &outline.steps[index];
        for edge in program
            .step_edges(function, call)
            .into_iter()
            .filter(|edge| edge.kind != Relation::Invoke)
        {
            let name = match edge.to {
                Node::Function(callee) => program.model.graph.functions[callee].name.clone(),
                _ => program.label(&edge.to),
            };
            let position = *positions.entry(name.clone()).or_insert(steps.len());
            if position == steps.len() {
                let step = Step { name, conditions: BTreeSet::new() };
                steps.push(CurrentStep {
                    step,
                    nodes: Vec::new(),
                    noise: edge.noise,
                    line: call.line,
                });
            }

            let branches: Vec<String> = program
                .branches((function, 0), index)
                .into_iter()
                .map(|site| program.condition(site))
                .collect();
            steps[position].step.conditions.insert(branches.join(" / "));
            steps[position].nodes.push(edge.to);
        }
    }
    steps
}

fn digest(graph: &FlowGraph) -> String {
    let width = graph.annotations.call_tree.map_or(0, |tree| tree.width);
    let mut parts = vec![graph.title.clone(), width.to_string()];
    for (_, node) in graph.nodes() {
        parts.extend([
            node.title.clone(),
            node.note.clone().unwrap_or_default(),
            node.owner.len().to_string(),
        ]);
        if let NodeKind::Struct { fields } = &node.kind {
            parts.extend_from_slice(fields);
        }
    }
    parts.extend(graph.clusters().0.iter().map(|cluster| graph.cluster_title(cluster)));
    parts.extend(graph.edges().map(|(_, from, to, edge)| {
        format!("{} {} {} {}", from.index(), to.index(), edge.count, edge.words.join(" "))
    }));
    hash(&parts.join("\n"))
}

/// 64-bit FNV-1a. Unlike the hashers of std, it is the same in every release.
fn hash(text: &str) -> String {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    format!("{hash:016x}")
}
