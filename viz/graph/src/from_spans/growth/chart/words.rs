//! Adds what a source says to a chart of spans: notes, conditions, fields and records.

use raftlens_render::internal::{
    CallWords, EdgeId, EdgeKind, FlowEdge, FlowNode, MEASUREMENT_SIZE, NodeId, NodeKind, State,
    wrap_at_spaces,
};

use super::condition_text::condition_lines;
use super::queues::end_label;
use super::{ChartBuilder, is_named};
use crate::from_spans::steps::{CallId, StepId};
use crate::span_source::Placement;

/// Width of the label of an edge, in points.
const LABEL_WIDTH: f64 = 170.0;

fn label_lines(code: &str) -> Vec<String> {
    wrap_at_spaces(code, MEASUREMENT_SIZE, LABEL_WIDTH)
}

/// The edge into a node, and the parts of its condition, outermost first.
pub(super) struct ConditionalCall {
    pub(super) edge: EdgeId,
    pub(super) parts: Vec<String>,
}

impl ChartBuilder<'_> {
    /// Adds the doc comment to the first node of a function, unless an author has a note for it.
    pub(super) fn add_doc_comment(&mut self, step: StepId, node: &mut FlowNode) {
        let operation = self.steps.operation(step);
        let Placement::Found(words) = &operation.placement else { return };
        if !self.described.insert((
            operation.node.file.as_deref(),
            operation.node.line,
            &words.note,
        )) {
            return;
        }

        // Jaeger and `--root` know a span by its own name.
        let (name, function) = (operation.recorded_name(), node.identity.rsplit("::").next());
        if function.is_some_and(|function| !name.contains(function)) {
            node.add_note(format!("span: {name}"));
        }
        if !self.growth.edits.notes.keys().any(|name| is_named(self.steps, step, name)) {
            words.note.iter().for_each(|note| node.add_note(note.clone()));
        }
    }

    /// Returns the words of a call. The edge from a client span that has no node has none.
    pub(super) fn call_words(&self, id: CallId) -> CallWords {
        let call = &self.steps.calls[id];
        if call.transit_ns.is_some() {
            CallWords::default()
        } else {
            self.growth.words.call(call.context)
        }
    }

    /// Returns the parts of the condition that a call shows.
    pub(super) fn condition(&self, id: CallId) -> Vec<String> {
        self.growth.conditions.get(&id).cloned().unwrap_or_default()
    }

    /// Returns the lines of a tooltip with every test before a call, if that shows its condition.
    pub(super) fn full_condition(&self, id: CallId) -> Vec<String> {
        if !self.growth.conditions.contains_key(&id) {
            return Vec::new();
        }
        let terms = self.call_words(id).condition.into_iter().flatten();
        terms.map(|term| term.full_text).filter(|text| !text.is_empty()).collect()
    }

    /// Labels the edge of a call, and returns its tail: the caller, or the queue in between.
    pub(super) fn add_source_words(
        &self,
        caller: StepId,
        id: CallId,
        edge: &mut FlowEdge,
    ) -> NodeId {
        let call = &self.steps.calls[id];
        let CallWords { via, queue, position, is_spawned, .. } = self.call_words(id);

        let condition = condition_lines(&self.condition(id));

        // The label stands above a node that has the calls of all its callers.
        if !condition.is_empty() && self.steps.steps[call.step].callers.len() > 1 {
            edge.words.push(format!("from {}", self.title(caller)));
        }
        edge.words.extend(condition);

        // A task that holds the span of its caller makes that end with it, and so looks awaited.
        if is_spawned && edge.kind == EdgeKind::Call {
            edge.kind = EdgeKind::Data;
            edge.words
                .retain(|word| !word.ends_with("spawned") && !word.ends_with("on another task"));
            edge.words.insert(0, "spawned".to_owned());
        }
        if !via.is_empty() {
            edge.via = Some(via.join(", "));
        }

        // The recorder sees only that the task is another one. Without a spawn, it may be a worker's.
        let is_placed = |step| matches!(self.steps.operation(step).placement, Placement::Found(_));
        if position.is_empty() && is_placed(caller) && is_placed(call.step) {
            edge.words
                .iter_mut()
                .for_each(|word| *word = word.replace("spawned", "on another task"));
        }

        if let Some(queue) = queue {
            let label = end_label(&queue.take, &self.steps.operation(call.step).node.identity);
            edge.words.retain(|word| !word.ends_with("on another task"));
            edge.words.extend(label_lines(&label));
            edge.kind = EdgeKind::Data;
        }
        self.queues.get(&id).copied().unwrap_or(self.nodes[&caller])
    }

    /// Adds the edges from a step to the fields and records to show, and the nodes of those that have none.
    pub(super) fn add_states(&mut self, step: StepId) {
        for (name, usage) in self.growth.words.usages(self.steps.steps[step].operation) {
            let Some(state) = self.growth.words.state(&name) else { continue };
            let known = self.states.get(&state.name).copied();

            // A drawn method stands for what it does with the field. Only the last callee can get a new node.
            let last = self.calls(step, true).pop().map(|call| self.steps.calls[call].step);
            let method = last.filter(|last| {
                self.title(*last) == usage && self.steps.steps[*last].callers.len() == 1
            });
            let (user, usage) = match method {
                Some(method) => (self.nodes[&method], String::new()),
                None => (self.nodes[&step], usage),
            };
            let node = known.unwrap_or_else(|| self.add_state(state, user));

            if self.graph.edges_between(user, node).next().is_none() {
                self.add_usage(user, node, &usage);
            }
        }
    }

    /// Adds the node of a state. It joins the cluster of its user if that is the type which has it.
    pub(super) fn add_state(&mut self, state: &State, user: NodeId) -> NodeId {
        // A queue that only the spans name has no declaration.
        let is_record =
            state.type_name.is_none() && (state.location.is_some() || !state.fields.is_empty());
        let kind = if is_record {
            NodeKind::Struct { fields: state.fields.clone() }
        } else {
            NodeKind::Variable
        };
        let (file, line) = state.location.clone().unzip();
        let mut owner = self.graph.node(user).owner.clone();
        if owner.last().map(String::as_str) != state.name.split(['.', ':']).next() {
            owner.clear();
        }

        let (identity, title) = (state.name.clone(), state.name.clone());
        let mut node = FlowNode { identity, title, kind, owner, file, line, ..FlowNode::default() };

        let mut named = self.growth.edits.notes.keys().filter_map(|it| self.growth.words.state(it));
        let note = state.note.iter().filter(|_| !named.any(|named| named == state));
        state.type_name.iter().chain(note).for_each(|line| node.add_note(line.clone()));

        let id = self.add_distinct(node);
        self.state_count += 1;
        self.states.entry(state.name.clone()).or_insert(id);
        id
    }

    pub(super) fn add_usage(&mut self, user: NodeId, state: NodeId, label: &str) {
        let edge = FlowEdge { words: label_lines(label), ..FlowEdge::new(EdgeKind::Data) };
        self.graph.add_parallel_edge(user, state, edge);
    }
}
