//! Fits the bars of a request to what Jaeger can show, by moving their ends a few microseconds.
//!
//! Jaeger warns about a span without a duration, and about one outside its parent. It lists spans that
//! start together in any order, and its critical path skips a span that ends as its successor starts.

use raftlens_model::Span;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::read_stages::StageRole;

use super::builder::{US, text};

/// The attribute with the true duration of a span whose bar is longer or shorter.
pub(super) const RECORDED_DURATION: &str = "recorded_duration";

/// Adjusts a root span and the bars after it, each of which follows its parent. Times are whole microseconds.
pub(super) fn fit(spans: &mut [Span]) {
    let Some((root, bars)) = spans.split_first_mut() else { return };
    let drawn_ends = Vec::from_iter(bars.iter().map(|bar| bar.end_ns));

    let rows = bars.iter_mut().filter(|bar| bar.parent_span_id == Some(root.span_id));
    let mut rows = Vec::from_iter(rows);
    fit_rows(root, &mut rows);

    for at in 0..bars.len() {
        let parent =
            bars[..at].iter().rposition(|bar| Some(bar.span_id) == bars[at].parent_span_id);
        let Some(parent) = parent else { continue };
        let (start_ns, end_ns) = (bars[parent].start_ns, bars[parent].end_ns);

        // The last children move with the end of their parent, so that the same one still ends last.
        let bar = &mut bars[at];
        if bar.end_ns >= end_ns {
            bar.end_ns = end_ns.saturating_sub(drawn_ends[parent].saturating_sub(bar.end_ns));
        }
        bar.start_ns = bar.start_ns.min(end_ns.saturating_sub(US)).max(start_ns);
        bar.end_ns = bar.end_ns.max(bar.start_ns.saturating_add(US));
    }
}

/// Gives each child of the root span a start of its own, in the order in which they were drawn.
fn fit_rows(root: &mut Span, rows: &mut [&mut Span]) {
    // In simulated time, a lease read takes none.
    let needed_ns = rows.len().max(1) as u64 * US;
    if root.duration_ns() < needed_ns {
        root.attributes.push(text(RECORDED_DURATION, write_duration(root.duration_ns())));
        root.end_ns = root.start_ns.saturating_add(needed_ns);
    }

    let mut earliest_ns = root.start_ns;
    for row in rows.iter_mut() {
        row.start_ns = row.start_ns.max(earliest_ns);
        earliest_ns = row.start_ns.saturating_add(US);
    }

    let (mut next, mut gap_ns) = (root.end_ns..root.end_ns, 0);
    for row in rows.iter_mut().rev() {
        row.start_ns = row.start_ns.min(next.start.saturating_sub(US));

        // `route` runs beside the mailbox wait, which is the next row.
        let is_route = StageRole::of(&row.name) == Some(StageRole::Route);
        let limit_ns = if is_route { next.end } else { next.start };
        row.end_ns =
            row.end_ns.min(limit_ns.saturating_sub(gap_ns)).max(row.start_ns.saturating_add(US));
        (next, gap_ns) = (row.start_ns..row.end_ns, US);
    }
}
