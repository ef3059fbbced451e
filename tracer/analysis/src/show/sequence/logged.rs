//! Draws a request from a store's log: its waits, and the events of all nodes that its verdict cites.
//!
//! A log records no messages, so the arrows to the leader are inferred from the wait for a quorum.

use std::ops::Range;

use raftlens_model::WaitState;
use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

use super::blockers::NodeWork;
use super::model::{ActivationKind, Emphasis, Label, MessageKind, Sequence, length, overlap};
use super::raft::LABEL_DIVISOR;
use super::wording::{capitalized, find_name, timed, trace, verdict_title};
use super::{Background, MAX_LIFELINES};
use crate::account::logs::Logged;
use crate::account::raft::attribution::Attribution;
use crate::detect::logs::cluster::Logs;
use crate::detect::logs::diagnosis::Diagnosis;
use crate::results::cause::Cause;
use crate::results::evidence::Evidence;
use crate::results::verdict::Verdict;
use crate::show::reader_view::{cause_label, wait_label};

/// Maximum number of cited lines drawn.
const MAX_EVENTS: usize = 6;

pub(super) fn draw(
    assembly: &Assembly<'_>,
    (request, verdict): (&Attribution, &Verdict),
    entry: &Logged,
    Background { requests, work }: &Background,
) -> Sequence {
    let (logs, facts) = (requests.logs(), &request.facts);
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
    add_nodes(&mut sequence, evidence, logs);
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
    let named = named_lifelines(&sequence, &verdict.sentence, home);
    let place = named.first().copied();
    let is_network = matches!(verdict.cause, Cause::QuorumNetwork | Cause::Network);
    if let Some(leader) = leader.filter(|_| !is_event) {
        // The slow link is that of the request, unless the verdict names two other nodes.
        let voter = named.iter().copied().find(|node| *node != leader && *node != home);
        let link = is_network.then(|| voter.filter(|_| !named.contains(&home)));
        draw_round(&mut sequence, request, (home, leader), link);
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
        let response =
            size.map_or("response".to_owned(), |bytes| format!("{} MB", bytes / 1_000_000));
        let time_ns = request.end_ns()..request.end_ns();
        sequence.send((home, client), time_ns, MessageKind::Response).label =
            Label::new(facts.error.as_deref().unwrap_or(&response));
    }
    let what = if entry.is_write { "write" } else { "request" };
    let sentence = headline(&sequence, &verdict.sentence);
    sequence.title = match is_event {
        true => sentence,
        false => verdict_title(&sentence, what, (0, request.duration_ns), facts.error.is_some()),
    };
    let confidence = diagnosis.as_ref().map(|diagnosis| format!(" ({})", diagnosis.confidence));
    sequence.subtitle = vec![
        format!("{}{}", verdict.cause.as_str(), confidence.unwrap_or_default()),
        format!("{} {operation} on {}", entry.store, entry.node.name),
        evidence.first().map_or_else(|| trace(request.trace_id), location),
    ];
    sequence
}

/// Draws a finding without a request: the cited events, over the time that they span.
pub(super) fn draw_diagnosis(diagnosis: &Diagnosis, background: &Background) -> Sequence {
    let Background { requests, work } = background;
    let lines: Vec<&Evidence> = diagnosis.evidence.iter().take(MAX_EVENTS).collect();
    let times = || lines.iter().filter(|line| line.line > 0).map(|line| time_of(line, work));
    let start_ns = times().map(|time_ns| time_ns.start).min().unwrap_or(0);
    let time_ns = start_ns..times().map(|time_ns| time_ns.end).max().unwrap_or(0);
    let mut sequence = Sequence { time_ns, ..Sequence::default() };
    add_nodes(&mut sequence, &diagnosis.evidence, requests.logs());
    let place = named_lifelines(&sequence, &diagnosis.summary, 0).first().copied();
    draw_events(&mut sequence, &lines, place, work);
    if sequence.finding_intervals().next().is_none() {
        let window = sequence.time_ns.clone();
        let measured = lines.iter().filter(|line| line.line == 0).map(|line| line.text.clone());
        let lifeline = place.unwrap_or(0);
        if sequence.lifelines.is_empty() {
            sequence.lifeline("node");
        }
        draw_inferred(&mut sequence, (lifeline, window), diagnosis.cause, measured.collect());
    }
    sequence.title = headline(&sequence, &diagnosis.summary);
    sequence.subtitle = vec![
        format!("{} ({})", diagnosis.cause.as_str(), diagnosis.confidence),
        "events of the nodes; no slow request was logged".to_owned(),
    ];
    sequence
}

/// Capitalizes a sentence, unless it starts with a name such as `n1` or `etcd`.
fn headline(sequence: &Sequence, sentence: &str) -> String {
    let word = sentence.split(' ').next().unwrap_or_default();
    let is_name = word == "etcd" || sequence.lifelines.iter().any(|node| node.name == word);
    match !is_name && word.chars().all(|letter| letter.is_ascii_lowercase()) {
        true => capitalized(sentence),
        false => sentence.to_owned(),
    }
}

/// Adds a lifeline for each node, the cited ones first.
fn add_nodes(sequence: &mut Sequence, evidence: &[Evidence], logs: &Logs) {
    let cited = evidence.iter().filter(|line| line.line > 0).map(|line| &line.node);
    for node in cited.chain(logs.nodes()).filter(|node| !node.name.is_empty()) {
        if sequence.lifelines.len() < MAX_LIFELINES - 1 {
            sequence.lifeline(&node.name);
        }
    }
}

fn time_of(line: &Evidence, work: &NodeWork) -> Range<u64> {
    work.event(&line.node, line.line).cloned().unwrap_or(line.time_ns..line.time_ns)
}

/// Returns the file name and the line. A diagram is shared, and a directory adds nothing to it.
fn location(line: &Evidence) -> String {
    let location = line.location();
    location.rsplit(['/', '\\']).next().unwrap_or_default().to_owned()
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
            WaitState::Unattributed => (ActivationKind::Wait, event.unwrap_or("waited")),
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

/// Draws the messages that the longest wait for a quorum implies. `slow_link` is set if the network
/// is the cause, with the voter if the slow link is not that between the request's node and the leader.
fn draw_round(
    sequence: &mut Sequence,
    request: &Attribution,
    (home, leader): (usize, usize),
    slow_link: Option<Option<usize>>,
) {
    let waits =
        [WaitState::Quorum, WaitState::Agreement].map(|state| request.longest_interval(state));
    let Some(wait) = waits.into_iter().flatten().max_by_key(length) else { return };
    let is_write = request.facts.logged.as_ref().is_some_and(|entry| entry.is_write);
    let (forward, round) = match is_write {
        true => (["proposal", "commit"], ["append", "ack"]),
        false => (["ReadIndex", "ReadIndex response"], ["heartbeat", "ack"]),
    };
    // The ends, the names and whether it is slow, for each round trip.
    let mut trips = Vec::new();
    if home != leader {
        trips.push(((home, leader), forward, slow_link == Some(None)));
    }
    match slow_link {
        Some(Some(voter)) => trips.push(((leader, voter), round, true)),
        Some(None) if home == leader && home + 1 < sequence.lifelines.len() => {
            trips.push(((leader, home + 1), round, true));
        }
        _ => {}
    }
    let middle_ns = wait.start + length(&wait) / 2;
    let emphasis = |is_slow| if is_slow { Emphasis::Finding } else { Emphasis::Critical };
    for (ends, [name, _], is_slow) in trips.iter().copied() {
        let time_ns = wait.start..if is_slow { middle_ns } else { wait.start };
        let message = sequence.send(ends, time_ns, MessageKind::Request);
        message.emphasis = emphasis(is_slow);
        message.label = match is_slow {
            true => Label::new(name).with([timed("round trip up to", &wait).text]),
            false => Label::new(name),
        };
    }
    let responses = trips.iter().rev().filter(|_| request.facts.error.is_none());
    for ((from, to), [_, name], is_slow) in responses.copied() {
        let time_ns = if is_slow { middle_ns } else { wait.end }..wait.end;
        let message = sequence.send((to, from), time_ns, MessageKind::Request);
        (message.emphasis, message.label) = (emphasis(is_slow), Label::new(name));
    }
    if !trips.is_empty() {
        sequence
            .notes
            .push("Logs record no messages: the arrows between nodes are inferred.".into());
    }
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
        let time_ns = time_of(line, work);
        let when = if time_ns.end < window.start {
            format!(", {} earlier", write_duration(window.start - time_ns.end))
        } else if time_ns.start > window.end {
            format!(", {} later", write_duration(time_ns.start - window.end))
        } else {
            String::new()
        };
        let is_cause = !is_marked
            && place == Some(lifeline)
            && (overlap(&time_ns, &window) > 0 || window == time_ns);
        is_marked |= is_cause;
        let bar = sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
        let (text, remark) = line.text.split_once(" (").unwrap_or((&line.text, ""));
        let remark = remark.strip_suffix(')').unwrap_or(remark).to_owned();
        bar.label = Label::new(text).with([remark, format!("{}{when}", location(line))]);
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
            draw_inferred(sequence, (place, time_ns), cause, details);
        }
        None => {
            wait.label.details.extend([cause_label(cause)].into_iter().chain(details));
            wait.emphasis = Emphasis::Finding;
        }
    }
}

/// Draws a cause over an interval that it explains, although its own start and end were not logged.
fn draw_inferred(
    sequence: &mut Sequence,
    (lifeline, mut time_ns): (usize, Range<u64>),
    cause: Cause,
    details: Vec<String>,
) {
    let mut name = cause_label(cause);
    if cause == Cause::LeaderChange && sequence.lifelines[lifeline].role.starts_with("leader") {
        // The cited events are those of the election, and the last of them ends it.
        let events = sequence
            .activations
            .iter()
            .filter(|activation| activation.kind == ActivationKind::Concurrent);
        let elected_ns =
            events.map(|event| event.time_ns.end).filter(|ns| time_ns.contains(ns)).max();
        time_ns.end = elected_ns.unwrap_or(time_ns.end);
        "leader lost".clone_into(&mut name);
        sequence.lifelines[lifeline].role.insert_str(0, "old ");
    }
    let bar = sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
    bar.label = Label::new(name).with(details).with(["its duration was not logged".to_owned()]);
    bar.emphasis = Emphasis::Finding;
}
