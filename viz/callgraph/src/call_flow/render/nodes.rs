//! The contents of a node: its name, location, fields and note.

use std::collections::BTreeSet;

use raftlens_render::internal::{FlowNode, Line, NodeKind, TREE_TEXT_SIZE, wrap_between_names};
use raftlens_source::internal::outline::{BlockKind, NameId, Step, StepKind};

use super::Renderer;
use crate::call_flow::Notes;
use crate::call_flow::comments::{Comment, first_sentence, repeats_name};
use crate::call_flow::hand_offs::Site;
use crate::call_flow::labels::base_name;
use crate::call_flow::program::{ProgramNode, ProgramRelation};
use crate::call_flow::unfold::Call;

/// Maximum width of a note, in points of the widest font: about 65 characters.
pub(super) const NOTE_WIDTH: f64 = 380.0;
/// Most lines of a short and of a full note.
const SHORT_LINES: usize = 3;
const FULL_LINES: usize = 10;
/// Most fields of a message, unless notes are full.
const SHORT_FIELDS: usize = 6;

/// Returns the row of a record for the declaration of a field.
pub(super) fn field_row(declaration: &str, width: f64) -> String {
    Line::truncated(declaration, TREE_TEXT_SIZE, width.min(NOTE_WIDTH)).text
}

/// Cuts a text after `max_lines` lines, and keeps their breaks only if they are for a given `width`.
fn note_lines(text: &str, width: Option<f64>, max_lines: usize) -> Vec<String> {
    let lines = wrap_between_names(text, TREE_TEXT_SIZE, width.unwrap_or(NOTE_WIDTH), max_lines);
    let lines = Vec::from_iter(lines.into_iter().map(|line| line.text));
    match width {
        Some(_) => lines,
        None if lines.last().is_some_and(|last| !text.trim_end().ends_with(last)) => {
            vec![lines.join(" ")]
        }
        None => vec![text.to_owned()],
    }
}

impl Renderer<'_, '_> {
    fn step(&self, call: &Call) -> Option<&Step> {
        call.step().map(|(function, step)| &self.program.outline(function).steps[step])
    }

    /// Returns the node of a call, with its full name as title, and without identity, clusters and note.
    pub(super) fn describe(&self, call: &Call, width: f64) -> FlowNode {
        let node = &call.node;
        let graph = &self.program.model.graph;
        let name = self.program.name(node);
        let at = |file: &str, line| FlowNode {
            file: Some(file.to_owned()),
            line: Some(line),
            ..FlowNode::default()
        };
        let at_call = || {
            let place = call.step().zip(self.step(call));
            place.map(|((caller, _), step)| at(self.file(caller), step.line)).unwrap_or_default()
        };
        match node {
            ProgramNode::Function(function)
            | ProgramNode::Provided(function, _)
            | ProgramNode::Method(function)
            | ProgramNode::Handler((function, _)) => {
                let declared = &graph.functions[*function];
                FlowNode { title: name, ..at(&declared.file, declared.line) }
            }
            ProgramNode::Callback((function, block)) => {
                let declared = &graph.functions[*function];
                let short = declared.name.rsplit("::").next().unwrap_or(&declared.name);
                let line = self.program.outline(*function).blocks[*block].line;
                FlowNode { title: format!("closure in {short}"), ..at(&declared.file, line) }
            }
            ProgramNode::Data(id) => {
                let kind = NodeKind::Struct { fields: self.fields(*id, width, &BTreeSet::new()) };
                let declared = &graph.names[*id];
                FlowNode { title: name, kind, ..at(&declared.file, declared.line) }
            }
            ProgramNode::Field(_) => {
                FlowNode { title: name, kind: NodeKind::Variable, ..at_call() }
            }
            ProgramNode::Gap(..) => FlowNode { title: name, ..at_call() },
            ProgramNode::Returned(..) => {
                FlowNode { title: name, kind: NodeKind::Variable, ..at_call() }
            }
            ProgramNode::Boundary(_) => FlowNode { title: self.program.label(node), ..at_call() },
        }
    }

    /// Returns ` +N` if a draft omits N callees of a call that are not noise.
    pub(super) fn omitted_suffix(&self, call: &Call) -> String {
        if !self.options.is_draft() || !call.is_open || matches!(call.node, ProgramNode::Method(_))
        {
            return String::new();
        }

        let edges = self.program.edges(&call.node);
        let omitted: BTreeSet<&ProgramNode> = edges
            .iter()
            .filter(|edge| edge.noise.is_none() && edge.kind != ProgramRelation::Invoke)
            .filter(|edge| {
                let is_linked =
                    self.selection.links.contains(&(call.node.clone(), edge.to.clone()));
                !is_linked || self.tree.hidden.contains(&edge.to)
            })
            .map(|edge| &edge.to)
            .collect();
        if omitted.is_empty() { String::new() } else { format!(" +{}", omitted.len()) }
    }

    /// Returns the field declarations of a message, or with full notes of any struct or variant. A variant that only wraps a struct
    /// shows the fields of that struct, unless the struct has its own node. The fields at the positions
    /// `required` are never left out.
    pub(super) fn fields(&self, id: NameId, width: f64, required: &BTreeSet<usize>) -> Vec<String> {
        let model = self.program.model;
        let data = &model.outlines.data;
        if self.options.notes != Notes::Full
            && self.options.show.is_empty()
            && self.program.edges(&ProgramNode::Data(id)).is_empty()
        {
            return Vec::new();
        }
        let is_inlined = |payload: &NameId| {
            data.get(payload).is_some_and(|data| data.fields.len() > 1)
                && !self.selection.displayed.contains(&ProgramNode::Data(*payload))
        };
        let id = data.get(&id).and_then(|data| data.payload).filter(is_inlined).unwrap_or(id);
        let ranges = data.get(&id).map_or(&[][..], |data| &data.fields);
        let shown = match self.options.notes {
            Notes::Off | Notes::Short if ranges.len() > SHORT_FIELDS => SHORT_FIELDS - 1,
            _ => ranges.len(),
        };
        let text = self.text(&model.graph.names[id].file);
        let (kept, omitted): (Vec<usize>, Vec<usize>) = (0..ranges.len())
            .partition(|position| *position < shown || required.contains(position));

        let rows = kept.into_iter().map(|position| field_row(&text.code(ranges[position]), width));
        let mut fields: Vec<String> = rows.filter(|field| !field.is_empty()).collect();
        fields.extend(match omitted.len() {
            0 => None,
            1 => Some("1 more field".to_owned()),
            count => Some(format!("{count} more fields")),
        });
        fields
    }

    pub(super) fn unique_identity(&mut self, node: &ProgramNode) -> String {
        // Spans are matched by identity, and have no type arguments.
        let name = match node {
            ProgramNode::Function(function) => {
                self.program.model.graph.functions[*function].name.clone()
            }
            other => self.program.name(other),
        };
        let count = self.identities.entry(name.clone()).or_default();
        *count += 1;
        if *count == 1 { name } else { format!("{name} #{count}") }
    }

    /// Returns the comment above each of `siblings`. A comment belongs to the outermost call of its
    /// statement, which is evaluated last. That above a branch goes to its first node, unless the
    /// condition has a node, or a call that the comment may be about. Above a loop, or `if` and `else`, it is about the whole.
    pub(super) fn call_comments(&mut self, siblings: &[usize]) -> Vec<Option<Comment>> {
        let program = self.program;
        let mut steps: Vec<((usize, usize), usize)> = (siblings.iter().enumerate())
            .filter_map(|(position, index)| Some((self.tree.calls[*index].step()?, position)))
            .collect();
        steps.sort();

        let mut comments: Vec<Option<Comment>> = siblings.iter().map(|_| None).collect();
        for ((function, step), position) in steps.iter().rev() {
            let own = &program.outline(*function).steps[*step];
            let comment = self.take_comment(*function, own.line);

            // A comment above an `if` may be about its test or about its body.
            let callee = self.tree.calls[siblings[*position]].node.function();
            let only_tests =
                own.context.decides && callee.is_some_and(|it| program.outline(it).is_predicate);
            comments[*position] = comment.filter(|_| !only_tests);
        }
        for ((function, step), position) in steps {
            let branch = program.branches((function, 0), step).pop();
            let branch = branch
                .filter(|it| !self.has_action_in_condition(*it) && !self.is_choice_or_loop(*it));
            if let (None, Some((_, block))) = (&comments[position], branch) {
                comments[position] =
                    self.take_comment(function, program.outline(function).blocks[block].line);
            }
        }
        comments
    }

    fn is_choice_or_loop(&self, (function, block): Site) -> bool {
        let blocks = &self.program.outline(function).blocks;
        let has_else = blocks.iter().any(|other| other.previous == Some(block));
        has_else && blocks[block].subject.is_none()
            || matches!(blocks[block].kind, BlockKind::Loop(_))
    }

    /// Whether the condition of an `if` calls a function that does more than answer a question.
    fn has_action_in_condition(&self, (function, block): Site) -> bool {
        let (program, outline) = (self.program, self.program.outline(function));
        let branch = &outline.blocks[block];
        if !matches!(branch.kind, BlockKind::If(_) | BlockKind::ElseIf(_)) {
            return false;
        }

        let before = outline.steps[..branch.steps.start].iter().rev();
        let condition = before.take_while(|step| step.line >= branch.line);
        condition.flat_map(|step| program.step_edges(function, step)).any(|edge| {
            let is_predicate =
                edge.to.function().is_some_and(|own| program.outline(own).is_predicate);
            edge.to.is_call() && edge.noise.is_none() && !is_predicate
        })
    }

    fn take_comment(&mut self, function: usize, line: u32) -> Option<Comment> {
        let comment = self.text(self.file(function)).statement_comment(line)?;
        self.used_comments.insert((function, comment.line)).then_some(comment)
    }

    /// Returns the note of a call. Only the first call of a callee has its doc comment.
    /// A tree has no `width`, since its layout breaks the lines.
    pub(super) fn note(
        &self,
        index: usize,
        flow_node: &FlowNode,
        at_call: Option<&Comment>,
        is_first: bool,
        width: Option<f64>,
    ) -> Option<String> {
        let (functions, call) = (&self.program.model.graph.functions, &self.tree.calls[index]);
        let wrapped = |text: &str, lines| note_lines(text, width, lines);

        // A question above a call is the author's doubt, not a description.
        let doc = if is_first { self.doc_comment(call) } else { None };
        let at_call = at_call.filter(|comment| !comment.text.ends_with('?'));
        let comments = doc.iter().chain(at_call).map(|comment| comment.text.as_str());
        let mut comments =
            comments.filter(|text| !repeats_name(text, base_name(&flow_node.identity)));

        let quote = self.tree.quotes.get(&index).map_or(&[][..], Vec::as_slice);
        let mut lines: Vec<String> = match (&call.note, self.options.notes) {
            (Some(note), _) => note.lines().flat_map(|text| wrapped(text, usize::MAX)).collect(),
            (None, _) if !quote.is_empty() => Vec::new(),
            (None, Notes::Off) => Vec::new(),
            (None, Notes::Short) => comments
                .next()
                .iter()
                .flat_map(|text| wrapped(first_sentence(text), SHORT_LINES))
                .collect(),
            (None, Notes::Full) => comments.flat_map(|text| wrapped(text, FULL_LINES)).collect(),
        };

        lines.extend(quote.iter().flat_map(|code| wrapped(code, usize::MAX)));

        // In a map, these depend on the edge.
        if !call.via().is_empty() && !self.options.is_map() {
            let names: Vec<String> =
                call.via().iter().map(|function| functions[*function].typed_name()).collect();
            lines.extend(wrapped(&format!("via {}", names.join(", ")), SHORT_LINES));
        }
        match call.node {
            ProgramNode::Method(declared) if call.children.is_empty() => {
                let edges = self.program.edges(&ProgramNode::Method(declared));
                let count = edges.iter().filter(|edge| edge.noise.is_none()).count();
                lines.push(format!("{count} implementations"));
            }
            ProgramNode::Function(function) if !functions[function].has_body => {
                lines.push("(no implementation in this source)".to_owned());
            }
            _ => {}
        }
        lines.extend(self.reference(call).filter(|_| !self.options.is_map()).map(str::to_owned));

        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    fn doc_comment(&self, call: &Call) -> Option<Comment> {
        let graph = &self.program.model.graph;
        if let ProgramNode::Data(id) | ProgramNode::Field(id) = call.node {
            return self.text(&graph.names[id].file).item_comment(graph.names[id].line);
        }

        // An implementation without a comment is described by its trait.
        let declared = match self.step(call).map(|step| &step.kind) {
            Some(StepKind::Call { declared, .. }) => *declared,
            _ => None,
        };
        let mut functions = std::iter::once(call.node.function()?)
            .chain(declared)
            .chain(call.via().iter().copied());
        functions.find_map(|function| {
            self.text(self.file(function)).item_comment(graph.functions[function].line)
        })
    }

    /// Says where the callees of a call are drawn, if that is below another call.
    fn reference(&self, call: &Call) -> Option<&'static str> {
        let body = *self.tree.bodies.get(&call.node).filter(|_| !call.is_open)?;
        let mut callees =
            self.tree.calls[body].children.iter().map(|child| &self.tree.calls[*child]);
        if !callees.any(|callee| callee.relation() != Some(ProgramRelation::Stated)) {
            return None;
        }
        Some(if self.node_ids.contains_key(&body) { "see above" } else { "see below" })
    }
}
