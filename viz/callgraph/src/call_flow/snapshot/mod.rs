//! What a chart says about the source, kept in its SVG so that `check` can tell what changed since.
//!
//! It has no line numbers and no times, which change without making a chart wrong.

mod changes;
mod earlier;
mod renames;
mod sites;
mod spans;
mod version_1;

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::FlowGraph;
use raftlens_render::internal::{ChartLayout, DrawnCalls, Mark, NodeKind};
use raftlens_source::internal::outline::{BlockKind, StepKind};
use serde::{Deserialize, Serialize};

use super::hand_offs::Site;
use super::program::{Program, ProgramNode, ProgramRelation};
use super::relevance::{Noise, Relevance};
use super::{CallFlow, CallFlowError, CallFlowOptions, SourceModel, call_sites, render};
use sites::DrawnCall;

pub use changes::{Change, SnapshotChangeKind};
pub(crate) use renames::Rename;

/// The start of the element that the SVG writer puts a snapshot in.
const ELEMENT: &str = "<metadata class=\"raftlens-snapshot\">";

/// The version of the format. The first had no number, and no call sites. The second has today's facts,
/// in a picture that words its conditions differently. The maps of the third have other edges, and
/// the drafts of the fourth and the fifth other steps.
const VERSION: u32 = 6;

/// The facts behind one picture.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Hash of the visible texts and edges or, for a chart of spans, of its recipe.
    digest: String,
    functions: Vec<DrawnFunction>,
    /// For a chart of spans: its calls, and the undrawn ones of its steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    calls: Option<DrawnCalls>,
    #[serde(default)]
    version: u32,
    /// What a picture of an earlier version shows.
    #[serde(skip)]
    picture: earlier::Picture,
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
    steps: Vec<SnapshotStep>,
    /// The names of its other steps, if any step is drawn.
    others: BTreeSet<String>,
    /// The path of its file from the `src` directory; empty in version 1.
    #[serde(default)]
    file: String,
    /// Each call of a drawn step, in the order of execution; empty in version 1.
    #[serde(default)]
    calls: Vec<DrawnCall>,
}

/// All calls of one callee in a function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct SnapshotStep {
    name: String,
    /// For each call, the branches around it; empty if there is none.
    conditions: BTreeSet<String>,
}

/// A step as the source has it now.
struct CurrentStep {
    step: SnapshotStep,
    nodes: Vec<ProgramNode>,
    /// The indices of its calls among the steps of the function.
    calls: Vec<usize>,
    noise: Option<Noise>,
    line: u32,
}

impl SourceModel {
    /// As [`SourceModel::call_flow`], with a snapshot in the graph.
    pub fn call_flow_with_snapshot(
        &self,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let program = Program::new(self, options);
        let (selection, tree) = call_sites(&program, options)?;
        let mut graph = render::render(&program, &selection, &tree, options);

        // The functions in `via` notes are part of the picture too, and so are unresolved calls that
        // were followed by name.
        let mut drawn = tree.displayed();
        drawn.extend(tree.passed_functions().into_iter().map(ProgramNode::Function));
        for (tail, edge) in &selection.inferred {
            let own = program.all_edges(tail);
            drawn.extend(own.iter().filter(|own| own.step == edge.step).map(|own| own.to.clone()));
        }
        let functions: BTreeSet<usize> =
            drawn.iter().filter_map(|node| Some(node.body()?.0)).collect();
        let functions = functions
            .into_iter()
            .map(|function| drawn_function(&program, function, &drawn))
            .collect();

        Snapshot::new(&graph, functions).store(&mut graph);
        Ok(CallFlow { graph, collapsed: selection.collapsed })
    }
}

impl Snapshot {
    fn new(graph: &FlowGraph, functions: Vec<DrawnFunction>) -> Snapshot {
        Snapshot { digest: digest(graph), functions, version: VERSION, ..Snapshot::default() }
    }

    /// Returns the snapshot of a graph. One that has none gets a snapshot without steps.
    pub fn of(graph: &mut FlowGraph) -> Snapshot {
        let known =
            graph.annotations.snapshot.as_deref().and_then(|json| serde_json::from_str(json).ok());
        let snapshot = known.unwrap_or_else(|| Snapshot::new(graph, Vec::new()));
        snapshot.store(graph);
        snapshot
    }

    fn store(&self, graph: &mut FlowGraph) {
        graph.annotations.snapshot = serde_json::to_string(self).ok();
    }

    /// Reads the snapshot of an SVG; none if it was not drawn from a recipe.
    pub fn from_svg(svg: &str) -> Option<Snapshot> {
        let (json, _) = svg.split_once(ELEMENT)?.1.split_once('<')?;

        // A damaged snapshot matches no chart, so its picture is drawn again.
        let mut snapshot: Snapshot = serde_json::from_str(&unescaped(json)).unwrap_or_default();
        if snapshot.version < VERSION {
            snapshot.picture = earlier::Picture::read(svg);
        }
        Some(snapshot)
    }

    /// Whether its picture can stand for `chart`, which was drawn with `options` and has the snapshot
    /// `current`. Times and links do not count.
    pub fn looks_like(
        &self,
        current: &Snapshot,
        chart: &FlowGraph,
        options: &CallFlowOptions,
    ) -> bool {
        self.digest == current.digest
            || self.version < VERSION && earlier::looks_like(self, current, chart, options)
    }
}

fn unescaped(xml: &str) -> String {
    let entities = [("&quot;", "\""), ("&#39;", "'"), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    entities
        .iter()
        .fold(xml.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

fn drawn_function(
    program: &Program<'_>,
    index: usize,
    drawn: &BTreeSet<ProgramNode>,
) -> DrawnFunction {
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
        file: sites::stable_path(&function.file),
        calls: sites::calls(program, index, &steps).into_iter().map(|(call, _)| call).collect(),
        steps: steps.into_iter().map(|current| current.step).collect(),
    }
}

/// Returns the steps of a function and of its closures, in the order of their first calls.
fn current_steps(program: &Program<'_>, function: usize) -> Vec<CurrentStep> {
    let outline = program.outline(function);
    let ranks = program.ranks(function);
    let mut order: Vec<usize> = (0..ranks.len())
        .filter(|index| Relevance::context_noise(&outline.steps[*index]).is_none())
        .collect();
    order.sort_by_key(|index| ranks[*index]);

    let mut steps: Vec<CurrentStep> = Vec::new();
    let mut positions = BTreeMap::new();
    for index in order {
        let call = &outline.steps[index];
        for edge in program
            .step_edges(function, call)
            .into_iter()
            .filter(|edge| edge.kind != ProgramRelation::Invoke)
        {
            let name = match edge.to {
                ProgramNode::Function(callee) => program.model.graph.functions[callee].name.clone(),
                _ => program.label(&edge.to),
            };
            let position = *positions.entry(name.clone()).or_insert(steps.len());
            if position == steps.len() {
                let step = SnapshotStep { name, conditions: BTreeSet::new() };
                steps.push(CurrentStep {
                    step,
                    nodes: Vec::new(),
                    calls: Vec::new(),
                    noise: edge.noise,
                    line: call.line,
                });
            }

            let mut branches = program.branches((function, 0), index);
            branches.retain(|site| is_in_version_1(program, *site));
            let conditions: Vec<String> =
                branches.into_iter().map(|site| program.condition(site)).collect();

            let step = &mut steps[position];
            step.step.conditions.insert(conditions.join(" / "));
            step.calls.push(index);
            step.nodes.push(edge.to);
            // A draft may draw the trait's method in place of its implementations.
            if let StepKind::Call { declared: Some(declared), .. } = call.kind {
                step.nodes.push(ProgramNode::Function(declared));
            }
        }
    }
    steps
}

/// Whether version 1 knew this kind of block. [`SnapshotStep::conditions`] has no others, so that it compares
/// across versions.
fn is_in_version_1(program: &Program<'_>, (function, block): Site) -> bool {
    let kind = program.outline(function).blocks[block].kind;
    !matches!(kind, BlockKind::ElseIfTest(_) | BlockKind::Select | BlockKind::Join)
}

fn digest(graph: &FlowGraph) -> String {
    let annotations = &graph.annotations;
    let width = annotations.width.unwrap_or(0);
    let mut parts = vec![graph.title.clone(), width.to_string()];
    if annotations.layout == ChartLayout::Indented {
        parts.push("indented".to_owned());
    }
    if annotations.omits_legend {
        parts.push("no footer".to_owned());
    }
    for (_, node) in graph.nodes() {
        parts.extend([
            node.title.clone(),
            node.note.clone().unwrap_or_default(),
            node.owner.len().to_string(),
        ]);
        if let NodeKind::Struct { fields } = &node.kind {
            parts.extend_from_slice(fields);
        }
        if annotations.mark(&node.identity) == Some(Mark::Highlight) {
            parts.push("highlighted".to_owned());
        }
        if annotations.is_structure() {
            parts.extend(node.owner.first().cloned());
        }
    }

    // The frames of a call tree quote code, which a formatter may wrap and put in braces.
    let is_formatting =
        |character: char| width > 0 && (character.is_whitespace() || "{},".contains(character));
    let (clusters, node_clusters) = graph.clusters();
    if graph.is_tree() {
        parts.push(format!("{node_clusters:?}"));
    }
    parts.extend(
        clusters.iter().map(|cluster| graph.cluster_title(cluster).replace(is_formatting, "")),
    );

    parts.extend(graph.edges().map(|(_, from, to, edge)| {
        format!("{} {} {} {}", from.index(), to.index(), edge.count, edge.words.join(" "))
    }));
    parts.extend(graph.edges().filter_map(|(.., edge)| edge.to_port.clone()));

    // A dotted edge of a map has no label that says that it is stated.
    let stated = graph.edges().filter(|(id, ..)| graph.emphasis.inferred_edges.contains(id));
    parts.extend(stated.map(|(id, ..)| format!("stated {}", id.index())));
    hash(&parts.join("\n"))
}

/// 64-bit FNV-1a. Unlike the hashers of std, it is the same in every release.
fn hash(text: &str) -> String {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    format!("{hash:016x}")
}
