//! Fetches what an analysis needs from any backend: the traces of a query, and their context.
//!
//! A query returns requests, but their cause is often in other traces, such as the fsync of another
//! store. And a search for slow requests has nothing to compare them with. [`gather`] therefore
//!
//! 1. runs the query, in pages of time if one response cannot hold it (`paging.rs`);
//! 2. fetches what all members of a Raft cluster did around those requests (`members.rs`);
//! 3. fetches typical requests, if the query chose its own by ID, latency or tags (`typical.rs`).
//!
//! Each backend implements [`Backend`]. Once the query has returned traces, a failure or an exhausted
//! budget is no error: it is recorded in the [`Origin`], and becomes a gap of the report.

mod backend;
mod jaeger;
mod members;
mod paging;
mod typical;

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::time::SystemTime;

use raftlens_analysis::internal::attribution::{is_read, is_write};
use raftlens_analysis::internal::prepare::Origin;
use raftlens_analysis::{Moment, Options};
use raftlens_model::{Span, TraceId, TraceSet};

use super::Api;
use super::client::trace_ids;
use super::time::{self, SECOND_NS};

pub use backend::{Backend, GatherError, Page, Search, whole_id};

/// Maximum number of queries for one trace. Finding out which API a Jaeger has may take a 20th.
const TRACE_QUERIES: usize = 19;
/// Maximum number of queries for a search: its pages, and about ten windows of three members.
const SEARCH_QUERIES: usize = 64;
const HOUR_NS: u64 = 3_600 * SECOND_NS;
const DAY_NS: u64 = 24 * HOUR_NS;

/// What the traces are fetched for.
#[derive(Clone, Copy, Debug)]
pub enum Purpose<'a> {
    /// A report on all requests of the query.
    Report,
    /// The explanation of one request, with its trace ID or the first digits if the user gave them.
    Explain(Option<&'a str>),
}

/// The traces of a query with their context.
#[derive(Debug, Default)]
pub struct Gathered {
    /// All spans, by start time.
    pub traces: TraceSet,
    /// The traces that the query itself returned.
    pub selected: HashSet<TraceId>,
    /// What the analysis must know about the fetching.
    pub origin: Origin,
    /// Messages for the user, one line each.
    pub notes: Vec<String>,
}

/// Fetches the traces of a query and their context. A time of day in `options` gets its date.
/// `progress` is called before each query, with its number and the number of spans so far.
///
/// # Errors
///
/// [`GatherError`] if the query itself fails or finds nothing.
pub fn gather<B: Backend>(
    mut backend: B,
    purpose: Purpose<'_>,
    options: &mut Options,
    now: SystemTime,
    progress: &mut dyn FnMut(usize, usize),
) -> Result<Gathered, GatherError<B::Error>> {
    let period_ns = backend.period(time::epoch_ns(now));
    let period_ns = if backend.is_search() { restrict(period_ns, options)? } else { period_ns };
    if options.since.or(options.until).is_some() {
        backend = backend.during(period_ns.clone());
    }

    let is_one_trace =
        matches!(purpose, Purpose::Explain(Some(_))) || backend.trace_ids().len() == 1;
    let mut fetcher = Fetcher {
        backend,
        options,
        period_ns,
        progress,
        queries: 0,
        max_queries: if is_one_trace { TRACE_QUERIES } else { SEARCH_QUERIES },
        has_failed: false,
        api: None,
        members: BTreeSet::new(),
        all: Gathered::default(),
    };

    fetcher.select(purpose)?;
    fetcher.all.selected = trace_ids(&fetcher.all.traces);
    members::fetch(&mut fetcher);
    typical::fetch(&mut fetcher, purpose);
    Ok(fetcher.finish())
}

/// Applies `--since` and `--until` to the period of a query.
fn restrict<E>(period_ns: Range<u64>, options: &mut Options) -> Result<Range<u64>, GatherError<E>> {
    let since_ns = options.since.map(|since| latest_ns(since, period_ns.end));
    let limit_ns = since_ns.map_or(period_ns.end, |ns| ns.saturating_add(DAY_NS));
    let until_ns = options.until.map(|until| latest_ns(until, limit_ns));
    (options.since, options.until) = (since_ns.map(Moment::At), until_ns.map(Moment::At));

    let end_ns = until_ns.unwrap_or(period_ns.end);
    let start_ns = match since_ns {
        Some(since_ns) => since_ns,
        None if period_ns.start < end_ns => period_ns.start,
        None => end_ns.saturating_sub(period_ns.end.saturating_sub(period_ns.start)),
    };
    if end_ns < start_ns {
        return Err(GatherError::EmptyPeriod {
            start: time::rfc3339(start_ns),
            end: time::rfc3339(end_ns),
        });
    }
    Ok(start_ns..end_ns)
}

/// Resolves a time of day to its last occurrence up to `limit_ns`.
fn latest_ns(moment: Moment, limit_ns: u64) -> u64 {
    match moment {
        Moment::At(ns) => ns,
        Moment::OfDay(ns) => limit_ns - limit_ns.saturating_sub(ns) % DAY_NS,
    }
}

/// The state of [`gather`].
struct Fetcher<'a, B> {
    backend: B,
    options: &'a Options,
    /// The period of the query if it is a search, in nanoseconds since the Unix epoch.
    period_ns: Range<u64>,
    progress: &'a mut dyn FnMut(usize, usize),
    queries: usize,
    max_queries: usize,
    /// After a failure nothing more is sent, because each query could take the whole timeout.
    has_failed: bool,
    /// The API of a Jaeger that turned out to lack the other one.
    api: Option<Api>,
    /// The services that are known to be Raft stores.
    members: BTreeSet<String>,
    all: Gathered,
}

impl<B: Backend> Fetcher<'_, B> {
    /// Fetches the traces that the user asked for.
    fn select(&mut self, purpose: Purpose<'_>) -> Result<(), B::Error> {
        let Purpose::Explain(digits) = purpose else { return paging::fetch(self) };
        let Some(lookup) = self.backend.lookup(digits) else { return paging::fetch(self) };

        let page = self.send(&lookup)?;
        self.add(page);

        // The findings on other requests than those of a store rest on the whole search, as in `slow`.
        // And digits that are no ID may be the prefix of one.
        let is_in_store = self.all.traces.spans.iter().any(is_store_request);
        let is_found = !self.all.traces.spans.is_empty();
        let needs_query = !is_found || !is_in_store && self.backend.is_search();
        if needs_query && self.backend.adds_to_lookup() {
            return paging::fetch(self);
        }

        self.backend = lookup;
        if is_found { Ok(()) } else { Err(self.backend.empty_error()) }
    }

    fn queries_left(&self) -> usize {
        if self.has_failed { 0 } else { self.max_queries.saturating_sub(self.queries) }
    }

    fn send(&mut self, query: &B) -> Result<Page, B::Error> {
        self.queries += query.cost();
        (self.progress)(self.queries, self.all.traces.spans.len());
        let page = query.fetch_page()?;
        self.api = self.api.or(page.only_api);
        Ok(page)
    }

    /// Sends a query that the analysis can do without, if the budget allows it.
    fn try_send(&mut self, query: B) -> Option<Page> {
        if self.queries_left() < query.cost() {
            return None;
        }

        match self.send(&query.with_api(self.api)) {
            Ok(page) => Some(page),
            Err(error) => {
                self.has_failed = true;
                self.miss(format!("query {} failed ({})", self.queries, B::brief(&error)));
                None
            }
        }
    }

    /// Adds the results of a search, and returns whether they are complete.
    fn search(&mut self, search: &Search<'_>) -> bool {
        let Some(page) = self.try_send(self.backend.for_search(search)) else { return false };
        let is_complete = !page.is_full && page.missing.is_empty();
        self.add(page);
        is_complete
    }

    fn add(&mut self, page: Page) {
        let Page { mut traces, displayed, notes, missing, .. } = page;
        missing.into_iter().for_each(|line| self.miss(line));
        for note in notes {
            if !self.all.notes.contains(&note) {
                self.all.notes.push(note);
            }
        }

        if let Some(mapping) = &self.options.raft_spans {
            mapping.apply(&mut traces);
        }
        self.members.extend(members::services(&traces).map(str::to_owned));
        self.members.extend(displayed);

        // The later copy wins: a search by tag uses Jaeger's legacy API, which loses precision.
        let copies: HashSet<_> =
            traces.spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
        self.all.traces.spans.retain(|span| !copies.contains(&(span.trace_id, span.span_id)));
        self.all.traces.append(traces);
    }

    fn miss(&mut self, line: String) {
        if !self.all.origin.missing.contains(&line) {
            self.all.origin.missing.push(line);
        }
    }

    /// Returns the spans of the traces that the query returned.
    fn selected(&self) -> impl Iterator<Item = &Span> {
        self.all.traces.spans.iter().filter(|span| self.all.selected.contains(&span.trace_id))
    }

    fn finish(mut self) -> Gathered {
        self.all.origin.context_spans =
            (self.all.traces.spans.len() - self.selected().count()) as u64;
        let Fetcher { mut all, backend, queries, .. } = self;
        all.traces.spans.sort_by_key(|span| span.start_ns);

        let selected = all.selected.len();
        if let added @ 1.. = trace_ids(&all.traces).len() - selected {
            all.notes.push(format!("added {added} concurrent and typical traces to the {selected} of the query, in {queries} queries"));
            all.origin.is_selection = backend.is_selective();
        }
        all
    }
}

fn is_store_request(span: &Span) -> bool {
    is_read(span) || is_write(span)
}

fn service_of<'a>(traces: &'a TraceSet, span: &Span) -> Option<&'a str> {
    traces.resources.get(span.resource as usize)?.service_name()
}

fn median(mut values: Vec<u64>) -> u64 {
    values.sort();
    values.get(values.len() / 2).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_day_can_span_midnight() {
        let mut options = Options::embedded();
        options.since = Some(Moment::OfDay(23 * HOUR_NS));
        options.until = Some(Moment::OfDay(HOUR_NS));

        let period_ns = restrict::<()>(32 * HOUR_NS..33 * HOUR_NS, &mut options).unwrap();
        assert_eq!(period_ns, 23 * HOUR_NS..25 * HOUR_NS);
        assert_eq!(options.since, Some(Moment::At(23 * HOUR_NS)));
    }
}
