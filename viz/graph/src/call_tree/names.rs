//! The names by which an author asks for steps: their syntax, and how they match a path.
//!
//! An entry is `caller > callee`, with a pick among the calls of that callee. A name is the end of a path, in which
//! `*` stands for any text. Each input adds only its own spellings, such as a route or a re-export.

use thiserror::Error;

/// What stands for any text in a name.
pub(crate) const WILDCARDS: [char; 2] = ['*', '…'];

/// Separates a caller from its callee.
pub(crate) const CALLS: &str = " > ";

/// Precedes a piece of a condition, which runs to the end of the entry and may contain anything.
pub(crate) const UNDER: &str = " under ";

/// One name of an entry, as it is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written<'a> {
    pub(crate) name: &'a str,
    pub(crate) pick: Option<Pick<'a>>,
}

/// Chooses among the calls of one name in one function.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Pick<'a> {
    /// The call at this position, from 1.
    Nth(usize),
    /// The first call after each call of another name.
    After(&'a str),
    /// The last call before each call of another name.
    Before(&'a str),
    /// The calls in a branch or loop whose condition contains this code.
    Under(&'a str),
}

/// Splits an entry into its names, from the outermost caller to the callee. There is at least one.
pub(crate) fn parse(entry: &str) -> Vec<Written<'_>> {
    let (path, condition) = match entry.split_once(UNDER) {
        Some((path, condition)) => (path, Some(condition.trim())),
        None => (entry, None),
    };

    let mut names: Vec<Written<'_>> = path.split(CALLS).map(Written::new).collect();
    if let (Some(callee), Some(condition)) = (names.last_mut(), condition) {
        callee.pick = Some(Pick::Under(condition));
    }
    names
}

impl<'a> Written<'a> {
    fn new(text: &'a str) -> Written<'a> {
        let text = text.trim();
        let ordinal =
            text.rsplit_once(" #").and_then(|(name, nth)| Some((name, nth.parse().ok()?)));

        let (name, pick) = if let Some((name, other)) = text.split_once(" after ") {
            (name, Some(Pick::After(other.trim())))
        } else if let Some((name, other)) = text.split_once(" before ") {
            (name, Some(Pick::Before(other.trim())))
        } else if let Some((name, nth)) = ordinal {
            (name, Some(Pick::Nth(nth)))
        } else {
            (text, None)
        };
        Written { name: name.trim(), pick }
    }

    /// Returns the other name that its pick refers to.
    pub(crate) fn anchor(&self) -> Option<&'a str> {
        match self.pick? {
            Pick::After(other) | Pick::Before(other) => Some(other),
            Pick::Nth(_) | Pick::Under(_) => None,
        }
    }
}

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
pub(crate) fn is_path_named(path: &str, name: &str) -> bool {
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
pub(crate) fn similar_names<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Vec<String> {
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
