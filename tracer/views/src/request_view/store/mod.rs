//! The lifelines of a Raft read or write.
//!
//! Its rows are the bars of the Jaeger export (`bars.rs`). They become activations (`waits.rs`) and messages
//! (`messages.rs`) on the lifelines of the stores (`lifelines.rs`) and of its callers (`callers.rs`). The
//! cause is marked last (`cause.rs`, `chain.rs`). `retried.rs` does that for each attempt, and `missed_write.rs`
//! draws a read together with the write that it lacks.

mod bars;
mod callers;
mod cause;
mod chain;
mod lifelines;
mod messages;
mod missed_write;
mod retried;
mod waits;

use raftlens_analysis::internal::attribution::{Attribution, NodeWork};
use raftlens_analysis::{Analysis, Explanation, Place, Request};
use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;

use super::RequestView;
use super::wording::{NOT_SLOW, capitalized, strength, trace, verdict_title};
use crate::jaeger_export::WaitSpans;
use crate::waits::{median, noun, subject};
use bars::StoreBar;
use callers::Callers;

/// The view of a read or write under construction.
struct Stores<'a> {
    view: RequestView,
    read: &'a Attribution,
    bars: &'a [StoreBar],
    /// The store of each lifeline; `None` for the client, and where no ID was recorded.
    ids: Vec<Option<i64>>,
    /// The lifeline of the store that served the read.
    home: usize,
    /// The lifeline of the leader, if it is known.
    leader: Option<usize>,
    /// The activations that show each wait state.
    waits: Vec<(WaitState, usize)>,
}

impl Stores<'_> {
    fn lifeline_of(&self, store: i64) -> Option<usize> {
        self.ids.iter().position(|id| *id == Some(store))
    }

    /// Whether the leader's part of the request was recorded.
    fn has_spans_of_leader(&self) -> bool {
        !self.read.facts.asked_leader() || !self.read.facts.read_index_requests_ns.is_empty()
    }

    /// Returns the name of the message that asks a voter for its ack.
    fn round_name(&self) -> &'static str {
        if self.read.facts.is_write() { "append" } else { "heartbeat" }
    }

    fn add(&mut self, store: Option<i64>, fallback: &str, role: &str) -> usize {
        let name = store.map_or_else(|| fallback.to_owned(), |id| format!("store {id}"));
        let at = self.view.lifeline(&name);
        if at == self.ids.len() {
            self.ids.push(store);
            role.clone_into(&mut self.view.lifelines[at].role);
        }
        at
    }
}

pub(super) fn draw(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
    work: &NodeWork,
) -> Option<RequestView> {
    let read = &request.waits_in(assembly)?;
    let (mut view, bars) = bars::rows_and_bars(&WaitSpans::new(assembly, request, read));
    view.time_ns = read.start_ns..read.end_ns();
    if let Some(missed) = request.missed_write() {
        return Some(missed_write::draw(view, missed));
    }

    let findings = request.findings.iter().filter_map(|at| analysis.report().findings.get(*at));
    let peers: Vec<i64> =
        findings.flat_map(|finding| &finding.at_fault).filter_map(Place::store_id).collect();
    if !read.retried.is_empty() {
        let mut view = retried::draw(view, assembly, (request, read), &peers, work);
        add_titles(&mut view, analysis, request, read);
        return Some(view);
    }

    let others = other_stores(request.explanation(), &peers, &bars);
    let is_alone =
        !read.facts.asked_leader() && others.iter().all(|id| Some(*id) == read.facts.store);

    let (ids, waits) = (Vec::new(), Vec::new());
    let mut stores = Stores { view, read, bars: &bars, ids, home: 0, leader: None, waits };
    let callers = Callers::add(&mut stores, assembly, is_alone);
    lifelines::add(&mut stores, others, request);

    // The request, its waits and messages, what blocked it, and the response.
    let root = callers.draw_root(&mut stores);
    waits::draw(&mut stores, &callers, root);
    messages::draw(&mut stores);
    if let Some(explanation) = request.explanation() {
        cause::draw(&mut stores, explanation, &peers, work);
    }
    messages::add_transit_times(&mut stores);
    callers.draw_request(&mut stores);
    callers.draw_response(&mut stores);

    let mut view = stores.view;
    add_titles(&mut view, analysis, request, read);
    Some(view)
}

/// Returns the stores that are at fault or took part, the most important first. `peers` have the same fault.
fn other_stores(explanation: Option<&Explanation>, peers: &[i64], bars: &[StoreBar]) -> Vec<i64> {
    let chain = explanation.and_then(|explanation| explanation.chain.as_ref());

    let mut stores = explanation.map(Explanation::stores).unwrap_or_default();
    stores.extend(peers);
    stores.extend(chain.iter().flat_map(|chain| chain.links()).map(|link| link.store));
    stores.extend(bars.iter().filter_map(|bar| bar.store));
    stores
}

fn add_titles(view: &mut RequestView, analysis: &Analysis, request: &Request, read: &Attribution) {
    let what = noun(read);
    let headline = request.explanation().map_or(NOT_SLOW, |explanation| &explanation.headline);
    let times = (view.finding_ns().min(read.duration_ns), read.duration_ns);
    view.title = verdict_title(&capitalized(headline), what, times, request);

    let p50_ns = request.p50_ns.filter(|ns| ![0, read.duration_ns].contains(ns));
    view.subtitle.extend(strength(analysis, request));
    view.subtitle.extend(read.facts.error_name().map(|error| format!("error: {error}")));
    view.subtitle.push(subject(read));
    view.subtitle.extend(p50_ns.map(|ns| median(read, ns)));
    view.subtitle.push(trace(read.trace_id));

    for other in request.explanation().iter().flat_map(|explanation| &explanation.others) {
        let (lost, headline) = (write_duration(other.lost_ns), &other.explanation.headline);
        view.notes.push(format!("Another cause took {lost}: {headline}."));
    }
}
