//! Name resolution: resolves a path through modules, `use` declarations and glob imports.

use std::rc::Rc;

use super::tables::{Def, Namespace, Tables};

/// Longest chain of `use` that is followed.
const MAX_DEPTH: usize = 24;

impl Tables<'_> {
    /// Resolves a path in a module and returns the remaining segments: `Peer::new` leaves `new`.
    /// `None` if the path is external.
    pub(super) fn resolve<'p>(
        &self,
        module: usize,
        path: &'p [String],
        space: Namespace,
    ) -> Option<(Def, &'p [String])> {
        let key = (module, path.to_vec(), space);
        let known = self.resolved.borrow().get(&key).cloned();
        let found = known.unwrap_or_else(|| {
            let found = self.follow(module, path, space, 0);
            self.visited.borrow_mut().clear();
            let found = found.map(|(def, rest)| (def, rest.len()));
            self.resolved.borrow_mut().insert(key, found.clone());
            found
        });
        found.map(|(def, rest)| (def, &path[path.len() - rest..]))
    }

    fn follow<'p>(
        &self,
        module: usize,
        path: &'p [String],
        space: Namespace,
        depth: usize,
    ) -> Option<(Def, &'p [String])> {
        let (first, mut rest) = path.split_first()?;
        if depth > MAX_DEPTH {
            return None;
        }
        let namespace = if rest.is_empty() { space } else { Namespace::Type };
        let mut def = match first.as_str() {
            "crate" | "$crate" => Def::Module(self.modules[module].root),
            "self" => Def::Module(self.enclosing_module(module)),
            "super" => Def::Module(self.modules[self.enclosing_module(module)].parent?),
            // `::std` is external.
            "" => {
                let (name, after) = rest.split_first()?;
                rest = after;
                Def::Module(self.dependency(module, name)?)
            }
            name => self.lookup(module, name, namespace, depth + 1)?,
        };
        while let Def::Module(inner) = def {
            let Some((name, after)) = rest.split_first() else { break };
            let namespace = if after.is_empty() { space } else { Namespace::Type };
            rest = after;
            def = match name.as_str() {
                "super" => Def::Module(self.modules[inner].parent?),
                "self" => Def::Module(inner),
                name => self.lookup_in(inner, name, namespace, depth + 1)?,
            };
        }
        // A variant is the segment after its type.
        if let (Def::Type(index), Some((name, after))) = (&def, rest.split_first())
            && self.types[*index].names.contains_key(name.as_str())
        {
            return Some((Def::Variant(*index, name.as_str().into()), after));
        }
        Some((def, rest))
    }

    /// Returns the enclosing module of a function's block scope.
    fn enclosing_module(&self, module: usize) -> usize {
        let mut at = module;
        while let (true, Some(parent)) = (self.modules[at].is_block, self.modules[at].parent) {
            at = parent;
        }
        at
    }

    /// Looks up a name in the scope of a module.
    fn lookup(&self, module: usize, name: &str, space: Namespace, depth: usize) -> Option<Def> {
        let mut at = Some(module);
        while let Some(index) = at {
            if let Some(found) = self.lookup_in(index, name, space, depth) {
                return Some(found);
            }
            at = self.modules[index].parent.filter(|_| self.modules[index].is_block);
        }
        // Macros are textually scoped: visible after their definition, including in inner modules.
        if space == Namespace::Macro
            && let Some(parent) = self.modules[module].parent
        {
            return self.lookup(parent, name, space, depth);
        }
        self.dependency(module, name).filter(|_| space == Namespace::Type).map(Def::Module)
    }

    /// Returns the root module of the crate that code in `module` calls `name`.
    fn dependency(&self, module: usize, name: &str) -> Option<usize> {
        let renames = &self.manifests[&self.modules[module].root].renames;
        self.crates.get(renames.get(name).map_or(name, String::as_str)).copied()
    }

    /// Looks up a name that a module defines or imports.
    fn lookup_in(&self, module: usize, name: &str, space: Namespace, depth: usize) -> Option<Def> {
        // Visit cyclic glob imports once per name.
        let key = (module, Rc::from(name), space);
        if depth > MAX_DEPTH || !self.visited.borrow_mut().insert(key.clone()) {
            return None;
        }
        let found = self.find_in(module, name, space, depth);
        if found.is_some() {
            self.visited.borrow_mut().remove(&key);
        }
        found
    }

    fn find_in(&self, module: usize, name: &str, space: Namespace, depth: usize) -> Option<Def> {
        let known = &self.modules[module];
        let own = known.names.get(name).into_iter().flatten();
        for def in own.filter(|def| def.is_in_namespace(space)) {
            match def {
                Def::Use(path) => {
                    // An external import of its own name: `use tracing;`.
                    let is_self_import = path.len() == 1 && path[0] == name;
                    let found = match is_self_import {
                        true => self.dependency(module, name).map(Def::Module),
                        false => self
                            .follow(module, path, space, depth + 1)
                            .filter(|(_, rest)| rest.is_empty())
                            .map(|(def, _)| def),
                    };
                    match found {
                        Some(def) if def.is_in_namespace(space) => return Some(def),
                        // It may be in another name space of the same path.
                        Some(_) => {}
                        None if self.is_external_path(module, path) => {
                            return path.last().map(|last| Def::Foreign(last.as_str().into()));
                        }
                        None => {}
                    }
                }
                other => return Some(other.clone()),
            }
        }
        known.globs.iter().find_map(|path| {
            match self.follow(module, path, Namespace::Type, depth + 1) {
                Some((Def::Module(inner), [])) if inner != module => {
                    self.lookup_in(inner, name, space, depth + 1)
                }
                Some((Def::Type(index), [])) => {
                    let name: Rc<str> = name.into();
                    self.types[index].names.contains_key(&name).then_some(Def::Variant(index, name))
                }
                _ => None,
            }
        })
    }

    /// Whether a path's first segment is external.
    fn is_external_path(&self, module: usize, path: &[String]) -> bool {
        match path.first().map(String::as_str) {
            None | Some("crate" | "self" | "super" | "$crate") => false,
            Some("") => path.get(1).is_none_or(|name| self.dependency(module, name).is_none()),
            Some(first) => {
                let is_local = self.modules[module].names.get(first).is_some_and(|defs| {
                    defs.iter().any(|def| matches!(def, Def::Module(_) | Def::Type(_)))
                });
                !is_local && self.dependency(module, first).is_none()
            }
        }
    }
}
