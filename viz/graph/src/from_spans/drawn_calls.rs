//! Lists the calls of a chart of spans by name, so that `check` can tell what is new or gone.
//!
//! Times decide which steps are drawn, and what a task runs during. So the list also has the undrawn
//! callees of each drawn step, and a step that only the times place has no caller in it.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::operation_names::shape;
use raftlens_model::read_stages::StageRole;
use raftlens_render::internal::{DrawnCalls, NamedCall, Term, TermKind};

use super::contexts::{Arrivals, ContextId, ContextTree, Operation};
use super::growth::TreeChart;
use super::names;
use super::source_words::SourceWords;
use crate::span_source::Placement;

/// Ends a whole condition, so that it differs from any that version 0.1.3 stored.
const WHOLE: &str = "and nothing else";
/// Follows the name of a caller whose edge passes through wrappers.
const THROUGH: &str = "through other steps";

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

            // A slice within its namesake is no further call.
            let is_in_namesake =
                context.caller.is_some_and(|it| self.contexts[it].operation == context.operation);
            if is_in_namesake && !operation.has_recorded_parents() && context.arrivals.inferred == 0
            {
                continue;
            }

            // A task that now runs during a step does not remove the recorded calls of that step.
            let Arrivals { inferred, count, .. } = context.arrivals;
            if let Some(caller) = context.caller.filter(|_| (1..count).contains(&inferred)) {
                let caller = names[self.contexts[caller].operation].clone();
                calls.recorded.insert(NamedCall(caller, names[context.operation].clone()));
            }

            let is_recorded = context.arrivals.inferred == 0 && !operation.is_async_slice;
            let caller = context.caller.filter(|_| is_recorded);
            let caller = caller.map_or("", |caller| &names[self.contexts[caller].operation]);
            let mut call = NamedCall(caller.to_owned(), names[context.operation].clone());
            if context.arrivals.indirect > 0 {
                call.0 =
                    format!("{}, {THROUGH},", if caller.is_empty() { "a root" } else { caller });
            }

            if chart.nodes.contains_key(&id) {
                calls.drawn.insert(call.clone());
                let terms = words.call(id).condition.unwrap_or_default();
                let entry = |condition: Vec<String>| {
                    Some((call.clone(), self.words_text(id, words, &condition)?))
                };

                let whole = terms.iter().filter_map(|term| term.label.clone());
                calls.words.extend(entry(whole.chain([WHOLE.to_owned()]).collect()));
                calls
                    .earlier_words
                    .extend(earlier_conditions(&terms).into_iter().filter_map(entry));
            }
            calls.recorded.insert(call);
        }

        if self
            .operations()
            .iter()
            .any(|one| one.is_wait || StageRole::of(&one.site.name).is_some())
        {
            let operations = self.operations().iter();
            calls.steps_of_reads.extend(operations.map(|one| one.recorded_name().to_owned()));
        }

        // A picture of version 0.1.4 has a node for each wrapper, below its caller or during it.
        for (outer, inner) in &self.unfolded_calls {
            let callers = outer.iter().map(|it| names[*it as usize].clone()).chain([String::new()]);
            calls
                .recorded
                .extend(callers.map(|caller| NamedCall(caller, names[*inner as usize].clone())));
        }
        calls
    }

    /// Returns all that the source says about a context, if it has a place there.
    fn words_text(
        &self,
        id: ContextId,
        words: &SourceWords<'_>,
        condition: &[String],
    ) -> Option<String> {
        let Placement::Found(step) = &self.operation(id).placement else { return None };
        let queue = words.call(id).queue;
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
            .chain(condition)
            .chain(states);
        let texts = texts.chain(ends.flat_map(|end| [&end.method, &end.function]));
        let texts = texts.chain(usages.iter().map(|(_, usage)| usage));
        Some(Vec::from_iter(texts.map(String::as_str)).join("\n"))
    }
}

/// Returns the forms in which version 0.1.3 stored a condition: its branches, or its only early exit.
fn earlier_conditions(terms: &[Term]) -> Vec<Vec<String>> {
    let [mut branches, exits] = [TermKind::Branch, TermKind::EarlyExit].map(|kind| {
        let own = terms.iter().filter(|term| term.kind == kind);
        Vec::from_iter(own.filter_map(|term| term.label.clone()))
    });
    branches.dedup();

    if branches.is_empty() && exits.len() == 1 { vec![branches, exits] } else { vec![branches] }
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
