//! Resolves the callee and infers the return type of a method call.

use syn::{Expr, ExprMethodCall, GenericArgument};

use super::calls::with_written_types;
use super::pattern::merge_types;
use super::{CallInfo, Walker, line};
use crate::collect::ident_text;
use crate::data_flow::{Access, Input};
use crate::lookup::MethodResolution;
use crate::std_names::is_std;
use crate::tables::Owner;
use crate::ty::Ty;
use crate::{CallKind, UnresolvedReason, std_types};

/// Whether a call looks like `KEY.with(|value| ..)`.
fn is_thread_local_access(call: &ExprMethodCall) -> bool {
    let is_static = |path: &syn::Path| {
        path.segments
            .last()
            .is_some_and(|last| !last.ident.to_string().contains(char::is_lowercase))
    };
    ["with", "try_with", "with_borrow", "with_borrow_mut"].iter().any(|name| call.method == name)
        && matches!(&*call.receiver, Expr::Path(receiver) if is_static(&receiver.path))
}

impl Walker<'_, '_> {
    /// `x.f(..)`.
    pub(super) fn method_call(&mut self, call: &ExprMethodCall) -> Ty {
        let (slots, pending) = (self.recorder.outline.slots.len(), self.recorder.closures.len());
        let (first, mark) = (self.recorder.outline.steps.len(), self.value_mark());
        let receiver = self.expr(&call.receiver);
        self.recorder.closures.truncate(pending);
        self.set_input(mark, Input::Operand);
        let field = self.last_field(&call.receiver, first);

        let result = self.resolve_method(call, self.tables.normalize(&receiver), slots);
        if let Some(field) = field.filter(|_| !self.own_steps().is_empty()) {
            self.set_access(field, Access::Receiver(self.own_steps().start));
        }
        result
    }

    /// Records a method call whose receiver was evaluated; the body had touched `slots` slots before that.
    fn resolve_method(&mut self, call: &ExprMethodCall, receiver: Ty, slots: usize) -> Ty {
        let name = ident_text(&call.method);
        let at = self.call_info(call.method.span(), CallKind::Method);
        self.announce_method(call, &name, &receiver, slots);
        let turbofish = call.turbofish.iter().flat_map(|generics| &generics.args);
        let written: Vec<Ty> = turbofish
            .filter_map(|argument| match argument {
                GenericArgument::Type(ty) => Some(self.tables.lower(ty, self.scope())),
                _ => None,
            })
            .collect();
        match self.tables.method(self.module, &receiver, &name) {
            _ if is_thread_local_access(call) => {
                self.external_method(call, &receiver, &name, written)
            }
            // An impl for an external type forwards to the inherent method of the same name.
            MethodResolution::Function(index, Ty::Foreign(..))
                if index == self.function
                    && matches!(&*call.receiver, Expr::Path(it) if it.path.is_ident("self")) =>
            {
                self.external_method(call, &receiver, &name, written)
            }
            // A function with other parameters only shares the name of the callee.
            MethodResolution::Function(index, _) | MethodResolution::Trait(index, _)
                if !self.accepts_call(index, call) =>
            {
                match receiver {
                    Ty::Foreign(..) | Ty::Param(_) | Ty::Part(_) => {
                        self.external_method(call, &receiver, &name, written)
                    }
                    _ => self.method_on_unknown_receiver(call, &name, at),
                }
            }
            MethodResolution::Function(index, owner) => {
                self.announce_callee(index);
                let inputs = self.inputs_on(index, &owner);
                let args = self.arguments(&call.args, &inputs);
                let mut all = vec![owner.clone()];
                all.extend(args);
                let index = self.select_overload(index, &owner, &name, &all);
                // An unknown wrapper holds a value with such a method.
                let is_by_name = receiver.is_unnamed();
                self.on_type(&owner, |walker| walker.record_call(index, at, None, is_by_name));
                self.return_type_with(index, Some(&owner), &all, &written)
            }
            MethodResolution::Trait(declared, owner) => {
                self.announce_callee(declared);
                let inputs = self.inputs_on(declared, &owner);
                let mut all = vec![owner.clone()];
                all.extend(self.arguments(&call.args, &inputs));
                self.on_type(&owner, |walker| walker.record_trait_call(declared, at, false));
                self.return_type_with(declared, Some(&owner), &all, &written)
            }
            MethodResolution::External(_) => self.external_method(call, &receiver, &name, written),
            MethodResolution::Unknown => self.method_on_unknown_receiver(call, &name, at),
        }
    }

    pub(super) fn accepts_call(&self, index: usize, call: &ExprMethodCall) -> bool {
        let def = &self.tables.functions[index];
        // A parameter under `#[cfg]` may be absent.
        let is_conditional = |input: &syn::FnArg| matches!(input, syn::FnArg::Typed(input) if !input.attrs.is_empty());
        def.has_self
            && (def.inputs.len() == call.args.len()
                || def.signature.inputs.iter().any(is_conditional))
    }

    /// Returns the parameter types of a method that is called on `receiver`, with the signatures of
    /// closures filled in.
    fn inputs_on(&self, index: usize, receiver: &Ty) -> Vec<Ty> {
        let known = self.receiver_substitutions(index, receiver);
        let input = |ty: &Ty| match self.as_external(ty) {
            function @ Ty::Function(_) => function.substitute(&known),
            _ => ty.substitute(&known),
        };
        self.tables.functions[index].inputs.iter().map(input).collect()
    }

    /// Returns the name of the type that has an external method. A type of the source only inherits
    /// it, from a trait or through `Deref`, and so does not lend it its name.
    fn method_owner(&self, receiver: &Ty, method: &str) -> Option<String> {
        // Its contents cannot be used before they are initialized.
        if let Ty::Foreign(name, _) = receiver
            && &**name == "MaybeUninit"
            && std_types::has_method(name, method)
        {
            return Some(name.to_string());
        }

        match self.unwrap_wrappers(receiver) {
            local @ Ty::Local(..) => {
                match self.unwrap_wrappers(&self.tables.assoc(&local, "Target", 0)) {
                    target @ Ty::Foreign(..) => self.owner_name(&target),
                    _ => None,
                }
            }
            _ => self.owner_name(receiver),
        }
    }

    /// Returns the cell or lock that has `method`, if `receiver` is a type of the source that
    /// dereferences to one.
    fn cell_behind_deref(&self, receiver: &Ty, method: &str) -> Option<Ty> {
        let local @ Ty::Local(..) = self.unwrap_wrappers(receiver) else { return None };
        // A clone has the outer type.
        if method == "clone" {
            return None;
        }

        let target = self.unwrap_wrappers(&self.tables.assoc(&local, "Target", 0));
        std_types::is_cell_or_lock(&target).then_some(target)
    }

    fn external_method(
        &mut self,
        call: &ExprMethodCall,
        receiver: &Ty,
        name: &str,
        written: Vec<Ty>,
    ) -> Ty {
        self.mark_metric_update(name);
        let outer = self.cell_behind_deref(receiver, name).unwrap_or(self.as_external(receiver));
        let args = self.arguments_with(&call.args, |at| match name {
            // A static in `thread_local!` is declared with the type of its value.
            _ if is_thread_local_access(call) => {
                vec![if name.contains("borrow") { receiver.argument(0) } else { receiver.clone() }]
            }
            _ => std_types::closure_inputs(&outer, name, at),
        });

        let at = line(call.method.span());
        let candidates = self.possible_methods(call, receiver, name);
        self.record_unmatched_method(name, at, candidates);
        self.boundary_step(self.method_owner(receiver, name), name, at, candidates > 0);

        // Infer a list's element type from what is inserted.
        if let Expr::Path(path) = &*call.receiver
            && let Some(variable) = path.path.get_ident()
            && matches!(name, "push" | "push_back" | "push_front" | "insert" | "extend")
        {
            let filled = match name {
                "extend" => args.iter().map(std_types::item_type).collect(),
                _ => args.clone(),
            };
            if let Ty::Foreign(outer, known) = receiver
                && known.len() == filled.len()
            {
                let inferred = Ty::Foreign(outer.clone(), filled.into());
                self.refine_variable(&ident_text(variable), &inferred);
            }
        }
        let mut found = std_types::method_result(&outer, name, &args);
        // If a method of the source may have run, its result may have any type.
        if candidates > 0 && found.is_unnamed() && found.is_opaque() {
            found = Ty::guessed();
        }
        match (name, written.first()) {
            ("parse", Some(ty)) => Ty::foreign("Result", [ty.clone(), Ty::Unknown]),
            ("collect" | "into" | "sum" | "product", Some(ty)) => merge_types(ty, &found),
            _ => with_written_types(found, name, written),
        }
    }

    /// Resolves a method on a receiver of unknown type, which succeeds only if the name is unique.
    fn method_on_unknown_receiver(
        &mut self,
        call: &ExprMethodCall,
        name: &str,
        at: CallInfo,
    ) -> Ty {
        self.mark_metric_update(name);
        let args = self.arguments(&call.args, &[]);
        let tables = self.tables;
        let candidates: Vec<usize> = tables
            .by_name
            .get(name)
            .into_iter()
            .flatten()
            .copied()
            .filter(|index| self.accepts_call(*index, call))
            .collect();
        if candidates.is_empty() {
            self.record_external(name, at.line);
            self.boundary_step(None, name, at.line, false);
            let unknown = std_types::method_result(&Ty::Unknown, name, &args);
            return unknown;
        }
        if is_std(name) {
            self.record_unresolved(format!(".{name}()"), at.line, UnresolvedReason::StdName);
            self.boundary_step(None, name, at.line, true);
            return Ty::Unknown;
        }
        // Implementations of one trait method count as one function.
        let declared: Vec<Option<usize>> =
            candidates.iter().map(|index| self.declaration(*index, name)).collect();
        if let Some(Some(first)) = declared.first()
            && declared.iter().all(|other| *other == Some(*first))
        {
            self.record_trait_call(*first, at, true);
            return self.return_type(*first, None, &args);
        }
        match candidates.as_slice() {
            [only] if !tables.implements_foreign_trait(*only) => {
                self.record_call(*only, at, None, true);
                let mut all = vec![Ty::Unknown];
                all.extend(args);
                self.return_type(*only, None, &all)
            }
            several => {
                let reason = UnresolvedReason::Receiver { candidates: several.len() };
                self.record_unresolved(format!(".{name}()"), at.line, reason);
                self.boundary_step(None, name, at.line, true);
                Ty::Unknown
            }
        }
    }

    /// The declaration of a method that a trait of the source has.
    fn declaration(&self, index: usize, name: &str) -> Option<usize> {
        match self.tables.functions[index].owner {
            Owner::Trait(_) => Some(index),
            Owner::Impl(owner) => {
                let owner = self.tables.impls[owner].of_trait?;
                self.tables.trait_method(owner, name)
            }
            Owner::Module => None,
        }
    }
}
