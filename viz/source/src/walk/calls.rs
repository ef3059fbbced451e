//! Resolves the callee and infers the return type of a call by path.

use syn::{Expr, ExprCall};

use super::external::is_drawn_as_gap;
use super::path::PathTarget;
use super::pattern::merge_types;
use super::record::CallRole;
use super::{CallInfo, Walker, path_span};
use crate::collect::ident_text;
use crate::data_flow::Input;
use crate::lookup::MethodResolution;
use crate::outline::StepKind;
use crate::std_types;
use crate::tables::{Owner, ReceiverKey};
use crate::ty::{Substitutions, Ty, unify};
use crate::{CallKind, UnresolvedReason};

type Args = syn::punctuated::Punctuated<Expr, syn::Token![,]>;

/// Returns the result of an external function that has explicit type arguments, as in
/// `downcast_ref::<T>()`: it probably holds a value of these types.
pub(super) fn with_written_types(found: Ty, function: &str, written: Vec<Ty>) -> Ty {
    if written.iter().all(Ty::is_opaque) || !(found.is_unknown() || found.is_opaque()) {
        return found;
    }
    let end = |name: &str| Ty::Foreign(name.into(), written[..1].into());
    match function {
        "channel" | "sync_channel" | "unbounded_channel" | "bounded" | "unbounded" => {
            Ty::Tuple([end("Sender"), end("Receiver")].into())
        }
        "get" | "get_mut" | "remove" | "downcast_ref" | "downcast_mut" => end("Option"),
        "size_of" | "align_of" | "type_name" | "of" | "is" => found,
        _ => Ty::Unknown,
    }
}

impl Walker<'_, '_> {
    /// `f(..)`, `Type::f(..)`, `(self.f)(..)`.
    pub(super) fn call(&mut self, call: &ExprCall) -> Ty {
        let mut callee = &*call.func;
        while let Expr::Paren(syn::ExprParen { expr, .. })
        | Expr::Group(syn::ExprGroup { expr, .. }) = callee
        {
            callee = expr;
        }
        let Expr::Path(path) = callee else {
            let at = self.call_info(call.paren_token.span.open(), CallKind::Direct);
            let pending = self.recorder.closures.len();
            let ty = self.expr(callee);
            // A closure that is called here is no argument of a later call.
            self.recorder.closures.truncate(pending);
            self.arguments(&call.args, &self.inputs_of(&ty));
            self.call_step(StepKind::Invoke, at.line);
            return match callee {
                Expr::Field(syn::ExprField { member: syn::Member::Named(field), .. }) => {
                    self.value_call(&ty, &ident_text(field), at)
                }
                _ => self.value_call(&ty, "a value", at),
            };
        };
        let at = self.call_info(path_span(&path.path), CallKind::Direct);
        self.announce_call(&path.path);
        let uses = self.recorder.parameter_uses;
        // The type arguments of a segment, counted from the last one.
        let written = |walker: &Self, back: usize| {
            let segment = path.path.segments.iter().nth_back(back);
            segment
                .map(|segment| walker.tables.arguments(&segment.arguments, walker.scope(), 0))
                .unwrap_or_default()
        };
        match self.resolve_path(path) {
            PathTarget::Variable(ty) => {
                let name = path.path.get_ident().map(|ident| ident.to_string()).unwrap_or_default();
                self.arguments(&call.args, &self.inputs_of(&ty));
                if self.is_parameter(&name) {
                    self.call_step(StepKind::InvokeParameter, at.line);
                } else if !matches!(&ty, Ty::Function(value) if value.is_known) {
                    self.call_step(StepKind::Invoke, at.line);
                }
                self.value_call(&ty, &name, at)
            }
            PathTarget::Function(index) => {
                self.announce_callee(index);
                let inputs = self.tables.functions[index].inputs.clone();
                let args = self.arguments(&call.args, &inputs);
                self.record_call(index, at, None, false);
                self.return_type_with(index, None, &args, &written(self, 0))
            }
            PathTarget::Member(ty, name) => {
                self.member_call(&ty, &name, &call.args, &written(self, 0), at)
            }
            PathTarget::TraitMember(owner, name) => match self.tables.trait_method(owner, &name) {
                Some(declared) => {
                    let args = self.arguments(&call.args, &[]);
                    let def = &self.tables.functions[declared];
                    let receiver = args.first().filter(|_| def.has_self);
                    match receiver.map(|ty| self.tables.method(self.module, ty, &name)) {
                        Some(MethodResolution::Function(index, ty)) => {
                            // The path names the trait, even if other traits have such a method.
                            let named = match ty {
                                Ty::Local(local, _) => self
                                    .tables
                                    .trait_methods(local, &name)
                                    .find(|(candidate, _)| *candidate == owner),
                                _ => None,
                            };
                            self.record_call(
                                named.map_or(index, |(_, function)| function),
                                at,
                                None,
                                false,
                            );
                        }
                        _ => self.record_trait_call(declared, at, false),
                    }
                    self.return_type(declared, receiver.cloned().as_ref(), &args)
                }
                None => {
                    self.arguments(&call.args, &[]);
                    self.record_external(&name, at.line);
                    Ty::Unknown
                }
            },
            PathTarget::Struct(index) => {
                self.record_mention(index, "", at.line);
                let fields = self.tables.types[index].fields.clone();
                self.announce_role(CallRole::Store(None));
                let value = self.constructor_call(index, &fields, &call.args);
                self.build_step(index, "", at.line, uses);
                value
            }
            PathTarget::Variant(index, variant) => {
                self.record_mention(index, &variant, at.line);
                let fields = self.tables.types[index].variants.get(&variant).cloned();
                let slot = self.touch_slot(index, &variant);
                self.announce_role(CallRole::Store(slot));
                let value = self.constructor_call(index, &fields.unwrap_or_default(), &call.args);
                self.build_step(index, &variant, at.line, uses);
                value
            }
            PathTarget::Constant(index) => {
                let ty = self.tables.constants[index].2.clone();
                self.arguments(&call.args, &self.inputs_of(&ty));
                self.value_call(&ty, "a constant", at)
            }
            PathTarget::External(qualifier, name) => {
                let found = self.external_call(qualifier.as_deref(), &name, &call.args, at);
                match (qualifier, written(self, 1), written(self, 0)) {
                    (Some(owner), types, _)
                        if !types.is_empty() && (found.is_named(&owner) || name == "new") =>
                    {
                        Ty::Foreign(owner.into(), types.into())
                    }
                    (_, _, types) => with_written_types(found, &name, types),
                }
            }
            PathTarget::Unresolved => {
                self.arguments(&call.args, &[]);
                let names = crate::lower::segments(&path.path);
                self.record_unresolved(names.join("::"), at.line, UnresolvedReason::Path);
                let mut names = names.into_iter().rev();
                let (name, owner) = (names.next().unwrap_or_default(), names.next());
                self.boundary_step(owner, &name, at.line, true);
                Ty::Unknown
            }
        }
    }

    /// Handles the construction of a tuple struct or variant.
    fn constructor_call(
        &mut self,
        index: usize,
        fields: &[(std::rc::Rc<str>, Ty)],
        args: &Args,
    ) -> Ty {
        let expected: Vec<Ty> = fields.iter().map(|(_, ty)| ty.clone()).collect();
        let actual = self.arguments(args, &expected);
        let mut known = Substitutions::new();
        for (expected, actual) in expected.iter().zip(&actual) {
            unify(expected, actual, &mut known);
        }
        let params = self.tables.types[index].params.iter();
        let args = params.map(|param| known.get(param).cloned().unwrap_or(Ty::Unknown));
        Ty::Local(index, args.collect())
    }

    /// Handles a call of a function value.
    fn value_call(&mut self, ty: &Ty, name: &str, at: CallInfo) -> Ty {
        let mut ty = self.as_external(&self.unwrap_wrappers(ty));
        if let Ty::Foreign(_, args) = &ty
            && let [inner @ Ty::Function(_)] = &args[..]
        {
            ty = inner.clone();
        }
        match &ty {
            Ty::Function(signature) => {
                if !signature.is_known {
                    self.record_unresolved(name.to_owned(), at.line, UnresolvedReason::Value);
                }
                self.tables.normalize(&signature.output)
            }
            _ => {
                self.record_unresolved(name.to_owned(), at.line, UnresolvedReason::Value);
                Ty::Unknown
            }
        }
    }

    /// `Type::f(..)`.
    fn member_call(
        &mut self,
        ty: &Ty,
        name: &str,
        args: &Args,
        written: &[Ty],
        at: CallInfo,
    ) -> Ty {
        let ty = &self.tables.normalize(ty);
        match self.tables.method(self.module, ty, name) {
            MethodResolution::Function(index, _) => {
                let known = self.receiver_substitutions(index, ty);
                let inputs = self.inputs_with_self(index, &known);
                let args = self.arguments(args, &inputs);
                // The argument decides between `From<A>` and `From<B>`.
                let index = self.select_overload(index, ty, name, &args);
                self.on_type(ty, |walker| walker.record_call(index, at, None, false));
                self.return_type_with(index, Some(ty), &args, written)
            }
            MethodResolution::Trait(declared, _) => {
                let args = self.arguments(args, &[]);
                self.on_type(ty, |walker| walker.record_trait_call(declared, at, false));
                self.return_type(declared, Some(ty), &args)
            }
            MethodResolution::Unknown if matches!(ty, Ty::Local(..)) => {
                let args = self.arguments(args, &[]);
                // The arguments may decide what the type's arguments do not.
                let Ty::Local(local, _) = ty else { return Ty::Unknown };
                let named = self
                    .tables
                    .methods
                    .get(&ReceiverKey::Local(*local))
                    .and_then(|methods| methods.get(name));
                let named = named.map_or(&[][..], Vec::as_slice);
                let fitting: Vec<usize> = named
                    .iter()
                    .copied()
                    .filter(|index| self.accepts_arguments(*index, ty, &args))
                    .collect();
                if let [index] = fitting[..] {
                    self.record_call(index, at, None, false);
                    return self.return_type_with(index, Some(ty), &args, written);
                }
                let candidates = named.len();
                let owner = self.owner_name(ty);
                let text = format!("{}::{name}", owner.as_deref().unwrap_or_default());
                self.record_unresolved(text, at.line, UnresolvedReason::Receiver { candidates });
                self.boundary_step(owner, name, at.line, true);
                Ty::Unknown
            }
            MethodResolution::External(_) | MethodResolution::Unknown => {
                let args = self.arguments(args, &[]);
                let (owner, candidates) = (self.owner_name(ty), self.possible_members(ty, name));
                self.record_unmatched_path(owner.as_deref(), name, at.line, candidates);
                let is_gap = is_drawn_as_gap(owner.as_deref(), candidates);
                self.boundary_step(owner, name, at.line, is_gap);
                match (ty, name) {
                    (Ty::Local(..), "default" | "from" | "clone" | "from_iter") => ty.clone(),
                    (Ty::Local(..), "try_from" | "from_str") => {
                        Ty::foreign("Result", [ty.clone(), Ty::Unknown])
                    }
                    (Ty::Foreign(outer, _), _) => {
                        merge_types(ty, &std_types::constructor_result(outer, name, &args))
                    }
                    _ => Ty::Unknown,
                }
            }
        }
    }

    /// Types of the arguments of `f`, with `self` first where it has one.
    fn inputs_with_self(&self, index: usize, known: &Substitutions) -> Vec<Ty> {
        let def = &self.tables.functions[index];
        let own = def.inputs.iter().map(|ty| ty.substitute(known));
        match def.has_self {
            true => std::iter::once(Ty::Unknown).chain(own).collect(),
            false => own.collect(),
        }
    }

    /// Selects, among several impls of one trait for one type, the function that accepts these
    /// arguments.
    pub(super) fn select_overload(
        &self,
        index: usize,
        receiver: &Ty,
        name: &str,
        args: &[Ty],
    ) -> usize {
        let Owner::Impl(owner) = self.tables.functions[index].owner else { return index };
        let of_trait = |function: usize| &self.tables.public_functions[function].of_trait;
        let key = match &self.tables.impls[owner].self_ty {
            _ if of_trait(index).is_none() => return index,
            Ty::Local(index, _) => ReceiverKey::Local(*index),
            Ty::Foreign(name, _) => ReceiverKey::Foreign(name.clone()),
            _ => return index,
        };
        let all = self.tables.methods.get(&key).and_then(|methods| methods.get(name));
        let Some(all) = all.filter(|all| all.len() > 1) else { return index };
        let fits = |function: &usize| {
            of_trait(*function) == of_trait(index)
                && self.accepts_arguments(*function, receiver, args)
        };
        all.iter().copied().find(fits).unwrap_or(index)
    }

    /// Whether a function of the type `receiver` may be called with `args`, which start with `self`.
    fn accepts_arguments(&self, function: usize, receiver: &Ty, args: &[Ty]) -> bool {
        let def = &self.tables.functions[function];
        let actual = if def.has_self { args.get(1..).unwrap_or(&[]) } else { args };
        let matches = |(expected, actual): (&Ty, &Ty)| {
            self.tables.may_match(&self.unwrap_wrappers(expected), &self.unwrap_wrappers(actual), 0)
        };
        self.tables.accepts_receiver(function, receiver)
            && def.inputs.len() == actual.len()
            && def.inputs.iter().zip(actual).all(matches)
    }

    /// Whether a function that was found for an external type is what `Type::function` means. One from
    /// a blanket impl is more likely the type's own, and so is a call of the enclosing function.
    fn is_own_extension(&self, found: &MethodResolution, owner: &str) -> bool {
        let MethodResolution::Function(index, _) = found else { return false };
        let is_for_owner = |at: &usize| self.tables.impls[*at].self_ty.is_named(owner);
        match self.tables.functions[*index].owner {
            Owner::Impl(at) => *index != self.function && is_for_owner(&at),
            Owner::Trait(at) => self.tables.traits[at].impls.iter().any(is_for_owner),
            Owner::Module => false,
        }
    }

    /// Handles a call of an external function.
    fn external_call(
        &mut self,
        qualifier: Option<&str>,
        name: &str,
        args: &Args,
        at: CallInfo,
    ) -> Ty {
        if let Some(qualifier) = qualifier {
            let ty = Ty::Foreign(qualifier.into(), std::rc::Rc::new([]));
            if let found @ (MethodResolution::Function(..) | MethodResolution::Trait(..)) =
                self.tables.method(self.module, &ty, name)
                && self.is_own_extension(&found, qualifier)
            {
                let args = self.arguments(args, &[]);
                let index = match found {
                    MethodResolution::Function(index, _) => {
                        let index = self.select_overload(index, &ty, name, &args);
                        self.record_call(index, at, None, false);
                        index
                    }
                    MethodResolution::Trait(index, _) => {
                        self.record_trait_call(index, at, false);
                        index
                    }
                    MethodResolution::External(_) | MethodResolution::Unknown => {
                        return Ty::Unknown;
                    }
                };
                return self.return_type(index, Some(&ty), &args);
            }
        }
        let args = self.arguments(args, &[]);
        let first = || args.first().cloned().unwrap_or(Ty::Unknown);
        // `Trait::method(value)`, where the source implements another crate's trait.
        if let MethodResolution::Function(index, owner) =
            self.tables.method(self.module, &first(), name)
            && self.tables.functions[index].has_self
            && qualifier.is_some()
            && self.tables.public_functions[index].of_trait.as_deref() == qualifier
        {
            self.record_call(index, at, None, false);
            return self.return_type(index, Some(&owner), &args);
        }
        match (qualifier, name) {
            (_, "Ready") => return Ty::foreign("Poll", [first()]),
            (_, "Some") => return Ty::option(first()),
            (_, "Ok") => return Ty::foreign("Result", [first(), Ty::Unknown]),
            (_, "Err") => return Ty::foreign("Result", [Ty::Unknown, first()]),
            _ => {}
        }
        let candidates = self.possible_implementations(qualifier, name, &first());
        self.record_unmatched_path(qualifier, name, at.line, candidates);
        let is_gap = is_drawn_as_gap(qualifier, candidates);
        self.boundary_step(qualifier.map(str::to_owned), name, at.line, is_gap);
        match (qualifier, name) {
            (_, "replace" | "take" | "identity" | "black_box" | "min" | "max") => first(),
            (_, "from_fn" | "repeat_with") => match (name, &first()) {
                ("repeat_with", Ty::Function(signature)) => Ty::iterator(signature.output.clone()),
                (_, Ty::Function(signature)) => Ty::iterator(signature.output.argument(0)),
                _ => Ty::Unknown,
            },
            (_, "successors" | "once" | "repeat" | "repeat_n") => match name {
                "successors" => Ty::iterator(first().argument(0)),
                _ => Ty::iterator(first()),
            },
            (_, "poll_fn") => match first() {
                Ty::Function(signature) => Ty::foreign("Future", [signature.output.argument(0)]),
                _ => Ty::Unknown,
            },
            (_, "zip") => {
                let second = args.get(1).cloned().unwrap_or(Ty::Unknown);
                let (a, b) = (std_types::item_type(&first()), std_types::item_type(&second));
                Ty::iterator(Ty::Tuple(std::rc::Rc::new([a, b])))
            }
            (_, "spawn") => Ty::foreign(
                "JoinHandle",
                [match first() {
                    Ty::Function(signature) => signature.output.clone(),
                    future => future.argument(0),
                }],
            ),
            (_, "spawn_blocking" | "timeout" | "block_on" | "pin" | "scope" | "catch_unwind") => {
                args.last().cloned().unwrap_or(Ty::Unknown)
            }
            (Some(qualifier), _) => std_types::constructor_result(qualifier, name, &args),
            (None, _) if args.iter().all(Ty::is_opaque) => Ty::guessed(),
            (None, _) => Ty::Unknown,
        }
    }

    /// Infers argument types; `expected` supplies the parameter types of closures.
    pub(super) fn arguments(&mut self, args: &Args, expected: &[Ty]) -> Vec<Ty> {
        let inputs: Vec<Vec<Ty>> = expected.iter().map(|ty| self.inputs_of(ty)).collect();
        self.arguments_with(args, |at| inputs.get(at).cloned().unwrap_or_default())
    }

    pub(super) fn arguments_with(
        &mut self,
        args: &Args,
        inputs: impl Fn(usize) -> Vec<Ty>,
    ) -> Vec<Ty> {
        let types = self.with_call_site(|walker| {
            let argument = |(at, arg): (usize, &Expr)| {
                let mark = walker.value_mark();
                let ty = match arg {
                    Expr::Closure(closure) => walker.closure(closure, &inputs(at)),
                    Expr::Path(path) => walker.path_argument(path),
                    arg => walker.expr(arg),
                };
                walker.set_input(mark, Input::Argument(args.len() - 1 - at));
                ty
            };
            args.iter().enumerate().map(argument).collect()
        });
        self.end_arguments(args.iter());
        types
    }

    /// Returns the substitutions for a method's enclosing generic parameters when it is called on
    /// `receiver`.
    pub(super) fn receiver_substitutions(&self, index: usize, receiver: &Ty) -> Substitutions {
        let mut known = Substitutions::new();
        match self.tables.functions[index].owner {
            Owner::Impl(owner) => unify(&self.tables.impls[owner].self_ty, receiver, &mut known),
            Owner::Trait(owner) => {
                known.insert(self.tables.traits[owner].self_param, receiver.clone());
            }
            Owner::Module => {}
        }
        known
    }

    /// Infers a function's return type from its receiver and arguments; the arguments start with
    /// `self`.
    pub(super) fn return_type(&self, index: usize, receiver: Option<&Ty>, args: &[Ty]) -> Ty {
        self.return_type_with(index, receiver, args, &[])
    }

    /// As [`Self::return_type`], with the type arguments that the call has `written`.
    pub(super) fn return_type_with(
        &self,
        index: usize,
        receiver: Option<&Ty>,
        args: &[Ty],
        written: &[Ty],
    ) -> Ty {
        let def = &self.tables.functions[index];
        let mut known =
            receiver.map(|ty| self.receiver_substitutions(index, ty)).unwrap_or_default();
        let own = def
            .generics
            .iter()
            .skip(def.generics.len() - def.signature.generics.type_params().count());
        known.extend(
            own.zip(written)
                .filter(|(_, ty)| !ty.is_unknown())
                .map(|((_, param), ty)| (*param, ty.clone())),
        );
        let actual = if def.has_self { args.get(1..).unwrap_or(&[]) } else { args };
        for (expected, actual) in def.inputs.iter().zip(actual) {
            unify(expected, actual, &mut known);
            // `F: Fn() -> T`: the closure's return type binds `T`.
            if let (Ty::Param(param), Ty::Function(constructed)) = (expected, actual) {
                for bound in self.tables.params[*param].bounds.iter() {
                    if let crate::ty::TraitRef::Call(signature) = bound {
                        unify(&signature.output, &constructed.output, &mut known);
                    }
                }
            }
        }
        // What only the expected type would determine is unknown, not the callee's parameter.
        for generic in def.generics.iter().filter(|generic| !self.generics.contains(generic)) {
            known.entry(generic.1).or_insert(Ty::Unknown);
        }
        self.tables.normalize(&def.output.substitute(&known))
    }
}
