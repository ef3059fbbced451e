//! Groups the functions that replace each other under different `cfg` conditions.
//!
//! Name resolution finds one definition, that of the default build. Two functions are alternatives if
//! they have the same path, after the targets of conditional imports of one name are identified:
//! `#[cfg(unix)] use unix::Socket` and `#[cfg(windows)] use windows::Socket`.

use std::collections::BTreeMap;
use std::rc::Rc;

use foldhash::HashMap;

use super::cfg::ConditionId;
use super::tables::{Def, Namespace, Owner, Tables};
use super::ty::Ty;

/// One of several definitions of a function.
#[derive(Debug)]
pub(super) struct Alternative {
    pub(super) function: usize,
    /// The conditions that not all of the definitions have, outermost first.
    pub(super) conditions: Vec<ConditionId>,
    /// The only module in which it is an alternative, if just its import is conditional.
    pub(super) scope: Option<usize>,
    /// Whether it only stands in for the others; a call that names its own type means just it.
    is_fallback: bool,
}

/// A conditional import or type alias.
struct Import<'t> {
    /// The path that its target is identified with.
    canonical: String,
    module: usize,
    conditions: &'t [ConditionId],
    /// Whether it is an alias that stands in for a type which other builds define.
    is_fallback: bool,
}

/// Returns the alternatives of each function that has some, itself included, the default first.
pub(super) fn find(tables: &Tables<'_>) -> HashMap<usize, Rc<[Alternative]>> {
    let imports = conditional_imports(tables);
    let mut groups: HashMap<(String, &str), Vec<Alternative>> = HashMap::default();
    for (function, def) in tables.functions.iter().enumerate() {
        if def.conditions.is_empty() && imports.is_empty() {
            continue;
        }
        let mut path = function_path(tables, function);
        let mut alternative = Alternative {
            function,
            conditions: def.conditions.clone(),
            scope: None,
            is_fallback: false,
        };
        let of_trait = tables.public_functions[function].of_trait.as_deref().unwrap_or("");
        let mut ends = path.match_indices("::").map(|(end, _)| end).chain([path.len()]);
        if let Some((end, import)) = ends.find_map(|end| Some((end, imports.get(&path[..end])?))) {
            let canonical = format!("{}{}", import.canonical, &path[end..]);
            if import.is_fallback {
                let conditions = [&def.conditions, import.conditions].concat();
                groups.entry((canonical, of_trait)).or_default().push(Alternative {
                    function,
                    conditions,
                    scope: None,
                    is_fallback: true,
                });
            } else {
                path = canonical;
                if alternative.conditions.is_empty() {
                    (alternative.conditions, alternative.scope) =
                        (import.conditions.to_vec(), Some(import.module));
                }
            }
        }
        if !alternative.conditions.is_empty() {
            groups.entry((path, of_trait)).or_default().push(alternative);
        }
    }
    let mut found = HashMap::default();
    for mut group in groups.into_values() {
        let mut shared = group[0].conditions.clone();
        shared.retain(|condition| group.iter().all(|other| other.conditions.contains(condition)));
        group
            .iter_mut()
            .for_each(|one| one.conditions.retain(|condition| !shared.contains(condition)));
        // Equal conditions mean overloads, such as `From<A>` and `From<B>`.
        let are_distinct = group.iter().enumerate().all(|(at, one)| {
            !one.conditions.is_empty()
                && group[..at].iter().all(|other| other.conditions != one.conditions)
        });
        let has_trait_arguments = |one: &Alternative| match tables.functions[one.function].owner {
            Owner::Impl(index) => tables.impls[index]
                .syntax
                .trait_
                .iter()
                .flat_map(|(path, _)| &path.segments)
                .any(|segment| !segment.arguments.is_none()),
            Owner::Module | Owner::Trait(_) => false,
        };
        if are_distinct && !group.iter().any(has_trait_arguments) {
            group.sort_by_key(|one| {
                !one.conditions.iter().all(|id| tables.conditions[*id].is_default)
            });
            let group: Rc<[Alternative]> = group.into();
            found.extend(
                group
                    .iter()
                    .filter(|one| !one.is_fallback)
                    .map(|one| (one.function, Rc::clone(&group))),
            );
        }
    }
    found
}

/// Returns the conditional imports that compete with another one, by the path of their target.
fn conditional_imports<'t>(tables: &'t Tables<'_>) -> HashMap<String, Import<'t>> {
    let mut by_name: BTreeMap<(usize, &str), Vec<(String, _)>> = BTreeMap::new();
    for (module, name, def, conditions) in &tables.conditional_names {
        let target = match def {
            Def::Use(path) => [Namespace::Type, Namespace::Value].into_iter().find_map(|space| {
                tables
                    .resolve(*module, path, space)
                    .filter(|(_, rest)| rest.is_empty())
                    .map(|(def, _)| def)
            }),
            other => Some(other.clone()),
        };
        let path = match target {
            Some(Def::Module(index)) => tables.modules[index].path.clone(),
            Some(Def::Function(index)) => function_path(tables, index),
            Some(Def::Type(index)) => match tables.instantiate(index, &[]) {
                Ty::Local(index, _) => type_path(tables, index),
                _ => continue,
            },
            _ => continue,
        };
        by_name.entry((*module, name)).or_default().push((path, conditions.as_slice()));
    }
    let mut imports = HashMap::default();
    for ((module, name), targets) in &by_name {
        if targets
            .iter()
            .any(|(path, conditions)| *path != targets[0].0 && *conditions != targets[0].1)
        {
            let own = format!("{}::{name}", tables.modules[*module].path);
            let first = tables.modules[*module].names.get(*name).and_then(|defs| defs.first());
            let is_defined =
                matches!(first, Some(Def::Type(_))) && targets.iter().any(|(path, _)| *path == own);
            let canonical = if is_defined { &own } else { &targets[0].0 };
            for (path, conditions) in targets.iter().filter(|(path, _)| !is_defined || *path != own)
            {
                imports.entry(path.clone()).or_insert(Import {
                    canonical: canonical.clone(),
                    module: *module,
                    conditions,
                    is_fallback: is_defined,
                });
            }
        }
    }
    imports
}

fn type_path(tables: &Tables<'_>, index: usize) -> String {
    let def = &tables.types[index];
    format!("{}::{}", tables.modules[def.module].path, def.name)
}

/// Returns the path of a function; that of a method goes through its type, with any type arguments.
fn function_path(tables: &Tables<'_>, function: usize) -> String {
    let (def, public) = (&tables.functions[function], &tables.public_functions[function]);
    match def.owner {
        Owner::Impl(index) => match &tables.impls[index].self_ty {
            ty @ Ty::Local(local, _) => {
                format!(
                    "{}::{}{}",
                    type_path(tables, *local),
                    def.signature.ident,
                    tables.type_arguments(ty)
                )
            }
            other => format!("{}::{}{}", public.module, public.name, tables.type_arguments(other)),
        },
        Owner::Module | Owner::Trait(_) => format!("{}::{}", public.module, public.name),
    }
}
