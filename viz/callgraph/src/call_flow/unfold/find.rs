//! Finds the drawn calls that an author's name means.

use std::collections::BTreeSet;

use super::{Call, SiteTree, Unfolder};
use crate::call_flow::CallFlowError;
use crate::call_flow::program::{Program, ProgramNode};
use crate::call_flow::select::Selection;
use crate::call_flow::site_names::SiteName;

impl SiteTree {
    /// Returns the calls that `entry` means, in the order of the chart. They all have one label.
    pub(in crate::call_flow) fn find(
        &self,
        program: &Program<'_>,
        selection: &Selection,
        entry: &str,
    ) -> Result<Vec<usize>, CallFlowError> {
        let calls = &self.calls;
        let name = SiteName::new(program.model, entry);
        let mut found: Vec<usize> =
            (0..calls.len()).filter(|index| calls[*index].is_named(program, &name)).collect();

        // A name means here what it meant in `show`. Otherwise an exact label comes first, and a node
        // that is only on the way to a named one last.
        let shown = selection.named.get(name.callee.text);
        let preferences: [&dyn Fn(&ProgramNode) -> bool; 3] = [
            &|node| {
                shown.into_iter().flatten().any(|own| own.displayed_as() == node.displayed_as())
            },
            &|node| program.label(node) == name.callee.text,
            &|node| selection.is_named(node),
        ];
        for is_preferred in preferences {
            if found.iter().any(|index| is_preferred(&calls[*index].node)) {
                found.retain(|index| is_preferred(&calls[*index].node));
            }
        }

        let is_implementation = |index: &usize| {
            calls[*index]
                .node
                .function()
                .is_some_and(|function| name.callee.functions.contains(&function))
        };
        let labels: BTreeSet<String> =
            found.iter().map(|index| program.label(&calls[*index].node)).collect();
        match labels.len() {
            0 => Err(self.not_found(program, &name)),
            // The name of a trait's method means all its implementations.
            _ if name.callee.declarations.len() == 1 && found.iter().all(is_implementation) => {
                Ok(found)
            }
            1 => Ok(found),
            _ => Err(CallFlowError::Ambiguous {
                name: entry.to_owned(),
                candidates: labels.into_iter().collect(),
            }),
        }
    }

    fn not_found(&self, program: &Program<'_>, name: &SiteName<'_>) -> CallFlowError {
        let displayed = self.displayed();
        if displayed.iter().any(|node| name.callee.matches(program, node)) {
            return CallFlowError::NoSuchCall { name: name.entry.to_owned() };
        }

        let near = name.callee.similar(program, displayed.iter());
        CallFlowError::NotDrawn { name: name.entry.to_owned(), near }
    }
}

impl Call {
    fn is_named(&self, program: &Program<'_>, name: &SiteName<'_>) -> bool {
        match (&self.caller, &self.edge) {
            (Some(caller), Some(edge)) => name.matches(program, caller, edge),
            _ => !name.has_pick() && name.callee.matches(program, &self.node),
        }
    }
}

impl Unfolder<'_, '_> {
    pub(super) fn find(&self, entry: &str) -> Result<Vec<usize>, CallFlowError> {
        self.tree.find(self.program, self.selection, entry)
    }

    /// Reports each entry of `show` that picks no call, although another entry draws its callee.
    pub(super) fn check_picks(&mut self) {
        let (program, selection) = (self.program, self.selection);
        for entry in &self.options.show {
            let name = SiteName::new(program.model, entry);
            if !name.has_pick() || !selection.named.contains_key(name.callee.text) {
                continue;
            }

            let is_picked = |tail: &ProgramNode| {
                program.edges(tail).iter().any(|edge| name.matches(program, tail, edge))
            };
            let is_inferred =
                selection.inferred.iter().any(|(tail, edge)| name.matches(program, tail, edge));
            if !is_inferred && !selection.selected.iter().any(is_picked) {
                self.errors.push(CallFlowError::NoSuchCall { name: entry.clone() });
            }
        }
    }
}
