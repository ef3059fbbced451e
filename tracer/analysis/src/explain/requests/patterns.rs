//! Patterns that cost time in any service: each is told by how the spans of one request lie.
//!
//! | pattern | how it is told |
//! |---|---|
//! | repeated calls | one caller calls the same thing five times or more, one after another |
//! | retries | a call fails, and the same is called again |
//! | one slow of many | calls at the same time, and all but one were done long before |
//! | calls in sequence | three calls or more of different things, one after another; that they need not wait for each other, other requests must show |
//! | on the way | the time of a call in which neither the caller nor the called service worked |
//! | delayed acknowledgement | the answer of a call takes as long as systems delay one (`acknowledgements.rs`) |
//! | queue | a message lay until its consumer took it |
//! | first call | the first of many equal calls took many times as long as the others |
//! | before the first call | a span waited before it asked its database for the first time |
//! | standstill | no span of a process began or ended, and several requests were in it (`standstills.rs`) |
//! | between messages | a span said nothing for long, and what it said before and afterwards names the wait |

use serde::Serialize;

use super::acknowledgements::DELAY_NS;
use super::request::{Request, handed_over_ns, running_ns, within_ns};
use crate::explain::critical_path::{CriticalPath, ends_before};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Gap, SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind};

/// A pattern counts from this part of the request's time on.
const MIN_SHARE: f64 = 0.1;
/// Equal calls one after another that are too many.
const REPEATED_MIN: usize = 5;
/// Equal calls at the same time of which one may be waited for.
const PARALLEL_MIN: usize = 4;
/// Different calls one after another.
const SEQUENCE_MIN: usize = 3;
/// One call is slow if it takes so many times as long as the middle one of the others.
const SLOW: u64 = 3;
/// The first call is slow if it takes so many times as long as the middle one of the others.
const SLOW_FIRST: u64 = 5;
/// So many callers of a sender may be the one that waits.
const CALLERS_MAX: usize = 20;
/// Of the calls of one span so many are looked at.
const CALLS_MAX: usize = 100_000;

/// What costs time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Pattern {
    /// The same call, many times in a row.
    RepeatedCalls,
    /// Calls that failed and were made again.
    Retries,
    /// Waiting for one slow of many calls at the same time.
    OneSlowOfMany,
    /// Calls one after another that do not need each other.
    CallsInSequence,
    /// Time between two services.
    OnTheWay,
    /// A message that waited for its consumer.
    Queue,
    /// A first call, which makes a connection or fills a cache.
    FirstCall,
    /// A wait inside a span, between two messages.
    BetweenMessages,
    /// A wait before the first query: for a connection of a pool, or for a lock.
    BeforeFirstCall,
    /// A process in which nothing went on for a while.
    Standstill,
    /// A call of a database that waited for a lock of another request.
    HeldLock,
    /// An answer in two packets, the second of which waited for an acknowledgement.
    DelayedAcknowledgement,
}

impl Pattern {
    /// A word for programs.
    pub fn as_str(self) -> &'static str {
        match self {
            Pattern::RepeatedCalls => "repeated_calls",
            Pattern::Retries => "retries",
            Pattern::OneSlowOfMany => "one_slow_of_many",
            Pattern::CallsInSequence => "calls_in_sequence",
            Pattern::OnTheWay => "on_the_way",
            Pattern::Queue => "queue",
            Pattern::FirstCall => "first_call",
            Pattern::BetweenMessages => "between_messages",
            Pattern::BeforeFirstCall => "before_first_call",
            Pattern::Standstill => "standstill",
            Pattern::HeldLock => "held_lock",
            Pattern::DelayedAcknowledgement => "delayed_acknowledgement",
        }
    }
}

/// A pattern in one request.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) pattern: Pattern,
    /// The place in the request of the span that it is about: one of the calls, or the caller of
    /// calls in sequence.
    pub(crate) at: usize,
    /// Time on the critical path that it accounts for.
    pub(crate) ns: u64,
    /// How many calls, attempts or messages.
    pub(crate) calls: usize,
    /// How long the middle one of the others took.
    pub(crate) others_ns: u64,
    pub(crate) gap: Option<Gap>,
    /// The service that a call was on its way to.
    pub(crate) to: Option<ArcStr>,
}

impl Found {
    fn new(pattern: Pattern, at: usize, ns: u64, (calls, others_ns): (usize, u64)) -> Found {
        Found { pattern, at, ns, calls, others_ns, gap: None, to: None }
    }

    pub(crate) fn first_call(at: usize, ns: u64) -> Found {
        Found::new(Pattern::FirstCall, at, ns, (1, 0))
    }

    pub(crate) fn delayed_acknowledgement(at: usize) -> Found {
        Found::new(Pattern::DelayedAcknowledgement, at, DELAY_NS, (1, 0))
    }
}

/// All patterns that take a good part of a request's time, whose operations are filled in.
pub(crate) fn patterns<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    request: &Request,
    path: &CriticalPath,
) -> Vec<Found> {
    let least_ns = ((request.duration_ns as f64 * MIN_SHARE) as u64).max(1);
    let mut look = Look { assembly, request, path, least_ns, found: Vec::new(), calls: Vec::new() };
    for (at, below) in request.spans.iter().enumerate() {
        // Whoever waits for a message may be none of its callers.
        if assembly.traces().view(below.span).is_some_and(|it| it.kind() == SpanKind::Consumer) {
            look.queue(at);
        }
        // What takes little of the path cannot explain much of it.
        if below.path_ns < least_ns {
            continue;
        }
        look.calls(at);
        look.way(at);
        look.before_first(at);
        if below.own_ns >= least_ns {
            look.messages(at);
        }
    }
    look.found.retain(|found| found.ns >= least_ns);
    look.found
}

/// A call of the span that is looked at.
#[derive(Clone, Copy)]
struct Call {
    at: usize,
    operation: u32,
    start_ns: u64,
    end_ns: u64,
    path_ns: u64,
    has_failed: bool,
}

impl Call {
    fn duration_ns(&self) -> u64 {
        self.end_ns - self.start_ns
    }
}

struct Look<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
    request: &'a Request,
    path: &'a CriticalPath,
    least_ns: u64,
    found: Vec<Found>,
    calls: Vec<Call>,
}

impl<S: SpanSet> Look<'_, '_, S> {
    fn add(&mut self, pattern: Pattern, at: usize, ns: u64, calls: (usize, u64)) {
        self.found.push(Found::new(pattern, at, ns, calls));
    }

    /// Looks at all that a span called.
    fn calls(&mut self, caller: usize) {
        let spans = self.assembly.traces();
        let mut calls = std::mem::take(&mut self.calls);
        calls.clear();
        for (at, below) in self.request.called(caller).take(CALLS_MAX) {
            let Some(span) = spans.view(below.span) else { continue };
            calls.push(Call {
                at,
                operation: below.operation,
                start_ns: span.start_ns(),
                end_ns: span.end_ns().max(span.start_ns()),
                path_ns: below.path_ns,
                has_failed: span.has_failed(),
            });
        }
        if calls.len() >= 2 {
            self.sequence(caller, &calls);
            // Stable, so that calls of one operation stay in their order.
            calls.sort_by_key(|call| call.operation);
            for same in calls.chunk_by(|one, other| one.operation == other.operation) {
                self.same(same);
            }
        }
        self.calls = calls;
    }

    /// Calls of one operation, earliest first.
    fn same(&mut self, calls: &[Call]) {
        let on_path: u64 = calls.iter().map(|call| call.path_ns).sum();
        let [first, .., last] = calls else { return };
        let again = calls.windows(2).filter(|pair| pair[0].has_failed && follows(pair));
        let (tries, lost_ns) = again.fold((0, 0), |(tries, ns), pair| {
            (tries + 1, ns + (pair[1].start_ns - pair[0].start_ns))
        });
        if tries > 0 {
            let others_ns = median(calls.iter().filter(|it| !it.has_failed));
            let ns = lost_ns.min(within_ns(self.path, (first.start_ns, last.end_ns)));
            self.add(Pattern::Retries, last.at, ns, (tries, others_ns));
        }
        if on_path < self.least_ns {
            return;
        }
        let in_a_row = 1 + calls.windows(2).filter(|pair| follows(pair)).count();
        if in_a_row * 10 >= calls.len() * 8 {
            if in_a_row >= PARALLEL_MIN {
                let others_ns = median(calls.iter().skip(1));
                if first.duration_ns() / SLOW_FIRST > others_ns {
                    let ns = first.path_ns.saturating_sub(others_ns);
                    self.add(Pattern::FirstCall, first.at, ns, (calls.len(), others_ns));
                    return;
                }
            }
            if in_a_row >= REPEATED_MIN && tries * 2 < calls.len() {
                let others_ns = median(calls.iter());
                self.add(Pattern::RepeatedCalls, last.at, on_path, (calls.len(), others_ns));
            }
            return;
        }
        self.one_slow(calls);
    }

    fn one_slow(&mut self, calls: &[Call]) {
        if calls.len() < PARALLEL_MIN {
            return;
        }
        let Some(slowest) = calls.iter().max_by_key(|call| (call.end_ns, call.at)) else { return };
        let others = || calls.iter().filter(|call| call.at != slowest.at);
        let beside = others().filter(|it| it.end_ns > slowest.start_ns).count();
        let others_ns = median(others());
        if beside * 10 < (calls.len() - 1) * 7 || slowest.duration_ns() / SLOW < others_ns {
            return;
        }
        let done_ns = others().map(|call| call.end_ns).max().unwrap_or(0);
        let alone = (done_ns.max(slowest.start_ns), slowest.end_ns);
        let ns = within_ns(self.path, alone).min(slowest.path_ns);
        self.add(Pattern::OneSlowOfMany, slowest.at, ns, (calls.len(), others_ns));
    }

    /// Calls of different operations that never ran at the same time; what they would save together is
    /// all but the longest.
    fn sequence(&mut self, caller: usize, calls: &[Call]) {
        let long = calls.iter().filter(|call| call.path_ns >= self.least_ns / 2);
        let long: Vec<Call> = long.copied().collect();
        let mut operations: Vec<u32> = long.iter().map(|call| call.operation).collect();
        operations.sort_unstable();
        operations.dedup();
        let is_sequence = operations.len() >= SEQUENCE_MIN
            && operations.len() == long.len()
            && long.windows(2).all(follows);
        if is_sequence {
            let all: u64 = long.iter().map(|call| call.path_ns).sum();
            let longest = long.iter().map(|call| call.path_ns).max().unwrap_or(0);
            self.add(Pattern::CallsInSequence, caller, all - longest, (long.len(), longest));
        }
    }

    /// Time of a call of another service in which that did not work on it.
    fn way(&mut self, at: usize) {
        let spans = self.assembly.traces();
        let below = &self.request.spans[at];
        let Some(client) = spans.view(below.span) else { return };
        if below.own_ns < self.least_ns {
            return;
        }
        let mut called = self.request.called(at);
        let (Some((_, server)), None) = (called.next(), called.next()) else { return };
        let Some(server) = spans.view(server.span) else { return };
        let service_of = |resource: u32| spans.resources().get(resource as usize)?.service_name();
        let [from, to] = [client, server].map(|it| service_of(it.resource()));
        let is_call = match (client.kind(), server.kind()) {
            (SpanKind::Client, SpanKind::Server) => true,
            // Some formats do not tell who calls and who is called, but whose spans they are. What a service
            // begins with works itself, so only what that called is taken for a call.
            (SpanKind::Unspecified, SpanKind::Unspecified) => {
                let caller = self.request.caller(at).and_then(|it| self.request.spans.get(it));
                let caller = caller.and_then(|it| spans.view(it.span));
                from != to && caller.is_some_and(|it| service_of(it.resource()) == from)
            }
            _ => false,
        };
        if is_call {
            let way = Found::new(Pattern::OnTheWay, at, below.own_ns, (1, server.duration_ns()));
            self.found.push(Found { to: to.map(Into::into), ..way });
        }
    }

    /// Own time before a span first called something that has no spans of its own, as databases do.
    fn before_first(&mut self, at: usize) {
        let spans = self.assembly.traces();
        let below = self.request.spans[at];
        let Some((first, call)) = self.request.called(at).next() else { return };
        let (Some(span), Some(call)) = (spans.view(below.span), spans.view(call.span)) else {
            return;
        };
        let is_store =
            call.kind() == SpanKind::Client && self.request.called(first).next().is_none();
        if is_store && below.own_ns >= self.least_ns {
            let before = (span.start_ns(), call.start_ns());
            let ns = running_ns(self.path, below.span, before);
            self.add(Pattern::BeforeFirstCall, at, ns, (1, 0));
        }
    }

    /// Time from when a message was sent until its consumer began, as far as somebody waited.
    fn queue(&mut self, at: usize) {
        let spans = self.assembly.traces();
        let below = self.request.spans[at];
        let Some(consumer) = spans.view(below.span) else { return };
        let linked = self.assembly.follows(below.span).iter().map(|it| it.from);
        let mut senders = linked.chain(self.assembly.parent(below.span));
        let Some(sender) =
            senders.find(|it| spans.view(*it).is_some_and(|it| it.kind() == SpanKind::Producer))
        else {
            return;
        };
        // It may have been taken while its sender still waited for the broker.
        let sent_ns = spans.view(sender).map_or(0, SpanView::end_ns).min(consumer.start_ns());
        let lay = (sent_ns, consumer.start_ns());
        let mut ns = handed_over_ns(self.path, below.span, lay);
        let mut waiting = self.request.place(sender);
        for _ in 0..CALLERS_MAX {
            let Some(caller) = waiting.and_then(|it| self.request.caller(it)) else { break };
            ns += running_ns(self.path, self.request.spans[caller].span, lay);
            waiting = Some(caller);
        }
        self.add(Pattern::Queue, at, ns, (1, consumer.duration_ns()));
    }

    fn messages(&mut self, at: usize) {
        let span = self.request.spans[at].span;
        let gap = self.assembly.traces().view(span).and_then(SpanView::longest_gap);
        let Some(gap) = gap else { return };
        let ns = running_ns(self.path, span, (gap.from_ns, gap.to_ns));
        let found = Found::new(Pattern::BetweenMessages, at, ns, (1, 0));
        self.found.push(Found { gap: Some(gap), ..found });
    }
}

/// Whether the second of two calls began when the first was over, but for the rounding of start times.
fn follows(pair: &[Call]) -> bool {
    let [one, other] = pair else { return false };
    let is_within_microsecond = other.start_ns.saturating_add(1_000) >= one.end_ns;
    other.start_ns > one.start_ns
        && (is_within_microsecond || ends_before(one.start_ns..one.end_ns, other.start_ns))
}

fn median<'a>(calls: impl Iterator<Item = &'a Call>) -> u64 {
    let mut all: Vec<u64> = calls.map(Call::duration_ns).collect();
    let middle = all.len() / 2;
    if all.is_empty() { 0 } else { *all.select_nth_unstable(middle).1 }
}
