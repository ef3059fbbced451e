//! Records a call for which lookup found no callee: as external, or as unresolved if it may run a
//! function of the source.

use syn::ExprMethodCall;

use super::Walker;
use crate::possible_callees::Query;
use crate::std_names::is_std;
use crate::ty::Ty;
use crate::{UnresolvedReason, naming};

/// Whether a chart draws a call of `owner::name` as a gap, and follows it by name. Nearly every type has
/// `Default` or `From`, so following those would connect unrelated code. Such a call is still listed
/// among the unresolved ones.
pub(super) fn is_drawn_as_gap(owner: Option<&str>, candidates: usize) -> bool {
    candidates > 0 && !owner.is_some_and(naming::is_conversion_trait)
}

impl Walker<'_, '_> {
    /// Returns the number of methods of the source that `call` may run on `receiver`.
    pub(super) fn possible_methods(
        &self,
        call: &ExprMethodCall,
        receiver: &Ty,
        name: &str,
    ) -> usize {
        let named = self.tables.by_name.get(name).into_iter().flatten();
        named
            .filter(|candidate| self.accepts_call(**candidate, call))
            .filter(|candidate| self.tables.may_run(self.query(name), receiver, **candidate))
            .count()
    }

    /// Returns the number of functions of the source that `owner::name` may mean.
    pub(super) fn possible_members(&self, owner: &Ty, name: &str) -> usize {
        // A concrete type is written in the path, and is no guess.
        if matches!(owner, Ty::Local(..) | Ty::Foreign(..)) {
            return 0;
        }

        self.members_named(name)
            .filter(|candidate| self.tables.may_run(self.query(name), owner, *candidate))
            .count()
    }

    /// Returns the number of functions of the source that `qualifier::name` may mean, if the qualifier
    /// is another crate's trait. `first` is the type of the first argument.
    pub(super) fn possible_implementations(
        &self,
        qualifier: Option<&str>,
        name: &str,
        first: &Ty,
    ) -> usize {
        let Some(qualifier) = qualifier else { return 0 };
        let tables = self.tables;
        let accepts_first = |candidate: usize| {
            !tables.functions[candidate].has_self
                || tables.may_run(self.query(name), first, candidate)
        };

        self.members_named(name)
            .filter(|candidate| tables.implements(*candidate, qualifier))
            .filter(|candidate| accepts_first(*candidate))
            .count()
    }

    /// Records a method call that may run any of `candidates` methods of the source.
    pub(super) fn record_unmatched_method(&mut self, name: &str, line: u32, candidates: usize) {
        if candidates == 0 {
            return self.record_external(name, line);
        }

        let reason = match is_std(name) {
            true => UnresolvedReason::StdName,
            false => UnresolvedReason::Receiver { candidates },
        };
        self.record_unresolved(format!(".{name}()"), line, reason);
    }

    /// Records a call of `owner::name` that may run any of `candidates` functions of the source.
    pub(super) fn record_unmatched_path(
        &mut self,
        owner: Option<&str>,
        name: &str,
        line: u32,
        candidates: usize,
    ) {
        if candidates == 0 {
            return self.record_external(name, line);
        }

        let text = format!("{}::{name}", owner.unwrap_or("_"));
        self.record_unresolved(text, line, UnresolvedReason::Receiver { candidates });
    }

    /// Iterates over the methods and associated functions of this name.
    fn members_named(&self, name: &str) -> impl Iterator<Item = usize> {
        let methods = self.tables.by_name.get(name).into_iter().flatten();
        let functions = self.tables.associated_by_name.get(name).into_iter().flatten();
        methods.chain(functions).copied()
    }

    fn query<'q>(&self, name: &'q str) -> Query<'q> {
        Query { caller: self.function, module: self.module, name }
    }
}
