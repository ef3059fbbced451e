//! Draws a request from a store's log: its waits, and the events of all nodes that its verdict cites.
//!
//! A log records no messages, so the arrows to the leader are inferred from the wait for a quorum.

use std::ops::Range;

use super::MAX_LIFELINES;
use super::blockers::NodeWork;
use super::model::{ActivationKind, Emphasis, Label, MessageKind, Sequence, length, overlap};
use super::raft::LABEL_DIVISOR;
use super::wording::{find_name, timed, trace, verdict_title};
use crate::explain::logged::Evidence;
use crate::explain::verdict::ReadBaseline;
use crate::explain::{Attribution, Cause, Logged, Verdict, WaitState};
use crate::show::reader_view::{cause_label, wait_label};
use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

/// Maximum number of cited lines drawn.
const MAX_EVENTS: usize = 6;

pub(super) fn draw(
    assembly: &Assembly<'_>,
    (request, verdict): (&Attribution, &Verdict),
    entry: &Logged,
    baseline: &ReadBaseline,
    work: &NodeWork,
) -> Sequence {
    let (logs, facts) = (&baseline.around.logs, &request.facts);
    let diagnosis = logs.diagnose(request);
    let evidence = diagnosis.as_ref().map_or(&[][..], |diagnosis| &diagnosis.evidence);
    let mut sequence =
        Sequence { time_ns: request.start_ns..request.end_ns(), ..Sequence::default() };
    let root = assembly.traces().spans.get(request.root);
    let operation = root.map_or("request", |span| &span.name);
    // An event of a node stands in for a request where the store logs none.
    let is_event = facts.mode.as_deref() == Some("event");
    let client = (!is_event).then(|| sequence.lifeline("client"));
    let home =
        sequence.lifeline(if entry.node.name.is_empty() { "node" } else { &entry.node.name });
    let leader = logs.leader_of(request).map(|node| sequence.lifeline(&node.name));
    let cited = evidence.iter().filter(|line| line.line > 0).map(|line| &line.node);
    for node in cited.chain(logs.nodes()).filter(|node| !node.name.is_empty()) {
        if sequence.lifelines.len() < MAX_LIFELINES - 1 {
            sequence.lifeline(&node.name);
        }
    }
    for (at, lifeline) in sequence.lifelines.iter_mut().enumerate().skip(home) {
        let role = leader.map(|leader| if leader == at { "leader" } else { "follower" });
        let serves = (at == home && !is_event).then_some("serves the request");
        lifeline.role = role.into_iter().chain(serves).collect::<Vec<_>>().join(", ");
    }
    if let Some(client) = client {
        let time_ns = request.start_ns..request.start_ns;
        sequence.send((client, home), time_ns, MessageKind::Request).label = Label::new(operation);
    }
    let longest = draw_waits(&mut sequence, request, home, is_event.then_some(operation));
    let place = named_lifelines(&sequence, &verdict.sentence, home).first().copied();
    let is_network = matches!(verdict.cause, Cause::QuorumNetwork | Cause::Network);
    if let Some(leader) = leader.filter(|_| !is_event) {
        draw_round(&mut sequence, request, (home, leader), is_network);
    }
    let is_own = |line: &&Evidence| line.node.name == entry.node.name && line.line == entry.line;
    let events: Vec<&Evidence> = evidence.iter().filter(|line| !is_own(line)).collect();
    draw_events(&mut sequence, &events, place.filter(|_| !is_network), work);
    if sequence.finding_intervals().next().is_none() {
        let measured = events.iter().filter(|line| line.line == 0).map(|line| line.text.clone());
        mark(&mut sequence, (longest, home), place, verdict.cause, measured.take(1).collect());
    }
    if let Some(client) = client {
        let size = entry.bytes.filter(|bytes| *bytes >= 1_000_000);
        let response = size.map_or("response".to_owned(), |it| format!("{} MB", it / 1_000_000));
        let time_ns = request.end_ns()..request.end_ns();
        sequence.send((home, client), time_ns, MessageKind::Response).label =
            Label::new(facts.error.as_deref().unwrap_or(&response));
    }
    let what = if entry.is_write { "write" } else { "request" };
    sequence.title = match is_event {
        true => verdict.sentence.clone(),
        false => {
            verdict_title(&verdict.sentence, what, (0, request.duration_ns), facts.error.is_some())
        }
    };
    let confidence = diagnosis.as_ref().map(|it| format!(" ({})", it.confidence));
    sequence.subtitle = vec![
        format!("{}{}", verdict.cause.as_str(), confidence.unwrap_or_default()),
        format!("{} {operation} on {}", entry.store, entry.node.name),
        evidence.first().map_or_else(|| trace(request.trace_id), Evidence::location),
    ];
    sequence
}

/// Returns the nodes that `sentence` names, in its order.
fn named_lifelines(sequence: &Sequence, sentence: &str, first_node: usize) -> Vec<usize> {
    let nodes = sequence.lifelines.iter().enumerate().skip(first_node);
    let mut named: Vec<(usize, usize)> =
        nodes.filter_map(|(at, node)| Some((find_name(sentence, &node.name)?, at))).collect();
    named.order();
    named.into_iter().map(|(_, at)| at).collect()
}

/// Draws the waits, and returns the index of the longest. A wait for another store is a call.
fn draw_waits(
    sequence: &mut Sequence,
    request: &Attribution,
    home: usize,
    event: Option<&str>,
) -> Option<usize> {
    let steps = request.facts.waits.as_ref().map_or(&[][..], |waits| &waits.longest);
    let mut longest: Option<(u64, usize)> = None;
    for share in &request.shares {
        let time_ns = share.from_ns..share.to_ns;
        let step =
            steps.iter().find(|step| (step.state, step.from_ns) == (share.state, share.from_ns));
        let (kind, name) = match share.state {
            WaitState::Quorum => (ActivationKind::Wait, "ReadIndex wait"),
            WaitState::EngineRead => (ActivationKind::Work, "storage engine"),
            WaitState::Applying | WaitState::Planning => {
                (ActivationKind::Work, wait_label(share.state))
            }
            WaitState::Unattributed => (ActivationKind::Wait, event.unwrap_or("not itemized")),
            state => (ActivationKind::Wait, wait_label(state)),
        };
        let is_labelled = sequence.covers(&time_ns, LABEL_DIVISOR);
        let mut lifeline = home;
        if let Some(step) = step.filter(|step| !step.store.is_empty() && is_labelled) {
            lifeline = sequence.lifeline(&step.store);
            sequence.activate(home, time_ns.clone(), ActivationKind::Wait);
            sequence.send((home, lifeline), time_ns.start..time_ns.start, MessageKind::Request);
            sequence.send((lifeline, home), time_ns.end..time_ns.end, MessageKind::Response);
        }
        longest = longest.max(Some((length(&time_ns), sequence.activations.len())));
        let label = timed(name, &time_ns).with(step.map(|step| step.step.to_string()));
        let bar = sequence.activate(lifeline, time_ns, kind);
        if is_labelled {
            bar.label = label;
        }
    }
    longest.map(|(_, at)| at)
}

/// Draws the messages that the longest wait for a quorum implies.
fn draw_round(
    sequence: &mut Sequence,
    request: &Attribution,
    (home, leader): (usize, usize),
    is_network: bool,
) {
    let waits = [WaitState::Quorum, WaitState::Agreement].map(|it| request.longest_interval(it));
    let Some(wait) = waits.into_iter().flatten().max_by_key(length) else { return };
    let is_write = request.facts.logged.as_ref().is_some_and(|entry| entry.is_write);
    let (peers, names) = match (home == leader, is_write) {
        (false, false) => (leader..leader + 1, ["ReadIndex", "ReadIndex response"]),
        (false, true) => (leader..leader + 1, ["proposal", "commit"]),
        (true, _) if !is_network => return,
        (true, false) => (home + 1..sequence.lifelines.len(), ["heartbeat", "ack"]),
        (true, true) => (home + 1..sequence.lifelines.len(), ["append", "ack"]),
    };
    let middle_ns = wait.start + length(&wait) / 2;
    let (there_ns, back_ns) =
        if is_network { (middle_ns, middle_ns) } else { (wait.start, wait.end) };
    let emphasis = if is_network { Emphasis::Finding } else { Emphasis::Critical };
    for (at, peer) in peers.enumerate() {
        let label = |label: Label| if at == 0 { label } else { Label::default() };
        let out = sequence.send((home, peer), wait.start..there_ns, MessageKind::Request);
        out.emphasis = emphasis;
        out.label = label(match is_network {
            true => timed(&format!("{} round trip", names[0]), &wait),
            false => Label::new(names[0]),
        });
        if request.facts.error.is_none() {
            let back = sequence.send((peer, home), back_ns..wait.end, MessageKind::Request);
            (back.emphasis, back.label) = (emphasis, label(Label::new(names[1])));
        }
    }
    sequence
        .notes
        .push("Logs record no messages: the arrows between nodes are inferred.".to_owned());
}

/// Draws the cited lines of the logs. Those of the node `place` are the cause.
fn draw_events(
    sequence: &mut Sequence,
    lines: &[&Evidence],
    place: Option<usize>,
    work: &NodeWork,
) {
    let window = sequence.time_ns.clone();
    let mut is_marked = false;
    for line in lines.iter().filter(|line| line.line > 0).take(MAX_EVENTS) {
        let is_node = |node: &super::Lifeline| node.name == *line.node.name;
        let Some(lifeline) = sequence.lifelines.iter().position(is_node) else { continue };
        let event = work.event(&line.node, line.line).map(|(_, time_ns)| time_ns.clone());
        let time_ns: Range<u64> = event.unwrap_or(line.time_ns..line.time_ns);
        let when = if time_ns.end < window.start {
            format!(", {} earlier", write_duration(window.start - time_ns.end))
        } else if time_ns.start > window.end {
            format!(", {} later", write_duration(time_ns.start - window.end))
        } else {
            String::new()
        };
        let is_cause = !is_marked && place == Some(lifeline) && overlap(&time_ns, &window) > 0;
        is_marked |= is_cause;
        let bar = sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
        bar.label = Label::new(&line.text).with([format!("{}{when}", line.location())]);
        bar.emphasis = if is_cause { Emphasis::Finding } else { Emphasis::Context };
    }
}

/// Marks a cause that no logged interval shows: the longest wait, on the node that the verdict names.
fn mark(
    sequence: &mut Sequence,
    (longest, home): (Option<usize>, usize),
    place: Option<usize>,
    cause: Cause,
    details: Vec<String>,
) {
    let Some(wait) = longest.and_then(|at| sequence.activations.get_mut(at)) else { return };
    match place.filter(|place| wait.lifeline == home && *place != home) {
        Some(place) => {
            let time_ns = wait.time_ns.clone();
            let bar = sequence.activate(place, time_ns, ActivationKind::Concurrent);
            let inferred = "its start and end were not logged".to_owned();
            bar.label = Label::new(cause_label(cause)).with(details).with([inferred]);
            bar.emphasis = Emphasis::Finding;
        }
        None => {
            wait.label.details.extend([cause_label(cause)].into_iter().chain(details));
            wait.emphasis = Emphasis::Finding;
        }
    }
}
