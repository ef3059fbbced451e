//! Finds a function by a path through re-exports and type aliases, such as `tokio::spawn`.

use std::collections::BTreeSet;

use raftlens_source::aliases::{Alias, Target};
use raftlens_source::outline::Outlines;

use super::{Function, SourceGraph, flow};

/// Maximum number of paths that one name is rewritten to; glob imports can form cycles.
const MAX_REWRITES: usize = 256;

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
