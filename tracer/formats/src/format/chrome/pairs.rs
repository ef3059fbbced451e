//! Which end belongs to which beginning, and which slice is inside which.
//!
//! Slices of one track should nest, and then the innermost one ends first. Asynchronous work does
//! not: two requests that run side by side under one id overlap. An end therefore belongs to the
//! innermost open slice of its name, and a slice is inside another one only if it also ended inside it.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use raftlens_model::ArcStr;

/// A slice with the position of its end among the events of the track.
struct Pair {
    slice: usize,
    end: Option<usize>,
    /// The one of the same name that was open when it began.
    outer: Option<usize>,
}

/// The slices of one track, in the order in which they began.
#[derive(Default)]
pub(super) struct Pairs {
    pairs: Vec<Pair>,
    /// Those that were open when they were last looked at, outermost first; others may have ended.
    open: Vec<usize>,
    /// The innermost one of each name, which may have ended.
    last_of_name: HashMap<ArcStr, Option<usize>, RandomState>,
}

impl Pairs {
    /// The slice number `slice` begins.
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
                // Ends without a name have ended some of them.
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

    /// Gives `take` each slice with the one that it is inside of, and is empty then. What never ended lasts
    /// to the end.
    pub(super) fn each_parent(&mut self, mut take: impl FnMut(usize, Option<usize>)) {
        // Of slices that began earlier, only those matter that end later than all that began after
        // them, so that the list is always sorted and each slice leaves it once.
        let mut around: Vec<&Pair> = Vec::new();
        let end = |pair: &Pair| pair.end.unwrap_or(usize::MAX);
        for pair in &self.pairs {
            while around.pop_if(|outer| end(outer) < end(pair)).is_some() {}
            take(pair.slice, around.last().map(|outer| outer.slice));
            around.push(pair);
        }
        self.pairs.clear();
        self.open.clear();
        self.last_of_name.clear();
    }
}
