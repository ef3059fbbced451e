//! Fetches typical requests, with which the selected ones are compared.
//!
//! A backend returns the newest traces of a period, and during a long incident those are slow too. So
//! the search moves back in time until the selected requests stand out. It never asks for fast requests
//! unless the user set `minDuration`: among those, any request would look slow.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use raftlens_model::{ArcStr, Span};

use super::{
    Backend, Fetcher, Gathered, HOUR_NS, Purpose, SECOND_NS, Search, is_store_request, median,
    service_of,
};

/// How long before the first selected request the earlier searches end, in nanoseconds.
const STEPS_BACK_NS: [u64; 2] = [60 * SECOND_NS, 600 * SECOND_NS];
/// Requests stand out from this multiple of the median on, as with the default slow threshold.
const SLOW_FACTOR: u64 = 3;
/// The traces per search, unless the selected ones would outnumber them: the default limit for Jaeger.
const TRACES: usize = 1_000;

/// The selected requests of one service.
#[derive(Default)]
struct Selected {
    operations: BTreeSet<ArcStr>,
    starts_ns: BTreeSet<u64>,
    durations_ns: Vec<u64>,
}

pub(super) fn fetch<B: Backend>(fetcher: &mut Fetcher<'_, B>, purpose: Purpose<'_>) {
    if fetcher.options.baseline.is_some() {
        return;
    }
    let (is_search, has_store) =
        (fetcher.backend.is_search(), fetcher.selected().any(is_store_request));

    // With `--since`, earlier requests are the baseline.
    if is_search && fetcher.options.since.is_some() {
        let since_ns = fetcher.period_ns.start;
        for service in by_service(fetcher, has_store).into_keys() {
            let (period_ns, limit) = (since_ns.saturating_sub(HOUR_NS)..since_ns, limit(fetcher));
            fetcher.search(&Search { service: &service, period_ns, limit, ..Search::default() });
        }
    }

    // A report on named traces describes those traces.
    let is_description = !is_search && !has_store && matches!(purpose, Purpose::Report);
    if !fetcher.backend.is_selective() || is_description {
        return;
    }

    if let Some(faster) = fetcher.backend.faster_traces().filter(|_| !has_store) {
        let page = fetcher.try_send(faster).unwrap_or_default();
        return fetcher.add(page);
    }
    let services = by_service(fetcher, has_store);
    for (service, selected) in &services {
        fetch_like(fetcher, service, selected, has_store);
    }

    // If the selected requests are typical themselves, any finding would be about those that the user excluded.
    let is_subset = is_search
        && !has_store
        && fetcher.options.since.is_none()
        && matches!(purpose, Purpose::Report);
    if is_subset
        && services.values().all(|selected| {
            median(selected.durations_ns.clone()) <= median_of_all(fetcher, selected) / 4 * 5
        })
    {
        let Gathered { traces, selected, .. } = &mut fetcher.all;
        traces.spans.retain(|span| selected.contains(&span.trace_id));
    }
}

/// Groups the selected reads and writes, or else the outermost spans of the selected traces.
fn by_service<B: Backend>(fetcher: &Fetcher<'_, B>, has_store: bool) -> BTreeMap<String, Selected> {
    let known: HashSet<_> =
        fetcher.selected().map(|span| (span.trace_id, Some(span.span_id))).collect();

    let mut services: BTreeMap<String, Selected> = BTreeMap::new();
    for span in fetcher.selected() {
        let is_request = if has_store {
            is_store_request(span)
        } else {
            !known.contains(&(span.trace_id, span.parent_span_id))
        };
        let Some(service) = service_of(&fetcher.all.traces, span).filter(|_| is_request) else {
            continue;
        };

        let selected = services.entry(service.to_owned()).or_default();
        selected.operations.insert(span.name.clone());
        selected.starts_ns.insert(span.start_ns);
        selected.durations_ns.push(span.duration_ns());
    }
    services
}

/// Fetches requests of the same service and operation, from ever earlier periods.
fn fetch_like<B: Backend>(
    fetcher: &mut Fetcher<'_, B>,
    service: &str,
    selected: &Selected,
    has_store: bool,
) {
    let Selected { operations, starts_ns, .. } = selected;
    let (Some(first_ns), Some(last_ns)) = (starts_ns.first(), starts_ns.last()) else { return };
    let operation = operations.first().filter(|_| operations.len() == 1).map(|name| &**name);
    let around_ns = match fetcher.backend.is_search() {
        true => fetcher.period_ns.clone(),
        false => first_ns.saturating_sub(HOUR_NS)..last_ns.saturating_add(STEPS_BACK_NS[0]),
    };

    // The windows of a store already have the requests of the same time.
    let concurrent = (!has_store).then_some(around_ns.end);
    let earlier = STEPS_BACK_NS.map(|back_ns| first_ns.saturating_sub(back_ns));
    for end_ns in concurrent.into_iter().chain(earlier) {
        if end_ns <= around_ns.start || stands_out(fetcher, selected) {
            return;
        }
        if fetcher.queries_left() == 0 {
            return fetcher.miss("typical requests were not fetched".to_owned());
        }

        let (period_ns, limit) = (around_ns.start..end_ns, limit(fetcher));
        if fetcher.search(&Search { service, operation, period_ns, limit, min_duration_ns: None }) {
            return;
        }
    }
}

/// Whether the selected requests are slow among all fetched requests of their operations.
fn stands_out<B: Backend>(fetcher: &Fetcher<'_, B>, selected: &Selected) -> bool {
    let has_context = fetcher.selected().count() < fetcher.all.traces.spans.len();

    has_context
        && median_of_all(fetcher, selected).saturating_mul(SLOW_FACTOR)
            <= median(selected.durations_ns.clone())
}

/// Returns the median duration of all fetched requests of the selected operations, in nanoseconds.
fn median_of_all<B: Backend>(fetcher: &Fetcher<'_, B>, selected: &Selected) -> u64 {
    let alike =
        fetcher.all.traces.spans.iter().filter(|span| selected.operations.contains(&span.name));
    median(alike.map(Span::duration_ns).collect())
}

fn limit<B: Backend>(fetcher: &Fetcher<'_, B>) -> usize {
    TRACES.max(2 * fetcher.all.selected.len()).min(fetcher.backend.context_limit())
}
