//! Assigns the spans of one trace on one node to tracks, so that each track is properly nested.
//!
//! Viewers nest the slices of a track by time alone. A span may therefore lie inside another one on
//! the same track only if that is an ancestor and encloses it. Overlapping siblings go to different
//! tracks.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use raftlens_model::{Span, SpanId, TraceId};

/// The span tree of a set, with constant-time ancestor queries.
pub(super) struct Parents {
    /// The span's parent, if it is in the set.
    parents: Vec<Option<usize>>,
    /// Entry and exit times of each span in a depth-first traversal from the roots.
    visits: Vec<(usize, usize)>,
}

impl Parents {
    pub(super) fn new(spans: &[Span], positions: &HashMap<(TraceId, SpanId), usize>) -> Self {
        let parent_of = |(position, span): (usize, &Span)| {
            let parent = *positions.get(&(span.trace_id, span.parent_span_id?))?;
            (parent != position).then_some(parent)
        };
        let parents: Vec<_> = spans.iter().enumerate().map(parent_of).collect();
        let mut children = vec![Vec::new(); spans.len()];
        let mut open = Vec::new();
        for (position, parent) in parents.iter().enumerate() {
            match parent {
                Some(parent) => children[*parent].push(position),
                None => open.push((position, 0)),
            }
        }
        // Spans in a parent cycle are never reached, so they have no ancestors here.
        let mut visits = vec![(usize::MAX, 0); spans.len()];
        let mut clock = 0;
        while let Some((position, next_child)) = open.last_mut() {
            let position = *position;
            if *next_child == 0 {
                visits[position].0 = clock;
            }
            clock += 1;
            match children[position].get(*next_child) {
                Some(child) => {
                    *next_child += 1;
                    open.push((*child, 0));
                }
                None => {
                    visits[position].1 = clock;
                    open.pop();
                }
            }
        }
        Parents { parents, visits }
    }

    /// Returns the span's parent.
    pub(super) fn parent(&self, span: usize) -> Option<usize> {
        self.parents[span]
    }

    /// Returns whether the span is reachable from a root.
    pub(super) fn is_rooted(&self, span: usize) -> bool {
        self.visits[span].0 != usize::MAX
    }

    fn is_ancestor(&self, parent: usize, span: usize) -> bool {
        let ((enter, leave), (inner_enter, inner_leave)) = (self.visits[parent], self.visits[span]);
        enter != usize::MAX && enter < inner_enter && inner_leave < leave
    }
}

/// A span with the times that a viewer will display.
#[derive(Clone, Copy, Debug)]
pub(super) struct DisplayedSpan {
    /// Its position in the set.
    pub(super) span: usize,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
}

/// One step on a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Begin(usize),
    End(usize),
}

/// A track under construction.
#[derive(Default)]
struct Lane {
    steps: Vec<Step>,
    open: Vec<DisplayedSpan>,
}

impl Lane {
    /// Closes the spans that have ended when `next` starts. A zero-length span may lie at another
    /// span's end.
    fn close_before(&mut self, next: &DisplayedSpan) {
        let is_point = next.start_ns == next.end_ns;
        while let Some(top) = self.open.last() {
            let has_ended = top.end_ns < next.start_ns
                || (top.end_ns == next.start_ns && !(is_point && top.start_ns < top.end_ns));
            if !has_ended {
                break;
            }
            self.steps.push(Step::End(top.span));
            self.open.pop();
        }
    }

    fn push(&mut self, seen: DisplayedSpan) {
        self.steps.push(Step::Begin(seen.span));
        self.open.push(seen);
    }
}

/// Assigns `spans` to tracks and returns the steps of each in time order.
pub(super) fn lanes(mut spans: Vec<DisplayedSpan>, parents: &Parents) -> Vec<Vec<Step>> {
    spans.sort_by_key(|seen| {
        (seen.start_ns, Reverse(seen.end_ns), parents.visits[seen.span].0, seen.span)
    });
    let mut lanes: Vec<Lane> = Vec::new();
    let mut lane_of = HashMap::new();
    // When the outermost span of each track ends, the track is free again.
    let mut free_at = BinaryHeap::new();
    for seen in spans {
        let beside_parent = parent_lane(&seen, parents, &lane_of).filter(|lane| {
            let lane = &mut lanes[*lane];
            lane.close_before(&seen);
            lane.open.last().is_some_and(|top| {
                top.end_ns >= seen.end_ns && parents.is_ancestor(top.span, seen.span)
            })
        });
        let lane = beside_parent.unwrap_or_else(|| {
            let is_free = free_at.peek().is_some_and(|Reverse((end, _))| *end <= seen.start_ns);
            let free = if is_free { free_at.pop() } else { None };
            let lane = free.map_or(lanes.len(), |Reverse((_, lane))| lane);
            if lane == lanes.len() {
                lanes.push(Lane::default());
            }
            free_at.push(Reverse((seen.end_ns, lane)));
            lane
        });
        lane_of.insert(seen.span, lane);
        let lane = &mut lanes[lane];
        if beside_parent.is_none() {
            while let Some(top) = lane.open.pop() {
                lane.steps.push(Step::End(top.span));
            }
        }
        lane.push(seen);
    }
    lanes
        .into_iter()
        .map(|mut lane| {
            lane.steps.extend(lane.open.iter().rev().map(|seen| Step::End(seen.span)));
            lane.steps
        })
        .collect()
}

/// Returns the track of the nearest ancestor that has one on this node.
fn parent_lane(
    seen: &DisplayedSpan,
    parents: &Parents,
    lane_of: &HashMap<usize, usize>,
) -> Option<usize> {
    /// Limit on the ancestors visited. Few are on other nodes, and a file with more is not worth a
    /// long search.
    const MAX_STEPS: usize = 32;
    let mut span = seen.span;
    for _ in 0..MAX_STEPS {
        span = parents.parent(span)?;
        if let Some(lane) = lane_of.get(&span) {
            return Some(*lane);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::builder::span_parts::new_span;

    /// Rows of (id, parent or 0, start, end).
    fn spread(rows: &[(u64, u64, u64, u64)]) -> Vec<Vec<Step>> {
        let spans: Vec<_> = rows
            .iter()
            .map(|(id, parent, start_ns, end_ns)| Span {
                span_id: SpanId(*id),
                parent_span_id: (*parent != 0).then_some(SpanId(*parent)),
                start_ns: *start_ns,
                end_ns: *end_ns,
                ..new_span()
            })
            .collect();
        let positions = spans
            .iter()
            .enumerate()
            .map(|(at, span)| ((span.trace_id, span.span_id), at))
            .collect();
        let parents = Parents::new(&spans, &positions);
        let seen = spans.iter().enumerate().map(|(span, recorded)| DisplayedSpan {
            span,
            start_ns: recorded.start_ns,
            end_ns: recorded.end_ns,
        });
        lanes(seen.collect(), &parents)
    }

    #[test]
    fn children_nest_and_overlapping_siblings_get_separate_tracks() {
        use Step::{Begin, End};
        let tracks = spread(&[(1, 0, 0, 100), (2, 1, 10, 50), (3, 1, 20, 40), (4, 1, 60, 70)]);
        assert_eq!(
            tracks,
            [vec![Begin(0), Begin(1), End(1), Begin(3), End(3), End(0)], vec![Begin(2), End(2)],],
            "3 lies inside 2 in time but was not called by it"
        );
    }

    #[test]
    fn a_track_is_used_again_when_it_is_free() {
        let tracks = spread(&[(1, 0, 0, 10), (2, 0, 5, 15), (3, 0, 10, 20), (4, 0, 15, 30)]);
        assert_eq!(tracks.len(), 2);
    }

    #[test]
    fn a_child_that_outlives_its_parent_gets_its_own_track() {
        assert_eq!(spread(&[(1, 0, 0, 10), (2, 1, 5, 15)]).len(), 2);
        assert_eq!(spread(&[(1, 0, 0, 10), (2, 1, 10, 10)]).len(), 1, "a point at the very end");
        assert_eq!(spread(&[(1, 0, 5, 5), (2, 1, 5, 5)]).len(), 1);
    }

    #[test]
    fn cycles_and_orphans_are_tolerated() {
        assert_eq!(spread(&[(1, 2, 0, 10), (2, 1, 2, 5), (3, 3, 0, 1)]).len(), 2);
    }
}
