//! The fields of structs as nodes: their names, and what a step does with one.

use raftlens_source::internal::data_flow::{Access, Input, Origin};
use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{NameId, StepKind};

use super::SourceModel;
use super::program::Program;
use crate::aliases::ends_with;

/// Most methods of the source between the use of a field and the collection that it wraps.
const MAX_WRAPPERS: usize = 3;

/// Which way a step moves values. Of several, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Transfer {
    Unknown,
    Out,
    In,
}

/// Returns the fields that `Type.field` means. The type may have its modules before it.
pub(super) fn find_fields(model: &SourceModel, name: &str) -> Vec<NameId> {
    let Some((owner, field)) = name.rsplit_once('.') else { return Vec::new() };
    let path = format!("{owner}::{field}");

    let all = model.outlines.fields.keys().copied();
    let mut found: Vec<NameId> =
        all.filter(|id| ends_with(&path, &model.graph.names[*id].name)).collect();
    found.sort_unstable();
    found
}

impl Program<'_> {
    /// Returns the name of a field as an author writes it: `Peer.pending_reads`.
    pub(super) fn field_name(&self, id: NameId) -> String {
        self.model.graph.names[id].name.replace("::", ".")
    }

    /// Returns the declaration of a field: `reads: VecDeque<Read>`.
    pub(super) fn field_declaration(&self, id: NameId) -> Option<String> {
        let (field, outlines) = (self.model.outlines.fields.get(&id)?, &self.model.outlines);
        let range = outlines.data.get(&field.owner)?.fields.get(field.position)?;
        Some(self.text(&self.model.graph.names[id].file).code(*range))
    }

    /// Returns the step of the method that is called on the field which `step` uses.
    pub(super) fn method_on_field(&self, function: usize, step: usize) -> Option<usize> {
        let steps = &self.outline(function).steps;
        let StepKind::Field { access: Access::Receiver(first), .. } = steps[step].kind else {
            return None;
        };

        // The message that a call sends comes before the call itself.
        (first..steps.len()).find(|step| !matches!(steps[*step].kind, StepKind::Send(_)))
    }

    /// Returns the foreign method that a step calls on its field. If that gives a lock guard or an entry, it
    /// is the first that puts a value into that, or removes one.
    pub(super) fn collection_method(&self, function: usize, step: usize) -> Option<&str> {
        let outline = self.outline(function);
        let call = |step: usize| match &outline.steps[step].kind {
            StepKind::Boundary(call) => Some(&**call),
            _ => None,
        };

        let first = self.method_on_field(function, step)?;
        let mut accesses = vec![first];
        if !naming::gives_access(&call(first)?.name) {
            return Some(&call(first)?.name);
        }

        // A flow comes after those into the step that it starts at.
        for flow in &outline.flows {
            let Origin::Steps(from) = &flow.from else { continue };
            let Some((to, user)) = flow.to.clone().find_map(|to| Some((to, call(to)?))) else {
                continue;
            };

            // `PeekMut::pop(top)` has no receiver.
            let is_receiver = flow.input == Input::Operand || !user.is_method;
            if !is_receiver || !accesses.iter().any(|access| from.contains(access)) {
                continue;
            }
            if naming::gives_access(&user.name) {
                accesses.push(to);
            } else if naming::puts_value(&user.name) || naming::removes_value(&user.name) {
                return Some(&user.name);
            }
        }
        Some(&call(first)?.name)
    }

    /// Returns which way the method that a step calls on its field moves values.
    pub(super) fn transfer(&self, function: usize, step: usize) -> Transfer {
        self.transfer_within(function, step, MAX_WRAPPERS)
    }

    fn transfer_within(&self, function: usize, step: usize, depth: usize) -> Transfer {
        let Some(method) = self.method_on_field(function, step) else { return Transfer::Unknown };

        match &self.outline(function).steps[method].kind {
            StepKind::Boundary(_) => match self.collection_method(function, step) {
                Some(name) if naming::puts_value(name) => Transfer::In,
                Some(name) if naming::takes_value(name) => Transfer::Out,
                _ => Transfer::Unknown,
            },
            // A method that hands nothing back only looks at its values, or drops them.
            StepKind::Call { to, .. } if depth > 0 => {
                let inner = (0..self.outline(*to).steps.len())
                    .map(|step| self.transfer_within(*to, step, depth - 1));
                let is_taking = naming::takes_value(self.model.graph.functions[*to].short_name());
                let returns = is_taking || !self.outline(*to).returns.is_empty();
                match inner.max() {
                    Some(Transfer::In) => Transfer::In,
                    Some(Transfer::Out) if returns => Transfer::Out,
                    _ if is_taking => Transfer::Out,
                    _ => Transfer::Unknown,
                }
            }
            _ => Transfer::Unknown,
        }
    }

    /// Says what a step does with its field: `reads`, `writes`, `&mut`, or the name of a method.
    pub(super) fn field_use(&self, function: usize, step: usize) -> Option<&str> {
        let steps = &self.outline(function).steps;
        let StepKind::Field { access, .. } = steps[step].kind else { return None };

        Some(match self.method_on_field(function, step).map(|method| &steps[method].kind) {
            Some(StepKind::Call { to, .. }) => self.model.graph.functions[*to].short_name(),
            Some(StepKind::Boundary(_)) => self.collection_method(function, step)?,
            _ if access == Access::Write => "writes",
            _ if access == Access::Borrow => "&mut",
            _ => "reads",
        })
    }
}
