//! Turns the poll words of a trace's spans into their attributes, starts and outcomes.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::internal::view::Key;
use raftlens_model::internal::view::polls::{
    CANCELLED, CREATED_BEFORE, FIRST_ENTRY, LONGEST_POLL, OUTCOME, PANICKED, PARENT_RESUMED,
    SPAWNED, TASK, WAKE_UP_NS,
};
use raftlens_model::internal::view::recorded::{BUSY as BUSY_NS, IDLE as IDLE_NS};
use raftlens_model::{ArcStr, Span, SpanId, Status, Value};

use crate::recorder::collect::attributes::set;
use crate::recorder::memory::entry::{BUSY, POLL_STATE, POLL_TIMES, WAKE_UP};
use crate::recorder::polls::words::{PollState, PollTimes, WakeUp};
use crate::recorder::timer::Scale;

/// The shortest time between creation and first entry that gets an attribute, in nanoseconds. Below it,
/// one followed the other in the code.
const MIN_DELAY_NS: u64 = 100_000;

/// The decoded poll words of a span that was entered. All times are in nanoseconds.
pub(crate) struct Polls {
    state: PollState,
    first_entry_ns: u64,
    longest_ns: u64,
    busy_ns: u64,
    /// When its parent was first polled after its end, since the Unix epoch.
    parent_resumed_ns: Option<u64>,
    is_open: bool,
}

impl Polls {
    /// `shows_drops` is whether the spans of its callsite are known to be entered when they are dropped.
    pub(crate) fn new(
        words: &[u64],
        scale: Scale,
        is_open: bool,
        shows_drops: bool,
    ) -> Option<Polls> {
        let unproven = if shows_drops { 0 } else { PollState::CANCELLED };
        let (state, times) =
            (PollState(words[POLL_STATE] & !unproven), PollTimes(words[POLL_TIMES]));
        state.has(PollState::ENTERED).then(|| Polls {
            state,
            first_entry_ns: scale.ns(times.first_entry()),
            longest_ns: scale.ns(times.longest()),
            busy_ns: scale.ns(words[BUSY]),
            parent_resumed_ns: WakeUp(words[WAKE_UP]).time().map(|ticks| scale.unix_ns(ticks)),
            is_open,
        })
    }

    /// Whether its task has ended it, although others still have a handle.
    pub(crate) fn has_ended(&self) -> bool {
        self.state.has(PollState::ENDED)
    }
}

/// Marks a span as failed if a panic unwound through it, or it had an error without an event. A store's spans
/// get these facts too.
pub(crate) fn apply_failure(span: &mut Span, words: &[u64]) {
    if PollState(words[POLL_STATE]).has(PollState::FAILED) && span.status == Status::Unset {
        span.status = Status::Error("".into());
    }

    if PollState(words[POLL_STATE]).has(PollState::PANICKED) {
        span.status = Status::Error(PANICKED.into());
        set(&mut span.attributes, OUTCOME.into(), Value::Str(PANICKED.into()));

        // The semantic conventions ask for it with an error status. The program's own is more specific.
        if span.attribute(Key::ErrorType.as_str()).is_none() {
            set(&mut span.attributes, Key::ErrorType.as_str().into(), Value::Str("panic".into()));
        }
    }
}

/// Adds the facts of `polls` to the spans at the same indices. `key` interns an attribute name.
pub(crate) fn apply(
    spans: &mut [Span],
    polls: &[Option<Polls>],
    key: &mut dyn FnMut(&'static str) -> ArcStr,
) {
    let starts_late = polls.iter().flatten().any(|polls| polls.first_entry_ns >= MIN_DELAY_NS);
    let first_children = if starts_late { first_child_starts(spans) } else { HashMap::new() };
    let parent_polls = parent_polls(spans, polls);

    let mut facts = Vec::new();
    for (span, polls) in spans.iter_mut().zip(polls) {
        let Some(polls) = polls else { continue };
        let state = polls.state;

        // Until its caller polls it, a future only exists. A task waits for a worker, which is part of it.
        let mut delay = (FIRST_ENTRY, polls.first_entry_ns);
        if state.has(PollState::LOCAL) && polls.first_entry_ns >= MIN_DELAY_NS {
            let earlier = span.events.iter().map(|event| event.time_ns);
            let earlier = earlier.chain(first_children.get(&span.span_id).copied());
            let start_ns = earlier.fold(span.end_ns.min(span.start_ns + delay.1), u64::min);

            delay = (CREATED_BEFORE, start_ns.saturating_sub(span.start_ns));
            span.start_ns += delay.1;
        }
        facts.extend((delay.1 >= MIN_DELAY_NS).then_some(delay));

        // The poll of an open span may be running.
        if !polls.is_open {
            let busy_ns = polls.busy_ns.min(span.duration_ns());
            facts.extend([(BUSY_NS, busy_ns), (IDLE_NS, span.duration_ns() - busy_ns)]);
            facts
                .extend(state.has(PollState::REPEATED).then_some((LONGEST_POLL, polls.longest_ns)));
        }
        facts.extend((state.task() != 0).then_some((TASK, state.task())));

        if state.has(PollState::SPAWNED) {
            set(&mut span.attributes, key(SPAWNED), Value::Bool(true));
            let times = span.parent_span_id.and_then(|parent| parent_polls.get(&parent));
            let resumed_ns = times.and_then(|times| time_until_poll(times, span.end_ns));
            facts.extend(resumed_ns.filter(|_| !polls.is_open).map(|ns| (PARENT_RESUMED, ns)));
        }
        if state.has(PollState::CANCELLED) {
            set(&mut span.attributes, key(OUTCOME), Value::Str(key(CANCELLED)));
        }

        span.attributes.reserve_exact(facts.len());
        for (name, number) in facts.drain(..) {
            set(&mut span.attributes, key(name), Value::Int(number as i64));
        }
    }
}

fn first_child_starts(spans: &[Span]) -> HashMap<SpanId, u64> {
    let mut starts = HashMap::new();
    for span in spans {
        if let Some(parent) = span.parent_span_id {
            let first = starts.entry(parent).or_insert(u64::MAX);
            *first = span.start_ns.min(*first);
        }
    }
    starts
}

/// Returns the known times of polls, in order, for each future with a spawned child: those after such a
/// child's end, the first and the last of each child in its own task, and its own last one.
fn parent_polls(spans: &[Span], polls: &[Option<Polls>]) -> HashMap<SpanId, Vec<u64>> {
    let entered =
        || spans.iter().zip(polls).filter_map(|(span, polls)| Some((span, polls.as_ref()?)));
    let spawned = entered().filter(|(_, polls)| polls.state.has(PollState::SPAWNED));
    let mut times: HashMap<SpanId, Vec<u64>> =
        spawned.filter_map(|(span, _)| Some((span.parent_span_id?, Vec::new()))).collect();
    if times.is_empty() {
        return times;
    }

    for (span, polls) in entered() {
        if !polls.state.has(PollState::REPEATED) {
            // It is no future, and may block its thread until the task ends.
            times.remove(&span.span_id);
        } else if let Some(own) = times.get_mut(&span.span_id) {
            own.push(span.end_ns);
        }

        if let Some(parents) = span.parent_span_id.and_then(|parent| times.get_mut(&parent)) {
            parents.extend(polls.parent_resumed_ns);
            if polls.state.has(PollState::LOCAL) {
                parents.extend([span.start_ns + polls.first_entry_ns, span.end_ns]);
            }
        }
    }
    times.values_mut().for_each(|times| times.sort_unstable());
    times
}

/// Returns the nanoseconds from the end of a task to the next poll. A task that sends a reply wakes its
/// parent just before its own end.
fn time_until_poll(times: &[u64], end_ns: u64) -> Option<u64> {
    let next = times.partition_point(|ns| ns.saturating_add(WAKE_UP_NS) < end_ns);
    Some(times.get(next)?.saturating_sub(end_ns))
}
