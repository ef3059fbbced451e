//! Simplified type representation, sufficient for call resolution.
//!
//! References, lifetimes, mutability and numbers are erased, because they do not affect the callee.

use std::collections::HashMap;
use std::rc::Rc;

/// The name of [`Ty::guessed`].
const GUESSED: &str = "?guessed";
/// The name of [`Ty::constructed`].
const CONSTRUCTED: &str = "?constructed";

/// A type.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Ty {
    /// An unknown type.
    Unknown,
    /// A type of the source: its index and arguments.
    Local(usize, Rc<[Ty]>),
    /// An external type, by its last path segment: `Vec`, `u64`. A name that starts with `?`
    /// stands for one that is unknown.
    Foreign(Rc<str>, Rc<[Ty]>),
    /// A generic parameter, by its index in the tables.
    Param(usize),
    /// Anything that has these traits: `dyn Engine`, `impl Engine`.
    Bound(Rc<[TraitRef]>),
    /// `(A, B)`.
    Tuple(Rc<[Ty]>),
    /// A closure, a function pointer, or a function.
    Function(Rc<Signature>),
    /// `E::Snapshot` while `E` is not known.
    Assoc(Rc<Ty>, Rc<str>),
    /// A field of this external generic type, or a value obtained from one. It is external unless it is
    /// one of the source types that the type arguments supply.
    Part(Rc<Ty>),
}

/// The parameter and return types of a function value.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Signature {
    pub(super) inputs: Vec<Ty>,
    pub(super) output: Ty,
    /// Its body is known: it is a closure or function that was named.
    pub(super) is_known: bool,
}

/// A trait as a bound.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum TraitRef {
    /// A trait of the source, and the associated types that the bound fixes.
    Local(usize, Rc<[(Rc<str>, Ty)]>),
    /// An external trait with its type arguments, followed by its associated types.
    Foreign(Rc<str>, Rc<[Ty]>),
    /// `Fn(A) -> B` and the related traits.
    Call(Rc<Signature>),
}

/// Substitutions for generic parameters.
pub(super) type Substitutions = HashMap<usize, Ty>;

impl Ty {
    /// Returns an external type that contains no source type.
    pub(super) fn opaque() -> Ty {
        Ty::foreign("?", [])
    }

    /// Returns a type that is probably external, such as the result of another crate's function.
    /// Inference treats it as opaque, but it may be a type of the source.
    pub(super) fn guessed() -> Ty {
        Ty::foreign(GUESSED, [])
    }

    /// Returns the type that an external constructor such as `Slab::new()` builds. It is external, but
    /// its later use may give it type arguments from the source.
    pub(super) fn constructed() -> Ty {
        Ty::foreign(CONSTRUCTED, [])
    }

    pub(super) fn foreign<const N: usize>(name: &str, args: [Ty; N]) -> Ty {
        Ty::Foreign(name.into(), args.into())
    }

    pub(super) fn option(inner: Ty) -> Ty {
        Ty::foreign("Option", [inner])
    }

    pub(super) fn iterator(item: Ty) -> Ty {
        Ty::foreign("Iterator", [item])
    }

    /// Returns the type argument `at` of an external type; unknown if it has no arguments.
    pub(super) fn argument(&self, at: usize) -> Ty {
        match self {
            Ty::Foreign(_, args) => args.get(at).cloned().unwrap_or(Ty::Unknown),
            _ => Ty::Unknown,
        }
    }

    /// Whether it is the external type `name`.
    pub(super) fn is_named(&self, name: &str) -> bool {
        matches!(self, Ty::Foreign(own, _) if &**own == name)
    }

    pub(super) fn is_unknown(&self) -> bool {
        *self == Ty::Unknown
    }

    /// Whether it is an external type whose name is unknown.
    pub(super) fn is_unnamed(&self) -> bool {
        match self {
            Ty::Foreign(name, _) => name.starts_with('?'),
            Ty::Part(_) => true,
            _ => false,
        }
    }

    /// Whether it is only assumed to be external: it is guessed, or comes out of an unknown type that may
    /// hold a source type.
    pub(super) fn is_guess(&self) -> bool {
        self.is_named(GUESSED) || self.is_named("?") && !self.is_certainly_opaque()
    }

    /// Whether it is opaque, and no part of it is a guess.
    pub(super) fn is_certainly_opaque(&self) -> bool {
        match self {
            Ty::Foreign(name, _) if matches!(&**name, GUESSED | CONSTRUCTED) => false,
            Ty::Foreign(_, parts) | Ty::Tuple(parts) => parts.iter().all(Ty::is_certainly_opaque),
            _ => false,
        }
    }

    /// Returns the type of a field, item or method result of an external type, if nothing more is known.
    pub(super) fn external_part(&self) -> Ty {
        match self {
            Ty::Part(_) => self.clone(),
            _ if self.is_certainly_opaque() => Ty::opaque(),
            _ => Ty::guessed(),
        }
    }

    /// Whether no source type is known to be obtainable from it.
    pub(super) fn is_opaque(&self) -> bool {
        match self {
            Ty::Foreign(_, args) => args.iter().all(Ty::is_opaque),
            Ty::Tuple(parts) => parts.iter().all(Ty::is_opaque),
            Ty::Unknown | Ty::Local(..) | Ty::Param(_) | Ty::Bound(_) | Ty::Assoc(..) => false,
            Ty::Function(_) => false,
            Ty::Part(_) => true,
        }
    }

    /// Substitutes the known generic parameters.
    pub(super) fn substitute(&self, substitutions: &Substitutions) -> Ty {
        if substitutions.is_empty() {
            return self.clone();
        }
        let all = |types: &[Ty]| -> Rc<[Ty]> {
            types.iter().map(|ty| ty.substitute(substitutions)).collect()
        };
        match self {
            Ty::Param(index) => substitutions.get(index).cloned().unwrap_or_else(|| self.clone()),
            Ty::Local(index, args) if !args.is_empty() => Ty::Local(*index, all(args)),
            Ty::Foreign(name, args) if !args.is_empty() => Ty::Foreign(name.clone(), all(args)),
            Ty::Tuple(parts) => Ty::Tuple(all(parts)),
            Ty::Function(signature) => Ty::Function(Rc::new(signature.substitute(substitutions))),
            Ty::Assoc(base, name) => {
                Ty::Assoc(Rc::new(base.substitute(substitutions)), name.clone())
            }
            Ty::Bound(bounds) => {
                Ty::Bound(bounds.iter().map(|bound| bound.substitute(substitutions)).collect())
            }
            Ty::Unknown | Ty::Local(..) | Ty::Foreign(..) | Ty::Part(_) => self.clone(),
        }
    }
}

impl Signature {
    fn substitute(&self, substitutions: &Substitutions) -> Signature {
        Signature {
            inputs: self.inputs.iter().map(|ty| ty.substitute(substitutions)).collect(),
            output: self.output.substitute(substitutions),
            is_known: self.is_known,
        }
    }
}

impl TraitRef {
    fn substitute(&self, substitutions: &Substitutions) -> TraitRef {
        match self {
            TraitRef::Local(index, bindings) => {
                let bindings =
                    bindings.iter().map(|(name, ty)| (name.clone(), ty.substitute(substitutions)));
                TraitRef::Local(*index, bindings.collect())
            }
            TraitRef::Foreign(name, args) => TraitRef::Foreign(
                name.clone(),
                args.iter().map(|ty| ty.substitute(substitutions)).collect(),
            ),
            TraitRef::Call(signature) => {
                TraitRef::Call(Rc::new(signature.substitute(substitutions)))
            }
        }
    }
}

/// Unifies `pattern` with `actual`, binding the parameters in `pattern`.
pub(super) fn unify(pattern: &Ty, actual: &Ty, substitutions: &mut Substitutions) {
    match (pattern, actual) {
        (_, Ty::Unknown) => {}
        (Ty::Param(index), _) => {
            substitutions.entry(*index).or_insert_with(|| actual.clone());
        }
        (Ty::Local(a, left), Ty::Local(b, right)) if a == b => {
            unify_all(left, right, substitutions)
        }
        (Ty::Foreign(a, left), Ty::Foreign(b, right)) if a == b => {
            unify_all(left, right, substitutions)
        }
        // Dereference a wrapper if the callee expects its contents.
        (Ty::Local(..), Ty::Foreign(_, args)) if args.len() == 1 => {
            unify(pattern, &args[0], substitutions)
        }
        (Ty::Tuple(left), Ty::Tuple(right)) => unify_all(left, right, substitutions),
        (Ty::Function(left), Ty::Function(right)) => {
            unify_all(&left.inputs, &right.inputs, substitutions);
            unify(&left.output, &right.output, substitutions);
        }
        (Ty::Bound(bounds), Ty::Function(right)) => {
            for bound in bounds.iter() {
                if let TraitRef::Call(left) = bound {
                    unify(&left.output, &right.output, substitutions);
                }
            }
        }
        _ => {}
    }
}

fn unify_all(left: &[Ty], right: &[Ty], substitutions: &mut Substitutions) {
    for (left, right) in left.iter().zip(right) {
        unify(left, right, substitutions);
    }
}
