//! What one node has logged: requests wait here until all is read that belongs to them.

use std::collections::VecDeque;
use std::mem;

use super::identity::Identity;
use super::request::{Request, Round};
use super::spans;
use super::table::{Field, Kind, Store, Tells};
use super::template::Values;
use super::time::parse_duration;
use raftlens_model::Happening;
use raftlens_model::TraceSet;

/// So long after its end everything is read that belongs to a request.
const SETTLED_NS: u64 = 1_000_000_000;
/// More requests and rounds than this do not wait.
const KEPT_MAX: usize = 4_096;
/// Limit for the events that wait for a repetition. Each line scans them, and TiKV may log one for
/// each of 100,000 regions within a second.
const PENDING_EVENTS_MAX: usize = 128;
/// Things that happen again within this time are told as one.
const AGAIN_NS: u64 = 2_000_000_000;

/// So long a round may matter to reads that ended after it.
const KEPT_NS: u64 = 20_000_000_000;

/// A message with its moment.
#[derive(Clone, Copy)]
pub(super) struct Event {
    /// When it was logged, in nanoseconds since the Unix epoch.
    pub(super) at_ns: u64,
    /// The smallest part of that moment that was written, in nanoseconds.
    pub(super) exact_to_ns: u64,
    /// The number of its line; the first one is 1.
    pub(super) line: u64,
    pub(super) tells: Tells,
    pub(super) store: &'static Store,
}

/// Something that happened to the node.
#[derive(Clone, Debug)]
pub(super) struct Happened {
    pub(super) what: Happening,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    pub(super) line: u64,
    /// How often, told as one.
    pub(super) count: u64,
    /// The longest that it took, if that was said.
    pub(super) took_ns: Option<u64>,
    pub(super) peer: Option<String>,
    pub(super) term: Option<String>,
    pub(super) region: Option<u64>,
}

impl Happened {
    /// Whether the same happened again.
    fn is_like(&self, other: &Happened) -> bool {
        self.what == other.what && self.region == other.region && self.peer == other.peer
    }
}

/// The region that a message is about, also if only the error in it says so.
fn region_of(values: &Values<'_>) -> Option<u64> {
    if let Some(region) = values.get(Field::Region) {
        return region.parse().ok();
    }
    let error = values.get(Field::Error)?;
    let (_, behind) =
        error.split_once("for region ").or_else(|| error.split_once("region_id: "))?;
    let end = behind.find(|it: char| !it.is_ascii_digit()).unwrap_or(behind.len());
    behind.get(..end)?.parse().ok()
}

/// A node.
#[derive(Default)]
pub(super) struct Node {
    pub(super) identity: Identity,
    /// Requests, in the order of their lines.
    requests: VecDeque<Request>,
    /// Rounds that found read indexes, likewise.
    rounds: VecDeque<Round>,
    /// The last things that happened, one of each kind and peer.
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

    /// When it logged last.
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
            Tells::Request(_) | Tells::Step(..) | Tells::Stats | Tells::Steps => true,
            Tells::Waits(_) => values.waits.is_empty(),
            _ => false,
        };
        self.take_message(event, values, traces);
        !needs_duration || values.get(Field::Took).and_then(parse_duration).is_some()
    }

    fn take_message(&mut self, event: &Event, values: &Values<'_>, traces: &mut TraceSet) {
        match event.tells {
            Tells::Member | Tells::Traced => {}
            Tells::Happened(what) => {
                // Who lost a peer may have refused it, and who refuses others may have many reasons.
                let error = values.get(Field::Error).unwrap_or_default();
                let signs = ["x509: ", "bad certificate", "certificate authority", "DNSNames ["];
                let is_refused = signs.iter().any(|it| error.contains(it));
                match what {
                    Happening::LostPeer if is_refused => {
                        self.happened(Happening::BadCertificate, event, values, traces);
                    }
                    Happening::BadCertificate if !is_refused => {}
                    _ => self.happened(what, event, values, traces),
                }
            }
            // Those are no matter of one node.
            Tells::Statement => {}
            Tells::Waits(kind) => {
                self.requests.extend(Request::of_waits(kind, values.waits.clone(), event, values));
            }
            Tells::Step(kind, step) => {
                self.requests.extend(Request::of_step(kind, step, event, values));
            }
            Tells::Request(kind) => {
                let request = Request::of_whole(kind, event, values);
                let slow_from_ns = event.store.slow_from_ns;
                let is_slow = |it: &Request| it.end_ns - it.start_ns >= slow_from_ns;
                let is_told = request.is_some();
                if let Some(request) =
                    request.filter(is_slow).filter(|it| !it.is_endless(event.store))
                {
                    if let Some(what) = request.tells(event.store) {
                        self.happened(what, event, values, traces);
                    } else if request.kind == Kind::Apply && !request.is_heavy(event.store) {
                        self.happened(Happening::SlowApply, event, values, traces);
                    }
                    self.request(request);
                } else if !is_told && slow_from_ns == 0 {
                    // The line was cut off before it says how long. That it was slow is certain.
                    self.happened(Happening::SlowApply, event, values, traces);
                }
            }
            Tells::Stats => {
                if let Some(request) = Request::of_door(event, values) {
                    self.request(request);
                }
            }
            Tells::Steps => {
                let Some(request) = Request::of_steps(event, values) else { return };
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

    /// A request that a line tells; two lines may tell of the same one.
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
        // Who waits for an election has no leader yet.
        if what == Happening::NewLeader && values.get(Field::Peer).is_none() {
            return;
        }
        // Who only learns is not needed for a majority.
        if what == Happening::MemberAdded && values.get(Field::Learner) == Some("true") {
            return;
        }
        let took_ns = values.get(Field::Took).and_then(parse_duration);
        // How far clocks are apart is no time that passed.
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
        let Some(earlier) = earlier.find(|it| it.is_like(&new)) else {
            if self.happened.len() >= PENDING_EVENTS_MAX {
                spans::happened(&mut self.identity, &self.happened.remove(0), traces);
            }
            self.happened.push(new);
            return;
        };
        // Some logs have the latest line first.
        let is_again = new.start_ns <= earlier.end_ns.saturating_add(AGAIN_NS)
            && earlier.start_ns <= new.end_ns.saturating_add(AGAIN_NS);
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

    /// Makes spans of the requests that had ended by then.
    fn settle(&mut self, until_ns: u64, traces: &mut TraceSet) {
        while let Some(first) = self.requests.front()
            && (first.end_ns <= until_ns || self.requests.len() > KEPT_MAX)
        {
            let Some(request) = self.requests.pop_front() else { break };
            spans::request(&mut self.identity, &request, &self.rounds, traces);
        }
        let mut at = 0;
        while let Some(it) = self.happened.get(at) {
            if it.end_ns.saturating_add(AGAIN_NS) > until_ns {
                at += 1;
                continue;
            }
            let happened = self.happened.remove(at);
            spans::happened(&mut self.identity, &happened, traces);
        }
        while self.rounds.front().is_some_and(|it| it.end_ns.saturating_add(KEPT_NS) <= until_ns) {
            self.rounds.pop_front();
        }
    }

    /// Makes spans of all that is left.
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
