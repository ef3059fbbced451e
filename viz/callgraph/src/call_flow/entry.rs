//! Parses an entry of a recipe of source: `caller > callee`, with a pick among the calls of that callee.

use raftlens_graph::internal::CALLS;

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
