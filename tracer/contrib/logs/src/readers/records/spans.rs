//! Builds spans from logged requests and node events.

use std::collections::VecDeque;
use std::mem;

use raftlens_formats::internal::format::node_spans::number;
use raftlens_formats::internal::format::{EVENT, TOOK, id_of, shared, text};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{Attribute, Span, SpanId, SpanKind, Status, TraceId, TraceSet, WaitState};

use super::details;
use super::identity::Identity;
use super::node::EventRecord;
use super::request::{Request, Round};
use crate::readers::messages::schema::{Kind, SchemaStep};

/// Tolerance in nanoseconds: a read resumes as soon as its ReadIndex round ends.
const RESUME_TOLERANCE_NS: u64 = 20_000_000;

/// Creates the root span of a new trace.
pub(crate) fn root(
    identity: &mut Identity,
    times: (u64, u64),
    (line, what): (u64, &str),
    traces: &mut TraceSet,
) -> Span {
    let (start_ns, end_ns) = times;
    let bytes = [start_ns.to_le_bytes(), end_ns.to_le_bytes(), line.to_le_bytes()];
    // One line may yield both a request and a node event.
    let id = id_of(&[identity.seed().as_bytes(), &bytes.concat(), what.as_bytes()]);
    Span {
        trace_id: TraceId(id),
        span_id: SpanId((id as u64).max(1)),
        start_ns,
        end_ns,
        resource: identity.resource(traces),
        scope_name: shared("raftlens.log"),
        ..Span::default()
    }
}

/// Adds the span of a node event.
pub(crate) fn event(identity: &mut Identity, event: &EventRecord, traces: &mut TraceSet) {
    let mut span =
        root(identity, (event.start_ns, event.end_ns), (event.line, event.kind.as_str()), traces);
    span.name = event.kind.as_str().into();
    span.kind = SpanKind::Internal;
    span.attributes.push(text(EVENT, event.kind.as_str()));
    span.attributes.push(number("log.line", event.line));
    span.attributes.extend(event.peer.as_deref().map(|peer| text("log.peer", peer)));
    span.attributes.extend(event.term.as_deref().map(|term| text("log.term", term)));
    span.attributes.extend(event.region.map(|region| number("raft.region_id", region)));
    span.attributes.extend(event.took_ns.map(|took| number(TOOK, took)));
    if event.count > 1 {
        span.attributes.push(number("log.count", event.count));
    }
    span.attributes.extend(event.message.as_deref().map(|quote| text(details::MESSAGE, quote)));
    span.attributes.extend(event.tag.map(|tag| text(details::TAG, shared(tag))));
    traces.spans.push(span);
}

/// A wait inside a request.
struct Wait {
    step: &'static str,
    /// The log's name for the wait.
    field: &'static str,
    state: WaitState,
    from_ns: u64,
    to_ns: u64,
    /// The line that logged the wait, if it is not the request's own.
    line: Option<u64>,
}

/// Adds the trace of a request.
pub(crate) fn request(
    identity: &mut Identity,
    request: &Request,
    rounds: &VecDeque<Round>,
    traces: &mut TraceSet,
) {
    let line = request.lines.last().copied().unwrap_or(0);
    let mut root = root(identity, (request.start_ns, request.end_ns), (line, ""), traces);
    let (kind, usual) = match request.kind {
        Kind::Write => ("write", "write"),
        Kind::Apply => ("apply", "apply"),
        Kind::Read => ("read", "range"),
        Kind::ReadRound => (crate::readers::READ_ROUND, "linearizableReadLoop"),
    };
    root.name = request.operation.as_deref().unwrap_or(usual).into();
    root.kind = SpanKind::Server;
    root.attributes = vec![text("log.request", kind), number("log.line", line)];
    if let Some(verb) = request.verb.as_deref() {
        root.attributes
            .push(text(details::EXPORTED_NAME, mem::replace(&mut root.name, verb.into())));
    }
    let took_ns = request.end_ns.saturating_sub(request.start_ns);
    root.attributes.extend(request.request.as_deref().map(|request| text("request", request)));
    root.attributes.extend(request.numbers.iter().cloned());
    if let Some(error) = &request.error {
        root.attributes.push(text("error", &**error));
        root.status = Status::Error(error.into());
    }
    if request.logs_steps {
        root.attributes.push(text("log.says", format!("it took {}", write_duration(took_ns))));
    }
    if request.steps.iter().flatten().any(|(step, _)| step.is_undivided) {
        root.attributes.push(text(details::TAG, shared(details::UNDIVIDED_WAIT)));
    }
    let (waits, round) = waits(request, rounds);
    if let Some(round) = round {
        root.attributes.extend(round.numbers.iter().cloned());
    }
    let (trace_id, parent, resource) = (root.trace_id, root.span_id, root.resource);
    let scope_name = root.scope_name.clone();
    traces.spans.push(root);
    for (at, wait) in waits.into_iter().enumerate() {
        let id = id_of(&[&trace_id.0.to_le_bytes(), &at.to_le_bytes()]);
        let mut attributes: Vec<Attribute> = vec![text("wait.state", wait.state.as_str())];
        attributes.extend(wait.line.map(|line| number("log.line", line)));
        if request.logs_steps && !wait.field.is_empty() {
            let took = write_duration(wait.to_ns - wait.from_ns);
            let field = wait.field.trim_matches(['[', ':', ' ', '=']);
            attributes.push(text("log.says", format!("{field}={took}")));
        }
        traces.spans.push(Span {
            trace_id,
            span_id: SpanId((id as u64).max(1)),
            parent_span_id: Some(parent),
            name: wait.step.into(),
            kind: SpanKind::Internal,
            start_ns: wait.from_ns,
            end_ns: wait.to_ns,
            resource,
            scope_name: scope_name.clone(),
            attributes,
            ..Span::default()
        });
    }
}

/// Returns a request's waits in order, and its ReadIndex round. Steps are laid out sequentially
/// from the start. Short ones are not logged, so later ones may start too early.
fn waits<'a>(request: &Request, rounds: &'a VecDeque<Round>) -> (Vec<Wait>, Option<&'a Round>) {
    let (mut waits, mut own) = (Vec::new(), None);
    let mut now = request.start_ns;
    for (step, ns) in request.steps.iter().flatten() {
        let to_ns = now.saturating_add(*ns).min(request.end_ns);
        if step.state == WaitState::Agreement && request.kind == Kind::Read {
            own = own.or(split_consensus_wait(&mut waits, step, (now, to_ns), rounds));
        } else {
            waits.push(Wait {
                step: &step.name,
                field: &step.text,
                state: step.state,
                from_ns: now,
                to_ns,
                line: None,
            });
        }
        now = to_ns;
    }
    // For a write without steps, only the apply interval is known.
    let applied = request.applied.filter(|_| request.steps.is_none());
    let applied =
        applied.or((request.kind == Kind::Apply).then_some((request.start_ns, request.end_ns)));
    if let Some((from_ns, to_ns)) = applied {
        let wait = |step, state, from_ns, to_ns| Wait {
            step,
            field: "",
            state,
            from_ns,
            to_ns,
            line: None,
        };
        let from_ns = from_ns.max(request.start_ns);
        waits.push(wait("process raft request", WaitState::Agreement, request.start_ns, from_ns));
        waits.push(wait("apply", WaitState::EngineRead, from_ns, to_ns.min(request.end_ns)));
    }
    waits.retain(|wait| wait.to_ns > wait.from_ns);
    (waits, own)
}

/// Splits a read's consensus wait by the ReadIndex rounds logged during it: its own round, and the
/// previous one that it had to wait for.
fn split_consensus_wait<'a>(
    waits: &mut Vec<Wait>,
    step: &'static SchemaStep,
    (from_ns, to_ns): (u64, u64),
    rounds: &'a VecDeque<Round>,
) -> Option<&'a Round> {
    let overlapping =
        rounds.iter().filter(|round| round.start_ns < to_ns && round.end_ns > from_ns);
    let mut overlapping: Vec<&Round> = overlapping.collect();
    overlapping.sort_by_key(|round| round.start_ns);
    let mut now = from_ns;
    for round in &overlapping {
        push(waits, step, (now, round.start_ns.min(to_ns)), None);
        now = now.max(round.start_ns);
        let mut at = round.start_ns;
        for (step, ns) in &round.steps {
            at = at.saturating_add(*ns);
            push(waits, step, (now, at.min(to_ns)), Some(round.line));
            now = now.max(at.min(to_ns));
        }
    }
    push(waits, step, (now, to_ns), None);
    overlapping.into_iter().rev().find(|round| round.end_ns.abs_diff(to_ns) <= RESUME_TOLERANCE_NS)
}

fn push(
    waits: &mut Vec<Wait>,
    step: &'static SchemaStep,
    (from_ns, to_ns): (u64, u64),
    line: Option<u64>,
) {
    if to_ns > from_ns {
        waits.push(Wait {
            step: &step.name,
            field: &step.text,
            state: step.state,
            from_ns,
            to_ns,
            line,
        });
    }
}
