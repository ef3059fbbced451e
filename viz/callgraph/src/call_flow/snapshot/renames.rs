//! Recognizes the functions of a snapshot under new names.
//!
//! A rename is certain if the old name is gone, and exactly one function that the snapshot does not
//! know has the same signature and body, apart from the names that were already found to have changed.

use super::{DrawnFunction, Snapshot, hash};
use crate::call_flow::comments::{tokens, without_block_comments};
use crate::call_flow::names::last_segment;
use crate::call_flow::program::Program;

/// A function that has another name, or belongs to another type.
#[derive(Clone, Debug, PartialEq)]
pub struct Rename {
    pub(crate) old: String,
    pub(crate) new: String,
    /// Whether another drawn function has the old name after its type, so that a recipe may mean that one.
    pub(crate) is_short_name_shared: bool,
    /// Its index in the source.
    pub(crate) function: usize,
}

/// Returns code without its formatting, and with the names that it had before `renames`.
pub(super) fn normalized(code: &str, renames: &[Rename]) -> String {
    let segments =
        || renames.iter().flat_map(|rename| rename.new.rsplit("::").zip(rename.old.rsplit("::")));
    let old_name = |token| segments().find(|(new, _)| *new == token).map_or(token, |(_, old)| old);
    tokens(code).map(old_name).collect::<Vec<_>>().join(" ")
}

/// As [`normalized`], and also without comments and the braces that a formatter adds to a closure.
pub(super) fn normalized_condition(code: &str, renames: &[Rename]) -> String {
    normalized(&without_block_comments(code).replace(['{', '}'], " "), renames)
}

/// Returns the hash of a function's signature and body; empty if its text is not known.
pub(super) fn fingerprint(program: &Program<'_>, function: usize, renames: &[Rename]) -> String {
    let text = program.text(&program.model.graph.functions[function].file);
    let code = text.code(program.outline(function).definition);
    if code.is_empty() { code } else { hash(&normalized(&code, renames)) }
}

impl DrawnFunction {
    /// Returns its index in the source, also if it has moved to another module.
    pub(super) fn locate(&self, program: &Program<'_>, renames: &[Rename]) -> Option<usize> {
        let functions = &program.model.graph.functions;
        let named = program.relevance.named(last_segment(&self.name)).iter().copied();
        let mut named = named.filter(|index| functions[*index].name == self.name);
        named
            .clone()
            .filter(|index| functions[*index].module == self.module)
            .nth(self.twin)
            .or_else(|| {
                renames.iter().find(|rename| rename.old == self.name).map(|rename| rename.function)
            })
            .or_else(|| {
                named.find(|index| fingerprint(program, *index, renames) == self.fingerprint)
            })
    }
}

impl Snapshot {
    pub(super) fn renames(&self, program: &Program<'_>) -> Vec<Rename> {
        let mut renames = Vec::new();
        // The body of a caller matches only once its callees are recognized.
        while let Some(rename) = self
            .functions
            .iter()
            .filter(|old| old.locate(program, &renames).is_none())
            .find_map(|old| self.rename_of(program, old, &renames))
        {
            renames.push(rename);
        }
        renames
    }

    fn rename_of(
        &self,
        program: &Program<'_>,
        old: &DrawnFunction,
        known: &[Rename],
    ) -> Option<Rename> {
        let graph = &program.model.graph;
        let callers = self
            .functions
            .iter()
            .filter(|caller| caller.steps.iter().any(|step| step.name == old.name));
        let callers: Vec<usize> =
            callers.filter_map(|caller| caller.locate(program, known)).collect();

        let is_short_name_shared = self
            .functions
            .iter()
            .any(|other| other != old && last_segment(&other.name) == last_segment(&old.name));

        let mut found = Vec::new();
        for (index, function) in graph.functions.iter().enumerate() {
            let is_near =
                function.module == old.module || function.short_name() == last_segment(&old.name);
            if !is_near
                || self.functions.iter().any(|other| {
                    other.name == function.name || other.others.contains(&function.name)
                })
            {
                continue;
            }

            let rename = Rename {
                old: old.name.clone(),
                new: function.name.clone(),
                function: index,
                is_short_name_shared,
            };
            // The body mentions the new name if it is recursive, but may do so for another reason.
            let with_own = [known, std::slice::from_ref(&rename)].concat();
            let is_same = [known, &with_own]
                .iter()
                .any(|renames| fingerprint(program, index, renames) == old.fingerprint);
            let is_called = |caller: &usize| {
                graph.calls.iter().any(|call| (call.from, call.to) == (*caller, index))
            };
            if is_same && !old.fingerprint.is_empty() && callers.iter().all(is_called) {
                found.push(rename);
            }
        }
        found.pop().filter(|_| found.is_empty())
    }
}
