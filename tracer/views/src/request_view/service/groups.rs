//! Chooses the calls that get arrows. Those of one row of the span tree form a group, which is one loop.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use raftlens_analysis::internal::stats::periods::length;

use super::calls::Calls;
use super::focus::Focus;
use crate::request_view::{MAX_LIFELINES, RequestView};

/// Maximum number of groups: each takes two arrows, and about 24 fit a screen.
const MAX_GROUPS: usize = 10;
/// A call of less than 1/N of the request is drawn only while the diagram is at most half full.
const SHORT_DIVISOR: u64 = 50;
/// Fewer calls of one operation than this are drawn one by one.
const MIN_LOOP: usize = 3;

/// Calls of one operation to one callee.
pub(super) struct RequestGroup {
    /// The calls, by start time.
    pub(super) calls: Vec<usize>,
    /// The calling group; `None` for the request.
    pub(super) caller: Option<usize>,
    /// The number of calls that were skipped between the caller and this group.
    pub(super) skipped: usize,
}

/// The importance of a group. The first field decides first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Whether it is the request, the call with the cause, or the caller of that.
    is_essential: bool,
    leads_to_failure: bool,
    /// Its time on the critical path, or else its longest call, in nanoseconds.
    path_ns: u64,
    longest_ns: u64,
}

/// Returns the groups to draw. The request comes first, and callers before their callees.
pub(super) fn choose(view: &RequestView, calls: &Calls<'_>, focus: &Focus) -> Vec<RequestGroup> {
    let candidates = of_rows(view, calls);
    let ranks = ranks(&candidates, calls, focus);
    let mut order = Vec::from_iter(0..candidates.len());
    order.sort_by_key(|at| (*at > 0, Reverse(&ranks[*at])));

    let (mut chosen, mut callees) = (Vec::new(), HashSet::new());
    for at in order {
        // Short calls are context for the cause, which should not drown in them.
        let Rank { is_essential, leads_to_failure, path_ns, longest_ns } = ranks[at];
        let is_short = longest_ns.max(path_ns) < view.duration_ns() / SHORT_DIVISOR;
        let is_context = is_short && !is_essential && !leads_to_failure;
        let limit = if is_context { MAX_GROUPS / 2 } else { MAX_GROUPS };

        // One lifeline is left for the client or a culprit.
        let callee = calls.all[candidates[at][0]].callee;
        let has_lifeline = callees.contains(callee) || callees.len() + 1 < MAX_LIFELINES;
        if chosen.len() <= limit && has_lifeline {
            callees.insert(callee);
            chosen.push(at);
        }
    }

    chosen.sort_unstable();
    with_callers(chosen.into_iter().map(|at| candidates[at].clone()), calls)
}

/// Returns the calls of each row by their callee, from the top down.
fn of_rows(view: &RequestView, calls: &Calls<'_>) -> Vec<Vec<usize>> {
    let mut groups = Vec::new();
    for row in view.rows.iter().filter(|row| !row.is_collapsed) {
        let served = |span: &usize| calls.of(*span).filter(|call| calls.all[*call].server == *span);
        let mut own: Vec<usize> = row.spans.iter().filter_map(served).collect();
        own.sort_by_key(|call| (calls.all[*call].callee, calls.outer_ns(*call).start));

        for same in own.chunk_by(|one, next| calls.all[*one].callee == calls.all[*next].callee) {
            let size = if same.len() < MIN_LOOP { 1 } else { same.len() };
            groups.extend(same.chunks(size).map(<[usize]>::to_vec));
        }
    }
    groups
}

fn ranks(groups: &[Vec<usize>], calls: &Calls<'_>, focus: &Focus) -> Vec<Rank> {
    let essential = focus.call(calls).map_or([0, 0], |call| [call, calls.all[call].parent]);

    // Parents come before their children.
    let mut leads_to_failure =
        Vec::from_iter((0..calls.all.len()).map(|call| calls.has_failed(call)));
    for call in (1..calls.all.len()).rev() {
        leads_to_failure[calls.all[call].parent] |= leads_to_failure[call];
    }

    let rank = |group: &Vec<usize>| Rank {
        is_essential: group.iter().any(|call| essential.contains(call)),
        leads_to_failure: group.iter().any(|call| leads_to_failure[*call]),
        path_ns: group.iter().map(|call| calls.all[*call].path_ns).sum(),
        longest_ns: group.iter().map(|call| length(&calls.outer_ns(*call))).max().unwrap_or(0),
    };
    groups.iter().map(rank).collect()
}

/// Connects each group with the nearest one above it.
fn with_callers(chosen: impl Iterator<Item = Vec<usize>>, calls: &Calls<'_>) -> Vec<RequestGroup> {
    let mut groups: Vec<RequestGroup> = Vec::new();
    let mut group_of: HashMap<usize, usize> = HashMap::new();

    for members in chosen {
        let above = calls.ancestors(members[0]).skip(1);
        let skipped = above.take_while(|call| !group_of.contains_key(call)).count();
        let nearest = calls.ancestors(members[0]).nth(skipped + 1).unwrap_or(0);
        let caller = group_of.get(&nearest).copied();

        group_of.extend(members.iter().map(|call| (*call, groups.len())));
        groups.push(RequestGroup { calls: members, caller, skipped });
    }
    groups
}
