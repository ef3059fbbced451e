//! Finds and draws the services between a client and the store that logged its request.

use std::ops::Range;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::prepare::service_of;
use raftlens_analysis::internal::stats::periods::overlap;
use raftlens_analysis::{Analysis, Request};
use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;
use raftlens_views::internal::request_view::{
    ActivationKind, Label, MessageKind, RequestView, timed,
};

/// Maximum number of callers; the members need the other lifelines.
const MAX_CALLERS: usize = 2;
/// A caller's own time is labelled from 1/N of the request.
const LABEL_DIVISOR: u64 = 5;

/// A service that passed a request on.
pub(super) struct Caller {
    pub(super) name: String,
    pub(super) operation: String,
    pub(super) time_ns: Range<u64>,
    /// Whether only the times connect it with the store's request.
    pub(super) is_inferred: bool,
}

/// Returns the outermost span of each other service above a span, the first caller first.
pub(super) fn traced(assembly: &Assembly<'_>, span: usize) -> Vec<Caller> {
    let traces = assembly.traces();
    let service = |at: usize| service_of(traces, traces.spans[at].resource);

    // A logged request is a child of the store's own server span.
    let mut chain: Vec<usize> =
        std::iter::successors(Some(span), |at| assembly.parent(*at)).collect();
    let own = chain
        .get(usize::from(traces.spans[span].attribute("log.request").is_some()))
        .map(|at| service(*at));
    chain.retain(|at| *at != span && Some(service(*at)) != own);
    chain.reverse();
    chain.dedup_by_key(|at| service(*at));

    let nearest = &chain[chain.len().saturating_sub(MAX_CALLERS)..];
    let caller = |at: &usize| {
        let span = &traces.spans[*at];
        Caller {
            name: service(*at).to_owned(),
            operation: span.operation().to_string(),
            time_ns: span.start_ns..span.end_ns,
            is_inferred: false,
        }
    };
    nearest.iter().map(caller).collect()
}

/// Returns the request in another product's log that a logged request waited for: one of the same kind
/// and cause that lies within it, and fills the most of its wait.
pub(super) fn callee<'a>(
    analysis: &'a Analysis,
    request: &Request,
    waits: &Attribution,
) -> Option<&'a Request> {
    /// Logs round their times to milliseconds.
    const TOLERANCE_NS: u64 = 2_000_000;

    let (entry, cause) = (waits.facts.logged.as_deref()?, request.explanation()?.cause.nearest());
    let wait =
        waits.longest_interval(WaitState::Agreement).unwrap_or(waits.start_ns..waits.end_ns());
    let shared_ns = |other: &Request| {
        let (inner, logged) =
            other.waits().and_then(|inner| Some((inner, inner.facts.logged.as_deref()?)))?;
        let is_inside = inner.start_ns.saturating_add(TOLERANCE_NS) >= waits.start_ns
            && inner.end_ns() <= waits.end_ns().saturating_add(TOLERANCE_NS);
        let is_alike = logged.store != entry.store
            && logged.is_write == entry.is_write
            && other.explanation()?.cause.nearest() == cause;
        (is_inside && is_alike).then(|| overlap(&(inner.start_ns..inner.end_ns()), &wait))
    };
    let best = analysis
        .requests()
        .iter()
        .filter_map(|other| Some((shared_ns(other)?, other)))
        .max_by_key(|(ns, _)| *ns)?;
    (best.0 > waits.duration_ns / 2).then_some(best.1)
}

/// Draws the requests from lifeline `client` through the callers, around the store's request at
/// `inner_ns`. Returns the lifeline of the last.
pub(super) fn draw(
    sequence: &mut RequestView,
    mut client: usize,
    callers: &[Caller],
    inner_ns: Range<u64>,
) -> usize {
    for (at, Caller { name, operation, time_ns, .. }) in callers.iter().enumerate() {
        let lifeline = sequence.lifeline(name);
        sequence
            .send((client, lifeline), time_ns.start..time_ns.start, MessageKind::Request)
            .label = Label::new(operation);
        sequence.activate(lifeline, time_ns.clone(), ActivationKind::Wait);

        let next_ns = callers.get(at + 1).map_or(&inner_ns, |next| &next.time_ns);
        for (part_ns, name) in [
            (time_ns.start..next_ns.start, "before the call"),
            (next_ns.end..time_ns.end, "after the call"),
        ] {
            if !part_ns.is_empty() && sequence.covers(&part_ns, LABEL_DIVISOR) {
                sequence.activate(lifeline, part_ns.clone(), ActivationKind::Work).label =
                    timed(name, &part_ns);
            }
        }

        sequence.send((lifeline, client), time_ns.end..time_ns.end, MessageKind::Response);
        client = lifeline;
    }
    client
}
