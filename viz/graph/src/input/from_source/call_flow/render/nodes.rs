//! The contents of a node: its name, location, fields and note.

use std::collections::HashSet;

use raftlens_source::outline::{NameId, Step, StepKind};

use super::{Child, Renderer};
use crate::graph::flow_graph::{FlowNode, NodeKind};
use crate::graph::style::TREE_TEXT_SIZE;
use crate::graph::text::{Line, wrap};
use crate::input::from_source::call_flow::Notes;
use crate::input::from_source::call_flow::comments::{first_sentence, repeats_name};
use crate::input::from_source::call_flow::program::{Edge, Node, Relation};

/// Maximum width of a note, in points of the widest font: about 65 characters.
const NOTE_WIDTH: f64 = 380.0;
/// Most lines of a short and of a full note.
const SHORT_LINES: usize = 3;
const FULL_LINES: usize = 10;
/// Most fields of a message, unless notes are full.
const SHORT_FIELDS: usize = 6;

impl Renderer<'_, '_> {
    /// Returns the chart node for `node`, with its full name as title, and without identity, clusters and note.
    pub(super) fn describe(
        &mut self,
        node: &Node,
        caller: Option<usize>,
        step: Option<&Step>,
        width: f64,
    ) -> FlowNode {
        let graph = &self.program.model.graph;
        let name = self.program.name(node);
        let at = |file: &str, line| FlowNode {
            file: Some(file.to_owned()),
            line: Some(line),
            ..FlowNode::default()
        };
        let at_call = || {
            caller
                .zip(step)
                .map(|(caller, step)| at(&graph.functions[caller].file, step.line))
                .unwrap_or_default()
        };
        match node {
            Node::Function(function) | Node::Handler((function, _)) => {
                let declared = &graph.functions[*function];
                FlowNode { title: name, ..at(&declared.file, declared.line) }
            }
            Node::Callback((function, block)) => {
                let declared = &graph.functions[*function];
                let short = declared.name.rsplit("::").next().unwrap_or(&declared.name);
                let line = self.program.outline(*function).blocks[*block].line;
                FlowNode { title: format!("closure in {short}"), ..at(&declared.file, line) }
            }
            Node::Data(id) => {
                let kind = NodeKind::Struct { fields: self.fields(*id, width) };
                let declared = &graph.names[*id];
                FlowNode { title: name, kind, ..at(&declared.file, declared.line) }
            }
            Node::Gap(..) => FlowNode { title: name, ..at_call() },
            Node::Returned(..) => FlowNode { title: name, kind: NodeKind::Variable, ..at_call() },
            Node::Boundary(_) => FlowNode { title: self.program.label(node), ..at_call() },
        }
    }

    /// Returns ` +N` if a call tree omits N callees of `node` that are not noise.
    pub(super) fn omitted_suffix(&mut self, node: &Node) -> String {
        let is_omitted = |edge: &&Edge| {
            edge.noise.is_none()
                && edge.kind != Relation::Invoke
                && !self.is_drawn(edge)
                && !self.selection.nodes.iter().any(|(child, parent)| {
                    *child == edge.to
                        && parent.as_ref().is_some_and(|parent| parent.displayed_as() == *node)
                })
        };
        let omitted: HashSet<&Node> =
            self.edges[node].iter().filter(is_omitted).map(|edge| &edge.to).collect();
        if omitted.is_empty() || !self.options.is_draft() {
            return String::new();
        }
        let legend = &mut self.graph.annotations.legend;
        if legend.is_empty() {
            legend.push("+n: more callees".to_owned());
        }
        format!(" +{}", omitted.len())
    }

    /// Returns the field declarations of a message, or with full notes of any struct or variant. A variant that only wraps a struct
    /// shows the fields of that struct, unless the struct has its own node.
    fn fields(&mut self, id: NameId, width: f64) -> Vec<String> {
        let model = self.program.model;
        let data = &model.outlines.data;
        if self.options.notes != Notes::Full
            && self.options.show.is_empty()
            && self.program.edges(&Node::Data(id)).is_empty()
        {
            return Vec::new();
        }
        let is_inlined = |payload: &NameId| {
            data.get(payload).is_some_and(|data| data.fields.len() > 1)
                && !self.selection.displayed.contains(&Node::Data(*payload))
        };
        let id = data.get(&id).and_then(|data| data.payload).filter(is_inlined).unwrap_or(id);
        let ranges = data.get(&id).map_or(&[][..], |data| &data.fields);
        let shown = match self.options.notes {
            Notes::Off | Notes::Short if ranges.len() > SHORT_FIELDS => SHORT_FIELDS - 1,
            _ => ranges.len(),
        };
        let text = self.text(&model.graph.names[id].file);
        let mut fields: Vec<String> = ranges[..shown]
            .iter()
            .map(|range| {
                Line::truncated(&text.code(*range), TREE_TEXT_SIZE, width.min(NOTE_WIDTH)).text
            })
            .filter(|field| !field.is_empty())
            .collect();
        fields.extend(
            (shown < ranges.len()).then(|| format!("{} more fields", ranges.len() - shown)),
        );
        fields
    }

    pub(super) fn unique_identity(&mut self, node: &Node) -> String {
        // Spans are matched by identity, and have no type arguments.
        let name = match node {
            Node::Function(function) => self.program.model.graph.functions[*function].name.clone(),
            other => self.program.name(other),
        };
        let numbered = (2..).map(|number| format!("{name} #{number}"));
        let mut candidates = std::iter::once(name.clone()).chain(numbered);
        candidates.find(|candidate| self.identities.insert(candidate.clone())).unwrap_or_default()
    }

    pub(super) fn note(
        &self,
        child: &Child,
        flow_node: &FlowNode,
        step: Option<&Step>,
        width: f64,
    ) -> Option<String> {
        let (graph, node, at_call) =
            (&self.program.model.graph, &child.node, child.comment.as_ref());
        let via = child.edge.as_ref().map_or(&[][..], |edge| &edge.via);
        let declared = match step.map(|step| &step.kind) {
            Some(StepKind::Call { declared, .. }) => *declared,
            _ => None,
        };
        let doc = match node {
            // An implementation without a comment is described by its trait.
            Node::Function(function) => std::iter::once(*function)
                .chain(declared)
                .chain(via.iter().copied())
                .find_map(|function| {
                    self.text(self.file(function)).item_comment(graph.functions[function].line)
                }),
            Node::Data(id) => self.text(&graph.names[*id].file).item_comment(flow_node.line?),
            _ => None,
        };
        // A question above a call is the author's doubt, not a description.
        let at_call = at_call.filter(|comment| !comment.text.ends_with('?'));
        let comments = doc.iter().chain(at_call).map(|comment| comment.text.as_str());
        let mut comments = comments.filter(|text| !repeats_name(text, &flow_node.identity));
        let wrapped = |text, lines| {
            wrap(text, TREE_TEXT_SIZE, width.min(NOTE_WIDTH), lines)
                .into_iter()
                .map(|line| line.text)
        };
        let authored = self.authored.notes.get(node);
        let mut lines: Vec<String> = match self.options.notes {
            _ if authored.is_some() => authored
                .into_iter()
                .flat_map(|note| note.lines())
                .flat_map(|text| wrapped(text, usize::MAX))
                .collect(),
            Notes::Off => Vec::new(),

            Notes::Short => comments
                .next()
                .into_iter()
                .flat_map(|text| wrapped(first_sentence(text), SHORT_LINES))
                .collect(),
            Notes::Full => comments.flat_map(|text| wrapped(text, FULL_LINES)).collect(),
        };
        if !via.is_empty() {
            let names: Vec<String> =
                via.iter().map(|function| graph.functions[*function].typed_name()).collect();
            lines.extend(
                wrap(
                    &format!("via {}", names.join(", ")),
                    TREE_TEXT_SIZE,
                    width.min(NOTE_WIDTH),
                    SHORT_LINES,
                )
                .into_iter()
                .map(|line| line.text),
            );
        }
        if matches!(node, Node::Function(function) if !graph.functions[*function].has_body) {
            lines.push("(no implementation in this source)".to_owned());
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }
}
