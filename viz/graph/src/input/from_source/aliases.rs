//! Finds a function by a path through re-exports and type aliases, such as `tokio::spawn`.

use std::collections::BTreeSet;

use super::outline::{NameId, Outlines};
use super::tables::{Def, Namespace, Tables};
use super::ty::Ty;
use super::{Function, SourceGraph, flow};

/// Maximum number of paths that one name is rewritten to; glob imports can form cycles.
const MAX_REWRITES: usize = 256;

/// A path, and the item that it stands for.
#[derive(Clone, Debug)]
pub(super) struct Alias {
    /// From the crate: `tokio::spawn`. For a glob import, the importing module.
    path: String,
    target: Target,
}

#[derive(Clone, Debug)]
enum Target {
    /// The path at which a function, a trait or a module is defined.
    Path(String),
    /// A type, whose methods may be defined in any module.
    Type(NameId),
}

/// Lists the imports and the types of all modules.
pub(super) fn collect(tables: &Tables<'_>) -> Vec<Alias> {
    let mut aliases = Vec::new();
    for (index, module) in tables.modules.iter().enumerate().filter(|(_, module)| !module.is_block)
    {
        for (name, defs) in &module.names {
            for def in defs.iter().filter(|def| matches!(def, Def::Use(_) | Def::Type(_))) {
                for target in targets(tables, index, def) {
                    aliases.push(Alias { path: format!("{}::{name}", module.path), target });
                }
            }
        }
        for glob in &module.globs {
            for target in targets(tables, index, &Def::Use(glob.clone())) {
                aliases.push(Alias { path: module.path.clone(), target });
            }
        }
    }
    aliases
}

/// Returns what a name of `module` stands for; an import may have a target in each namespace.
fn targets(tables: &Tables<'_>, module: usize, def: &Def) -> Vec<Target> {
    let path = match def {
        Def::Use(path) => {
            let spaces = [Namespace::Type, Namespace::Value].into_iter();
            let resolved = spaces.filter_map(|space| tables.resolve(module, path, space));
            return resolved.flat_map(|(def, _)| targets(tables, module, &def)).collect();
        }
        Def::Type(index) => {
            let Ty::Local(index, _) = tables.instantiate(*index, &[]) else { return Vec::new() };
            return tables.type_id(index).map(Target::Type).into_iter().collect();
        }
        Def::Module(index) => tables.modules[*index].path.clone(),
        Def::Function(index) => {
            let function = &tables.public_functions[*index];
            format!("{}::{}", function.module, function.name)
        }
        Def::Trait(index) => {
            let def = &tables.traits[*index];
            format!("{}::{}", tables.modules[def.module].path, def.name)
        }
        _ => return Vec::new(),
    };
    vec![Target::Path(path)]
}

/// Whether `path` ends with the whole segments of `suffix`.
pub(super) fn ends_with(path: &str, suffix: &str) -> bool {
    path.strip_suffix(suffix).is_some_and(|start| start.is_empty() || start.ends_with("::"))
}

/// Returns the functions that `name` means, by the path of their definition or else through the
/// fewest aliases.
pub(super) fn find_functions(graph: &SourceGraph, outlines: &Outlines, name: &str) -> Vec<usize> {
    let name = name.trim_end_matches("()").trim_start_matches("crate::");
    let mut found = BTreeSet::from_iter(flow::find_functions(graph, name));
    let mut seen = BTreeSet::new();
    let mut paths = BTreeSet::from([name.to_owned()]);

    while found.is_empty() && !paths.is_empty() && seen.len() < MAX_REWRITES {
        for path in std::mem::take(&mut paths) {
            for (target, rest) in matching(&outlines.aliases, &path) {
                match target {
                    Target::Type(id) => found.extend((0..graph.functions.len()).filter(|index| {
                        outlines.functions[*index].self_type == Some(*id)
                            && rest.strip_prefix("::") == Some(graph.functions[*index].short_name())
                    })),
                    Target::Path(start) => _ = paths.insert(format!("{start}{rest}")),
                }
            }
        }
        paths.retain(|path| seen.insert(path.clone()));
        found.extend(paths.iter().flat_map(|path| flow::find_functions(graph, path)));
    }
    if found.is_empty() {
        found.extend(
            (0..graph.functions.len())
                .filter(|index| is_abbreviation(name, &graph.functions[*index])),
        );
    }
    found.into_iter().collect()
}

/// Whether `name` is the path of `function` without some of its modules.
fn is_abbreviation(name: &str, function: &Function) -> bool {
    let Some(modules) =
        name.strip_suffix(&function.name).and_then(|start| start.strip_suffix("::"))
    else {
        return false;
    };
    let mut actual = function.module.split("::");
    modules.split("::").all(|module| actual.any(|other| other == module))
}

/// Iterates over the targets of the aliases that `path` starts with, each with the rest of the path.
fn matching<'a>(
    aliases: &'a [Alias],
    path: &'a str,
) -> impl Iterator<Item = (&'a Target, &'a str)> {
    let ends = path.match_indices("::").map(|(end, _)| end).chain([path.len()]);
    ends.flat_map(move |end| {
        let found = aliases.iter().filter(move |alias| ends_with(&alias.path, &path[..end]));
        found.map(move |alias| (&alias.target, &path[end..]))
    })
}
