//! Looks up methods and associated types by receiver type and name.

use super::std_names::is_std;
use super::tables::{Def, Namespace, Owner, ReceiverKey, Tables};
use super::ty::{Substitutions, TraitRef, Ty, unify};

/// Maximum depth when following wrappers, parameters and supertraits.
pub(super) const MAX_DEPTH: usize = 16;

/// Maximum chain of glob imports followed to a trait.
const MAX_GLOBS: usize = 3;

/// The result of method resolution.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum MethodResolution {
    /// This function, called on a value of this type.
    Function(usize, Ty),
    /// This declaration of a trait: any implementation may run.
    Trait(usize, Ty),
    /// An external method of this type.
    External(Ty),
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
            | "OwnedRwLockReadGuard"
            | "OwnedRwLockWriteGuard"
            | "RwLockUpgradableReadGuard"
            | "MappedMutexGuard"
            | "MappedRwLockReadGuard"
            | "MappedRwLockWriteGuard"
            | "AssertUnwindSafe"
            | "Wrapping"
            | "MaybeUninit"
            | "NonNull"
            | "UniquePtr"
            | super::std_types::LOCK_RESULT
    )
}

impl Tables<'_> {
    /// Resolves a method called in `module`. A trait's methods on external types, or from a blanket
    /// impl, apply only where the trait is in scope.
    pub(super) fn method(&self, module: usize, ty: &Ty, name: &str) -> MethodResolution {
        let found = match self.method_at(ty, name, 0) {
            MethodResolution::External(_) if ty.is_unnamed() || matches!(ty, Ty::Assoc(..)) => {
                return self.method_in_scope(module, ty, name);
            }
            found => found,
        };
        let MethodResolution::Function(index, owner) = &found else { return found };
        let trait_id = match self.functions[*index].owner {
            Owner::Impl(at) => self.impls[at].of_trait,
            Owner::Trait(owner) => Some(owner),
            Owner::Module => None,
        };
        match (trait_id, owner) {
            // The bounds of a blanket impl are not checked, and a derived `Deref` is not seen.
            (Some(found_trait), Ty::Local(local, _))
                if self.impl_method(&ReceiverKey::Local(*local), owner, name).is_none()
                    && (is_std(name) || !self.is_in_scope(found_trait, module)) =>
            {
                MethodResolution::External(ty.clone())
            }
            (Some(found_trait), Ty::Local(local, _)) => {
                self.shadowed_method(module, (*local, owner), name, found_trait).unwrap_or(found)
            }
            (Some(found_trait), _) if !self.is_in_scope(found_trait, module) => {
                MethodResolution::External(ty.clone())
            }
            _ => found,
        }
    }

    /// Resolves a method of a type that is not fully known to the trait in scope that declares it.
    fn method_in_scope(&self, module: usize, ty: &Ty, name: &str) -> MethodResolution {
        let applies = |index: usize| {
            let is_for_foreign = |at: &usize| matches!(self.impls[*at].self_ty, Ty::Foreign(..));
            self.is_in_scope(index, module)
                && (!ty.is_unnamed() || self.traits[index].impls.iter().any(is_for_foreign))
        };
        let mut named = self.by_name.get(name).filter(|_| !is_std(name)).into_iter().flatten();
        match named.find(|function| matches!(self.functions[**function].owner, Owner::Trait(index) if applies(index))) {
            Some(declared) => match self.implementations(*declared)[..] {
                [only] if ty.is_unnamed() => MethodResolution::Function(only, ty.clone()),
                _ => MethodResolution::Trait(*declared, ty.clone()),
            },
            None => MethodResolution::External(ty.clone()),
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
    ) -> Option<MethodResolution> {
        let mut traits =
            self.trait_methods(local, name).filter(|(trait_index, _)| *trait_index != found_trait);
        let other = match traits.find(|(trait_index, _)| self.is_in_scope(*trait_index, module)) {
            Some((_, function)) => MethodResolution::Function(function, ty.clone()),
            None => match self.assoc(ty, "Target", 0) {
                Ty::Assoc(..) => return None,
                target => self.method_at(&target, name, 1),
            },
        };
        (matches!(other, MethodResolution::Function(..)) && !self.is_in_scope(found_trait, module))
            .then_some(other)
    }

    /// Iterates over the traits that implement a method `name` for a type, each with its function.
    pub(super) fn trait_methods(
        &self,
        local: usize,
        name: &str,
    ) -> impl Iterator<Item = (usize, usize)> {
        let functions =
            self.methods.get(&ReceiverKey::Local(local)).and_then(|methods| methods.get(name));
        functions.into_iter().flatten().filter_map(|function| {
            match self.functions[*function].owner {
                Owner::Impl(trait_index) => Some((self.impls[trait_index].of_trait?, *function)),
                Owner::Module | Owner::Trait(_) => None,
            }
        })
    }

    /// Whether a trait is defined in or imported into a module. It compares names, since a path may
    /// go through other crates' re-exports.
    pub(super) fn is_in_scope(&self, trait_index: usize, module: usize) -> bool {
        let outer = |at: &usize| self.modules[*at].parent.filter(|_| self.modules[*at].is_block);
        *self.traits_in_scope.borrow_mut().entry((trait_index, module)).or_insert_with(|| {
            std::iter::successors(Some(module), outer).any(|at| self.has_trait(trait_index, at, 0))
        })
    }

    fn has_trait(&self, trait_index: usize, module: usize, depth: usize) -> bool {
        let (definition, resolved) = (&self.traits[trait_index], &self.modules[module]);
        let is_match = |def: &Def| match def {
            Def::Trait(index) => *index == trait_index,
            Def::Use(path) => path.last().is_some_and(|last| **last == *definition.name),
            _ => false,
        };
        let glob_imports =
            |path: &std::rc::Rc<[String]>| match self.resolve(module, path, Namespace::Type) {
                Some((Def::Module(inner), [])) => self.has_trait(trait_index, inner, depth + 1),
                _ => false,
            };
        resolved.names.values().flatten().any(is_match)
            || depth < MAX_GLOBS && resolved.globs.iter().any(glob_imports)
    }

    fn method_at(&self, ty: &Ty, name: &str, depth: usize) -> MethodResolution {
        if depth > MAX_DEPTH {
            return MethodResolution::Unknown;
        }
        match ty {
            Ty::Unknown => MethodResolution::Unknown,
            Ty::Part(_) => self.method_at(&Ty::guessed(), name, depth),
            Ty::Local(index, _) => self.method_of_local(*index, ty, name, depth),
            Ty::Foreign(outer, args) => self.method_of_foreign(outer, args, ty, name, depth),
            Ty::Param(index) => {
                let bounds = self.params[*index].bounds.clone();
                self.method_of_bounds(&bounds, ty, name, depth)
            }
            Ty::Bound(bounds) => self.method_of_bounds(bounds, ty, name, depth),
            Ty::Assoc(base, assoc) => match self.assoc(base, assoc, depth + 1) {
                Ty::Assoc(..) => MethodResolution::External(ty.clone()),
                resolved => self.method_at(&resolved, name, depth + 1),
            },
            Ty::Tuple(_) | Ty::Function(_) => {
                let key = if matches!(ty, Ty::Tuple(_)) { "(,)" } else { "fn" };
                let own = self.impl_method(&ReceiverKey::Foreign(key.into()), ty, name);
                own.or_else(|| self.impl_method(&ReceiverKey::Blanket, ty, name))
                    .unwrap_or_else(|| MethodResolution::External(ty.clone()))
            }
        }
    }

    /// Looks up an inherent or trait-provided method in the impls under `key`.
    fn impl_method(&self, key: &ReceiverKey, ty: &Ty, name: &str) -> Option<MethodResolution> {
        let own = self.methods.get(key).and_then(|methods| methods.get(name));
        let own = own.map_or(&[][..], Vec::as_slice);
        let mut fitting = own.iter().filter(|function| self.accepts_receiver(**function, ty));
        if let Some(first) = fitting.next() {
            // Between `impl Door<Open>` and `impl Door<Shut>`, only the type argument decides.
            let is_ambiguous = self.self_type(*first).is_some_and(|chosen| {
                *key != ReceiverKey::Blanket
                    && fitting.any(|other| !self.accepts_receiver(*other, chosen))
            });
            return Some(match is_ambiguous {
                true => MethodResolution::Unknown,
                false => MethodResolution::Function(*first, ty.clone()),
            });
        }
        let provided = self.impls_of.get(key)?.iter().find_map(|index| {
            let def = &self.impls[*index];
            self.trait_method(def.of_trait?, name).filter(|function| {
                self.functions[*function].body.is_some() && self.may_match(&def.self_ty, ty, 0)
            })
        });
        // The only method of that name is more reliable than an inferred type argument.
        let only =
            own.first().copied().filter(|_| own.len() == 1 && matches!(key, ReceiverKey::Local(_)));
        provided.or(only).map(|function| MethodResolution::Function(function, ty.clone()))
    }

    fn method_of_local(&self, index: usize, ty: &Ty, name: &str, depth: usize) -> MethodResolution {
        let key = ReceiverKey::Local(index);
        if let Some(found) = self.impl_method(&key, ty, name) {
            return found;
        }
        let target = self.assoc(ty, "Target", depth + 1);
        if !matches!(target, Ty::Assoc(..)) {
            let found = self.method_at(&target, name, depth + 1);
            if !matches!(found, MethodResolution::External(_)) {
                return found;
            }
        }
        self.impl_method(&ReceiverKey::Blanket, ty, name)
            .unwrap_or_else(|| MethodResolution::External(ty.clone()))
    }

    fn method_of_foreign(
        &self,
        outer: &std::rc::Rc<str>,
        args: &[Ty],
        ty: &Ty,
        name: &str,
        depth: usize,
    ) -> MethodResolution {
        // The methods of std's containers take precedence over those of traits.
        if is_std(name) && super::std_types::is_known(outer) && !super::naming::is_io(name) {
            return MethodResolution::External(ty.clone());
        }
        let is_own = super::std_types::has_method(outer, name);
        // A method that takes `self: Pin<&mut Self>` comes before an impl for `Pin` itself.
        if &**outer == "Pin"
            && !is_own
            && let found @ (MethodResolution::Function(..) | MethodResolution::Trait(..)) =
                self.method_at(&ty.argument(0), name, depth + 1)
        {
            return found;
        }
        if let Some(found) = self.impl_method(&ReceiverKey::Foreign(outer.clone()), ty, name) {
            return found;
        }
        if is_wrapper(outer) && !is_own {
            let inner = self.method_at(&ty.argument(0), name, depth + 1);
            match inner {
                MethodResolution::External(_) => {}
                found => return found,
            }
        } else if !is_own && !super::std_types::is_known(outer) {
            // An unknown wrapper: its contents may have the method.
            let mut inside: Vec<MethodResolution> = args
                .iter()
                .map(|arg| self.method_at(arg, name, depth + 1))
                .filter(|found| {
                    matches!(found, MethodResolution::Function(..) | MethodResolution::Trait(..))
                })
                .collect();
            if inside.len() == 1 {
                return match inside.remove(0) {
                    _ if is_std(name) => MethodResolution::Unknown,
                    // An adapter usually implements the trait of its contents itself.
                    MethodResolution::Function(index, _)
                        if self.implements_foreign_trait(index) =>
                    {
                        MethodResolution::Unknown
                    }
                    found => found,
                };
            }
        }
        self.impl_method(&ReceiverKey::Blanket, ty, name)
            .unwrap_or_else(|| MethodResolution::External(ty.clone()))
    }

    fn method_of_bounds(
        &self,
        bounds: &[TraitRef],
        ty: &Ty,
        name: &str,
        depth: usize,
    ) -> MethodResolution {
        for bound in bounds {
            match bound {
                TraitRef::Local(index, _) => {
                    if let Some(function) = self.trait_method(*index, name) {
                        return MethodResolution::Trait(function, ty.clone());
                    }
                }
                TraitRef::Foreign(outer, args) if !args.is_empty() => {
                    if outer.starts_with("Deref") {
                        match self.method_at(&args[0], name, depth + 1) {
                            MethodResolution::External(_) | MethodResolution::Unknown => {}
                            found => return found,
                        }
                    }
                }
                TraitRef::Foreign(..) | TraitRef::Call(_) => {}
            }
        }
        self.impl_method(&ReceiverKey::Blanket, ty, name)
            .unwrap_or_else(|| MethodResolution::External(ty.clone()))
    }

    /// Whether a function implements a trait of another crate, which may have other implementations.
    pub(super) fn implements_foreign_trait(&self, function: usize) -> bool {
        matches!(self.functions[function].owner, Owner::Impl(at) if self.impls[at].syntax.trait_.is_some() && self.impls[at].of_trait.is_none())
    }

    /// Finds a method's declaration in a trait or its supertraits.
    pub(super) fn trait_method(&self, trait_index: usize, name: &str) -> Option<usize> {
        let mut all = self.traits[trait_index].supertraits.iter();
        all.find_map(|trait_index| self.traits[*trait_index].methods.get(name).copied())
    }

    /// The functions that may run when the declaration `declared` is called on a value of `ty`.
    pub(super) fn implementations(&self, declared: usize) -> Vec<usize> {
        let def = &self.functions[declared];
        let Owner::Trait(trait_index) = def.owner else { return vec![declared] };
        let name = super::collect::ident_text(&def.signature.ident);
        let mut found = Vec::new();
        let mut is_default_used = false;
        let impls = self.traits[trait_index].impls.iter().map(|index| &self.impls[*index]);
        for implementation in impls.filter(|def| !def.is_forwarding) {
            match implementation.methods.get(&name) {
                Some(function) => found.push(*function),
                None => is_default_used = true,
            }
        }
        if found.is_empty() || (is_default_used && def.body.is_some()) {
            found.push(declared);
        }
        found
    }

    /// Resolves `Base::Name` as far as possible.
    pub(super) fn assoc(&self, base: &Ty, name: &str, depth: usize) -> Ty {
        let unresolved = || Ty::Assoc(base.clone().into(), name.into());
        if depth > MAX_DEPTH {
            return Ty::Unknown;
        }
        let key = match base {
            Ty::Unknown => return Ty::Unknown,
            Ty::Local(index, _) => ReceiverKey::Local(*index),
            Ty::Foreign(outer, args) => match (&**outer, name) {
                ("Iterator", "Item") | ("Future", "Output") => return base.argument(0),
                (_, "Target") if is_wrapper(outer) => return base.argument(0),
                _ if args.is_empty() && outer.is_empty() => return Ty::Unknown,
                _ => ReceiverKey::Foreign(outer.clone()),
            },
            Ty::Param(index) => {
                return self.assoc_of_bounds(&self.params[*index].bounds, base, name, depth);
            }
            Ty::Bound(bounds) => return self.assoc_of_bounds(bounds, base, name, depth),
            Ty::Assoc(outer, inner) => {
                return match self.assoc(outer, inner, depth + 1) {
                    Ty::Assoc(..) => unresolved(),
                    resolved => self.assoc(&resolved, name, depth + 1),
                };
            }
            Ty::Tuple(_) | Ty::Function(_) => return Ty::Unknown,
            Ty::Part(_) => return unresolved(),
        };
        let implementations = self.impls_of.get(&key).into_iter().flatten();
        for index in implementations {
            let def = &self.impls[*index];
            if let Some(ty) = def.assoc.get(name).filter(|_| self.may_match(&def.self_ty, base, 0))
            {
                let mut resolved = Substitutions::new();
                unify(&def.self_ty, base, &mut resolved);
                return ty.substitute(&resolved);
            }
        }
        unresolved()
    }

    fn assoc_of_bounds(&self, bounds: &[TraitRef], base: &Ty, name: &str, depth: usize) -> Ty {
        for bound in bounds {
            match bound {
                TraitRef::Local(index, bindings) => {
                    if let Some((_, ty)) = bindings.iter().find(|(resolved, _)| &**resolved == name)
                    {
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

    fn assoc_bounds(&self, trait_index: usize, name: &str) -> Option<std::rc::Rc<[TraitRef]>> {
        let mut all = self.traits[trait_index].supertraits.iter();
        all.find_map(|trait_index| self.traits[*trait_index].assoc.get(name).cloned())
    }

    /// Normalizes a type by substituting its known associated types.
    pub(super) fn normalize(&self, ty: &Ty) -> Ty {
        match ty {
            Ty::Assoc(base, name) => {
                let base = self.normalize(base);
                self.assoc(&base, name, 0)
            }
            Ty::Local(index, args) if !args.is_empty() => {
                Ty::Local(*index, args.iter().map(|ty| self.normalize(ty)).collect())
            }
            Ty::Foreign(name, args) if !args.is_empty() => {
                Ty::Foreign(name.clone(), args.iter().map(|ty| self.normalize(ty)).collect())
            }
            Ty::Tuple(parts) => Ty::Tuple(parts.iter().map(|ty| self.normalize(ty)).collect()),
            other => other.clone(),
        }
    }
}
