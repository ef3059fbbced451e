//! Lists the calls of a chart of spans by name, so that `check` can tell what is new or gone.
//!
//! Times decide which steps are drawn, and what a task runs during. So the list also has the undrawn
//! callees of each drawn step, and a step that only the times place has no caller in it.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::operation_names::shape;

use super::contexts::{ContextId, ContextTree, Operation};
use super::growth::TreeChart;
use super::names;
use super::source_words::SourceWords;
use crate::graph::annotations::{DrawnCalls, NamedCall};
use crate::graph::span_source::{CallWords, Placement};

impl ContextTree {
    pub(super) fn drawn_calls(&self, chart: &TreeChart, words: &SourceWords<'_>) -> DrawnCalls {
        let names = stable_names(self.operations());
        let mut calls = DrawnCalls::default();

        for (id, context) in self.contexts.iter().enumerate() {
            // The limits of the tree and the root of a run are no steps of the program.
            let operation = self.operation(id);
            if operation.is_rest || operation.is_run || operation.is_wait {
                continue;
            }

            let is_recorded = context.arrivals.inferred == 0 && !operation.is_async_slice;
            let caller = context.caller.filter(|_| is_recorded);
            let caller = caller.map_or("", |caller| &names[self.contexts[caller].operation]);
            let call = NamedCall(caller.to_owned(), names[context.operation].clone());

            if chart.nodes.contains_key(&id) {
                calls.drawn.insert(call.clone());
                calls.words.extend(self.words_text(id, words).map(|text| (call.clone(), text)));
            }
            calls.recorded.insert(call);
        }
        calls
    }

    /// Returns all that the source says about a context, if it has a place there.
    fn words_text(&self, id: ContextId, words: &SourceWords<'_>) -> Option<String> {
        let Placement::Found(step) = &self.operation(id).placement else { return None };
        let CallWords { conditions, queue, .. } = words.call(id);
        let usages = words.usages(self.contexts[id].operation);

        let states = usages.iter().filter_map(|(name, _)| words.state(name));
        let states = states.chain(queue.iter().map(|queue| &queue.state)).flat_map(|state| {
            [&state.name]
                .into_iter()
                .chain(&state.type_name)
                .chain(&state.note)
                .chain(&state.fields)
        });

        let ends = queue.iter().flat_map(|queue| [&queue.put, &queue.take]);
        let has_note = words.edits.notes.keys().any(|name| names::is_context(self, id, name));
        let texts = step
            .note
            .iter()
            .filter(|_| !has_note)
            .chain(&step.fields)
            .chain(&conditions)
            .chain(states);
        let texts = texts.chain(ends.flat_map(|end| [&end.method, &end.function]));
        let texts = texts.chain(usages.iter().map(|(_, usage)| usage));
        Some(Vec::from_iter(texts.map(String::as_str)).join("\n"))
    }
}

/// Names operations without their lines and IDs, which change between runs. Of several functions with one
/// name in a module, the later ones are numbered.
fn stable_names(operations: &[Operation]) -> Vec<String> {
    let services: BTreeSet<&str> = operations.iter().map(|one| &*one.service).collect();
    let has_services = services.iter().filter(|name| !name.is_empty()).count() > 1;

    let mut names = Vec::new();
    let mut lines: BTreeMap<String, BTreeSet<Option<u32>>> = BTreeMap::new();
    for Operation { node, module, service, .. } in operations {
        let mut name = shape(&node.identity).unwrap_or_else(|| node.identity.clone());
        if !module.is_empty() {
            name = format!("{module}::{name}");
        }
        if has_services {
            name = format!("{name} in {service}");
        }
        lines.entry(name.clone()).or_default().insert(node.line);
        names.push(name);
    }

    for (name, operation) in names.iter_mut().zip(operations) {
        if let earlier @ 1.. = lines[name.as_str()].range(..operation.node.line).count() {
            *name = format!("{name} #{}", earlier + 1);
        }
    }
    names
}
