//! Resolves paths in expressions, including functions that are referenced but not called.

use std::rc::Rc;

use syn::ExprPath;

use super::{Walker, path_span};
use crate::CallKind;
use crate::collect::ident_text;
use crate::lookup::MethodResolution;
use crate::tables::{Def, Namespace};
use crate::ty::{Signature, Substitutions, Ty};

/// The referent of a path.
pub(super) enum PathTarget {
    /// A variable of this type.
    Variable(Ty),
    /// A free function.
    Function(usize),
    /// A function, constant or associated type of a type: `Peer::new`.
    Member(Ty, String),
    /// A member of a trait: `Engine::snapshot`.
    TraitMember(usize, String),
    /// A tuple struct or unit struct.
    Struct(usize),
    /// A variant.
    Variant(usize, Rc<str>),
    Constant(usize),
    /// An external item: the name of its type, if any, and its own name.
    External(Option<String>, String),
    /// A path into the source that does not resolve.
    Unresolved,
}

impl Walker<'_, '_> {
    /// Resolves a path in an expression.
    pub(super) fn resolve_path(&self, expr: &ExprPath) -> PathTarget {
        let names = self.segments(&expr.path);
        let Some(last) = names.last().cloned() else { return PathTarget::Unresolved };
        if let Some(owner) = &expr.qself {
            let ty = self.tables.lower(&owner.ty, self.scope());
            // `<T as Trait>::f`: if the type is unknown, the trait determines the possible callees.
            let qualifier: Vec<String> = names[..names.len() - 1].to_vec();
            if let Some((Def::Trait(index), [])) =
                self.tables.resolve(self.module, &qualifier, Namespace::Type)
                && !matches!(
                    self.tables.method(self.module, &ty, &last),
                    MethodResolution::Function(..)
                )
            {
                return PathTarget::TraitMember(index, last);
            }
            return PathTarget::Member(ty, last);
        }
        if let [name] = names.as_slice()
            && let Some(ty) = self.variable(name)
        {
            return PathTarget::Variable(ty.clone());
        }
        let generic = self.generics.iter().rev().find(|(known, _)| *known == names[0]);
        let base = match (&self.self_ty, generic) {
            (Some(self_ty), _) if names[0] == "Self" => Some(self_ty.clone()),
            (_, Some((_, index))) => Some(Ty::Param(*index)),
            _ => None,
        };
        if let Some(base) = base {
            return self.member_of(base, &names[1..]);
        }
        match self.tables.resolve(self.module, &names, Namespace::Value) {
            Some((Def::Function(index), [])) => PathTarget::Function(index),
            Some((Def::Constant(index), [])) => PathTarget::Constant(index),
            Some((Def::Variant(owner, variant), [])) => PathTarget::Variant(owner, variant),
            Some((Def::Type(index), rest)) => {
                let at = expr.path.segments.len().saturating_sub(rest.len() + 1);
                let args = expr
                    .path
                    .segments
                    .get(at)
                    .map(|segment| self.tables.arguments(&segment.arguments, self.scope(), 0));
                let ty = self.tables.instantiate(index, &args.unwrap_or_default());
                match (rest, &ty) {
                    ([], Ty::Local(index, _)) => PathTarget::Struct(*index),
                    ([], _) => PathTarget::Unresolved,
                    _ => self.member_of(ty, rest),
                }
            }
            Some((Def::Trait(index), [name])) => PathTarget::TraitMember(index, name.clone()),
            Some((Def::Foreign(name), rest)) => match rest {
                [] => PathTarget::External(None, name.to_string()),
                [last] => PathTarget::External(Some(name.to_string()), last.clone()),
                [.., owner, last] => PathTarget::External(Some(owner.clone()), last.clone()),
            },
            _ => {
                let is_relative = matches!(names[0].as_str(), "crate" | "self" | "super");
                let qualifier = names.len().checked_sub(2).map(|at| names[at].clone());
                let is_type = |name: &String| name.starts_with(char::is_uppercase);
                match is_relative && qualifier.as_ref().is_none_or(|name| !is_type(name)) {
                    true => PathTarget::Unresolved,
                    // A primitive type has functions too: `u64::from_le_bytes`.
                    false => PathTarget::External(qualifier, last),
                }
            }
        }
    }

    fn member_of(&self, base: Ty, rest: &[String]) -> PathTarget {
        match (rest, &base) {
            ([], Ty::Local(index, _)) => PathTarget::Struct(*index),
            ([], _) => PathTarget::Unresolved,
            ([name], Ty::Local(index, _))
                if self.tables.types[*index].variants.contains_key(name.as_str()) =>
            {
                PathTarget::Variant(*index, name.as_str().into())
            }
            ([name], _) => PathTarget::Member(base, name.clone()),
            ([assoc, rest @ ..], _) => {
                let inner = self.tables.assoc(&base, assoc, 0);
                self.member_of(inner, rest)
            }
        }
    }

    /// Handles a path that is not called: a function that it names is stored or passed.
    pub(super) fn path_value(&mut self, expr: &ExprPath, kind: CallKind) -> Ty {
        let at = self.call_info(path_span(&expr.path), kind);
        match self.resolve_path(expr) {
            PathTarget::Variable(ty) => {
                if let Some(name) = expr.path.get_ident() {
                    let name = ident_text(name);
                    self.variable_used(&name);

                    let is_closure = matches!(self.as_external(&ty), Ty::Function(_));
                    self.recorder.outline.forwards_closure |=
                        is_closure && self.is_parameter(&name);
                }
                ty
            }
            PathTarget::Function(index) => {
                self.record_call(index, at, None, false);
                self.function_value(index, &Substitutions::new())
            }
            PathTarget::Member(ty, name) => match self.tables.method(self.module, &ty, &name) {
                MethodResolution::Function(index, _) => {
                    self.record_call(index, at, None, false);
                    let known = self.receiver_substitutions(index, &ty);
                    self.function_value(index, &known)
                }
                MethodResolution::Trait(declared, _) => {
                    self.record_trait_call(declared, at, false);
                    self.function_value(declared, &self.receiver_substitutions(declared, &ty))
                }
                MethodResolution::External(_) | MethodResolution::Unknown => {
                    let candidates = self.possible_members(&ty, &name);
                    if candidates > 0 {
                        let owner = self.owner_name(&ty);
                        self.record_unmatched_path(owner.as_deref(), &name, at.line, candidates);
                    }
                    match self.tables.assoc(&ty, &name, 0) {
                        Ty::Assoc(..) if ty.is_opaque() => ty.external_part(),
                        Ty::Assoc(..) => Ty::Unknown,
                        known => known,
                    }
                }
            },
            PathTarget::TraitMember(owner, name) => match self.tables.trait_method(owner, &name) {
                Some(declared) => {
                    self.record_trait_call(declared, at, false);
                    self.function_value(declared, &Substitutions::new())
                }
                None => Ty::Unknown,
            },
            PathTarget::Struct(index) => {
                self.record_mention(index, "", at.line);
                let owner = &self.tables.types[index];
                let ty = self.tables.instantiate(index, &[]);
                match owner.fields.first() {
                    // A tuple struct's name is its constructor function.
                    Some((first, _)) if &**first == "0" => {
                        let inputs = owner.fields.iter().map(|(_, ty)| ty.clone()).collect();
                        let signature = Signature { inputs, output: ty, is_known: true };
                        Ty::Function(Rc::new(signature))
                    }
                    _ => ty,
                }
            }
            PathTarget::Variant(owner, variant) => {
                self.record_mention(owner, &variant, at.line);
                self.build_step(owner, &variant, at.line, usize::MAX);
                let ty = self.tables.instantiate(owner, &[]);
                match self.tables.types[owner].variants.get(&variant) {
                    Some(fields) if !fields.is_empty() => {
                        let inputs = fields.iter().map(|(_, ty)| ty.clone()).collect();
                        let signature = Signature { inputs, output: ty, is_known: true };
                        Ty::Function(Rc::new(signature))
                    }
                    _ => ty,
                }
            }
            PathTarget::Constant(index) => {
                let (_, _, ty, name) = &self.tables.constants[index];
                let mention = super::Mention { from: self.function, to: *name, line: at.line };
                self.collected.mentions.push(mention);
                ty.clone()
            }
            PathTarget::External(None, name) if name == "None" => Ty::option(Ty::Unknown),
            PathTarget::External(qualifier, name) => {
                if kind == CallKind::Callback {
                    self.function_argument_step(qualifier.clone(), &name, at.line);
                }
                // `Some` and `Vec::new` as values are functions.
                let output = match (&qualifier, name.as_str()) {
                    (None, "Some") => Ty::option(Ty::Unknown),
                    (Some(qualifier), "new" | "default") => Ty::foreign(qualifier, [Ty::Unknown]),
                    // A bare name may be a variable or a static that a macro has declared.
                    (None, _) => return Ty::guessed(),
                    // A type that a macro declares looks external, but its impls are known.
                    (Some(owner), _) if self.tables.has_inherent_impl(owner) => {
                        return Ty::guessed();
                    }
                    // The type arguments of a variant such as `Poll::Pending` come from its context.
                    _ if name.contains(char::is_lowercase) => return Ty::constructed(),
                    _ => return Ty::opaque(),
                };
                Ty::Function(Rc::new(Signature { inputs: Vec::new(), output, is_known: true }))
            }
            PathTarget::Unresolved => Ty::Unknown,
        }
    }

    /// A function as a value.
    fn function_value(&self, index: usize, known: &Substitutions) -> Ty {
        let def = &self.tables.functions[index];
        Ty::Function(Rc::new(Signature {
            inputs: def.inputs.iter().map(|ty| ty.substitute(known)).collect(),
            output: self.tables.normalize(&def.output.substitute(known)),
            is_known: true,
        }))
    }
}
