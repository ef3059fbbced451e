//! Finds the functions of the source that a call may run although method lookup found none.
//!
//! Lookup answers "external" both when the receiver's type proves it and when that type is a guess or
//! a generic parameter. Only the first kind of call may be counted as external. The second is
//! unresolved if a function of the source fits it, so that a function without unresolved calls has an
//! edge to each function that it calls.

use super::lookup::{MAX_DEPTH, MethodResolution, is_wrapper};
use super::std_names::is_std;
use super::tables::{ImplDef, Owner, ReceiverKey, Tables};
use super::ty::{TraitRef, Ty};
use super::{naming, std_types};

/// A call for which lookup found no function of the source.
#[derive(Clone, Copy)]
pub(super) struct Query<'q> {
    pub(super) caller: usize,
    /// The module whose imports apply to the call.
    pub(super) module: usize,
    pub(super) name: &'q str,
}

/// Whether a type has a method of this name from a derive or from a blanket impl of std.
fn is_derived_or_blanket(method: &str) -> bool {
    matches!(
        method,
        "clone"
            | "clone_from"
            | "cmp"
            | "eq"
            | "fmt"
            | "ge"
            | "gt"
            | "hash"
            | "into"
            | "le"
            | "lt"
            | "max"
            | "min"
            | "ne"
            | "partial_cmp"
            | "to_owned"
            | "to_string"
            | "try_into"
    )
}

impl Tables<'_> {
    /// Whether a call on `receiver` may run `candidate`, a function with the name of the callee.
    pub(super) fn may_run(&self, query: Query<'_>, receiver: &Ty, candidate: usize) -> bool {
        self.may_run_at(query, receiver, candidate, 0)
    }

    fn may_run_at(&self, query: Query<'_>, receiver: &Ty, candidate: usize, depth: usize) -> bool {
        if depth > MAX_DEPTH || self.may_extend(query, receiver, candidate) {
            return true;
        }

        match receiver {
            Ty::Unknown => true,
            Ty::Tuple(_) | Ty::Function(_) => false,
            Ty::Foreign(..) => self.may_run_on_foreign(query, receiver, candidate, depth),
            Ty::Part(holder) => {
                self.held_types(holder).iter().any(|held| self.may_have_method(query, held))
            }
            Ty::Local(..) => self.may_run_on_local(query, receiver, candidate, depth),
            // A parameter of another item was not substituted, so it stands for any type.
            Ty::Param(param) if !self.is_parameter_of(query.caller, *param) => true,
            Ty::Param(param) => self.may_dispatch(&self.params[*param].bounds, candidate),
            Ty::Bound(bounds) => self.may_dispatch(bounds, candidate),
            Ty::Assoc(base, name) => match self.assoc(base, name, 1) {
                Ty::Assoc(..) => true,
                // A `where` clause may add bounds to an associated type, and is not read.
                Ty::Bound(_) => self.public_functions[candidate].of_trait.is_some(),
                resolved => self.may_run_at(query, &resolved, candidate, depth + 1),
            },
        }
    }

    fn may_run_on_foreign(
        &self,
        query: Query<'_>,
        receiver: &Ty,
        candidate: usize,
        depth: usize,
    ) -> bool {
        let Ty::Foreign(outer, args) = receiver else { return false };
        if receiver.is_unnamed() {
            return receiver.is_guess();
        }
        if is_wrapper(outer) {
            return !std_types::has_method(outer, query.name)
                && self.may_run_at(query, &receiver.argument(0), candidate, depth + 1);
        }
        if self.implements_trait_object(receiver, candidate) {
            return true;
        }

        // These have the method themselves, and do not dereference to their contents.
        let is_std_method = std_types::is_known(outer) && is_std(query.name);
        if is_std_method || std_types::is_indexed(receiver) || naming::is_channel(outer) {
            return false;
        }

        // An unknown type may dereference to its contents. If the contents of an `Option` or a cell have
        // the method, inference has missed the step that unwraps them.
        args.iter().any(|contents| contents.is_guess() || self.finds_method(query, contents))
    }

    /// Whether lookup on `ty` finds a method of the source, or cannot tell.
    fn finds_method(&self, query: Query<'_>, ty: &Ty) -> bool {
        !matches!(self.method(query.module, ty, query.name), MethodResolution::External(_))
    }

    /// Whether one of the [`Self::held_types`] may supply the method. A generic type may supply any,
    /// through its associated types.
    fn may_have_method(&self, query: Query<'_>, held: &Ty) -> bool {
        !matches!(held, Ty::Local(..)) || self.finds_method(query, held)
    }

    /// Returns the types that a part of the external type `holder` may have, other than external ones.
    /// Another crate can name a type of the source only as a type argument, or as an associated type of
    /// one.
    pub(super) fn held_types(&self, holder: &Ty) -> Vec<Ty> {
        let mut held = Vec::new();
        let mut pending = vec![holder];
        while let Some(ty) = pending.pop() {
            if ty.is_certainly_opaque() || held.contains(ty) {
                continue;
            }

            match ty {
                Ty::Foreign(_, parts) | Ty::Tuple(parts) if !ty.is_unnamed() => {
                    pending.extend(parts.iter());
                }
                Ty::Local(index, _) => {
                    held.push(ty.clone());
                    for implementation in self.impls_for(&ReceiverKey::Local(*index)) {
                        pending.extend(implementation.assoc.values());
                    }
                }
                _ => held.push(ty.clone()),
            }
        }
        held
    }

    /// Whether the source has an inherent impl for a type that it does not visibly declare.
    pub(super) fn has_inherent_impl(&self, type_name: &str) -> bool {
        self.impls_for(&ReceiverKey::Foreign(type_name.into()))
            .any(|implementation| implementation.syntax.trait_.is_none())
    }

    fn impls_for(&self, key: &ReceiverKey) -> impl Iterator<Item = &ImplDef<'_>> {
        self.impls_of.get(key).into_iter().flatten().map(|index| &self.impls[*index])
    }

    /// A type of the source without the method either inherits it, or was inferred wrongly.
    fn may_run_on_local(
        &self,
        query: Query<'_>,
        receiver: &Ty,
        candidate: usize,
        depth: usize,
    ) -> bool {
        if is_derived_or_blanket(query.name) {
            return false;
        }

        let is_iterator = !matches!(self.assoc(receiver, "Item", 0), Ty::Assoc(..));
        if is_iterator && is_std(query.name) {
            return false;
        }

        match self.assoc(receiver, "Target", 0) {
            Ty::Assoc(..) => true,
            target => self.may_run_at(query, &target, candidate, depth + 1),
        }
    }

    /// Whether a value that is known only by `bounds` may dispatch to `candidate`. The supertraits of
    /// another crate's trait are not known, so any implementation of such a trait may run.
    fn may_dispatch(&self, bounds: &[TraitRef], candidate: usize) -> bool {
        let names_its_trait = |bound: &TraitRef| match bound {
            TraitRef::Foreign(name, _) => self.implements(candidate, name),
            TraitRef::Local(..) | TraitRef::Call(_) => false,
        };
        // The target of `Deref` has methods that the bounds do not list.
        let dereferences = |bound: &TraitRef| matches!(bound, TraitRef::Foreign(name, _) if name.starts_with("Deref"));

        self.implements_foreign_trait(candidate)
            || bounds.iter().any(names_its_trait)
            || bounds.iter().any(dereferences)
    }

    /// Whether `receiver` stands for `dyn Trait<T>` or `impl Trait<T>`, and `candidate` implements that
    /// trait.
    fn implements_trait_object(&self, receiver: &Ty, candidate: usize) -> bool {
        let Ty::Foreign(outer, _) = receiver else { return false };
        if &**outer != "Iterator" {
            return self.implements(candidate, outer);
        }

        // This name covers all traits that yield items, and the iterators of std. The item type rules
        // out most implementations.
        let Owner::Impl(index) = self.functions[candidate].owner else { return false };
        let yields_items = ["Iterator", "DoubleEndedIterator", "Stream"]
            .iter()
            .any(|name| self.implements(candidate, name));
        let item = self.impls[index].assoc.get("Item");
        yields_items && item.is_none_or(|item| self.may_match(item, &receiver.argument(0), 0))
    }

    /// Whether `function` belongs to a trait of this name, or to an implementation of one.
    pub(super) fn implements(&self, function: usize, trait_name: &str) -> bool {
        self.public_functions[function].of_trait.as_deref() == Some(trait_name)
    }

    /// Whether `candidate` belongs to an impl that may apply to `receiver`, and that lookup passed over
    /// because the type may have an external method of the same name.
    fn may_extend(&self, query: Query<'_>, receiver: &Ty, candidate: usize) -> bool {
        let applies = |index: &usize| {
            let implementation = &self.impls[*index];
            // A blanket impl fits every container, whose own method is nearly always meant.
            let is_shadowed = matches!(implementation.self_ty, Ty::Param(_))
                && matches!(receiver, Ty::Foreign(outer, _) if std_types::is_known(outer));

            self.may_be_visible(query, implementation, receiver)
                && !is_shadowed
                && !implementation.is_forwarding
                && self.may_match(&implementation.self_ty, receiver, 0)
        };

        // `may_match` accepts every impl for these, which `may_dispatch` judges by their bounds.
        if matches!(receiver, Ty::Param(_) | Ty::Bound(_) | Ty::Assoc(..) | Ty::Function(_)) {
            return false;
        }
        match self.functions[candidate].owner {
            Owner::Impl(index) => applies(&index),
            Owner::Trait(index) => self.traits[index].impls.iter().any(applies),
            Owner::Module => false,
        }
    }

    /// Whether the caller may see the methods that `implementation` gives to `receiver`.
    fn may_be_visible(
        &self,
        query: Query<'_>,
        implementation: &ImplDef<'_>,
        receiver: &Ty,
    ) -> bool {
        if let Some(of_trait) = implementation.of_trait {
            // A trait is in scope inside its own impls.
            let caller = self.functions[query.caller].owner;
            let is_inside = matches!(caller, Owner::Impl(index) if self.impls[index].of_trait == Some(of_trait));
            return is_inside || self.is_in_scope(of_trait, query.module);
        }

        // The imports of other crates' traits are not followed.
        if implementation.syntax.trait_.is_some() {
            return matches!(implementation.self_ty, Ty::Local(..));
        }

        // Only a type of the source has an inherent impl there.
        !receiver.is_certainly_opaque() && !matches!(receiver, Ty::Part(_))
    }

    /// Whether a generic parameter is in scope in `function`.
    fn is_parameter_of(&self, function: usize, param: usize) -> bool {
        let def = &self.functions[function];
        let is_self =
            matches!(def.owner, Owner::Trait(index) if self.traits[index].self_param == param);
        is_self || def.generics.iter().any(|(_, own)| *own == param)
    }
}
