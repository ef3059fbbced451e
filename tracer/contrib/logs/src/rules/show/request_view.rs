//! Draws a request from a store's log: its waits, and the events of all nodes that its verdict cites.
//!
//! A log records no messages, so the arrows to the leader are inferred from the wait for a quorum.

use std::ops::Range;

use raftlens_analysis::internal::attribution::{Attribution, Logged};
use raftlens_analysis::internal::results::{Evidence, StatementRow};
use raftlens_analysis::internal::stats::periods::{hull, length, overlap};
use raftlens_analysis::{Analysis, Cause, Explanation, Finding, Place, Request};
use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_views::internal::request_view::{
    ActivationKind, Emphasis, LABEL_DIVISOR, Label, MAX_LIFELINES, MessageKind, NOT_SLOW,
    RequestView, capitalized, strength, timed, trace, verdict_title,
};

use super::logged_callers::{self, Caller};
use crate::rules::attribution::waits::LoggedWaitExt as _;
use crate::rules::attribution::{is_api_server, is_client};
use crate::rules::cluster::Logs;

/// Maximum number of cited lines drawn.
const MAX_EVENTS: usize = 6;

pub(in crate::rules) fn draw(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
) -> Option<RequestView> {
    let through_store = || {
        let waits = request.waits_in(assembly)?;
        let entry = waits.facts.logged.as_deref().filter(|entry| is_api_server(&entry.store))?;
        let inner = logged_callers::callee(analysis, request, &waits)?;
        let caller = Caller {
            name: entry.store.to_string(),
            operation: assembly.traces().spans.get(waits.root)?.name.to_string(),
            time_ns: waits.start_ns.min(inner.start_ns)
                ..waits.end_ns().max(inner.waits()?.end_ns()),
            is_inferred: true,
        };
        draw_with_caller(analysis, assembly, (inner, Some(caller)))
    };
    through_store().or_else(|| draw_with_caller(analysis, assembly, (request, None)))
}

/// Draws a request below its caller from another log, or else below those in its trace.
fn draw_with_caller(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    (request, caller): (&Request, Option<Caller>),
) -> Option<RequestView> {
    let waits = &request.waits_in(assembly)?;
    let entry = waits.facts.logged.as_deref()?;
    let operation = &*assembly.traces().spans.get(waits.root)?.name;
    let cited = request.explanation().map_or(&[][..], |explanation| &explanation.cited);

    // The lifelines: the client, the node that served it, the leader, and then the others.
    let callers =
        caller.map_or_else(|| logged_callers::traced(assembly, waits.root), |caller| vec![caller]);
    let own_ns = waits.start_ns..waits.end_ns();
    let time_ns = callers.iter().map(|caller| caller.time_ns.clone()).fold(own_ns.clone(), hull);
    let mut sequence = RequestView { time_ns, ..RequestView::default() };
    let client = sequence.lifeline("client");
    let client = logged_callers::draw(&mut sequence, client, &callers, own_ns);
    let home =
        sequence.lifeline(if entry.node.name.is_empty() { "node" } else { &entry.node.name });
    let leader =
        request.in_store.as_ref()?.logged_leader.as_ref().map(|name| sequence.lifeline(name));
    add_nodes(&mut sequence, cited, analysis);
    let group = leader.and_then(|at| product(analysis, &sequence.lifelines[at].name));
    for (at, lifeline) in sequence.lifelines.iter_mut().enumerate().skip(home) {
        let is_member = product(analysis, &lifeline.name) == group;
        let role = leader
            .filter(|_| is_member)
            .map(|leader| if leader == at { "leader" } else { "follower" });
        let serves = (at == home).then_some("serves the request");
        lifeline.role = role.into_iter().chain(serves).collect::<Vec<_>>().join(", ");
    }

    // The request, its waits, their cause, and the response.
    let call = sequence.send((client, home), waits.start_ns..waits.start_ns, MessageKind::Request);
    (call.label, call.is_inferred) =
        (Label::new(operation), callers.iter().any(|caller| caller.is_inferred));
    let longest_wait = draw_waits(&mut sequence, waits, home);
    if let Some(explanation) = request.explanation() {
        let has_cause = analysis.cause_tag(request).is_some();
        draw_cause(
            &mut sequence,
            &Drawn { waits, entry, home, leader, longest_wait, has_cause },
            explanation,
            Logs::of(analysis.log_state()),
        );
    }
    let response = match entry.bytes {
        Some(bytes @ 1_000_000..) => format!("{} MB", bytes / 1_000_000),
        _ => "response".to_owned(),
    };
    sequence.send((home, client), waits.end_ns()..waits.end_ns(), MessageKind::Response).label =
        Label::new(waits.facts.error.as_deref().unwrap_or(&response));

    // The titles.
    let what = if entry.is_write { "write" } else { "request" };
    let sentence = request.explanation().map_or(NOT_SLOW, |explanation| &explanation.headline);
    sequence.title =
        verdict_title(&headline(&sequence, sentence), what, (0, sequence.duration_ns()), request);
    sequence.subtitle.extend(strength(analysis, request));
    sequence.subtitle.push(format!("{} {operation} on {}", entry.store, entry.node.name));
    sequence.subtitle.push(cited.first().map_or_else(|| trace(request.trace_id), location));
    Some(sequence)
}

/// A request whose waits are drawn.
struct Drawn<'a> {
    waits: &'a Attribution,
    entry: &'a Logged,
    /// The lifelines of the node that served it, and of the leader.
    home: usize,
    leader: Option<usize>,
    /// The activation of its longest wait.
    longest_wait: Option<usize>,
    /// Whether the log shows why it was slow, and not only where.
    has_cause: bool,
}

/// Draws the round to the leader and the cited events, with the accent on the place at fault.
fn draw_cause(
    sequence: &mut RequestView,
    drawn: &Drawn<'_>,
    explanation: &Explanation,
    logs: &Logs,
) {
    let Drawn { waits, entry, home, leader, .. } = *drawn;
    let at_fault = lifelines_of(sequence, &explanation.at_fault);
    let place = at_fault.first().copied();

    // The slow link is that of the request, unless both of its ends are other nodes.
    let is_network = matches!(explanation.cause.nearest(), Cause::QuorumNetwork | Cause::Network);
    if let Some(leader) = leader {
        let is_own_link = home != leader && at_fault.contains(&home);
        let voter =
            if is_own_link { None } else { at_fault.iter().copied().find(|node| *node != leader) };
        draw_round(sequence, waits, (home, leader), is_network.then_some(voter));
    }

    let mut events: Vec<&Evidence> =
        explanation.cited.iter().filter(|line| !is_own_line(line, waits, entry)).collect();
    // The API server's verdict also cites the line of a request in etcd, which is no event.
    if is_api_server(&entry.store) {
        events.retain(|line| logs.event_time(line).is_some());
    }
    draw_events(sequence, &events, if is_network { None } else { place }, logs);

    if sequence.finding_intervals().next().is_none() {
        let details = metrics_of(sequence, place, &explanation.cited);
        mark(sequence, drawn, place, explanation.cause, details);
    }

    let wait = drawn
        .longest_wait
        .map_or(&sequence.time_ns, |at| &sequence.activations[at].time_ns)
        .clone();
    mark_others(sequence, &explanation.at_fault, (explanation.cause, wait), &explanation.cited);
}

/// Returns whether a cited line is that of the request or of one of its steps, which are drawn already.
fn is_own_line(cited: &Evidence, request: &Attribution, entry: &Logged) -> bool {
    let mut steps = request.facts.waits.iter().flat_map(|waits| &waits.longest);
    cited.node.name == entry.node.name
        && (cited.line == entry.line || steps.any(|step| step.line == cited.line))
}

/// Draws a finding without a request: the cited events, over the time that they span.
pub(in crate::rules) fn draw_finding(analysis: &Analysis, finding: &Finding) -> RequestView {
    let logs = Logs::of(analysis.log_state());
    let lines: Vec<&Evidence> = finding.store().cited.iter().take(MAX_EVENTS).collect();
    let times = lines.iter().filter(|line| line.has_line()).map(|line| time_of(line, logs));
    let time_ns =
        times.reduce(|all, one| all.start.min(one.start)..all.end.max(one.end)).unwrap_or_default();

    let mut sequence = RequestView { time_ns: time_ns.clone(), ..RequestView::default() };
    add_nodes(&mut sequence, &finding.store().cited, analysis);
    let place = lifelines_of(&mut sequence, &finding.at_fault).first().copied();
    draw_events(&mut sequence, &lines, place, logs);

    // Where no cited event is the cause itself, a node that is not at fault must not get the accent.
    let cause = finding.cause_id().unwrap_or(Cause::Unknown);
    if sequence.finding_intervals().next().is_none() {
        let details = metrics_of(&sequence, place, &finding.store().cited);
        let lifeline = place.unwrap_or_else(|| sequence.lifeline("cluster"));
        draw_inferred(&mut sequence, (lifeline, time_ns.clone()), cause, details);
    }
    mark_others(&mut sequence, &finding.at_fault, (cause, time_ns), &finding.store().cited);

    sequence.title = headline(&sequence, &finding.headline);
    sequence.subtitle = vec![
        format!("{} ({})", finding.label, finding.confidence),
        "events of the nodes; no logged request belongs to this finding".to_owned(),
    ];
    sequence
}

/// Returns the first cited metric of the node on a lifeline, or of any node.
fn metrics_of(sequence: &RequestView, lifeline: Option<usize>, cited: &[Evidence]) -> Vec<String> {
    let is_own =
        |line: &&Evidence| lifeline.is_none_or(|at| sequence.lifelines[at].name == *line.node.name);
    cited
        .iter()
        .filter(|line| !line.has_line())
        .filter(is_own)
        .take(1)
        .map(|line| line.text.clone())
        .collect()
}

/// Marks every place at fault, and draws the cause on each node after the first.
fn mark_others(
    sequence: &mut RequestView,
    at_fault: &[Place],
    (cause, time_ns): (Cause, Range<u64>),
    cited: &[Evidence],
) {
    for (rank, place) in at_fault.iter().take(MAX_LIFELINES).enumerate() {
        for node in place.ends() {
            let lifeline = sequence.lifeline(&node.to_string());
            sequence.lifelines[lifeline].is_at_fault = true;

            if rank > 0 && node == place {
                let details = metrics_of(sequence, Some(lifeline), cited);
                draw_inferred(sequence, (lifeline, time_ns.clone()), cause, details);
            }
        }
    }
    if at_fault.len() > MAX_LIFELINES {
        sequence
            .notes
            .push(format!("Not drawn: {} more at fault.", at_fault.len() - MAX_LIFELINES));
    }
}

/// Capitalizes a sentence, unless it starts with a name such as `n1` or `etcd`.
fn headline(sequence: &RequestView, sentence: &str) -> String {
    let word = sentence.split(' ').next().unwrap_or_default();
    let is_name = word == "etcd" || sequence.lifelines.iter().any(|node| node.name == word);
    match !is_name && word.chars().all(|letter| letter.is_ascii_lowercase()) {
        true => capitalized(sentence),
        false => sentence.to_owned(),
    }
}

/// Adds a lifeline for each cited node, and then for the other members of the products so far.
fn add_nodes(sequence: &mut RequestView, evidence: &[Evidence], analysis: &Analysis) {
    let cited: Vec<String> = evidence.iter().map(|line| line.node.name.to_string()).collect();
    let known = sequence.lifelines.iter().map(|lifeline| &lifeline.name).chain(&cited);
    let products: Vec<&str> = known.filter_map(|name| product(analysis, name)).collect();

    let members =
        analysis.history.places.iter().filter(|(_, member)| {
            member.observed.is_some() && products.contains(&&*member.product)
        });
    for name in cited.into_iter().chain(members.map(|(place, _)| place.to_string())) {
        if sequence.lifelines.len() < MAX_LIFELINES - 1 && !name.is_empty() {
            sequence.lifeline(&name);
        }
    }
}

/// Returns the product that wrote the log of a node.
fn product<'a>(analysis: &'a Analysis, node: &str) -> Option<&'a str> {
    let member = analysis.history.places.get(&Place::Node(node.to_owned()))?;
    Some(&*member.product).filter(|product| !product.is_empty())
}

fn time_of(line: &Evidence, logs: &Logs) -> Range<u64> {
    logs.event_time(line).unwrap_or(line.time_ns..line.time_ns)
}

/// Returns the file name and the line. A diagram is shared, and a directory adds nothing to it.
fn location(line: &Evidence) -> String {
    let location = line.location();
    location.rsplit(['/', '\\']).next().unwrap_or_default().to_owned()
}

/// Returns the lifelines of the first place at fault. A member whose log was not read gets a new one.
fn lifelines_of(sequence: &mut RequestView, at_fault: &[Place]) -> Vec<usize> {
    let nodes = at_fault.first().map_or(&[][..], Place::ends);
    nodes.iter().map(|node| sequence.lifeline(&node.to_string())).collect()
}

/// Draws the waits, and returns the index of the longest. A wait for another store is a call.
fn draw_waits(sequence: &mut RequestView, request: &Attribution, home: usize) -> Option<usize> {
    let steps = request.facts.waits.as_ref().map_or(&[][..], |waits| &waits.longest);
    let mut longest: Option<(u64, usize)> = None;
    for share in &request.shares {
        let time_ns = share.from_ns..share.to_ns;
        let step =
            steps.iter().find(|step| (step.state, step.from_ns) == (share.state, share.from_ns));
        let (kind, name) = match share.state {
            WaitState::Quorum if !request.facts.is_write() => {
                (ActivationKind::Wait, "ReadIndex wait")
            }
            WaitState::EngineRead => (ActivationKind::Work, "storage engine"),
            WaitState::Applying | WaitState::Planning => {
                (ActivationKind::Work, request.facts.wait_label(share.state))
            }
            WaitState::Unattributed => (ActivationKind::Wait, "waited"),
            state => (ActivationKind::Wait, request.facts.wait_label(state)),
        };
        let row = step.filter(|_| request.is_statement()).map(|step| step.row());
        let (kind, name) = match row {
            Some(row @ StatementRow::Computing) => (ActivationKind::Work, row.name()),
            Some(row) => (kind, row.name()),
            None => (kind, name),
        };
        let is_labelled = sequence.covers(&time_ns, LABEL_DIVISOR);
        let mut lifeline = home;
        let store = step
            .zip(request.facts.logged.as_deref())
            .map_or("", |(step, entry)| step.place(&entry.store));
        if !store.is_empty() && is_labelled {
            lifeline = sequence.lifeline(store);
            sequence.activate(home, time_ns.clone(), ActivationKind::Wait);
            sequence.infer((home, lifeline), time_ns.start, "");
            sequence.infer((lifeline, home), time_ns.end, "").kind = MessageKind::Response;
        }
        longest = longest.max(Some((length(&time_ns), sequence.activations.len())));
        let label = timed(name, &time_ns)
            .with(step.map(|step| step.step.to_string()).filter(|step| step != name));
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
    sequence: &mut RequestView,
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
    // A client sends no Raft message, and may have called any member.
    let is_member = request.facts.logged.as_ref().is_some_and(|entry| !is_client(&entry.store));
    if home != leader && is_member {
        trips.push(((home, leader), forward, slow_link == Some(None)));
    }
    if let Some(Some(voter)) = slow_link {
        trips.push(((leader, voter), round, true));
    }

    for (ends, [name, _], is_slow) in trips.iter().copied() {
        sequence.infer(ends, wait.start, name);
        if is_slow {
            sequence.blame_round_trip(ends, wait.clone(), false);
        }
    }
    for ((from, to), [_, name], _) in trips.iter().rev().filter(|_| request.facts.error.is_none()) {
        sequence.infer((*to, *from), wait.end, name);
    }
    if !trips.is_empty() {
        sequence
            .notes
            .push("Logs record no messages: the arrows between nodes are inferred.".into());
    }
}

/// Draws the cited lines of the logs. Those of the node `place` are the cause.
fn draw_events(sequence: &mut RequestView, lines: &[&Evidence], place: Option<usize>, logs: &Logs) {
    let window = sequence.time_ns.clone();
    let mut is_marked = false;
    for line in lines.iter().filter(|line| line.has_line()).take(MAX_EVENTS) {
        let is_node =
            |node: &raftlens_views::internal::request_view::Lifeline| node.name == *line.node.name;
        let Some(lifeline) = sequence.lifelines.iter().position(is_node) else { continue };
        let time_ns = time_of(line, logs);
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
        bar.label = Label::new(&line.text).with([format!("{}{when}", location(line))]);
        bar.emphasis = if is_cause { Emphasis::Finding } else { Emphasis::Context };
    }
}

/// Marks a cause that no logged interval shows: the longest wait, on the node at fault.
fn mark(
    sequence: &mut RequestView,
    drawn: &Drawn<'_>,
    place: Option<usize>,
    cause: Cause,
    details: Vec<String>,
) {
    let Some(wait) = drawn.longest_wait.and_then(|at| sequence.activations.get_mut(at)) else {
        return;
    };
    match place.filter(|place| wait.lifeline == drawn.home && *place != drawn.home) {
        Some(place) => {
            let time_ns = wait.time_ns.clone();
            draw_inferred(sequence, (place, time_ns), cause, details);
        }
        None => {
            if drawn.has_cause {
                wait.label.details.push(cause.name().to_owned());
            }
            wait.label.details.extend(details);
            wait.emphasis = Emphasis::Finding;
        }
    }
}

/// Draws a cause over an interval that it explains, although its own start and end were not logged.
fn draw_inferred(
    sequence: &mut RequestView,
    (lifeline, mut time_ns): (usize, Range<u64>),
    cause: Cause,
    details: Vec<String>,
) {
    let mut name = cause.name().to_owned();
    if cause.nearest() == Cause::LeaderChange
        && sequence.lifelines[lifeline].role.starts_with("leader")
    {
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
    (bar.emphasis, bar.is_inferred) = (Emphasis::Finding, true);
}
