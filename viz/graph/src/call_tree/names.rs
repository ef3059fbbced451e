//! The names by which an author asks for steps: their syntax, and how they match a path.
//!
//! An entry is `caller > callee`. A name is the end of a path, in which `*` stands for any text.
//! Each input adds only its own spellings, such as a route or a re-export.

use thiserror::Error;

/// What stands for any text in a name.
pub(crate) const WILDCARDS: [char; 2] = ['*', '…'];

/// Separates a caller from its callee.
pub const CALLS: &str = " > ";

/// Whether a text matches a name in which `*` and `…` stand for anything, as they do in a chart.
pub(crate) fn matches(name: &str, text: &str) -> bool {
    let mut pieces = name.split(WILDCARDS);
    let Some(mut rest) = pieces.next().and_then(|first| text.strip_prefix(first)) else {
        return false;
    };
    let Some(last) = pieces.next_back() else { return rest.is_empty() };

    for piece in pieces {
        let Some((_, after)) = rest.split_once(piece) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

/// Whether a name means a path such as `module::Type::method`: all of it, or its last segments.
pub fn is_path_named(path: &str, name: &str) -> bool {
    let ends = path.match_indices("::").map(|(at, separator)| &path[at + separator.len()..]);
    matches(name, path) || ends.into_iter().any(|end| matches(name, end))
}

/// Error: a name to expand matches nothing.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("no collapsed group, service or node is named {name:?}; similar names: {}", near.join(", "))]
pub struct ExpandError {
    /// The requested name.
    pub name: String,
    /// Similar names, best match first.
    pub near: Vec<String>,
}

/// Returns up to five of `known` that are most similar to `name`, best first.
pub fn similar_names<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Vec<String> {
    let wanted = name.to_lowercase();
    let mut scored: Vec<(f64, &str)> = known
        .map(|candidate| {
            let lower = candidate.to_lowercase();
            // Users type the function without its type, so the part after `::` is compared too.
            let tail = lower.rsplit("::").next().unwrap_or(&lower);
            let similarity = strsim::jaro_winkler(&wanted, &lower);
            (similarity.max(strsim::jaro_winkler(&wanted, tail)), candidate)
        })
        .collect();
    scored.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    scored.dedup_by(|a, b| a.1 == b.1);
    scored.into_iter().take(5).map(|(_, name)| name.to_owned()).collect()
}
