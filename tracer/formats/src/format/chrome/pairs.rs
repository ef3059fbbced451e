//! Matches end events to begin events, and determines how slices nest.
//!
//! Slices on one track should nest, so that the innermost ends first. Async work may not: two
//! concurrent requests with one id overlap. An end event therefore closes the innermost open slice
//! of the same name, and a slice is the child of another only if it also ends inside it.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use raftlens_model::ArcStr;

/// A slice with the position of its end among the events of the track.
struct Pair {
    slice: usize,
    end: Option<usize>,
    /// The slice of the same name that was open when this one began.
    outer: Option<usize>,
}

/// The slices of one track, in the order in which they began.
#[derive(Default)]
pub(super) struct Pairs {
    pairs: Vec<Pair>,
    /// Stack of open slices, outermost first. Ended ones are removed lazily.
    open: Vec<usize>,
    /// The innermost slice of each name, which may have ended.
    last_of_name: HashMap<ArcStr, Option<usize>, RandomState>,
}

impl Pairs {
    /// Opens the slice with index `slice`.
    pub(super) fn begin(&mut self, name: ArcStr, slice: usize) {
        let index = self.pairs.len();
        let outer = self.last_of_name.insert(name, Some(index)).flatten();
        self.pairs.push(Pair { slice, end: None, outer });
        self.open.push(index);
    }

    /// The innermost slice that is open.
    pub(super) fn innermost(&mut self) -> Option<usize> {
        self.last_open().map(|index| self.pairs[index].slice)
    }

    fn last_open(&mut self) -> Option<usize> {
        while self.open.pop_if(|index| self.pairs[*index].end.is_some()).is_some() {}
        self.open.last().copied()
    }

    /// Ends the innermost open slice of this name, or the innermost one if the end has no name.
    pub(super) fn end(&mut self, name: &ArcStr, order: usize) -> Option<usize> {
        let index = match name.is_empty() {
            true => self.last_open()?,
            false => {
                let last = self.last_of_name.get_mut(name)?;
                // Unnamed end events may have closed some of them.
                while let Some(index) = last.filter(|index| self.pairs[*index].end.is_some()) {
                    *last = self.pairs[index].outer;
                }
                let index = (*last)?;
                *last = self.pairs[index].outer;
                index
            }
        };
        self.pairs[index].end = Some(order);
        Some(self.pairs[index].slice)
    }

    /// Drains the slices, calling `take` with each and its parent. Unfinished slices last to the
    /// end.
    pub(super) fn each_parent(&mut self, mut take: impl FnMut(usize, Option<usize>)) {
        // A monotonic stack: an earlier slice only matters if it ends after all slices that began
        // later. The stack stays sorted, and each slice is popped once.
        let mut enclosing: Vec<&Pair> = Vec::new();
        let end = |pair: &Pair| pair.end.unwrap_or(usize::MAX);
        for pair in &self.pairs {
            while enclosing.pop_if(|outer| end(outer) < end(pair)).is_some() {}
            take(pair.slice, enclosing.last().map(|outer| outer.slice));
            enclosing.push(pair);
        }
        self.pairs.clear();
        self.open.clear();
        self.last_of_name.clear();
    }
}
