//! The lifelines of a request that its client retried: each attempt on its store, and the backoffs on the client.

use std::collections::BTreeSet;

use raftlens_analysis::internal::attribution::{Attribution, NodeWork};
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_analysis::{Cause, Request};
use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;

use super::bars::{StoreBar, rows_and_bars};
use super::callers::Callers;
use super::{Stores, cause, messages, other_stores, waits};
use crate::attempts::{ShownAttempt, election_steps, shown};
use crate::jaeger_export::WaitSpans;
use crate::request_view::wording::timed;
use crate::request_view::{
    ActivationKind, LABEL_DIVISOR, Label, MAX_LIFELINES, MessageKind, RequestView,
};
use crate::waits::{mode_label, noun};

/// The lifeline of the client.
const CLIENT: usize = 0;

/// Draws a request and its waits into a view that has its rows. `peers` are the stores with the same fault.
pub(super) fn draw(
    view: RequestView,
    assembly: &Assembly<'_>,
    (request, read): (&Request, &Attribution),
    peers: &[i64],
    work: &NodeWork,
) -> RequestView {
    let attempts = shown(read, request);

    // An attempt that was over at once has only its two arrows.
    let bars_of = |attempt: &ShownAttempt<'_>| match view.covers(&period_of(attempt), LABEL_DIVISOR)
    {
        true => rows_and_bars(&WaitSpans::of_attempt(assembly, request, attempt)).1,
        false => Vec::new(),
    };
    let bars: Vec<Vec<StoreBar>> = attempts.iter().map(bars_of).collect();

    let mut stores = Stores {
        view,
        read,
        bars: &[],
        ids: Vec::new(),
        home: CLIENT,
        leader: None,
        waits: Vec::new(),
    };
    stores.add(None, "client", &format!("retries the {}", noun(read)));
    add_lifelines(&mut stores, request, &attempts, &bars, peers);
    let backoffs = draw_backoffs(&mut stores.view, &attempts);

    let explained = request.explanation().map(|explanation| explanation.attempt);
    for (attempt, bars) in attempts.iter().zip(&bars) {
        let facts = &attempt.waits.facts;
        (stores.read, stores.bars, stores.waits) = (attempt.waits, bars, backoffs.clone());
        stores.home = facts.store.and_then(|store| stores.lifeline_of(store)).unwrap_or(CLIENT);
        stores.leader = match facts.asked_leader() {
            true => facts.leader.and_then(|store| stores.lifeline_of(store)),
            false => Some(stores.home),
        };

        // The messages of each attempt are sorted and counted alone.
        let earlier = std::mem::take(&mut stores.view.messages);
        if !bars.is_empty() {
            let own = stores.view.activations.len();
            stores.view.activate(stores.home, period_of(attempt), ActivationKind::Wait);
            waits::draw(&mut stores, &Callers::of_attempt(assembly, attempt.waits), own);
            messages::draw(&mut stores);
        }
        if let Some(explanation) =
            request.explanation().filter(|_| explained == Some(attempt.index))
        {
            cause::draw(&mut stores, explanation, peers, work);
        }
        messages::add_transit_times(&mut stores);
        draw_call(&mut stores, attempt);
        stores.view.messages.splice(..0, earlier);
    }

    draw_elections(&mut stores, request, read);
    stores.view
}

fn period_of(attempt: &ShownAttempt<'_>) -> Period {
    attempt.waits.start_ns..attempt.waits.end_ns()
}

/// Adds the stores in the order of their attempts, and then those that only took part.
fn add_lifelines(
    stores: &mut Stores<'_>,
    request: &Request,
    attempts: &[ShownAttempt<'_>],
    bars: &[Vec<StoreBar>],
    peers: &[i64],
) {
    let mut ids = Vec::from_iter(attempts.iter().filter_map(|it| it.waits.facts.store));
    ids.extend(request.elections().iter().map(|election| election.winner));
    ids.extend(attempts.iter().filter_map(|it| it.waits.facts.leader));
    ids.extend(bars.iter().flat_map(|bars| other_stores(request.explanation(), peers, bars)));

    let mut seen = BTreeSet::new();
    ids.retain(|id| seen.insert(*id));
    if let omitted @ 1.. = (ids.len() + 1).saturating_sub(MAX_LIFELINES) {
        stores.view.notes.push(format!("Not drawn: {omitted} more voters."));
        ids.truncate(MAX_LIFELINES - 1);
    }

    let (first, last) = (request.elections().first(), request.elections().last());
    for id in ids {
        let role = if last.is_some_and(|election| election.winner == id) {
            "new leader"
        } else if first.is_some_and(|election| election.lost == Some(id)) {
            "old leader"
        } else {
            ""
        };
        stores.add(Some(id), "", role);
    }
}

/// Draws the backoffs on the client, and returns their activations.
fn draw_backoffs(view: &mut RequestView, attempts: &[ShownAttempt<'_>]) -> Vec<(WaitState, usize)> {
    let mut drawn = Vec::new();
    for attempt in attempts.iter().filter(|attempt| !attempt.backoff.is_empty()) {
        let is_long = view.covers(&attempt.backoff, LABEL_DIVISOR);
        let label = if is_long {
            timed(&attempt.backoff_name(), &attempt.backoff)
        } else {
            Label::default()
        };

        drawn.push((WaitState::Backoff, view.activations.len()));
        view.activate(CLIENT, attempt.backoff.clone(), ActivationKind::Wait).label = label;
    }
    drawn
}

/// Draws the request of an attempt before its other messages, and its response after them.
fn draw_call(stores: &mut Stores<'_>, attempt: &ShownAttempt<'_>) {
    let (facts, home, view) = (&attempt.waits.facts, stores.home, &mut stores.view);
    let Period { start, end } = period_of(attempt);
    if home == CLIENT {
        return;
    }

    view.send((CLIENT, home), start..start, MessageKind::Request).label =
        Label::new(attempt.name());
    view.messages.rotate_right(1);

    let outcome = match (facts.error_name(), facts.mode.as_deref()) {
        (Some(error), _) => format!("error: {error}"),
        _ if facts.waits_in.is_some() => return,
        (None, Some(mode)) if !facts.is_write() => format!("response: {}", mode_label(mode)),
        (None, _) => "response".to_owned(),
    };
    view.send((home, CLIENT), end..end, MessageKind::Response).label = Label::new(outcome);
}

/// Draws the elections on the stores that won them. The chain of the verdict may have one already.
fn draw_elections(stores: &mut Stores<'_>, request: &Request, read: &Attribution) {
    let chain = request.explanation().and_then(|explanation| explanation.chain.as_deref());
    let is_in_chain = |end_ns: u64| {
        let mut links = chain.into_iter().flat_map(|chain| chain.links());
        links.any(|link| link.cause == Cause::LeaderChange && link.period.end == end_ns)
    };

    for step in election_steps(request.elections(), &(read.start_ns..read.end_ns())) {
        let Some(lifeline) =
            stores.lifeline_of(step.store).filter(|_| !is_in_chain(step.period.end))
        else {
            continue;
        };
        let label = timed(step.name, &step.period);
        stores.view.activate(lifeline, step.period, ActivationKind::Concurrent).label = label;
    }
}
