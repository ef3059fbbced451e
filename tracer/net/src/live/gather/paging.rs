//! Runs the user's query, and pages a search of Jaeger by time.
//!
//! Jaeger has no cursor, and the order of results depends on the storage, so "continue
//! before the oldest result" could skip traces. A period whose page is full is split instead, and its
//! parts are searched again. The longest part goes first: if the budget ends, the pages are a sample of
//! the whole period, and not only its last seconds. ClickHouse samples the period itself.

use std::ops::Range;

use raftlens_model::TraceSet;

use super::backend::Page;
use super::{Backend, Fetcher, median};

/// Maximum number of pages of a search. It leaves a lookup and typical requests within `TRACE_QUERIES`.
const MAX_PAGES: usize = 16;

/// Fetches the traces of the query.
pub(super) fn fetch<B: Backend>(fetcher: &mut Fetcher<'_, B>) -> Result<(), B::Error> {
    let mut query = fetcher.backend.clone();
    let is_paged = query.start_paging(&mut fetcher.queries)?;

    let mut page = fetcher.send(&query.clone().with_api(fetcher.api))?;
    let mut parts = Vec::new();
    if is_paged || page.has_lower_limit {
        parts = still_to_fetch(&fetcher.period_ns, &page);
    } else if page.is_full {
        let (limit, more) = (query.max_traces(), query.max_traces().saturating_mul(10));
        page.notes.push(format!(
            "reached the limit of {limit} traces; there may be more: add limit={more}"
        ));
    }
    fetcher.add(page);
    if fetcher.all.traces.spans.is_empty() {
        return Err(query.empty_error());
    }

    if !fetch_parts(fetcher, &query, parts) {
        fetcher.miss("only a sample of the period was fetched".to_owned());
    }
    Ok(())
}

/// Searches the parts of a period, and returns whether all of their traces were fetched.
fn fetch_parts<B: Backend>(
    fetcher: &mut Fetcher<'_, B>,
    query: &B,
    mut parts: Vec<Range<u64>>,
) -> bool {
    for _ in 1..MAX_PAGES / query.cost().max(1) {
        let longest = (0..parts.len()).max_by_key(|at| parts[*at].end - parts[*at].start);
        let Some(part) = longest.map(|at| parts.swap_remove(at)) else { break };
        let Some(page) = fetcher.try_send(query.during(part.clone())) else { return false };

        parts.extend(still_to_fetch(&part, &page));
        fetcher.add(page);
    }
    parts.is_empty()
}

/// Returns the parts of a period that may have traces which its page lacks.
fn still_to_fetch(period_ns: &Range<u64>, page: &Page) -> Vec<Range<u64>> {
    if page.is_full {
        return split(period_ns, &page.traces);
    }
    let is_inside = |ns: &u64| period_ns.start < *ns && *ns < period_ns.end;
    page.cut_at_ns.filter(is_inside).map(|end_ns| period_ns.start..end_ns).into_iter().collect()
}

/// Splits a period so that the traces of its full page are halved, and so is the time before them.
fn split(period_ns: &Range<u64>, page: &TraceSet) -> Vec<Range<u64>> {
    let Range { start, end } = *period_ns;
    let starts: Vec<u64> =
        page.spans.iter().map(|span| span.start_ns.max(start).min(end)).collect();
    let first = starts.iter().copied().min().unwrap_or(start);

    let cuts = [start, start.midpoint(first), first, median(starts).max(first), end];
    cuts.windows(2).map(|pair| pair[0]..pair[1]).filter(|part| !part.is_empty()).collect()
}
