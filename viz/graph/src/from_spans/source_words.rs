//! Asks the source of a tree about its calls and about an author's fields and records, once for each.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use raftlens_render::internal::{CallWords, DrawnWords, NodeKind, Queue, State};

use super::contexts::{ContextId, ContextTree, QueueId};
use super::edits::{Edits, StepError};
use super::names;
use crate::span_source::{Passage, Placement, Reader};

/// A caller and its callee, as operations, with the recorded queue and whether the call is a hand-off.
type CallKey = (usize, usize, Option<QueueId>, bool);

/// The words for the charts of one tree. Without a source, there are none.
pub(super) struct SourceWords<'a> {
    tree: &'a ContextTree,
    reader: Option<Box<dyn Reader + 'a>>,
    /// The fields and records that an author names, by those names.
    states: BTreeMap<&'a str, State>,
    calls: RefCell<HashMap<CallKey, CallWords>>,
    /// By operation: what it does with each state to show.
    usages: RefCell<HashMap<usize, Vec<(String, String)>>>,
    pub(super) edits: &'a Edits,
}

impl<'a> SourceWords<'a> {
    pub(super) fn new(tree: &'a ContextTree, edits: &'a Edits) -> SourceWords<'a> {
        let reader = tree.source.as_ref().map(|source| {
            let all = tree.operations().iter().zip(tree.hidden_operations());
            source.0.reader(&Vec::from_iter(
                all.map(|(one, is_hidden)| (!is_hidden).then_some(&one.site)),
            ))
        });

        // A type is the record only if no step has its name, and not the cluster of its methods.
        let is_step =
            |name: &str| (0..tree.operations().len()).any(|one| names::means(tree, one, name));
        let named = edits.named_steps().filter(|name| !is_step(name));
        let recorded_queue = |name: &str| {
            let is_recorded = (0..tree.node_count()).any(|id| tree.queue_name(id) == Some(name));
            is_recorded.then(|| State { name: name.to_owned(), ..State::default() })
        };
        let states = named.filter_map(|name| {
            let declared = reader.as_ref().and_then(|reader| reader.state(name));
            Some((name.as_str(), declared.or_else(|| recorded_queue(name))?))
        });

        SourceWords {
            tree,
            states: states.collect(),
            reader,
            calls: RefCell::default(),
            usages: RefCell::default(),
            edits,
        }
    }

    pub(super) fn is_state(&self, name: &str) -> bool {
        self.states.contains_key(name)
    }

    pub(super) fn state(&self, name: &str) -> Option<&State> {
        self.states.get(name)
    }

    /// Returns the words of the edge into a context. A recorded queue needs no source.
    pub(super) fn call(&self, id: ContextId) -> CallWords {
        let mut words = self.call_in_source(id);
        if let Some(name) = self.tree.queue_name(id) {
            let state = State { name: name.to_owned(), ..State::default() };
            words.queue.get_or_insert(Queue { state, ..Queue::default() });
        }
        words
    }

    /// Returns what the source says about that edge. One that only the times suggest has no words.
    fn call_in_source(&self, id: ContextId) -> CallWords {
        let context = &self.tree.contexts[id];
        let (Some(reader), Some(caller), 0) =
            (&self.reader, context.caller, context.arrivals.inferred)
        else {
            return CallWords::default();
        };

        let passage = match self.tree.queue_name(id) {
            Some(name) => Passage::Queue(name),
            None if context.arrivals.are_most(context.arrivals.hand_offs) => Passage::HandOff,
            None => Passage::Nested,
        };
        let key = (
            self.tree.contexts[caller].operation,
            context.operation,
            context.queue,
            passage != Passage::Nested,
        );

        // The node of a branch is its own condition, so it needs only its place among the calls.
        let node = &self.tree.operation(id).node;
        let ask = || match node.kind {
            NodeKind::Case => {
                let position = reader.branch_position(key.0, &node.identity);
                CallWords { position, ..CallWords::default() }
            }
            _ => reader.call(key.0, key.1, passage),
        };
        self.calls.borrow_mut().entry(key).or_insert_with(ask).clone()
    }

    /// Returns the names of the states to show that an operation uses, each with what it does.
    pub(super) fn usages(&self, operation: usize) -> Vec<(String, String)> {
        let Some(reader) = &self.reader else { return Vec::new() };
        let find = || {
            let shown = self.edits.show.iter().filter(|name| self.is_state(name));
            shown.filter_map(|name| Some((name.clone(), reader.usage(name, operation)?))).collect()
        };
        self.usages.borrow_mut().entry(operation).or_insert_with(find).clone()
    }

    /// Verifies an author's quotes against the functions of some contexts. An event has that of its span.
    pub(super) fn check_quotes(&self, contexts: &[ContextId]) -> Result<(), StepError> {
        let Some(reader) = &self.reader else { return Ok(()) };

        for (name, code) in &self.edits.quotes {
            let mut named = contexts.iter().filter(|id| names::is_step(self.tree, **id, name));
            let is_verified = !self.is_state(name)
                && named.all(|id| {
                    let own = self.tree.contexts[*id].operation;
                    reader.has_code(self.tree.operation(*id).outer.unwrap_or(own), code)
                });

            if !is_verified {
                let code = Vec::from_iter(code.split_whitespace()).join(" ");
                return Err(StepError::Quote { name: name.clone(), code });
            }
        }
        Ok(())
    }

    /// Returns the words of some contexts, if there is a source.
    pub(super) fn drawn(&self, contexts: &[ContextId]) -> Option<DrawnWords> {
        self.reader.as_ref()?;
        let states = self.states.iter().map(|(name, state)| ((*name).to_owned(), state.clone()));
        let mut words = DrawnWords { states: states.collect(), ..DrawnWords::default() };

        let mut all = self.tree.operations().iter();
        words.has_changed_source = all.any(|one| one.placement == Placement::Changed);

        for id in contexts.iter().copied() {
            let (context, operation) = (&self.tree.contexts[id], self.tree.operation(id));
            let name = &operation.node.identity;
            if let Placement::Found(step) = &operation.placement {
                words.steps.insert(name.clone(), (**step).clone());
            }
            for (state, usage) in self.usages(context.operation) {
                words.usages.entry(state).or_default().insert(name.clone(), usage);
            }

            let call = self.call(id);
            if let Some(caller) = context.caller.filter(|_| call != CallWords::default()) {
                let caller = self.tree.operation(caller).node.identity.clone();
                words.calls.entry(caller).or_default().insert(name.clone(), call);
            }
        }
        Some(words)
    }

    /// Returns the warnings about a chart with these words.
    pub(super) fn warnings(&self, drawn: &DrawnWords) -> Vec<String> {
        let mut warnings = self.tree.unplaced();

        let queues = drawn.calls.values().flat_map(|calls| calls.values().flat_map(|it| &it.queue));
        for (name, state) in &self.states {
            if !drawn.usages.contains_key(*name) && !queues.clone().any(|it| it.state == *state) {
                let is_shown = self.edits.show.iter().any(|own| own == name);
                let reason = if is_shown { "no drawn step uses it" } else { "it is not in `show`" };
                warnings.push(format!("{name:?} has no node: {reason}"));
            }
        }

        let labels = self.reader.iter().flat_map(|reader| reader.unused_labels());
        warnings.extend(labels.map(|piece| format!("no drawn condition has {piece:?}")));
        warnings
    }
}
