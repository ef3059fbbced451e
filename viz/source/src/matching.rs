//! Decides whether an impl applies to a type. In doubt it does.

use super::lookup::MAX_DEPTH;
use super::tables::{Owner, Tables};
use super::ty::{TraitRef, Ty};

impl Tables<'_> {
    /// Returns the type of the impl that a function belongs to.
    pub(super) fn self_type(&self, function: usize) -> Option<&Ty> {
        match self.functions[function].owner {
            Owner::Impl(index) => Some(&self.impls[index].self_ty),
            Owner::Module | Owner::Trait(_) => None,
        }
    }

    /// Whether the impl of `function` may apply to a value of type `ty`.
    pub(super) fn accepts_receiver(&self, function: usize, ty: &Ty) -> bool {
        self.self_type(function).is_none_or(|self_ty| self.may_match(self_ty, ty, 0))
    }

    /// Whether type `actual` may match `pattern`.
    pub(super) fn may_match(&self, pattern: &Ty, actual: &Ty, depth: usize) -> bool {
        let each = |left: &[Ty], right: &[Ty]| {
            left.iter().zip(right).all(|(left, right)| self.may_match(left, right, depth + 1))
        };
        match (pattern, actual) {
            _ if depth > MAX_DEPTH => true,
            (_, Ty::Part(_)) => self.may_match(pattern, &Ty::guessed(), depth),
            // Bounds rarely decide between the impls of one type, and often cannot be checked.
            (Ty::Local(a, left), Ty::Local(b, right)) => {
                a == b
                    && left.iter().zip(right.iter()).all(|(left, right)| {
                        matches!(left, Ty::Param(_)) || self.may_match(left, right, depth + 1)
                    })
            }
            (Ty::Foreign(..), _) if actual.is_unnamed() || actual.is_named("literal") => true,
            (Ty::Foreign(a, left), Ty::Foreign(b, right)) => a == b && each(left, right),
            (Ty::Tuple(left), Ty::Tuple(right)) => left.len() == right.len() && each(left, right),
            (Ty::Bound(left), Ty::Bound(right)) => left.first().is_none_or(|bound| {
                right.iter().any(|other| match (bound, other) {
                    (TraitRef::Local(a, _), TraitRef::Local(b, _)) => a == b,
                    (TraitRef::Foreign(a, _), TraitRef::Foreign(b, _)) => a == b,
                    _ => false,
                })
            }),
            (Ty::Param(param), _) => {
                pattern == actual
                    || self.params[*param]
                        .bounds
                        .iter()
                        .all(|bound| self.may_implement(actual, bound))
            }
            (
                Ty::Local(..) | Ty::Foreign(..) | Ty::Tuple(_) | Ty::Bound(_),
                Ty::Local(..) | Ty::Foreign(..) | Ty::Tuple(_),
            ) => false,
            _ => true,
        }
    }

    /// Whether a type may satisfy a bound. A trait of the source needs an impl there, unless it has
    /// none at all, which suggests that a macro generates them.
    fn may_implement(&self, ty: &Ty, bound: &TraitRef) -> bool {
        let own = match ty {
            Ty::Param(index) => &self.params[*index].bounds[..],
            Ty::Bound(bounds) => bounds,
            Ty::Local(..) | Ty::Tuple(_) => &[],
            Ty::Foreign(..) if !ty.is_unnamed() => &[],
            _ => return true,
        };
        let index = match bound {
            TraitRef::Local(index, _) => index,
            TraitRef::Call(_) => return self.holds_function(ty),
            TraitRef::Foreign(..) => return true,
        };
        let impls = &self.traits[*index].impls;
        impls.is_empty()
            || own.iter().any(|own| matches!(own, TraitRef::Local(own, _) if self.traits[*own].supertraits.contains(index)))
            || impls.iter().any(|index| match (&self.impls[*index].self_ty, ty) {
                (Ty::Local(a, _), Ty::Local(b, _)) => a == b,
                (Ty::Foreign(a, _), Ty::Foreign(b, _)) => a == b || &**b == "literal",
                (Ty::Tuple(_), Ty::Tuple(_)) => true,
                (Ty::Param(_), _) => !self.impls[*index].is_forwarding,
                (pattern, _) => pattern.is_unknown(),
            })
    }

    /// Returns the type arguments of `ty` as text, such as `<Leader>`; nothing if all are generic.
    pub(super) fn type_arguments(&self, ty: &Ty) -> String {
        let (Ty::Local(_, args) | Ty::Foreign(_, args)) = ty else { return String::new() };
        let text = |arg: &Ty| match arg {
            Ty::Local(index, _) => {
                format!("{}{}", self.types[*index].name, self.type_arguments(arg))
            }
            Ty::Foreign(name, _) => format!("{name}{}", self.type_arguments(arg)),
            Ty::Tuple(parts) if parts.is_empty() => "()".to_owned(),
            Ty::Bound(bounds) => match bounds.first() {
                Some(TraitRef::Local(index, _)) => format!("dyn {}", self.traits[*index].name),
                _ => "_".to_owned(),
            },
            _ => "_".to_owned(),
        };
        let texts: Vec<String> = args.iter().map(text).collect();
        if texts.iter().all(|text| text == "_") {
            String::new()
        } else {
            format!("<{}>", texts.join(", "))
        }
    }
}
