//! Looks up methods and associated types by receiver type and name.

use super::tables::{Def, Key, Owner, Space, Tables};
use super::ty::{Known, TraitRef, Ty, unify};

/// Maximum depth when following wrappers, parameters and supertraits.
const MAX_DEPTH: usize = 16;

/// Maximum chain of glob imports followed to a trait.
const GLOBS_MAX: usize = 3;

/// The result of method resolution.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Found {
    /// This function, called on a value of this type.
    Function(usize, Ty),
    /// This declaration of a trait: any implementation may run.
    Trait(usize, Ty),
    /// An external method of this type.
    Outside(Ty),
    /// The receiver's type is insufficient.
    Unknown,
}

/// Whether calls dereference through this wrapper to its first type argument.
pub(super) fn is_wrapper(name: &str) -> bool {
    matches!(
        name,
        "Arc"
            | "Rc"
            | "Box"
            | "Pin"
            | "Cow"
            | "MutexGuard"
            | "RwLockReadGuard"
            | "RefMut"
            | "Ref"
            | "RwLockWriteGuard"
            | "OwnedMutexGuard"
            | "LazyLock"
            | "Lazy"
            | "ManuallyDrop"
            | "CachePadded"
            | "Guard"
            | "ArcSwap"
            | "LazyCell"
            | "MappedMutexGuard"
            | "AssertUnwindSafe"
            | "Wrapping"
            | "MaybeUninit"
            | "NonNull"
            | "UniquePtr"
    )
}

impl Tables<'_> {
    /// Resolves a method called in `module`. A trait's methods on external types, or from a blanket
    /// impl, apply only where the trait is in scope.
    pub(super) fn method(&self, module: usize, ty: &Ty, name: &str) -> Found {
        let found = self.method_at(ty, name, 0);
        let Found::Function(index, of) = &found else { return found };
        let of_trait = match self.functions[*index].owner {
            Owner::Impl(at) => self.impls[at].of_trait,
            Owner::Trait(of) => Some(of),
            Owner::Module => None,
        };
        match (of_trait, of) {
            (Some(it), Ty::Local(local, _)) => {
                self.shadowed_method(module, (*local, of), name, it).unwrap_or(found)
            }
            (Some(it), _) if !self.is_in_scope(it, module) => Found::Outside(ty.clone()),
            _ => found,
        }
    }

    /// Returns the method that a call means if `found_trait`, which also gives the type a method of
    /// this name, is not in scope: that of another trait, or that of the `Deref` target.
    fn shadowed_method(
        &self,
        module: usize,
        (local, ty): (usize, &Ty),
        name: &str,
        found_trait: usize,
    ) -> Option<Found> {
        let mut traits = self.trait_methods(local, name).filter(|(of, _)| *of != found_trait);
        let other = match traits.find(|(of, _)| self.is_in_scope(*of, module)) {
            Some((_, function)) => Found::Function(function, ty.clone()),
            None => match self.assoc(ty, "Target", 0) {
                Ty::Assoc(..) => return None,
                target => self.method_at(&target, name, 1),
            },
        };
        (matches!(other, Found::Function(..)) && !self.is_in_scope(found_trait, module))
            .then_some(other)
    }

    /// Iterates over the traits that implement a method `name` for a type, each with its function.
    pub(super) fn trait_methods(
        &self,
        local: usize,
        name: &str,
    ) -> impl Iterator<Item = (usize, usize)> {
        let functions = self.methods.get(&Key::Local(local)).and_then(|methods| methods.get(name));
        functions.into_iter().flatten().filter_map(|function| {
            match self.functions[*function].owner {
                Owner::Impl(of) => Some((self.impls[of].of_trait?, *function)),
                Owner::Module | Owner::Trait(_) => None,
            }
        })
    }

    /// Whether a trait is defined in or imported into a module. It compares names, since a path may
    /// go through other crates' re-exports.
    fn is_in_scope(&self, of: usize, module: usize) -> bool {
        let mut at = Some(module);
        while let Some(index) = at {
            if self.has_trait(of, index, 0) {
                return true;
            }
            at = self.modules[index].parent.filter(|_| self.modules[index].is_block);
        }
        false
    }

    fn has_trait(&self, of: usize, module: usize, depth: usize) -> bool {
        let (this, known) = (&self.traits[of], &self.modules[module]);
        let is_it = |def: &Def| match def {
            Def::Trait(index) => *index == of,
            Def::Use(path) => path.last().is_some_and(|last| **last == *this.name),
            _ => false,
        };
        let brings_in = |path: &std::rc::Rc<[String]>| match self.resolve(module, path, Space::Type)
        {
            Some((Def::Module(inner), [])) => self.has_trait(of, inner, depth + 1),
            _ => false,
        };
        known.names.values().flatten().any(is_it)
            || depth < GLOBS_MAX && known.globs.iter().any(brings_in)
    }

    fn method_at(&self, ty: &Ty, name: &str, depth: usize) -> Found {
        if depth > MAX_DEPTH {
            return Found::Unknown;
        }
        match ty {
            Ty::Unknown => Found::Unknown,
            Ty::Local(index, _) => self.method_of_local(*index, ty, name, depth),
            Ty::Foreign(outer, args) => self.method_of_foreign(outer, args, ty, name, depth),
            Ty::Param(index) => {
                let bounds = self.params[*index].bounds.clone();
                self.method_of_bounds(&bounds, ty, name, depth)
            }
            Ty::Bound(bounds) => self.method_of_bounds(bounds, ty, name, depth),
            Ty::Assoc(base, assoc) => match self.assoc(base, assoc, depth + 1) {
                Ty::Assoc(..) => Found::Outside(ty.clone()),
                known => self.method_at(&known, name, depth + 1),
            },
            Ty::Tuple(_) | Ty::Function(_) => {
                let key = if matches!(ty, Ty::Tuple(_)) { "(,)" } else { "fn" };
                let own = self.own_method(&Key::Foreign(key.into()), ty, name);
                own.or_else(|| self.own_method(&Key::Any, ty, name))
                    .unwrap_or_else(|| Found::Outside(ty.clone()))
            }
        }
    }

    /// Looks up an inherent or trait-provided method in the impls under `key`.
    fn own_method(&self, key: &Key, ty: &Ty, name: &str) -> Option<Found> {
        let own = self.methods.get(key).and_then(|methods| methods.get(name));
        // Among several, pick the impl that matches the type: `impl Foo<A>`, `impl Foo<B>`.
        if let Some(functions) = own {
            let fits = |function: &&usize| match self.functions[**function].owner {
                Owner::Impl(index) => could_be(&self.impls[index].self_ty, ty, 0),
                Owner::Module | Owner::Trait(_) => true,
            };
            let function = functions.iter().find(fits).or(functions.first())?;
            return Some(Found::Function(*function, ty.clone()));
        }
        let traits = self.impls_of.get(key)?.iter().filter_map(|index| self.impls[*index].of_trait);
        for of in traits {
            if let Some(function) = self.declared(of, name) {
                return Some(Found::Function(function, ty.clone()));
            }
        }
        None
    }

    fn method_of_local(&self, index: usize, ty: &Ty, name: &str, depth: usize) -> Found {
        let key = Key::Local(index);
        if let Some(found) = self.own_method(&key, ty, name) {
            return found;
        }
        let target = self.assoc(ty, "Target", depth + 1);
        if !matches!(target, Ty::Assoc(..)) {
            let found = self.method_at(&target, name, depth + 1);
            if let Found::Function(..) | Found::Trait(..) = found {
                return found;
            }
        }
        self.own_method(&Key::Any, ty, name).unwrap_or_else(|| Found::Outside(ty.clone()))
    }

    fn method_of_foreign(
        &self,
        outer: &std::rc::Rc<str>,
        args: &[Ty],
        ty: &Ty,
        name: &str,
        depth: usize,
    ) -> Found {
        if let Some(found) = self.own_method(&Key::Foreign(outer.clone()), ty, name) {
            return found;
        }
        let is_own = super::std_types::has_method(outer, name);
        if is_wrapper(outer) && !is_own {
            let inner = self.method_at(&ty.argument(0), name, depth + 1);
            match inner {
                Found::Outside(_) => {}
                found => return found,
            }
        } else if !is_own && !super::std_types::is_known(outer) {
            // An unknown wrapper: its contents may have the method.
            let mut inside: Vec<Found> = args
                .iter()
                .map(|arg| self.method_at(arg, name, depth + 1))
                .filter(|found| matches!(found, Found::Function(..) | Found::Trait(..)))
                .collect();
            if inside.len() == 1 {
                return inside.remove(0);
            }
        }
        self.own_method(&Key::Any, ty, name).unwrap_or_else(|| Found::Outside(ty.clone()))
    }

    fn method_of_bounds(&self, bounds: &[TraitRef], ty: &Ty, name: &str, depth: usize) -> Found {
        for bound in bounds {
            match bound {
                TraitRef::Local(index, _) => {
                    if let Some(function) = self.declared(*index, name) {
                        return Found::Trait(function, ty.clone());
                    }
                }
                TraitRef::Foreign(outer, args) if !args.is_empty() => {
                    let outer = Ty::Foreign(outer.clone(), args.clone());
                    match self.method_at(&outer, name, depth + 1) {
                        Found::Outside(_) | Found::Unknown => {}
                        found => return found,
                    }
                }
                TraitRef::Foreign(..) | TraitRef::Call(_) => {}
            }
        }
        self.own_method(&Key::Any, ty, name).unwrap_or_else(|| Found::Outside(ty.clone()))
    }

    /// Finds a method's declaration in a trait or its supertraits.
    pub(super) fn declared(&self, of: usize, name: &str) -> Option<usize> {
        let mut all = self.traits[of].with_supers.iter();
        all.find_map(|of| self.traits[*of].methods.get(name).copied())
    }

    /// The functions that may run when the declaration `declared` is called on a value of `ty`.
    pub(super) fn implementations(&self, declared: usize) -> Vec<usize> {
        let this = &self.functions[declared];
        let Owner::Trait(of) = this.owner else { return vec![declared] };
        let name = super::collect::text(&this.signature.ident);
        let mut found = Vec::new();
        let mut is_default_used = false;
        for implementation in &self.traits[of].impls {
            match self.impls[*implementation].methods.get(&name) {
                Some(function) => found.push(*function),
                None => is_default_used = true,
            }
        }
        if found.is_empty() || (is_default_used && this.body.is_some()) {
            found.push(declared);
        }
        found
    }

    /// Resolves `Base::Name` as far as possible.
    pub(super) fn assoc(&self, base: &Ty, name: &str, depth: usize) -> Ty {
        let unsolved = || Ty::Assoc(base.clone().into(), name.into());
        if depth > MAX_DEPTH {
            return Ty::Unknown;
        }
        let key = match base {
            Ty::Unknown => return Ty::Unknown,
            Ty::Local(index, _) => Key::Local(*index),
            Ty::Foreign(outer, args) => match (&**outer, name) {
                ("Iterator", "Item") | ("Future", "Output") => return base.argument(0),
                (_, "Target") if is_wrapper(outer) => return base.argument(0),
                _ if args.is_empty() && outer.is_empty() => return Ty::Unknown,
                _ => Key::Foreign(outer.clone()),
            },
            Ty::Param(index) => {
                return self.assoc_of_bounds(&self.params[*index].bounds, base, name, depth);
            }
            Ty::Bound(bounds) => return self.assoc_of_bounds(bounds, base, name, depth),
            Ty::Assoc(outer, inner) => {
                return match self.assoc(outer, inner, depth + 1) {
                    Ty::Assoc(..) => unsolved(),
                    known => self.assoc(&known, name, depth + 1),
                };
            }
            Ty::Tuple(_) | Ty::Function(_) => return Ty::Unknown,
        };
        let implementations = self.impls_of.get(&key).into_iter().flatten();
        for index in implementations {
            let this = &self.impls[*index];
            if let Some(ty) = this.assoc.get(name) {
                let mut known = Known::new();
                unify(&this.self_ty, base, &mut known);
                return ty.with(&known);
            }
        }
        unsolved()
    }

    fn assoc_of_bounds(&self, bounds: &[TraitRef], base: &Ty, name: &str, depth: usize) -> Ty {
        for bound in bounds {
            match bound {
                TraitRef::Local(index, fixed) => {
                    if let Some((_, ty)) = fixed.iter().find(|(known, _)| &**known == name) {
                        return ty.clone();
                    }
                    if let Some(bounds) = self.assoc_bounds(*index, name) {
                        // Leave it unresolved; the base type may become known later.
                        return match base {
                            Ty::Param(_) if depth == 0 => {
                                Ty::Assoc(base.clone().into(), name.into())
                            }
                            _ => Ty::Bound(bounds),
                        };
                    }
                }
                TraitRef::Foreign(outer, args) => {
                    let found = match (&**outer, name) {
                        ("Iterator", "Item") | ("Future", "Output") | ("Deref", "Target") => {
                            args.first().cloned()
                        }
                        _ => None,
                    };
                    if let Some(found) = found {
                        return found;
                    }
                }
                TraitRef::Call(_) => {}
            }
        }
        Ty::Assoc(base.clone().into(), name.into())
    }

    fn assoc_bounds(&self, of: usize, name: &str) -> Option<std::rc::Rc<[TraitRef]>> {
        let mut all = self.traits[of].with_supers.iter();
        all.find_map(|of| self.traits[*of].assoc.get(name).cloned())
    }

    /// Normalizes a type by substituting its known associated types.
    pub(super) fn normal(&self, ty: &Ty) -> Ty {
        match ty {
            Ty::Assoc(base, name) => {
                let base = self.normal(base);
                self.assoc(&base, name, 0)
            }
            Ty::Local(index, args) if !args.is_empty() => {
                Ty::Local(*index, args.iter().map(|ty| self.normal(ty)).collect())
            }
            Ty::Foreign(name, args) if !args.is_empty() => {
                Ty::Foreign(name.clone(), args.iter().map(|ty| self.normal(ty)).collect())
            }
            Ty::Tuple(parts) => Ty::Tuple(parts.iter().map(|ty| self.normal(ty)).collect()),
            other => other.clone(),
        }
    }
}

/// Whether type `actual` may match `pattern`.
fn could_be(pattern: &Ty, actual: &Ty, depth: usize) -> bool {
    let each = |left: &[Ty], right: &[Ty]| {
        left.iter().zip(right).all(|(left, right)| could_be(left, right, depth + 1))
    };
    match (pattern, actual) {
        _ if depth > MAX_DEPTH => true,
        (Ty::Local(a, left), Ty::Local(b, right)) => a == b && each(left, right),
        (Ty::Foreign(a, left), Ty::Foreign(b, right)) => a == b && each(left, right),
        (Ty::Local(..), Ty::Foreign(..)) | (Ty::Foreign(..), Ty::Local(..)) => false,
        _ => true,
    }
}
