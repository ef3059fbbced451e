//! Finds the spans of a `tracing` log that have the event `new` and never close: requests that hang.
//!
//! A span that lives as long as its process, such as that of a server, does not close either. So only
//! a span whose namesakes have closed counts.

use std::collections::{BTreeMap, HashMap};

use super::scope::Path;

/// Maximum number of open spans on either side of a start that are compared with a closed one.
const MAX_NEIGHBOURS: usize = 64;

/// The open spans of one path.
struct Namesakes<T> {
    /// The fields of each and its line, by its start in nanoseconds and the number of that line.
    open: BTreeMap<(u64, usize), (String, T)>,
    has_closed: bool,
}

/// The spans that have not closed so far, each with its line `T`.
pub(super) struct Unclosed<T> {
    by_path: HashMap<Path, Namesakes<T>>,
    lines: usize,
}

impl<T> Default for Unclosed<T> {
    fn default() -> Self {
        Unclosed { by_path: HashMap::new(), lines: 0 }
    }
}

impl<T> Unclosed<T> {
    /// Adds a span that starts at `start_ns`, with the text of its fields.
    pub(super) fn open(&mut self, path: Path, start_ns: u64, fields: String, line: T) {
        let new = || Namesakes { open: BTreeMap::new(), has_closed: false };
        self.lines += 1;
        self.by_path
            .entry(path)
            .or_insert_with(new)
            .open
            .insert((start_ns, self.lines), (fields, line));
    }

    /// Returns whether the log has had no event `new`.
    pub(super) fn is_empty(&self) -> bool {
        self.by_path.is_empty()
    }

    /// Removes the span that fits a close event best. Its start is rounded, and it may have more fields.
    pub(super) fn close(&mut self, path: Path, start_ns: u64, fields: &str) {
        let Some(Namesakes { open, has_closed }) = self.by_path.get_mut(&path) else { return };
        *has_closed = true;

        let earlier = open.range(..(start_ns, 0)).rev().take(MAX_NEIGHBOURS);
        let later = open.range((start_ns, 0)..).take(MAX_NEIGHBOURS);
        let best = earlier.chain(later).min_by_key(|((ns, _), (first_fields, _))| {
            (first_fields != fields, ns.abs_diff(start_ns))
        });
        if let Some(key) = best.map(|(key, _)| *key) {
            open.remove(&key);
        }
    }

    /// Returns the start and the line of each span that hangs, the latest first, and the number of the others.
    pub(super) fn finish(self) -> (Vec<(u64, T)>, usize) {
        let (hanging, lasting): (Vec<_>, Vec<_>) =
            self.by_path.into_values().partition(|it| it.has_closed);
        let hanging: BTreeMap<_, _> = hanging.into_iter().flat_map(|it| it.open).collect();

        let lines = hanging.into_iter().rev().map(|((start_ns, _), (_, line))| (start_ns, line));
        (lines.collect(), lasting.iter().map(|it| it.open.len()).sum())
    }
}
