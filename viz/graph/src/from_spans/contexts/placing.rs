//! Gives the operations of a tree the names and the types that they have in the source.

use raftlens_render::internal::{NodeKind, StepWords};

use super::{ContextTree, Operation};
use crate::from_spans::sites::unplaced;
use crate::span_source::{Placement, SpanSource};

impl ContextTree {
    /// Lets it take its words from a source. That must be set before any span is added.
    pub fn set_source(&mut self, source: Option<SpanSource>) {
        self.operations.has_source = source.is_some();
        self.source = source;
    }

    /// Places all operations again, since a new one may show that a file has changed.
    pub(super) fn place_operations(&mut self) {
        self.exact_names.take();
        let (Some(source), all) = (&self.source, &mut self.operations.all) else { return };
        if all.iter().all(|operation| operation.recorded.is_some()) && !self.is_comparison {
            return;
        }

        let placements = source.0.place(&Vec::from_iter(all.iter().map(|one| &one.site)));
        let mut services = all.iter().map(|one| &one.service).filter(|name| !name.is_empty());
        let has_services = services.next().is_some_and(|first| services.any(|name| name != first));

        for (index, mut placement) in placements.into_iter().enumerate() {
            let outer = all[index].outer.map(|outer| all[outer].clone());
            let operation = &mut all[index];
            let recorded = operation.recorded.get_or_insert_with(|| operation.node.clone().into());
            operation.node.clone_from(recorded);

            if matches!(&placement, Placement::Found(words) if is_namesake(&operation.node.kind, words))
            {
                placement = Placement::default();
            }
            if let Placement::Found(words) = &placement {
                rename(operation, words, has_services);
            }
            operation.placement = placement;

            // An event stands with its span, whichever cluster it asks for, and is no call.
            if let Some(Operation { node, module, .. }) = outer {
                (operation.node.owner, operation.module) = (node.owner, module);
                (operation.node.file, operation.node.line) = (node.file, node.line);
                if !operation.is_wait {
                    operation.is_data = true;
                    operation.node.title.clone_from(&operation.node.identity);
                }
            }
        }
    }

    /// Returns the warnings about the spans that the source has no place for.
    pub(crate) fn unplaced(&self) -> Vec<String> {
        let mut counts = vec![0; self.operations().len()];
        for context in self.contexts.iter().filter(|_| self.source.is_some()) {
            counts[context.operation] += context.figures.calls;
        }

        let all = self.operations().iter().zip(counts);
        let spans = all.filter(|(one, _)| one.outer.is_none() && !one.is_run && !one.is_rest);
        unplaced(spans.map(|(one, count)| ((&one.site, &one.placement), count)))
    }
}

/// Whether an event records the fields of a struct, and the item of that name in the source has none of them.
fn is_namesake(kind: &NodeKind, words: &StepWords) -> bool {
    let NodeKind::Struct { fields } = kind else { return false };
    let is_declared = |name: &String| {
        words.fields.iter().any(|declaration| declaration.split(':').next() == Some(name))
    };
    fields.iter().any(|name| !name.is_empty()) && !fields.iter().any(is_declared)
}

fn rename(operation: &mut Operation, words: &StepWords, has_services: bool) {
    let Operation { node, module, service, site, renamed_from, .. } = operation;
    if let NodeKind::Struct { fields } = &mut node.kind {
        return fields.clone_from(&words.fields);
    }

    // An attribute that tells the spans of one site apart is part of their name.
    let is_fixed =
        renamed_from.is_none() && (site.function.is_some() || node.identity == site.name);
    if let Some(function) = words.function.as_ref().filter(|_| is_fixed) {
        function.rsplit("::").next().unwrap_or(function).clone_into(&mut node.title);
        node.identity.clone_from(function);
    }

    let service = (has_services && words.owner.is_some()).then(|| service.clone());
    node.owner = service.into_iter().chain(words.owner.clone()).collect();
    if module.is_empty() {
        module.clone_from(&words.module);
    }
    if words.file.is_some() {
        (node.file, node.line) = (words.file.clone(), words.line);
    }
}
