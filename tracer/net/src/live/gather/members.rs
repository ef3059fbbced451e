//! Fetches what the members of a Raft cluster did during the selected requests.
//!
//! A span of any name can block a store, and a store's silence is evidence too. So all traces of each
//! member are fetched for a window around the requests, the window of the slowest first. Members are
//! the services with Raft spans, and each response can reveal more of them.
//!
//! A window with too many traces shrinks to its slowest request. For what remains uncovered, only the
//! long fsyncs and applies, and the stalls, are fetched: they can confirm a cause, but not exclude one.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_analysis::internal::attribution::is_store_span;
use raftlens_model::TraceSet;

use super::{Backend, Fetcher, SECOND_NS, Search, is_store_request, median, service_of};

/// The margin on each side of a request, in nanoseconds. A window then has one of the empty
/// `raft.stall` spans that a store records every ten seconds.
const MARGIN_NS: u64 = 5 * SECOND_NS;
/// The least margin of a shrunk window, in nanoseconds: a few of the usual heartbeat intervals.
const NARROW_MARGIN_NS: u64 = SECOND_NS / 4;
/// No further window is fetched above this number of spans, which take about 200 MB.
const MAX_SPANS: usize = 400_000;
/// The number of slowest requests whose median decides which work is long.
const SLOWEST: usize = 100;
/// The spans outside of requests that can block a store. A stall has no duration of its own.
const BLOCKERS: [&str; 3] = ["raft.persist", STALL, "raft.apply"];
const STALL: &str = "raft.stall";

/// Requests that are close in time. Times are in nanoseconds since the Unix epoch.
struct Window {
    requests_ns: Range<u64>,
    slowest_ns: Range<u64>,
}

/// Returns the services that have spans of a Raft store.
pub(super) fn services(traces: &TraceSet) -> impl Iterator<Item = &str> {
    let of_stores = traces.spans.iter().filter(|span| is_store_span(*span));
    BTreeSet::from_iter(of_stores.filter_map(|span| service_of(traces, span))).into_iter()
}

/// Fetches the context of the selected spans of stores, and records for which periods it is complete.
pub(super) fn fetch<B: Backend>(fetcher: &mut Fetcher<'_, B>) {
    let spans =
        fetcher.selected().filter(|span| is_store_request(span) || BLOCKERS.contains(&&*span.name));
    let mut requests: Vec<Range<u64>> =
        spans.map(|span| span.start_ns..span.end_ns.max(span.start_ns)).collect();
    if requests.is_empty() {
        return;
    }

    let mut complete: Vec<Range<u64>> = Vec::new();
    for (rank, Window { requests_ns, slowest_ns }) in windows(&mut requests).iter().enumerate() {
        let needed = fetcher.members.len() * (2 + BLOCKERS.len());
        if rank > 0
            && (fetcher.queries_left() < needed || fetcher.all.traces.spans.len() > MAX_SPANS)
        {
            break;
        }

        let wide = fetch_all(fetcher, requests_ns, MARGIN_NS.max(length(slowest_ns)));
        let narrow_ns = NARROW_MARGIN_NS.max(length(slowest_ns));
        complete.extend(wide.or_else(|| fetch_all(fetcher, slowest_ns, narrow_ns)));
    }

    // A blocker may have started before a shrunk window.
    let is_wide = complete.iter().all(|period| length(period) >= MARGIN_NS);
    let is_covered = requests.iter().all(|request| {
        complete.iter().any(|period| period.start <= request.start && request.end <= period.end)
    });
    if !is_wide || !is_covered {
        fetch_blockers(fetcher, &mut requests);
    }
    if !is_covered {
        fetcher.miss("not all concurrent work of the stores was fetched".to_owned());
    }
    fetcher.all.origin.complete_ns = Some(complete);
}

/// Groups the requests whose margins overlap; the group with the slowest is first.
fn windows(requests: &mut [Range<u64>]) -> Vec<Window> {
    requests.sort_by_key(|request| request.start);

    let mut windows: Vec<Window> = Vec::new();
    for request in requests.iter() {
        let near = windows
            .last_mut()
            .filter(|last| request.start.saturating_sub(last.requests_ns.end) <= 2 * MARGIN_NS);
        let Some(last) = near else {
            windows.push(Window { requests_ns: request.clone(), slowest_ns: request.clone() });
            continue;
        };

        last.requests_ns.end = last.requests_ns.end.max(request.end);
        if length(request) > length(&last.slowest_ns) {
            last.slowest_ns = request.clone();
        }
    }

    windows.sort_by_key(|window| Reverse(length(&window.slowest_ns)));
    windows
}

/// Fetches all traces of all members around a period. Returns the period for which that is complete.
fn fetch_all<B: Backend>(
    fetcher: &mut Fetcher<'_, B>,
    period_ns: &Range<u64>,
    margin_ns: u64,
) -> Option<Range<u64>> {
    let limit = fetcher.backend.context_limit();
    let search = Search { period_ns: widened(period_ns, margin_ns), limit, ..Search::default() };

    let mut done = BTreeSet::new();
    while let Some(member) = fetcher.members.difference(&done).next().cloned() {
        if !fetcher.search(&Search { service: &member, ..search.clone() }) {
            return None;
        }
        done.insert(member);
    }

    // Searches go by start time, so work that overlaps the edges may be missing.
    Some(widened(period_ns, margin_ns / 4 * 3))
}

/// Fetches the work of each member that is long enough to have blocked the slowest requests.
fn fetch_blockers<B: Backend>(fetcher: &mut Fetcher<'_, B>, requests: &mut [Range<u64>]) {
    let start_ns = requests.iter().map(|request| request.start).min().unwrap_or(0);
    let end_ns = requests.iter().map(|request| request.end).max().unwrap_or(0);
    requests.sort_by_key(|request| Reverse(length(request)));
    let long_ns = median(requests.iter().take(SLOWEST).map(length).collect()) / 4;

    for operation in BLOCKERS {
        for service in &fetcher.members.clone() {
            fetcher.search(&Search {
                service,
                operation: Some(operation),
                min_duration_ns: (operation != STALL).then_some(long_ns),
                period_ns: widened(&(start_ns..end_ns), 2 * MARGIN_NS),
                limit: fetcher.backend.context_limit(),
            });
        }
    }
}

fn length(period_ns: &Range<u64>) -> u64 {
    period_ns.end - period_ns.start
}

fn widened(period_ns: &Range<u64>, margin_ns: u64) -> Range<u64> {
    period_ns.start.saturating_sub(margin_ns)..period_ns.end.saturating_add(margin_ns)
}
