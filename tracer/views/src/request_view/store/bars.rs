//! Reads the bars of a Raft read or write from the rows of its view.

use std::collections::HashMap;

use raftlens_analysis::internal::attribution::critical_path;
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_model::ArcStr;
use raftlens_model::internal::assemble::Assembly;

use crate::jaeger_export::{BarFacts, BarKind, WaitSpans};
use crate::request_view::RequestView;

/// A stage, a wait or a part of one.
pub(super) struct StoreBar {
    pub(super) name: ArcStr,
    pub(super) kind: BarKind,
    pub(super) store: Option<i64>,
    pub(super) time_ns: Period,
    /// The index of the bar that it is part of; `None` for a step of the request itself.
    pub(super) parent: Option<usize>,
}

/// Returns the rows of a request, and their bars with parents before children.
pub(super) fn rows_and_bars(waits: &WaitSpans) -> (RequestView, Vec<StoreBar>) {
    let assembly = Assembly::new(&waits.traces);
    let view = RequestView::for_lifelines(&assembly, &critical_path(&assembly, 0), None);

    let mut bars = Vec::new();
    let mut bar_of: HashMap<usize, usize> = HashMap::new();
    for at in view.rows.iter().filter(|row| !row.is_collapsed).flat_map(|row| &row.spans) {
        let span = &waits.traces.spans[*at];
        let Some(BarFacts { kind, store, time_ns }) = waits.facts.get(&span.span_id).cloned()
        else {
            continue;
        };

        let mut ancestors = std::iter::successors(Some(*at), |at| assembly.parent(*at));
        let parent = ancestors.find_map(|at| bar_of.get(&at).copied());
        bar_of.insert(*at, bars.len());
        bars.push(StoreBar { name: span.name.clone(), kind, store, time_ns, parent });
    }
    (view, bars)
}
