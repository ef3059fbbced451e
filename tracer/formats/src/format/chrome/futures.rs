//! Finds the parents of concurrent futures in the async style of tracing-chrome.
//!
//! That style records the root of a span, and not its parent. A parent closes after its children, so it
//! is among the spans that enclose a span. While one future runs at a time, it is the innermost. But the
//! futures of a `join` also enclose each other, and the spans below them.
//!
//! A call site is *concurrent* if it is open twice at once, or overlaps another without nesting. It can be
//! the parent only of call sites whose every span it encloses. Any other span goes further out, and its
//! parent is marked as inferred.

use std::collections::HashMap;

use raftlens_model::conventions::LINE;
use raftlens_model::internal::profile::CATEGORY;
use raftlens_model::{Value, find};

use super::slices::Slice;

/// Maximum number of open spans that are compared with one span, which keeps the search linear.
const MAX_OPEN: usize = 256;

/// Corrects the parents of the slices of one async operation, which are sorted by start. The first has
/// the index `offset` among all slices.
pub(super) fn separate(slices: &mut [Slice], offset: usize) {
    let Some((sites, count)) = call_sites(slices) else { return };
    let ends: Vec<i128> = slices.iter().map(|slice| slice.end_ns.unwrap_or(i128::MAX)).collect();

    // For each call site, those that enclose all of its spans.
    let mut always: Vec<Option<Vec<usize>>> = vec![None; count];
    let mut is_concurrent = vec![false; count];
    let mut open = Vec::new();
    for at in 0..slices.len() {
        close_before(&mut open, &ends, slices[at].start_ns);

        for other in &open {
            if sites[*other] == sites[at] || ends[*other] < ends[at] {
                (is_concurrent[sites[*other]], is_concurrent[sites[at]]) = (true, true);
            }
        }

        let around = || open.iter().filter(|other| ends[**other] >= ends[at]);
        let known =
            always[sites[at]].get_or_insert_with(|| around().map(|other| sites[*other]).collect());
        known.retain(|site| around().any(|other| sites[*other] == *site));
        open.push(at);
    }

    open.clear();
    for at in 0..slices.len() {
        close_before(&mut open, &ends, slices[at].start_ns);

        let may_be_parent = |other: usize| {
            !is_concurrent[sites[other]]
                || always[sites[at]].as_ref().is_some_and(|known| known.contains(&sites[other]))
        };
        if slices[at].parent.is_some_and(|parent| !may_be_parent(parent - offset)) {
            // The root encloses everything.
            let mut outwards = open.iter().rev().copied().filter(|other| ends[*other] >= ends[at]);
            let parent = outwards.find(|other| may_be_parent(*other)).or(open.first().copied());
            slices[at].parent = parent.map(|parent| offset + parent);
            slices[at].is_parent_inferred = true;
        }
        open.push(at);
    }
}

/// Removes the slices that have ended at a time, and any beyond the limit but the outermost.
fn close_before(open: &mut Vec<usize>, ends: &[i128], time_ns: i128) {
    open.retain(|other| ends[*other] > time_ns);
    if open.len() > MAX_OPEN {
        open.remove(MAX_OPEN / 2);
    }
}

/// Numbers the call sites of some slices, and counts them. Returns `None` unless tracing-chrome wrote
/// the slices: only then is their module among their arguments.
fn call_sites(slices: &[Slice]) -> Option<(Vec<usize>, usize)> {
    let mut numbers = HashMap::new();
    let mut sites = Vec::new();

    for Slice { begin, .. } in slices {
        let module = find(&begin.args, CATEGORY)?.as_str();
        let line = find(&begin.args, LINE).and_then(Value::as_int);

        let next = numbers.len();
        sites.push(*numbers.entry((&*begin.name, module, line)).or_insert(next));
    }
    Some((sites, numbers.len()))
}
