//! Simplified type representation, sufficient for call resolution.
//!
//! References, lifetimes, mutability and numbers are erased, because they do not affect the callee.

use std::collections::HashMap;
use std::rc::Rc;

/// A type.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Ty {
    /// An unknown type.
    Unknown,
    /// A type of the source: its index and arguments.
    Local(usize, Rc<[Ty]>),
    /// An external type, by its last path segment: `Vec`, `u64`. `?` means that the name is
    /// unknown.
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
pub(super) type Known = HashMap<usize, Ty>;

impl Ty {
    /// Returns an external type that contains no source type.
    pub(super) fn opaque() -> Ty {
        Ty::foreign("?", [])
    }

    pub(super) fn foreign<const N: usize>(name: &str, args: [Ty; N]) -> Ty {
        Ty::Foreign(name.into(), args.into())
    }

    pub(super) fn option(of: Ty) -> Ty {
        Ty::foreign("Option", [of])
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

    pub(super) fn is_unknown(&self) -> bool {
        *self == Ty::Unknown
    }

    /// Whether no source type can be obtained from it.
    pub(super) fn is_opaque(&self) -> bool {
        match self {
            Ty::Foreign(_, args) => args.iter().all(Ty::is_opaque),
            Ty::Tuple(parts) => parts.iter().all(Ty::is_opaque),
            Ty::Unknown | Ty::Local(..) | Ty::Param(_) | Ty::Bound(_) | Ty::Assoc(..) => false,
            Ty::Function(_) => false,
        }
    }

    /// Substitutes the known generic parameters.
    pub(super) fn with(&self, known: &Known) -> Ty {
        if known.is_empty() {
            return self.clone();
        }
        let all = |types: &[Ty]| -> Rc<[Ty]> { types.iter().map(|ty| ty.with(known)).collect() };
        match self {
            Ty::Param(index) => known.get(index).cloned().unwrap_or_else(|| self.clone()),
            Ty::Local(index, args) if !args.is_empty() => Ty::Local(*index, all(args)),
            Ty::Foreign(name, args) if !args.is_empty() => Ty::Foreign(name.clone(), all(args)),
            Ty::Tuple(parts) => Ty::Tuple(all(parts)),
            Ty::Function(signature) => Ty::Function(Rc::new(signature.with(known))),
            Ty::Assoc(base, name) => Ty::Assoc(Rc::new(base.with(known)), name.clone()),
            Ty::Bound(bounds) => Ty::Bound(bounds.iter().map(|bound| bound.with(known)).collect()),
            Ty::Unknown | Ty::Local(..) | Ty::Foreign(..) => self.clone(),
        }
    }
}

impl Signature {
    fn with(&self, known: &Known) -> Signature {
        Signature {
            inputs: self.inputs.iter().map(|ty| ty.with(known)).collect(),
            output: self.output.with(known),
            is_known: self.is_known,
        }
    }
}

impl TraitRef {
    fn with(&self, known: &Known) -> TraitRef {
        match self {
            TraitRef::Local(index, fixed) => {
                let fixed = fixed.iter().map(|(name, ty)| (name.clone(), ty.with(known)));
                TraitRef::Local(*index, fixed.collect())
            }
            TraitRef::Foreign(name, args) => {
                TraitRef::Foreign(name.clone(), args.iter().map(|ty| ty.with(known)).collect())
            }
            TraitRef::Call(signature) => TraitRef::Call(Rc::new(signature.with(known))),
        }
    }
}

/// Unifies `pattern` with `actual`, binding the parameters in `pattern`.
pub(super) fn unify(pattern: &Ty, actual: &Ty, known: &mut Known) {
    match (pattern, actual) {
        (_, Ty::Unknown) => {}
        (Ty::Param(index), _) => {
            known.entry(*index).or_insert_with(|| actual.clone());
        }
        (Ty::Local(a, left), Ty::Local(b, right)) if a == b => each(left, right, known),
        (Ty::Foreign(a, left), Ty::Foreign(b, right)) if a == b => each(left, right, known),
        // Dereference a wrapper if the callee expects its contents.
        (Ty::Local(..), Ty::Foreign(_, args)) if args.len() == 1 => unify(pattern, &args[0], known),
        (Ty::Tuple(left), Ty::Tuple(right)) => each(left, right, known),
        (Ty::Function(left), Ty::Function(right)) => {
            each(&left.inputs, &right.inputs, known);
            unify(&left.output, &right.output, known);
        }
        (Ty::Bound(bounds), Ty::Function(right)) => {
            for bound in bounds.iter() {
                if let TraitRef::Call(left) = bound {
                    unify(&left.output, &right.output, known);
                }
            }
        }
        _ => {}
    }
}

fn each(left: &[Ty], right: &[Ty], known: &mut Known) {
    for (left, right) in left.iter().zip(right) {
        unify(left, right, known);
    }
}
