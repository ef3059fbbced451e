//! Finds a function by a path through re-exports and type aliases, such as `tokio::spawn`.

use std::collections::BTreeSet;

use raftlens_render::internal::is_joined_path;
use raftlens_source::Function;
use raftlens_source::internal::aliases::{Alias, Target};
use raftlens_source::internal::outline::Outlines;

use super::{SourceGraph, flow};

/// Maximum number of paths that one name is rewritten to; glob imports can form cycles.
const MAX_REWRITES: usize = 256;

/// In place of a trait, it chooses the method that implements none.
pub(crate) const INHERENT: &str = "inherent";

/// Whether `path` ends with the whole segments of `suffix`.
pub(crate) fn ends_with(path: &str, suffix: &str) -> bool {
    path.strip_suffix(suffix).is_some_and(|start| start.is_empty() || start.ends_with("::"))
}

/// Returns a name without what a call or a chart puts around it: `Self::`, `()` and ` +3`.
pub(crate) fn without_decoration(name: &str) -> &str {
    let is_count = |(_, count): &(&str, &str)| count.parse::<usize>().is_ok();
    let name = name.rsplit_once(" +").filter(is_count).map_or(name, |(name, _)| name);
    name.trim_end_matches("()").trim_end_matches("(..)").trim_start_matches("Self::")
}

/// Returns the functions that `name` means. It may choose among functions of one name as Rust does, in
/// `<Post as Letters>::send`, or as a chart's label does: `send (Letters)`, `send (line 7)`, `send cfg(unix)`.
pub fn find_functions(graph: &SourceGraph, outlines: &Outlines, name: &str) -> Vec<usize> {
    let name = without_decoration(name);
    let qualified = name.strip_prefix('<').and_then(|rest| {
        let (owner, rest) = rest.split_once(" as ")?;
        let (of_trait, method) = rest.rsplit_once(">::")?;
        Some((format!("{owner}::{method}"), of_trait))
    });
    let labelled = || {
        let (path, choice) = name.split_once(" cfg(").or(name.split_once(" ("))?;
        Some((path.to_owned(), choice.strip_suffix(')')?))
    };
    let Some((path, choice)) = qualified.or_else(labelled) else {
        return find_by_path(graph, outlines, name);
    };

    let trait_name = choice.split('<').next().and_then(|path| path.rsplit("::").next());
    let mut found = find_by_path(graph, outlines, &path);
    found.retain(|index| {
        let (function, condition) =
            (&graph.functions[*index], outlines.functions[*index].condition);
        function.of_trait.as_deref() == trait_name
            || choice == INHERENT && function.of_trait.is_none()
            || choice == format!("line {}", function.line)
            || condition.is_some_and(|id| outlines.conditions[id].text == choice)
    });
    found
}

/// Returns the names of the structs and variants that `name` means through an import or a type alias.
pub fn find_data(graph: &SourceGraph, outlines: &Outlines, name: &str) -> Vec<String> {
    let real_name = |(target, rest): (&Target, &str)| match target {
        Target::Type(id) => Some(format!("{}{rest}", graph.names[*id].name)),
        Target::Path(_) => None,
    };
    matching(&outlines.aliases, name.trim_start_matches("crate::")).filter_map(real_name).collect()
}

/// Returns the functions with a path: that of their definition, or else one through the fewest aliases.
fn find_by_path(graph: &SourceGraph, outlines: &Outlines, name: &str) -> Vec<usize> {
    let name = name.trim_start_matches("crate::");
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
                .filter(|index| is_other_spelling(name, &graph.functions[*index])),
        );
    }
    found.into_iter().collect()
}

fn is_other_spelling(name: &str, function: &Function) -> bool {
    is_abbreviation(name, function) || is_joined_path(name, &function.name)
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
