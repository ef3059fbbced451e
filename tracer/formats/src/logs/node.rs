//! Per-node state, which buffers each request until all of its log lines have been read.

use std::collections::VecDeque;
use std::mem;

use super::identity::Identity;
use super::request::{Request, Round};
use super::spans;
use super::table::{Field, Kind, MessageKind, Store};
use super::template::Values;
use super::time::parse_duration;
use raftlens_model::Happening;
use raftlens_model::TraceSet;

/// Time in nanoseconds after a request's end by which all of its lines have been read.
const SETTLED_NS: u64 = 1_000_000_000;
/// Maximum number of buffered requests and ReadIndex rounds.
const KEPT_MAX: usize = 4_096;
/// Limit for the events that wait for a repetition. Each line scans them, and TiKV may log one for
/// each of 100,000 regions within a second.
const PENDING_EVENTS_MAX: usize = 128;
/// Events that repeat within this many nanoseconds are merged.
const REPEAT_WINDOW_NS: u64 = 2_000_000_000;

/// Time in nanoseconds for which a ReadIndex round is kept for reads that end after it.
const KEPT_NS: u64 = 20_000_000_000;

/// A message with its timestamp.
#[derive(Clone, Copy)]
pub(super) struct Event {
    /// When it was logged, in nanoseconds since the Unix epoch.
    pub(super) at_ns: u64,
    /// Resolution of the timestamp, in nanoseconds.
    pub(super) resolution_ns: u64,
    /// The 1-based line number.
    pub(super) line: u64,
    pub(super) tells: MessageKind,
    pub(super) store: &'static Store,
}

/// A node event.
#[derive(Clone, Debug)]
pub(super) struct Happened {
    pub(super) what: Happening,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    pub(super) line: u64,
    /// Number of merged repetitions.
    pub(super) count: u64,
    /// The longest logged duration, if any.
    pub(super) took_ns: Option<u64>,
    pub(super) peer: Option<String>,
    pub(super) term: Option<String>,
    pub(super) region: Option<u64>,
}

impl Happened {
    /// Returns whether `other` repeats this event.
    fn is_like(&self, other: &Happened) -> bool {
        self.what == other.what && self.region == other.region && self.peer == other.peer
    }
}

/// Returns the region id of a message, from its fields or its error text.
fn region_of(values: &Values<'_>) -> Option<u64> {
    if let Some(region) = values.get(Field::Region) {
        return region.parse().ok();
    }
    let error = values.get(Field::Error)?;
    let (_, behind) =
        error.split_once("for region ").or_else(|| error.split_once("region_id: "))?;
    let end = behind.find(|character: char| !character.is_ascii_digit()).unwrap_or(behind.len());
    behind.get(..end)?.parse().ok()
}

/// The buffered state of one node.
#[derive(Default)]
pub(super) struct Node {
    pub(super) identity: Identity,
    /// Requests, in the order of their lines.
    requests: VecDeque<Request>,
    /// ReadIndex rounds, in the order of their lines.
    rounds: VecDeque<Round>,
    /// The most recent event of each kind and peer.
    happened: Vec<Happened>,
    /// The time and the number of the first line that was read, and the time of the last one.
    first: Option<(u64, u64)>,
    last_ns: u64,
}

impl Node {
    /// Notes the time and the number of a line.
    pub(super) fn saw(&mut self, at_ns: u64, line: u64) {
        let first = self.first.get_or_insert((at_ns, line));
        if at_ns < first.0 {
            *first = (at_ns, line);
        }
        self.last_ns = self.last_ns.max(at_ns);
    }

    /// Returns the timestamp of the node's last line.
    pub(super) fn last_ns(&self) -> u64 {
        self.last_ns
    }

    /// Takes a message; returns `false` if it is about a request and lacks its duration.
    pub(super) fn take(
        &mut self,
        event: &Event,
        values: &Values<'_>,
        traces: &mut TraceSet,
    ) -> bool {
        let needs_duration = match event.tells {
            MessageKind::Request(_)
            | MessageKind::Step(..)
            | MessageKind::Stats
            | MessageKind::Steps => true,
            MessageKind::Waits(_) => values.waits.is_empty(),
            _ => false,
        };
        self.take_message(event, values, traces);
        !needs_duration || values.get(Field::Took).and_then(parse_duration).is_some()
    }

    fn take_message(&mut self, event: &Event, values: &Values<'_>, traces: &mut TraceSet) {
        match event.tells {
            MessageKind::Member | MessageKind::Traced => {}
            MessageKind::Happened(what) => {
                // A lost peer may in fact have been rejected, and a rejection can have many
                // reasons.
                let error = values.get(Field::Error).unwrap_or_default();
                let signs = ["x509: ", "bad certificate", "certificate authority", "DNSNames ["];
                let is_refused = signs.iter().any(|word| error.contains(word));
                match what {
                    Happening::LostPeer if is_refused => {
                        self.happened(Happening::BadCertificate, event, values, traces);
                    }
                    Happening::BadCertificate if !is_refused => {}
                    _ => self.happened(what, event, values, traces),
                }
            }
            // Statements are not tracked per node.
            MessageKind::Statement => {}
            MessageKind::Waits(kind) => {
                self.requests.extend(Request::from_waits(
                    kind,
                    values.waits.clone(),
                    event,
                    values,
                ));
            }
            MessageKind::Step(kind, step) => {
                self.requests.extend(Request::from_step(kind, step, event, values));
            }
            MessageKind::Request(kind) => {
                let request = Request::from_single_line(kind, event, values);
                let slow_from_ns = event.store.slow_from_ns;
                let is_slow = |it: &Request| it.end_ns - it.start_ns >= slow_from_ns;
                let is_told = request.is_some();
                if let Some(request) =
                    request.filter(is_slow).filter(|request| !request.is_long_running(event.store))
                {
                    if let Some(what) = request.tells(event.store) {
                        self.happened(what, event, values, traces);
                    } else if request.kind == Kind::Apply && !request.is_heavy(event.store) {
                        self.happened(Happening::SlowApply, event, values, traces);
                    }
                    self.request(request);
                } else if !is_told && slow_from_ns == 0 {
                    // The line was truncated before the duration, but the request was certainly
                    // slow.
                    self.happened(Happening::SlowApply, event, values, traces);
                }
            }
            MessageKind::Stats => {
                if let Some(request) = Request::from_rpc_stats(event, values) {
                    self.request(request);
                }
            }
            MessageKind::Steps => {
                let Some(request) = Request::from_steps(event, values) else { return };
                match request.kind {
                    Kind::ReadRound => {
                        self.rounds.push_back(request.into_round());
                        if self.rounds.len() > KEPT_MAX {
                            self.rounds.pop_front();
                        }
                    }
                    Kind::Read | Kind::Write | Kind::Apply => self.request(request),
                }
            }
        }
        self.settle(event.at_ns.saturating_sub(SETTLED_NS), traces);
    }

    /// Adds a request, merging it if another line describes the same one.
    fn request(&mut self, request: Request) {
        let mut earlier = self.requests.iter_mut().rev();
        match earlier.find(|earlier| earlier.is_same(&request)) {
            Some(earlier) => earlier.merge(request),
            None => self.requests.push_back(request),
        }
    }

    fn happened(
        &mut self,
        what: Happening,
        event: &Event,
        values: &Values<'_>,
        traces: &mut TraceSet,
    ) {
        // A node that is waiting for an election has no leader yet.
        if what == Happening::NewLeader && values.get(Field::Peer).is_none() {
            return;
        }
        // A learner does not count towards the quorum.
        if what == Happening::MemberAdded && values.get(Field::Learner) == Some("true") {
            return;
        }
        let took_ns = values.get(Field::Took).and_then(parse_duration);
        // Clock skew is not elapsed time.
        let lasted_ns = took_ns.filter(|_| what != Happening::ClockDrift).unwrap_or(0);
        let new = Happened {
            what,
            start_ns: event.at_ns.saturating_sub(lasted_ns),
            end_ns: event.at_ns,
            line: event.line,
            count: 1,
            took_ns,
            peer: values.get(Field::Peer).map(str::to_owned),
            term: values.get(Field::Term).map(str::to_owned),
            region: region_of(values),
        };
        let mut earlier = self.happened.iter_mut();
        let Some(earlier) = earlier.find(|event| event.is_like(&new)) else {
            if self.happened.len() >= PENDING_EVENTS_MAX {
                spans::happened(&mut self.identity, &self.happened.remove(0), traces);
            }
            self.happened.push(new);
            return;
        };
        // Some logs list the newest line first.
        let is_again = new.start_ns <= earlier.end_ns.saturating_add(REPEAT_WINDOW_NS)
            && earlier.start_ns <= new.end_ns.saturating_add(REPEAT_WINDOW_NS);
        if what.comes_often() && is_again {
            earlier.start_ns = earlier.start_ns.min(new.start_ns);
            earlier.end_ns = earlier.end_ns.max(new.end_ns);
            earlier.took_ns = earlier.took_ns.max(new.took_ns);
            earlier.count += 1;
            return;
        }
        let earlier = mem::replace(earlier, new);
        spans::happened(&mut self.identity, &earlier, traces);
    }

    /// Emits the requests that ended by `until_ns`.
    fn settle(&mut self, until_ns: u64, traces: &mut TraceSet) {
        while let Some(first) = self.requests.front()
            && (first.end_ns <= until_ns || self.requests.len() > KEPT_MAX)
        {
            let Some(request) = self.requests.pop_front() else { break };
            spans::request(&mut self.identity, &request, &self.rounds, traces);
        }
        let mut at = 0;
        while let Some(it) = self.happened.get(at) {
            if it.end_ns.saturating_add(REPEAT_WINDOW_NS) > until_ns {
                at += 1;
                continue;
            }
            let happened = self.happened.remove(at);
            spans::happened(&mut self.identity, &happened, traces);
        }
        while self
            .rounds
            .front()
            .is_some_and(|round| round.end_ns.saturating_add(KEPT_NS) <= until_ns)
        {
            self.rounds.pop_front();
        }
    }

    /// Emits all remaining requests and events.
    pub(super) fn finish(&mut self, traces: &mut TraceSet) {
        self.settle(u64::MAX, traces);
        let Some((start_ns, line)) = self.first.take() else { return };
        let log = Happened {
            what: Happening::Log,
            start_ns: start_ns.min(self.last_ns),
            end_ns: self.last_ns,
            line,
            count: 1,
            took_ns: None,
            peer: None,
            term: None,
            region: None,
        };
        spans::happened(&mut self.identity, &log, traces);
    }
}
