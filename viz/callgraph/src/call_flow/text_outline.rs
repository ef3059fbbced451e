//! Lists the steps of a chart's functions as indented text, for an author to choose from.

use std::collections::HashSet;

use raftlens_graph::internal::outline;
use raftlens_graph::internal::outline::Row;
use raftlens_source::internal::cfg::ConditionId;
use raftlens_source::internal::outline::StepKind;

use super::comments::first_sentence;
use super::hand_offs::Site;
use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::relevance::Noise;
use super::{CallFlowError, CallFlowOptions, Notes, SourceModel, call_sites, site_names};

/// A line of the outline.
enum Entry {
    Step(StepRow),
    Text(String),
}

struct StepRow {
    node: ProgramNode,
    relation: ProgramRelation,
    cfg: Option<ConditionId>,
    /// Its position among the calls of its callee in this function, if there are several.
    ordinal: Option<usize>,
    calls_from_root: usize,
}

impl SourceModel {
    /// Returns all steps of the functions that [`SourceModel::call_flow`] draws, or with
    /// [`CallFlowOptions::max_depth`] of all functions down to that depth. Each is named as
    /// [`CallFlowOptions::show`] accepts it. The text is for people, and its layout may change.
    ///
    /// # Errors
    /// As for [`SourceModel::call_flow`].
    pub fn outline(&self, options: &CallFlowOptions) -> Result<String, CallFlowError> {
        let program = Program::new(self, options);
        let (selection, tree) = call_sites(&program, options)?;
        let (drawn, passed) = (tree.displayed(), tree.passed_functions());

        let program = Program::with_every_call(self, options);

        let roots =
            selection.nodes.iter().filter(|(_, parent)| parent.is_none() || options.root.is_none());
        let root_row = |(node, _): &(ProgramNode, _)| {
            let (node, relation) = (node.clone(), ProgramRelation::Call);
            Entry::Step(StepRow { node, relation, cfg: None, ordinal: None, calls_from_root: 0 })
        };

        let mut opened = HashSet::new();
        let text = outline::write(roots.map(root_row).collect(), |row| {
            let StepRow { node, relation, cfg, ordinal, calls_from_root: depth } = match row {
                Entry::Text(line) => {
                    return Row {
                        is_drawn: false,
                        figures: String::new(),
                        text: Some(line),
                        callees: Vec::new(),
                    };
                }
                Entry::Step(step) => step,
            };

            let is_drawn = drawn.contains(&node.displayed_as());
            let is_passed =
                matches!(node, ProgramNode::Function(function) if passed.contains(&function));
            let is_open = options.max_depth.map_or(is_drawn || is_passed, |limit| depth < limit);
            let below = rows(&program, &node, depth + 1);
            let mut line = program.label(&node);
            line.extend(ordinal.map(|ordinal| format!(" #{ordinal}")));
            line.extend(remark(&node, relation).map(|remark| format!(" ({remark})")));
            line.extend(cfg.map(|id| format!(" [{}]", program.condition_label(id))));
            let mut callees = Vec::new();
            match below.iter().filter(|(_, row)| matches!(row, Entry::Step(_))).count() {
                _ if is_open && opened.insert(node.clone()) => {
                    callees.extend(below.into_iter().map(|(inner, row)| (1 + inner, row)))
                }
                0 => {}
                _ if is_open => line += " (see above)",
                count => line += &format!(" +{count}"),
            }
            line.extend(summary(&program, &node).filter(|_| options.notes != Notes::Off));
            Row { is_drawn, figures: String::new(), text: Some(line), callees }
        });
        Ok(
            text + "\n*: in the chart   +n: steps below it, which --root NAME lists   ?: unresolved\n"
        )
    }
}

/// Returns the edges of `node` that an outline lists, in the order of execution.
pub(super) fn listed_edges(program: &Program<'_>, node: &ProgramNode) -> Vec<ProgramEdge> {
    let mut edges: Vec<ProgramEdge> = program.all_edges(node).to_vec();
    edges.retain(|edge| match &edge.to {
        _ if matches!(edge.noise, Some(Noise::Logging | Noise::Metric)) => false,
        // An external constant or variant is recorded like a function that is passed by name.
        ProgramNode::Boundary(external) => !external.name.starts_with(char::is_uppercase),
        _ => true,
    });

    if let Some((function, _)) = node.body() {
        let ranks = program.ranks(function);
        edges.sort_by_key(|edge| edge.step.map(|step| ranks[step]));
    }
    edges
}

/// Returns the steps of `node` under their conditions, each with its level, and then its minor calls and fields.
fn rows(program: &Program<'_>, node: &ProgramNode, calls_from_root: usize) -> Vec<(usize, Entry)> {
    let edges = listed_edges(program, node);
    let (mut rows, mut minor, mut fields) = (Vec::new(), Vec::new(), Vec::new());
    let mut open: Vec<Site> = Vec::new();
    let ordinals = site_names::ordinals(program, node, &edges);
    for (edge, ordinal) in edges.into_iter().zip(ordinals) {
        if edge.noise.is_some() {
            let list = if edge.kind == ProgramRelation::Use { &mut fields } else { &mut minor };
            let label = minor_label(program, node, &edge);
            list.extend((!list.contains(&label)).then_some(label));
            continue;
        }
        let branches = node
            .body()
            .zip(edge.step)
            .map(|(body, step)| program.branches(body, step))
            .unwrap_or_default();

        for (level, site) in branches.iter().enumerate().filter(|(_, site)| !open.contains(site)) {
            rows.push((level, Entry::Text(format!("[{}]", program.branch_title(*site)))));
        }
        let ProgramEdge { to: node, kind: relation, condition: cfg, .. } = edge;
        let step = StepRow { node, relation, cfg, ordinal, calls_from_root };
        rows.push((branches.len(), Entry::Step(step)));
        open = branches;
    }

    for (kind, names) in [("minor", minor), ("fields", fields)] {
        rows.extend(
            (!names.is_empty()).then(|| (0, Entry::Text(format!("{kind}: {}", names.join(", "))))),
        );
    }
    rows
}

/// Returns the name of a minor call. A method such as `unwrap` gets no type, because the recorded one is
/// that inside any lock result or smart pointer.
pub(super) fn minor_label(
    program: &Program<'_>,
    caller: &ProgramNode,
    edge: &ProgramEdge,
) -> String {
    if let Some(((function, _), step)) = caller.body().zip(edge.step)
        && let StepKind::Boundary(call) = &program.outline(function).steps[step].kind
        && call.is_method
        && edge.noise == Some(Noise::Plumbing)
    {
        return call.name.clone();
    }
    program.label(&edge.to)
}

/// Says what a step is, unless it is a plain call.
pub(super) fn remark(node: &ProgramNode, relation: ProgramRelation) -> Option<&'static str> {
    Some(match (node, relation) {
        (ProgramNode::Boundary(_), _) => "external",
        (ProgramNode::Returned(..), _) => "returned",
        (ProgramNode::Field(_), _) => "field",
        (_, ProgramRelation::Build) => "built",
        (_, ProgramRelation::Dispatch) => "trait",
        (_, ProgramRelation::ByName) => "by name",
        (_, ProgramRelation::Inferred) => "by name, inferred",
        (_, ProgramRelation::Receive | ProgramRelation::Invoke) => "inferred hand-off",
        (_, ProgramRelation::Stated) => "stated",
        _ => return None,
    })
}

/// Returns the first sentence of a function's comment, as a trailing comment.
fn summary(program: &Program<'_>, node: &ProgramNode) -> Option<String> {
    let ProgramNode::Function(index) = node else { return None };
    let function = &program.model.graph.functions[*index];
    let comment = program.text(&function.file).item_comment(function.line)?;
    Some(format!("  // {}", first_sentence(&comment.text)))
}
