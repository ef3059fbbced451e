//! Counts the distinct sequences in which the callees of each context start.
//!
//! A program has few of them, so memory stays flat. Where they are too many or too long, the rounds that add no
//! callee are left out, which keeps the first calls and a true path. Beyond that, a context is incomplete.

use foldhash::{HashMap, HashSet};

use super::{Context, ContextId};

/// The number of calls in the sequences of one context, and of all, up to which they are stored whole: 64 KB and 1 MB.
const MAX_OF_CONTEXT: usize = 1 << 14;
const MAX_OF_ALL: usize = 1 << 18;

/// The number of calls that a context may store however many the others have.
const MIN_OF_CONTEXT: usize = 256;

/// The number of calls of one span that are stored whole.
pub(super) const MAX_RUN: usize = 1 << 12;

/// A call's start, in nanoseconds since the Unix epoch, and its context.
pub(super) type Start = (u64, ContextId);

/// A call in a sequence. Its lowest bit says that it has the same start as the call before it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct RunCall(u32);

impl RunCall {
    pub(crate) fn context(self) -> ContextId {
        self.0 as ContextId >> 1
    }

    pub(crate) fn is_tied(self) -> bool {
        self.0 & 1 == 1
    }
}

/// How much the stored sequences say, the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RunDetail {
    #[default]
    Whole,
    /// Some rounds of loops are left out.
    Shortened,
    /// Some sequences are left out.
    Incomplete,
}

/// The sequences of the callees of one context.
#[derive(Clone, Default)]
pub(crate) struct ContextRuns {
    pub(crate) counts: HashMap<Vec<RunCall>, u64>,
    pub(crate) detail: RunDetail,
    stored: usize,
    /// The number of its latest call, and the callees of that so far.
    visit: u64,
    pending: Vec<Start>,
}

#[derive(Clone, Default)]
pub(crate) struct Runs {
    by_context: Vec<ContextRuns>,
    stored: usize,
    /// The contexts with pending callees.
    callers: Vec<ContextId>,
    /// Only a buffer.
    sequence: Vec<RunCall>,
}

impl Runs {
    pub(crate) fn of(&self, id: ContextId) -> Option<&ContextRuns> {
        self.by_context.get(id)
    }

    /// Adds a call of a context to the latest call of its caller.
    pub(super) fn add(&mut self, contexts: &[Context], id: ContextId, start_ns: u64) {
        let Some(caller) = contexts[id].caller else { return };
        self.by_context.resize_with(contexts.len(), ContextRuns::default);

        if self.by_context[caller].pending.is_empty() {
            self.callers.push(caller);
        } else if self.by_context[caller].visit != contexts[caller].visits {
            self.end_call(caller);
        }
        self.by_context[caller].visit = contexts[caller].visits;
        self.by_context[caller].pending.push((start_ns, id));
    }

    /// Notes that the callees of a context were shortened before they were added.
    pub(super) fn note_shortened(&mut self, id: ContextId) {
        if let Some(runs) = self.by_context.get_mut(id) {
            runs.detail = runs.detail.max(RunDetail::Shortened);
        }
    }

    /// Counts the sequences of the current request that are still pending.
    pub(super) fn end_request(&mut self) {
        while let Some(caller) = self.callers.pop() {
            self.end_call(caller);
        }
    }

    fn end_call(&mut self, caller: ContextId) {
        let runs = &mut self.by_context[caller];
        let max = if self.stored < MAX_OF_ALL { MAX_OF_CONTEXT } else { MIN_OF_CONTEXT };

        // A shortened sequence may use as much room again.
        for (whole, room) in [(MAX_RUN, max), (0, 2 * max)] {
            if shorten(&mut runs.pending, whole) {
                runs.detail = runs.detail.max(RunDetail::Shortened);
            }
            encode(&runs.pending, &mut self.sequence);

            if let Some(count) = runs.counts.get_mut(&self.sequence) {
                *count += 1;
                return runs.pending.clear();
            }
            if runs.stored < room {
                runs.stored += self.sequence.len();
                self.stored += self.sequence.len();
                runs.counts.insert(self.sequence.clone(), 1);
                return runs.pending.clear();
            }
        }

        runs.detail = RunDetail::Incomplete;
        runs.pending.clear();
    }

    /// Makes room for a new first context.
    pub(super) fn shift(&mut self) {
        for runs in &mut self.by_context {
            let shifted = |calls: Vec<RunCall>| calls.iter().map(|it| RunCall(it.0 + 2)).collect();
            runs.counts =
                runs.counts.drain().map(|(calls, count)| (shifted(calls), count)).collect();
        }
        self.by_context.insert(0, ContextRuns::default());
    }
}

fn encode(starts: &[Start], sequence: &mut Vec<RunCall>) {
    let mut last_ns = None;
    sequence.clear();
    sequence.extend(starts.iter().map(|(start_ns, id)| {
        let is_tied = last_ns.replace(*start_ns) == Some(*start_ns);
        RunCall((*id as u32) << 1 | u32::from(is_tied))
    }));
}

/// Sorts calls by their starts. After the first `whole` ones, it then erases each cycle that has no first call of a
/// context, as a loop-erased walk does (Lawler, 1980). Returns whether it has erased any.
pub(super) fn shorten(starts: &mut Vec<Start>, whole: usize) -> bool {
    starts.sort_by_key(|(start_ns, _)| *start_ns);
    let length = starts.len();
    if length <= whole {
        return false;
    }

    let mut seen = HashSet::from_iter(starts[..whole].iter().map(|(_, id)| *id));
    let mut places: HashMap<ContextId, usize> = HashMap::default();
    for (start_ns, id) in starts.split_off(whole) {
        if seen.insert(id) {
            places.clear();
        } else if let Some(place) = places.insert(id, starts.len()) {
            starts.drain(place..).for_each(|(_, erased)| _ = places.remove(&erased));
            places.insert(id, place);
        }
        starts.push((start_ns, id));
    }
    starts.len() < length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_run_keeps_its_first_calls_and_a_second_round() {
        let mut starts = Vec::from_iter((0..).zip([0, 1, 2, 1, 2, 1, 2, 1, 2, 3]));
        assert!(shorten(&mut starts, 0));
        assert_eq!(Vec::from_iter(starts.iter().map(|(_, id)| *id)), [0, 1, 2, 1, 2, 3]);
        assert!(!shorten(&mut starts, 0));
    }
}
