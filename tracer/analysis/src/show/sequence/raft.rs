//! Draws a Raft read or write: the stores that took part, and the waits on the one that served it.

use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;

use super::model::{ActivationKind, Label, Sequence};
use super::stages::Callers;
use super::wording::{capitalized, strength, timed, trace, verdict_title};
use super::{MAX_LIFELINES, NodeWork, blockers, messages};
use crate::analysis::{Analysis, Explanation, Place, Request};
use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::raft::errors::STORE_DOWN;
use crate::results::cause::Cause;
use crate::show::sequence::wording::NOT_SLOW;
use crate::show::waits::{self, noun};
use crate::stats::periods::length;

/// An interval gets a label if it is at least 1/N of the read.
pub const LABEL_DIVISOR: u64 = 12;

/// The diagram of a read under construction.
pub(super) struct Stores<'a> {
    pub(super) sequence: Sequence,
    pub(super) read: &'a Attribution,
    /// The store of each lifeline; `None` for the client, and where no ID was recorded.
    pub(super) ids: Vec<Option<i64>>,
    /// The lifeline of the store that served the read.
    pub(super) home: usize,
    /// The lifeline of the leader, if it is known.
    pub(super) leader: Option<usize>,
}

impl Stores<'_> {
    pub(super) fn lifeline_of(&self, store: i64) -> Option<usize> {
        self.ids.iter().position(|id| *id == Some(store))
    }

    pub(super) fn add(&mut self, store: Option<i64>, fallback: &str, role: &str) -> usize {
        let name = store.map_or_else(|| fallback.to_owned(), |id| format!("store {id}"));
        let at = self.sequence.lifeline(&name);
        if at == self.ids.len() {
            self.ids.push(store);
            role.clone_into(&mut self.sequence.lifelines[at].role);
        }
        at
    }
}

pub(super) fn draw(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
    work: &NodeWork,
) -> Option<Sequence> {
    let read = &request.waits_in(assembly)?;
    let (facts, explanation) = (&read.facts, request.explanation());
    let steps = messages::steps(assembly, read);
    let findings = request.findings.iter().filter_map(|at| analysis.report().findings.get(*at));
    let peers: Vec<i64> =
        findings.flat_map(|finding| &finding.at_fault).filter_map(Place::store_id).collect();

    // A lifeline for each caller, and for each store that took part or has the same fault.
    let sequence = Sequence { time_ns: read.start_ns..read.end_ns(), ..Sequence::default() };
    let mut stores = Stores { sequence, read, ids: Vec::new(), home: 0, leader: None };
    let mut others = explanation.map(Explanation::stores).unwrap_or_default();
    others.extend(&peers);
    others.extend(
        explanation
            .iter()
            .flat_map(|it| &it.chain)
            .flat_map(|it| it.links())
            .map(|link| link.store),
    );
    others.extend(steps.iter().flat_map(|step| [step.from, step.to]));
    others.extend(facts.acks.iter().map(|ack| ack.store));
    let is_alone = !facts.asked_leader() && others.iter().all(|id| Some(*id) == facts.store);
    let callers = Callers::add(&mut stores, assembly, is_alone);
    add_lifelines(&mut stores, others, request);

    // The request, its waits and messages, what blocked it, and the response.
    draw_waits(&mut stores);
    callers.draw_request(&mut stores);
    messages::draw(&mut stores, &steps, request.quorum(), work);
    if let Some(explanation) = explanation {
        blockers::draw(&mut stores, explanation, &peers, work);
    }
    callers.draw_response(&mut stores);

    let mut sequence = stores.sequence;
    add_titles(&mut sequence, analysis, request, read);
    Some(sequence)
}

fn add_titles(sequence: &mut Sequence, analysis: &Analysis, request: &Request, read: &Attribution) {
    let what = noun(read);
    let headline = request.explanation().map_or(NOT_SLOW, |explanation| &explanation.headline);
    let times = (sequence.finding_ns().min(read.duration_ns), read.duration_ns);
    sequence.title = verdict_title(&capitalized(headline), what, times, request);

    let p50_ns = request.p50_ns.filter(|ns| ![0, read.duration_ns].contains(ns));
    sequence.subtitle.extend(strength(analysis, request));
    sequence.subtitle.extend(read.facts.error_name().map(|error| format!("error: {error}")));
    sequence.subtitle.push(waits::subject(read));
    sequence.subtitle.extend(p50_ns.map(|ns| waits::median(read, ns)));
    sequence.subtitle.push(trace(read.trace_id));
}

/// Adds the lifelines, with the leader between its followers so that few arrows cross one.
fn add_lifelines(stores: &mut Stores<'_>, mut others: Vec<i64>, request: &Request) {
    let (read, facts) = (stores.read, &stores.read.facts);
    let cause = request.explanation().map(|explanation| explanation.cause.nearest());
    let is_election =
        matches!(cause, Some(Cause::LeaderChange | Cause::NoLeader | Cause::NewLeader));
    let (before, after) =
        request.leaders().map_or((None, None), |leaders| (leaders.before, leaders.after));
    let chain = request.explanation().and_then(|explanation| explanation.chain.as_ref());
    let mut effects = chain.iter().flat_map(|chain| &chain.effects);
    let winner = effects.find(|link| link.cause == Cause::LeaderChange).map(|link| link.store);
    let after = winner.or(after);
    let before = if winner.is_some() { facts.leader.or(before) } else { before };
    let has_changed = (is_election || winner.is_some()) && before != after;
    let leader = match facts.asked_leader() {
        true => facts.leader.or(before.filter(|id| Some(*id) != facts.store)),
        false => facts.store,
    };
    others.extend([before, after].into_iter().flatten().filter(|_| has_changed));
    others.retain(|id| Some(*id) != facts.store && Some(*id) != leader);
    let mut voters: Vec<i64> = Vec::new();
    for id in others {
        if !voters.contains(&id) {
            voters.push(id);
        }
    }
    // The client, the serving store and the leader are always drawn.
    let max_voters =
        MAX_LIFELINES - 1 - usize::from(facts.asked_leader()) - stores.ids.len().min(1);
    if voters.len() > max_voters {
        let omitted = voters.len() - max_voters;
        stores.sequence.notes.push(format!("Not drawn: {omitted} more voters."));
        voters.truncate(max_voters);
    }
    voters.sort_unstable();
    let role = |id: Option<i64>| match id {
        Some(_) if has_changed && id == after => "new leader",
        Some(_) if has_changed && id == before => "old leader",
        _ if id == facts.store && facts.asked_leader() => facts.role.as_deref().unwrap_or_default(),
        _ if id == facts.store && facts.role.is_none() && facts.mode.is_none() => "",
        Some(_) if id == winner => "new leader",
        _ if id == leader && winner.is_some() => "old leader",
        _ if id == leader && facts.error_type.as_deref() == Some("no_leader") => {
            "last known leader"
        }
        _ if id == leader => "leader",
        Some(id) if request.quorum().is_some_and(|quorum| quorum.is_learner(id)) => "learner",
        _ => "follower",
    };

    let left = if !stores.ids.is_empty() || facts.asked_leader() { 0 } else { voters.len() / 2 };
    for id in &voters[..left] {
        stores.add(Some(*id), "", role(Some(*id)));
    }
    let is_retried = read.shares.last().is_some_and(|last| last.state == WaitState::Backoff);
    let serves = match facts.first_error() {
        Some(STORE_DOWN) => "target of",
        _ if facts.error.is_some() || is_retried => "received",
        _ => "serves",
    };
    let home_role = format!("{}, {serves} the {}", role(facts.store), noun(read));
    stores.home = stores.add(facts.store, "store", home_role.trim_start_matches(", "));
    stores.leader = match facts.asked_leader() {
        true if leader.is_none() && cause == Some(Cause::NoLeader) => None,
        true => Some(stores.add(leader, "leader", leader.map_or("", |id| role(Some(id))))),
        false => Some(stores.home),
    };
    for id in &voters[left..] {
        stores.add(Some(*id), "", role(Some(*id)));
    }
}

/// Returns how the serving store spends a wait state, and its name there.
pub(super) fn describe(state: WaitState, read: &Attribution) -> (ActivationKind, &'static str) {
    use WaitState as State;
    let kind = match state {
        State::Mailbox | State::PollBatch | State::Queue => ActivationKind::Queued,
        State::LocalReader
        | State::EngineSnapshot
        | State::EngineRead
        | State::Propose
        | State::Answer
        | State::Wake => ActivationKind::Work,
        _ => ActivationKind::Wait,
    };
    (kind, waits::name(state, read))
}

/// Returns the intervals of a read, merging neighbours that [`describe`] does not tell apart.
pub(super) fn intervals(read: &Attribution) -> Vec<Share> {
    let mut merged: Vec<Share> = Vec::new();
    for share in &read.shares {
        match merged.last_mut() {
            Some(last) if describe(last.state, read) == describe(share.state, read) => {
                last.to_ns = share.to_ns;
            }
            _ => merged.push(*share),
        }
    }
    merged
}

/// Maximum number of labelled waits; a read that was retried more often repeats itself.
const MAX_LABELS: usize = 8;

/// Draws the waits of the read on the store that served it.
fn draw_waits(stores: &mut Stores<'_>) {
    let (read, facts) = (stores.read, &stores.read.facts);
    let mut labels = 0;
    for Share { state, from_ns, to_ns } in intervals(read) {
        let ((kind, name), time_ns) = (describe(state, read), from_ns..to_ns);
        let is_stage = matches!(state, WaitState::EngineRead | WaitState::Quorum);
        // The bar of the local reader is named after its stage.
        let is_long = stores.sequence.covers(&time_ns, LABEL_DIVISOR);
        let is_labelled = is_stage || is_long && state != WaitState::LocalReader;
        let mut label = Label::default();
        if is_labelled && length(&time_ns) > 0 && labels < MAX_LABELS {
            labels += 1;
            let indices = facts.read_index.zip(facts.applied_index);
            let detail = match (state, indices) {
                (WaitState::ApplyLag, Some((index, applied))) if applied < index => {
                    let name = if facts.is_write() { "entry" } else { "read" };
                    Some(format!("applied index {applied}, {name} index {index}"))
                }
                (WaitState::Quorum, _) if facts.batch > 1 => {
                    Some(format!("one round for {} reads", facts.batch))
                }
                _ => None,
            };
            label = timed(name, &time_ns).with(detail);
        }
        // An unlabelled thin line would only be a gap.
        let kind = match kind {
            ActivationKind::Queued if label.text.is_empty() => ActivationKind::Wait,
            kind => kind,
        };
        stores.sequence.activate(stores.home, time_ns, kind).label = label;
    }
}
