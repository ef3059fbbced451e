//! Resolves the callee and infers the return type of each call.

use syn::{Expr, ExprCall, ExprMethodCall, GenericArgument};

use super::path::PathTarget;
use super::pattern::merge_types;
use super::record::CallRole;
use super::{CallInfo, Walker, line, path_line};
use crate::input::from_source::collect::ident_text;
use crate::input::from_source::lookup::MethodResolution;
use crate::input::from_source::outline::StepKind;
use crate::input::from_source::std_names::is_std;
use crate::input::from_source::std_types;
use crate::input::from_source::tables::{Owner, ReceiverKey};
use crate::input::from_source::ty::{Substitutions, Ty, unify};
use crate::input::from_source::{CallKind, UnresolvedReason};

type Args = syn::punctuated::Punctuated<Expr, syn::Token![,]>;

impl Walker<'_, '_> {
    /// `f(..)`, `Type::f(..)`, `(self.f)(..)`.
    pub(super) fn call(&mut self, call: &ExprCall) -> Ty {
        let mut callee = &*call.func;
        while let Expr::Paren(inner) = callee {
            callee = &inner.expr;
        }
        let Expr::Path(path) = callee else {
            let at = CallInfo { line: line(call.paren_token.span.open()), kind: CallKind::Direct };
            let ty = self.expr(callee);
            self.arguments(&call.args, &self.inputs_of(&ty));
            self.call_step(StepKind::Invoke, at.line);
            return self.value_call(&ty, "a value", at);
        };
        let at = CallInfo { line: path_line(&path.path), kind: CallKind::Direct };
        self.announce_call(&path.path);
        let uses = self.recorder.parameter_uses;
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
                let inputs = self.tables.functions[index].inputs.clone();
                let args = self.arguments(&call.args, &inputs);
                self.record_call(index, at, None, false);
                self.return_type(index, None, &args)
            }
            PathTarget::Member(ty, name) => self.member_call(&ty, &name, &call.args, at),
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
                        _ => self.record_trait_call(declared, at),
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
                self.external_call(qualifier.as_deref(), &name, &call.args, at)
            }
            PathTarget::Unresolved => {
                self.arguments(&call.args, &[]);
                let names = crate::input::from_source::lower::segments(&path.path);
                self.record_unresolved(names.join("::"), at.line, UnresolvedReason::Path);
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
    fn member_call(&mut self, ty: &Ty, name: &str, args: &Args, at: CallInfo) -> Ty {
        let ty = &self.tables.normalize(ty);
        match self.tables.method(self.module, ty, name) {
            MethodResolution::Function(index, _) => {
                let known = self.receiver_substitutions(index, ty);
                let inputs = self.inputs_with_self(index, &known);
                let args = self.arguments(args, &inputs);
                // The argument decides between `From<A>` and `From<B>`.
                let index = self.select_overload(index, name, &args);
                self.record_call(index, at, None, false);
                self.return_type(index, Some(ty), &args)
            }
            MethodResolution::Trait(declared, _) => {
                let args = self.arguments(args, &[]);
                self.record_trait_call(declared, at);
                self.return_type(declared, Some(ty), &args)
            }
            MethodResolution::External(_) | MethodResolution::Unknown => {
                let args = self.arguments(args, &[]);
                self.record_external(name, at.line);
                self.boundary_step(self.owner_name(ty), name, at.line, false);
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
    fn select_overload(&self, index: usize, name: &str, args: &[Ty]) -> usize {
        let Owner::Impl(owner) = self.tables.functions[index].owner else { return index };
        let key = match &self.tables.impls[owner].self_ty {
            Ty::Local(index, _) => ReceiverKey::Local(*index),
            Ty::Foreign(name, _) => ReceiverKey::Foreign(name.clone()),
            _ => return index,
        };
        let all = self.tables.methods.get(&key).and_then(|methods| methods.get(name));
        let Some(all) = all.filter(|all| all.len() > 1) else { return index };
        let fits = |function: &&usize| {
            let def = &self.tables.functions[**function];
            let actual = if def.has_self { args.get(1..).unwrap_or(&[]) } else { args };
            def.inputs.len() == actual.len()
                && def.inputs.iter().zip(actual).all(|(expected, actual)| {
                    let (expected, actual) =
                        (self.unwrap_wrappers(expected), self.unwrap_wrappers(actual));
                    match (&expected, &actual) {
                        (Ty::Local(a, _), Ty::Local(b, _)) => a == b,
                        (Ty::Foreign(a, _), Ty::Foreign(b, _)) => a == b,
                        (Ty::Local(..), Ty::Foreign(..)) | (Ty::Foreign(..), Ty::Local(..)) => {
                            false
                        }
                        _ => true,
                    }
                })
        };
        all.iter().find(fits).copied().unwrap_or(index)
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
            {
                let args = self.arguments(args, &[]);
                let index = match found {
                    MethodResolution::Function(index, _) => {
                        let index = self.select_overload(index, name, &args);
                        self.record_call(index, at, None, false);
                        index
                    }
                    MethodResolution::Trait(index, _) => {
                        self.record_trait_call(index, at);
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
        match (qualifier, name) {
            (_, "Some") => return Ty::option(first()),
            (_, "Ok") => return Ty::foreign("Result", [first(), Ty::Unknown]),
            (_, "Err") => return Ty::foreign("Result", [Ty::Unknown, first()]),
            _ => {}
        }
        self.record_external(name, at.line);
        self.boundary_step(qualifier.map(str::to_owned), name, at.line, false);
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
            (None, _) if args.iter().all(Ty::is_opaque) => Ty::opaque(),
            (None, _) => Ty::Unknown,
        }
    }

    /// `x.f(..)`.
    pub(super) fn method_call(&mut self, call: &ExprMethodCall) -> Ty {
        let (slots, pending) = (self.recorder.outline.slots.len(), self.recorder.closures.len());
        let receiver = self.expr(&call.receiver);
        self.recorder.closures.truncate(pending);
        let receiver = self.tables.normalize(&receiver);
        let name = ident_text(&call.method);
        let at = CallInfo { line: line(call.method.span()), kind: CallKind::Method };
        self.announce_method(call, &name, &receiver, slots);
        match self.tables.method(self.module, &receiver, &name) {
            MethodResolution::Function(index, owner) => {
                let known = self.receiver_substitutions(index, &owner);
                let inputs: Vec<Ty> = {
                    let def = &self.tables.functions[index];
                    def.inputs.iter().map(|ty| ty.substitute(&known)).collect()
                };
                let args = self.arguments(&call.args, &inputs);
                let mut all = vec![owner.clone()];
                all.extend(args);
                let index = self.select_overload(index, &name, &all);
                // An unknown wrapper holds a value with such a method.
                let is_by_name = matches!(&receiver, Ty::Foreign(outer, _) if &**outer == "?");
                self.record_call(index, at, None, is_by_name);
                self.return_type(index, Some(&owner), &all)
            }
            MethodResolution::Trait(declared, owner) => {
                let inputs = self.tables.functions[declared].inputs.clone();
                let mut all = vec![owner.clone()];
                all.extend(self.arguments(&call.args, &inputs));
                self.record_trait_call(declared, at);
                self.return_type(declared, Some(&owner), &all)
            }
            MethodResolution::External(_) => self.external_method(call, &receiver, &name),
            MethodResolution::Unknown => self.method_on_unknown_receiver(call, &name, at),
        }
    }

    fn external_method(&mut self, call: &ExprMethodCall, receiver: &Ty, name: &str) -> Ty {
        let outer = self.as_external(receiver);
        let args =
            self.arguments_with(&call.args, |at| std_types::closure_inputs(&outer, name, at));
        self.record_external(name, line(call.method.span()));
        self.boundary_step(self.owner_name(receiver), name, line(call.method.span()), false);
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
        let found = std_types::method_result(&outer, name, &args);
        let turbofish = call.turbofish.as_ref().and_then(|generics| generics.args.first());
        match turbofish {
            Some(GenericArgument::Type(ty)) => {
                let written = self.tables.lower(ty, self.scope());
                match name {
                    "parse" => Ty::foreign("Result", [written, Ty::Unknown]),
                    "collect" | "into" | "sum" | "product" => merge_types(&written, &found),
                    _ => found,
                }
            }
            _ => found,
        }
    }

    /// Resolves a method on a receiver of unknown type, which succeeds only if the name is unique.
    fn method_on_unknown_receiver(
        &mut self,
        call: &ExprMethodCall,
        name: &str,
        at: CallInfo,
    ) -> Ty {
        let args = self.arguments(&call.args, &[]);
        let count = call.args.len();
        let tables = self.tables;
        let candidates: Vec<usize> = tables
            .by_name
            .get(name)
            .into_iter()
            .flatten()
            .copied()
            .filter(|index| tables.functions[*index].inputs.len() == count)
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
            for to in tables.implementations(*first) {
                self.record_call(to, CallInfo { kind: CallKind::Trait, ..at }, Some(*first), true);
            }
            return self.return_type(*first, None, &args);
        }
        match candidates.as_slice() {
            [only] => {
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

    /// Infers argument types; `expected` supplies the parameter types of closures.
    pub(super) fn arguments(&mut self, args: &Args, expected: &[Ty]) -> Vec<Ty> {
        let inputs: Vec<Vec<Ty>> = expected.iter().map(|ty| self.inputs_of(ty)).collect();
        self.arguments_with(args, |at| inputs.get(at).cloned().unwrap_or_default())
    }

    fn arguments_with(&mut self, args: &Args, inputs: impl Fn(usize) -> Vec<Ty>) -> Vec<Ty> {
        self.with_call_site(|walker| {
            let argument = |(at, arg): (usize, &Expr)| match arg {
                Expr::Closure(closure) => walker.closure(closure, &inputs(at)),
                Expr::Path(path) => walker.path_value(path, CallKind::Callback),
                arg => walker.expr(arg),
            };
            args.iter().enumerate().map(argument).collect()
        })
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
    fn return_type(&self, index: usize, receiver: Option<&Ty>, args: &[Ty]) -> Ty {
        let def = &self.tables.functions[index];
        let mut known =
            receiver.map(|ty| self.receiver_substitutions(index, ty)).unwrap_or_default();
        let actual = if def.has_self { args.get(1..).unwrap_or(&[]) } else { args };
        for (expected, actual) in def.inputs.iter().zip(actual) {
            unify(expected, actual, &mut known);
            // `F: Fn() -> T`: the closure's return type binds `T`.
            if let (Ty::Param(param), Ty::Function(constructed)) = (expected, actual) {
                for bound in self.tables.params[*param].bounds.iter() {
                    if let crate::input::from_source::ty::TraitRef::Call(signature) = bound {
                        unify(&signature.output, &constructed.output, &mut known);
                    }
                }
            }
        }
        self.tables.normalize(&def.output.substitute(&known))
    }
}
