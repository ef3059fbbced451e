//! The state of a span whose callees reach a running tree in several chunks.

use std::ops::Range;

use foldhash::HashMap;
use raftlens_model::Span;

use super::ContextId;
use super::runs::{MAX_RUN, Start, shorten};
use super::union::Union;

/// The split spans of one chunk, by their index in it.
pub(super) type Splits = HashMap<usize, Split>;

/// When a split span itself is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// In a later chunk. This one has only a copy of it.
    Later,
    /// In this chunk.
    Now,
    /// In an earlier chunk, which some of its callees have outlived.
    Earlier,
}

/// A span that is not in the same chunk as all of its callees.
#[derive(Clone, Debug)]
pub(super) struct Split {
    /// The span, as it was first seen.
    pub(super) span: Span,
    pub(super) turn: Turn,
    /// Its context, which its first callee fixes.
    pub(super) context: Option<ContextId>,
    /// The depth from which the path to it is free of recursion.
    pub(super) direct_from: usize,
    /// Its calls so far, and whether some rounds of a loop are left out of them.
    pub(super) calls: Vec<Start>,
    pub(super) is_shortened: bool,
    /// The times of the callees that it has waited for: of this chunk, and of all earlier ones.
    pub(super) periods: Vec<Range<u64>>,
    pub(super) covered: Union,
    /// The time in the polls of the callees of earlier chunks, in nanoseconds.
    pub(super) inner_busy_ns: u64,
}

impl Split {
    pub(super) fn new(span: Span, turn: Turn) -> Split {
        Split {
            span,
            turn,
            context: None,
            direct_from: 0,
            calls: Vec::new(),
            is_shortened: false,
            periods: Vec::new(),
            covered: Union::default(),
            inner_busy_ns: 0,
        }
    }

    /// Notes a call, and the time within `caller` if that waits for it.
    pub(super) fn add_call(
        &mut self,
        callee: Option<ContextId>,
        time_ns: Range<u64>,
        awaited_in: Option<&Span>,
    ) {
        self.calls.extend(callee.map(|callee| (time_ns.start, callee)));
        if self.calls.len().is_multiple_of(2 * MAX_RUN) {
            self.is_shortened |= shorten(&mut self.calls, MAX_RUN);
        }

        let Some(caller) = awaited_in else { return };
        let within_ns = time_ns.start.max(caller.start_ns)..time_ns.end.min(caller.end_ns);
        if !within_ns.is_empty() {
            self.periods.push(within_ns);
        }
    }
}
