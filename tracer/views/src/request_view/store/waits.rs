//! Puts the stages and waits of a read or write on the lifelines where they took place.

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::stats::periods::{length, merge};
use raftlens_model::WaitState;
use raftlens_model::read_stages::StageRole;

use super::Stores;
use super::bars::StoreBar;
use super::callers::Callers;
use crate::jaeger_export::{AckOrder, BarKind};
use crate::request_view::wording::timed;
use crate::request_view::{ActivationKind, LABEL_DIVISOR, Label};
use crate::waits::waits;

/// Maximum number of labelled waits; a read that was retried more often repeats itself.
const MAX_LABELS: usize = 8;
/// Maximum number of stages that are listed under the label of another.
const MAX_NESTED: usize = 3;

/// Draws the bars. `root` is the activation of the whole request.
pub(super) fn draw(stores: &mut Stores<'_>, callers: &Callers<'_>, root: usize) {
    draw_wait_for_leader(stores);

    let mut labels = 0;
    let mut drawn: Vec<Option<usize>> = Vec::new();
    for bar in stores.bars {
        // `route` is the message to the Raft thread.
        if StageRole::of(&bar.name) == Some(StageRole::Route) {
            drawn.push(None);
            continue;
        }

        let outer = bar.parent.and_then(|parent| drawn[parent]);
        if is_nested(stores, bar) {
            name_within(stores, outer.unwrap_or(root), bar);
            drawn.push(outer);
            continue;
        }

        let is_labelled = match bar.kind {
            BarKind::Stage | BarKind::NoAck => true,
            _ if labels == MAX_LABELS => false,
            BarKind::Interval(WaitState::EngineRead | WaitState::Quorum) => true,
            _ => stores.view.covers(&bar.time_ns, LABEL_DIVISOR),
        };
        let activation = activate(stores, callers, bar, is_labelled);
        labels += usize::from(activation.is_some() && is_labelled && bar.kind != BarKind::Stage);
        drawn.push(activation);
    }
}

/// Draws the wait of a follower for its leader. The bars have only its parts, most of them on the leader.
fn draw_wait_for_leader(stores: &mut Stores<'_>) {
    if !stores.read.facts.asked_leader() {
        return;
    }

    let Some(mut wait) = waits(stores.read).into_iter().find(|wait| !wait.parts.is_empty()) else {
        return;
    };
    merge(&mut wait.periods_ns);

    for time_ns in wait.periods_ns {
        let at = stores.view.activations.len();
        let states = [WaitState::AskLeader, WaitState::LeaderAnswer];
        stores.waits.extend(states.map(|state| (state, at)));
        if !stores.has_spans_of_leader() {
            stores.waits.push((WaitState::Quorum, at));
        }

        let is_long = stores.view.covers(&time_ns, LABEL_DIVISOR);
        let label = if is_long { timed(&wait.name, &time_ns) } else { Label::default() };
        stores.view.activate(stores.home, time_ns, ActivationKind::Wait).label = label;
    }
}

/// Whether a bar is work within other work, which a lifeline cannot show beside it.
fn is_nested(stores: &Stores<'_>, bar: &StoreBar) -> bool {
    let is_inspect = StageRole::of(&bar.name) == Some(StageRole::Inspect);
    let is_in_stage = bar.parent.is_some_and(|parent| stores.bars[parent].kind == BarKind::Stage);
    match bar.kind {
        BarKind::Stage => is_inspect || bar.parent.is_some(),
        BarKind::Interval(_) => is_in_stage,
        _ => false,
    }
}

/// Lists a nested bar under the label of the activation `outer`.
fn name_within(stores: &mut Stores<'_>, outer: usize, bar: &StoreBar) {
    let is_long = stores.view.covers(&bar.time_ns, LABEL_DIVISOR);
    let line = match bar.kind {
        _ if StageRole::of(&bar.name) == Some(StageRole::Inspect) => decision(stores, bar),
        BarKind::Interval(state) if is_long || state == WaitState::EngineRead => {
            stores.waits.push((state, outer));
            Some(timed(&bar.name, &bar.time_ns).text)
        }
        BarKind::Stage if is_long => Some(timed(&bar.name, &bar.time_ns).text),
        _ => None,
    };
    let Some(line) = line else { return };

    let label = &mut stores.view.activations[outer].label;
    if label.text.is_empty() {
        label.text = line;
    } else if label.details.len() < MAX_NESTED {
        label.details.push(line);
    }
}

/// Returns what an `inspect` decided, if that settled how the read was served.
fn decision(stores: &Stores<'_>, inspect: &StoreBar) -> Option<String> {
    let facts = &stores.read.facts;
    let parent = inspect.parent.and_then(|parent| StageRole::of(&stores.bars[parent].name));
    let outcome = match (parent, facts.mode.as_deref()) {
        (Some(StageRole::Propose), Some("read_local")) => "lease read",
        (Some(StageRole::Propose), Some(_)) => "ReadIndex",
        _ if facts.error.is_some() || facts.reject.is_some() => return None,
        (_, Some("lease_local" | "lease_shared")) => "lease read, served by the local reader",
        _ => return None,
    };
    Some(format!("{}: {outcome}", inspect.name))
}

/// Adds the activation of a bar, and returns its index. A message or a cause has none.
fn activate(
    stores: &mut Stores<'_>,
    callers: &Callers<'_>,
    bar: &StoreBar,
    is_labelled: bool,
) -> Option<usize> {
    let kind = match activation_kind(stores, bar)? {
        // An unlabelled thin line would only be a gap.
        ActivationKind::Queued if !is_labelled => ActivationKind::Wait,
        kind => kind,
    };
    let of_store = bar.store.map_or(Some(stores.home), |store| stores.lifeline_of(store));
    let lifeline = callers.lifeline_of(bar).or(of_store)?;

    let label = match bar.kind {
        _ if !is_labelled => Label::default(),
        BarKind::NoAck => Label::new(&*bar.name),
        _ if bar.time_ns.is_empty() => Label::new(&*bar.name),
        _ => timed(&bar.name, &bar.time_ns).with(detail(stores.read, bar.kind)),
    };

    let at = stores.view.activations.len();
    stores.waits.extend(wait_state(bar).map(|state| (state, at)));
    let activation = stores.view.activate(lifeline, bar.time_ns.clone(), kind);
    (activation.label, activation.is_inferred) = (label, bar.kind == BarKind::NoAck);
    Some(at)
}

/// Whether a bar is part of a round trip that the request did not wait for.
fn is_of_other_voter(stores: &Stores<'_>, bar: &StoreBar) -> bool {
    let parent = bar.parent.map(|parent| stores.bars[parent].kind);
    matches!(parent, Some(BarKind::Ack(AckOrder::AfterQuorum | AckOrder::Other)))
}

/// Returns the state of the request during a bar. That of a stage is the state of its own work.
fn wait_state(bar: &StoreBar) -> Option<WaitState> {
    match (bar.kind, StageRole::of(&bar.name)) {
        (BarKind::Interval(state), _) => Some(state),
        (BarKind::AtSender, _) if bar.parent.is_none() => Some(WaitState::HopMailbox),
        (BarKind::Stage, Some(StageRole::Propose)) => Some(WaitState::Propose),
        (BarKind::Stage, Some(StageRole::ApplyReads)) => Some(WaitState::Answer),
        _ => None,
    }
}

fn activation_kind(stores: &Stores<'_>, bar: &StoreBar) -> Option<ActivationKind> {
    use WaitState as State;

    let kind = match bar.kind {
        BarKind::Stage => ActivationKind::Work,
        _ if length(&bar.time_ns) == 0 => return None,
        BarKind::Ack(_) | BarKind::Thread { .. } => return None,
        // The gap between the two arrows shows this.
        BarKind::AtSender | BarKind::InMailbox if is_of_other_voter(stores, bar) => return None,
        BarKind::NoAck | BarKind::AtSender => ActivationKind::Wait,
        BarKind::InMailbox => ActivationKind::Queued,
        BarKind::Interval(State::AskLeader | State::LeaderAnswer) => return None,
        // Without a span of the leader, this is the follower's wait for the whole round trip.
        BarKind::Interval(State::Quorum) if !stores.has_spans_of_leader() => return None,
        BarKind::Interval(State::Mailbox | State::HopMailbox | State::PollBatch | State::Queue) => {
            ActivationKind::Queued
        }
        BarKind::Interval(
            State::LocalReader
            | State::EngineSnapshot
            | State::EngineRead
            | State::Propose
            | State::Answer
            | State::Wake,
        ) => ActivationKind::Work,
        BarKind::Interval(_) => ActivationKind::Wait,
    };
    Some(kind)
}

/// Returns what a wait was for.
fn detail(read: &Attribution, kind: BarKind) -> Option<String> {
    let facts = &read.facts;
    match (kind, facts.read_index.zip(facts.applied_index)) {
        (BarKind::Interval(WaitState::ApplyLag), Some((index, applied))) if applied < index => {
            let name = if facts.is_write() { "entry" } else { "read" };
            Some(format!("applied index {applied}, {name} index {index}"))
        }
        (BarKind::Interval(WaitState::Quorum), _) if facts.batch > 1 => {
            Some(format!("one round for {} reads", facts.batch))
        }
        _ => None,
    }
}
