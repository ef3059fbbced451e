//! Per-node state, which buffers each request until all of its log lines have been read.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;

use raftlens_formats::internal::format::parse_duration;
use raftlens_model::TraceSet;

use super::details::{IMPLIED, SELF};
use super::identity::Identity;
use super::request::{Request, Round};
use super::spans;
use crate::readers::messages::schema::{EventKind, Field, Kind, Message, MessageKind, Store};
use crate::readers::messages::template::Values;

pub(crate) use raftlens_model::NodeEvent;

/// The tag of a message that times a loop, around a request that may have a line of its own.
const ENCLOSES: &str = "encloses";
/// Time in nanoseconds after a request's end by which all of its lines have been read.
const SETTLED_NS: u64 = 1_000_000_000;
/// Two lines that give starts within this many nanoseconds are of one request: etcd takes each start anew.
const SAME_START_NS: u64 = 100_000;
/// Maximum number of buffered requests and ReadIndex rounds.
const KEPT_MAX: usize = 4_096;
/// Limit for the events that wait for a repetition. Each line scans them, and TiKV may log one for
/// each of 100,000 regions within a second.
const PENDING_EVENTS_MAX: usize = 128;
/// Events that repeat within this many nanoseconds are merged.
const REPEAT_WINDOW_NS: u64 = 2_000_000_000;

/// Time in nanoseconds for which a ReadIndex round is kept for reads that end after it.
const KEPT_NS: u64 = 20_000_000_000;

/// Maximum length of a quoted message, in characters: two lines of a report.
const QUOTE_CHARS_MAX: usize = 180;

/// A matched line.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'a> {
    /// When it was logged, in nanoseconds since the Unix epoch.
    pub(crate) at_ns: u64,
    /// Resolution of the timestamp, in nanoseconds.
    pub(crate) resolution_ns: u64,
    /// The 1-based line number.
    pub(crate) line: u64,
    pub(crate) kind: MessageKind,
    pub(crate) store: &'static Store,
    /// The message as logged.
    pub(crate) quote: &'a str,
    pub(crate) tag: Option<&'static str>,
}

impl<'a> Entry<'a> {
    /// Creates the entry of an event, from its time in nanoseconds and its line number.
    pub(crate) fn of_event(
        name: &'static str,
        store: &'static Store,
        quote: &'a str,
        (at_ns, line): (u64, u64),
    ) -> Entry<'a> {
        let kind = MessageKind::Event(EventKind::new(name));
        Entry { at_ns, resolution_ns: 1, line, kind, store, quote, tag: None }
    }
}

/// A node event.
#[derive(Clone, Debug)]
pub(crate) struct EventRecord {
    pub(crate) kind: EventKind,
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
    pub(crate) line: u64,
    /// Number of merged repetitions.
    pub(crate) count: u64,
    /// The longest logged duration, if any.
    pub(crate) took_ns: Option<u64>,
    pub(crate) peer: Option<String>,
    pub(crate) term: Option<String>,
    pub(crate) region: Option<u64>,
    pub(crate) message: Option<String>,
    pub(crate) tag: Option<&'static str>,
}

impl EventRecord {
    /// Creates an event that has only a time range and a line.
    pub(crate) fn new(
        kind: impl Into<EventKind>,
        (start_ns, end_ns): (u64, u64),
        line: u64,
    ) -> Self {
        EventRecord {
            kind: kind.into(),
            start_ns,
            end_ns,
            line,
            count: 1,
            took_ns: None,
            peer: None,
            term: None,
            region: None,
            message: None,
            tag: None,
        }
    }

    /// Returns whether `other` repeats this event.
    fn is_repeated_by(&self, other: &EventRecord) -> bool {
        self.kind == other.kind && self.region == other.region && self.peer == other.peer
    }

    /// Returns whether repetitions are merged: those of frequent events without a duration.
    fn is_mergeable(&self) -> bool {
        match self.kind {
            EventKind::Standard(kind) => kind.comes_often(),
            EventKind::Named(_) => self.took_ns.is_none(),
        }
    }
}

/// Returns the first line of a message for a quotation, with its error if that is a field of its own.
fn quoted(message: &str, error: Option<&str>) -> Option<String> {
    let mut text = message.lines().next()?.trim().to_owned();
    let error = error.and_then(|error| error.lines().next());
    if let Some(error) = error.filter(|error| !text.contains(error) && *error != "<nil>") {
        text = format!("{text}: {error}");
    }

    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= QUOTE_CHARS_MAX {
        return Some(text);
    }

    // An error ends with its root cause, so the middle is left out.
    let half = QUOTE_CHARS_MAX / 2;
    let [start, end] = [&chars[..half], &chars[chars.len() - half..]].map(String::from_iter);
    Some(format!("{start}...{end}"))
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
pub(crate) struct Node {
    pub(crate) identity: Identity,
    /// Requests, in the order of their lines.
    requests: VecDeque<Request>,
    /// ReadIndex rounds, in the order of their lines.
    rounds: VecDeque<Round>,
    /// The most recent event of each kind and peer.
    pending: Vec<EventRecord>,
    /// Process starts. They are emitted last, when the node's name is known.
    startups: Vec<EventRecord>,
    /// Statements of its role, which a start logs too. They are emitted last as well.
    roles: Vec<EventRecord>,
    /// Pairs of names that denote one member; the first may be [`SELF`].
    aliases: BTreeSet<(String, String)>,
    /// Whether it has started and not yet logged its own gossip name.
    awaits_gossip_name: bool,
    /// When each running timer started, in nanoseconds since the Unix epoch.
    timers: BTreeMap<&'static str, u64>,
    /// Whether it logged any read.
    has_reads: bool,
    /// Whether it logged the steps of any request.
    logs_steps: bool,
    /// The time and the number of the first line that was read, and the time of the last one.
    first: Option<(u64, u64)>,
    last_ns: u64,
    first_annotation: Option<(u64, u64)>,
}

impl Node {
    /// Notes the time and the number of a line. Annotations count only in a log that has nothing else.
    pub(crate) fn observe_line(&mut self, at_ns: u64, line: u64, is_annotation: bool) {
        if is_annotation {
            self.first_annotation.get_or_insert((at_ns, line));
            return;
        }
        let first = self.first.get_or_insert((at_ns, line));
        if at_ns < first.0 {
            *first = (at_ns, line);
        }
        self.last_ns = self.last_ns.max(at_ns);
    }

    /// Returns the timestamp of the node's last line.
    pub(crate) fn last_ns(&self) -> u64 {
        self.last_ns
    }

    /// Notes the names that a message gives to the node or to its peer.
    pub(crate) fn note_aliases(&mut self, kind: MessageKind, values: &Values<'_>) {
        self.awaits_gossip_name |= kind == MessageKind::Startup;
        if kind == MessageKind::GossipJoin && !mem::take(&mut self.awaits_gossip_name) {
            return;
        }
        let subject = values.get(Field::Peer).unwrap_or(SELF);
        for (name, field) in [(SELF, Field::Member), (subject, Field::Alias)] {
            if let Some(alias) = values.get(field).filter(|_| self.aliases.len() < KEPT_MAX) {
                self.aliases.insert((name.to_owned(), alias.to_owned()));
            }
        }
    }

    /// Starts and stops the timers of a message. Returns `false` if it ends a step that was not slow.
    pub(crate) fn run_timers(
        &mut self,
        message: &'static Message,
        at_ns: u64,
        values: &mut Values<'_>,
    ) -> bool {
        self.timers.extend(message.starts.as_deref().map(|timer| (timer, at_ns)));
        let Some((timer, slow_from_ms)) = &message.stops else { return true };
        let took_ns =
            self.timers.remove(&**timer).map_or(0, |start_ns| at_ns.saturating_sub(start_ns));
        values.set(Field::Took, Cow::Owned(format!("{took_ns}ns")));
        took_ns / 1_000_000 >= *slow_from_ms
    }

    /// Takes a message; returns `false` if it is about a request and lacks its duration.
    pub(crate) fn take(
        &mut self,
        entry: &Entry<'_>,
        values: &Values<'_>,
        traces: &mut TraceSet,
    ) -> bool {
        let mut has_duration = values.get(Field::Took).and_then(parse_duration).is_some();
        match entry.kind {
            MessageKind::Startup => {
                self.timers.clear();
                // One start logs several such lines.
                let is_new = |last: &EventRecord| last.end_ns.abs_diff(entry.at_ns) > KEPT_NS;
                if self.startups.last().is_none_or(is_new) && self.startups.len() < KEPT_MAX {
                    let at_ns = (entry.at_ns, entry.at_ns);
                    self.startups.push(EventRecord::new(EventKind::STARTUP, at_ns, entry.line));
                }
                return true;
            }
            MessageKind::Identity
            | MessageKind::GossipJoin
            | MessageKind::Trace
            | MessageKind::Audit
            | MessageKind::Statement => return true,
            MessageKind::Event(kind) if kind.is_role() && self.roles.len() < KEPT_MAX => {
                self.roles.push(EventRecord::new(kind, (entry.at_ns, entry.at_ns), entry.line));
                return true;
            }
            MessageKind::Event(kind) => {
                has_duration = true;
                // A lost peer may in fact have been rejected, and a rejection can have many reasons.
                let error = values.get(Field::Error).unwrap_or_default();
                let signs = ["x509: ", "bad certificate", "certificate authority", "DNSNames ["];
                let is_tls_error = signs.iter().any(|word| error.contains(word));
                if kind == NodeEvent::LostPeer && is_tls_error {
                    self.add_event(NodeEvent::BadCertificate.into(), entry, values, traces);
                } else if kind != NodeEvent::BadCertificate || is_tls_error {
                    self.add_event(kind, entry, values, traces);
                }
            }
            MessageKind::Waits => {
                has_duration |= !values.waits.is_empty();
                if let Some(request) = Request::from_waits(values.waits.clone(), entry, values) {
                    // At debug level, TiFlash has logged the steps one by one as well.
                    let mut recent = self.requests.iter().rev().take(PENDING_EVENTS_MAX);
                    if let Some(age) = recent.position(|part| request.includes(part)) {
                        self.requests.remove(self.requests.len() - 1 - age);
                    }
                    self.requests.push_back(request);
                }
            }
            MessageKind::Step(step) => {
                self.requests.extend(Request::from_step(step, entry, values))
            }
            MessageKind::Request(kind) => self.take_request(kind, entry, values, traces),
            MessageKind::RpcStats => {
                if let Some(request) = Request::from_rpc_stats(entry, values) {
                    self.request(request);
                }
            }
            MessageKind::Steps => match Request::from_steps(entry, values) {
                Some(request) if request.kind == Kind::ReadRound => {
                    self.rounds.push_back(request.into_round());
                    if self.rounds.len() > KEPT_MAX {
                        self.rounds.pop_front();
                    }
                }
                Some(request) => self.request(request),
                None => return has_duration,
            },
        }
        self.emit_until(entry.at_ns.saturating_sub(SETTLED_NS), traces);
        has_duration
    }

    /// Takes a line that describes a whole request, and the node event that it implies.
    fn take_request(
        &mut self,
        kind: Kind,
        entry: &Entry<'_>,
        values: &Values<'_>,
        traces: &mut TraceSet,
    ) {
        let store = entry.store;
        let Some(request) = Request::from_single_line(kind, entry, values) else {
            // The line was truncated before the duration, but the request was certainly slow.
            if store.slow_from_ms == 0 {
                self.add_event(NodeEvent::SlowApply.into(), entry, values, traces);
            }
            return;
        };
        let took_ms = (request.end_ns - request.start_ns) / 1_000_000;
        if request.is_long_running(store) {
            return;
        }
        if took_ms < store.slow_from_ms {
            if request.error.is_some() && store.is_hclog {
                self.add_event(EventKind::FAILED_REQUEST, entry, values, traces);
            }
            return;
        }
        if entry.tag == Some(ENCLOSES)
            && self.requests.iter().rev().any(|it| it.is_timed_by(&request))
        {
            return;
        }
        let is_slow_apply = request.kind == Kind::Apply && !request.is_expensive(store);
        let slow_apply = is_slow_apply.then_some(NodeEvent::SlowApply.into());
        if let Some(event) = request.implied_event(store).or(slow_apply) {
            self.add_event(event, &Entry { tag: Some(IMPLIED), ..*entry }, values, traces);
        }
        self.request(request);
    }

    /// Adds a request, merging it if another line describes the same one.
    fn request(&mut self, request: Request) {
        self.has_reads |= request.kind == Kind::Read;
        self.logs_steps |= request.steps.is_some();

        // Of several concurrent requests that fit, it is the one that began with it.
        let gap_ns = |earlier: &Request| earlier.start_ns.abs_diff(request.start_ns);
        let mut nearest: Option<&mut Request> = None;
        for earlier in self.requests.iter_mut().rev().filter(|earlier| earlier.is_same(&request)) {
            let is_exact = gap_ns(earlier) <= SAME_START_NS;
            if nearest.as_ref().is_none_or(|nearest| gap_ns(earlier) < gap_ns(nearest)) {
                nearest = Some(earlier);
            }
            if is_exact {
                break;
            }
        }

        match nearest {
            Some(earlier) => earlier.merge(request),
            None => self.requests.push_back(request),
        }
    }

    fn add_event(
        &mut self,
        kind: EventKind,
        entry: &Entry<'_>,
        values: &Values<'_>,
        traces: &mut TraceSet,
    ) {
        // A node that is waiting for an election has no leader yet.
        if kind == NodeEvent::NewLeader && values.get(Field::Peer).is_none() {
            return;
        }
        // A learner does not count towards the quorum.
        if kind == NodeEvent::MemberAdded && values.get(Field::Learner) == Some("true") {
            return;
        }
        let took_ns = values.get(Field::Took).and_then(parse_duration);
        let took_ns = took_ns.filter(|_| kind != EventKind::FAILED_REQUEST);
        // Clock skew is not elapsed time.
        let lasted_ns = took_ns.filter(|_| kind != NodeEvent::ClockDrift).unwrap_or(0);
        let new = EventRecord {
            kind,
            start_ns: entry.at_ns.saturating_sub(lasted_ns),
            end_ns: entry.at_ns,
            line: entry.line,
            count: 1,
            took_ns,
            peer: values.get(Field::Peer).map(str::to_owned),
            term: values.get(Field::Term).map(str::to_owned),
            region: region_of(values),
            message: quoted(entry.quote, values.get(Field::Error)),
            tag: entry.tag,
        };
        let mut earlier = self.pending.iter_mut();
        let Some(earlier) = earlier.find(|event| event.is_repeated_by(&new)) else {
            if self.pending.len() >= PENDING_EVENTS_MAX {
                spans::event(&mut self.identity, &self.pending.remove(0), traces);
            }
            self.pending.push(new);
            return;
        };
        // Some logs list the newest line first.
        let is_again = new.start_ns <= earlier.end_ns.saturating_add(REPEAT_WINDOW_NS)
            && earlier.start_ns <= new.end_ns.saturating_add(REPEAT_WINDOW_NS);
        if new.is_mergeable() && is_again {
            earlier.start_ns = earlier.start_ns.min(new.start_ns);
            earlier.end_ns = earlier.end_ns.max(new.end_ns);
            earlier.took_ns = earlier.took_ns.max(new.took_ns);
            earlier.count += 1;
            earlier.tag = new.tag.or(earlier.tag.filter(|_| kind == NodeEvent::LostPeer));
            return;
        }
        let earlier = mem::replace(earlier, new);
        spans::event(&mut self.identity, &earlier, traces);
    }

    /// Returns when a request is complete. A member may stall between the warning of a read and its trace.
    fn settled_ns(&self, request: &Request) -> u64 {
        let awaits_steps = self.logs_steps && request.lacks_steps();
        request.end_ns.saturating_add(if awaits_steps { KEPT_NS / 2 } else { 0 })
    }

    /// Emits the requests that ended by `until_ns`.
    fn emit_until(&mut self, until_ns: u64, traces: &mut TraceSet) {
        while let Some(first) = self.requests.front()
            && (self.settled_ns(first) <= until_ns || self.requests.len() > KEPT_MAX)
        {
            let Some(request) = self.requests.pop_front() else { break };
            spans::request(&mut self.identity, &request, &self.rounds, traces);
        }
        let mut at = 0;
        while let Some(event) = self.pending.get(at) {
            if event.end_ns.saturating_add(REPEAT_WINDOW_NS) > until_ns {
                at += 1;
                continue;
            }
            let event = self.pending.remove(at);
            spans::event(&mut self.identity, &event, traces);
        }
        let is_old = |round: &Round| round.end_ns.saturating_add(KEPT_NS) <= until_ns;
        while self.rounds.front().is_some_and(is_old) {
            // Some read waited for this round, even if the log has none.
            if let Some(round) = self.rounds.pop_front().filter(|_| !self.has_reads) {
                spans::request(&mut self.identity, &round.into_request(), &self.rounds, traces);
            }
        }
    }

    /// Emits all remaining requests and events.
    pub(crate) fn finish(&mut self, traces: &mut TraceSet) {
        self.emit_until(u64::MAX, traces);
        let Some((start_ns, line)) = self.first.take().or(self.first_annotation.take()) else {
            return;
        };
        let log = EventRecord::new(NodeEvent::Log, (start_ns, self.last_ns.max(start_ns)), line);
        let aliases =
            mem::take(&mut self.aliases).into_iter().zip(1..).map(|((name, alias), number)| {
                // The line number only keeps the span ids apart.
                let event = EventRecord::new(EventKind::ALIAS, (start_ns, start_ns), number);
                EventRecord { peer: Some(name), term: Some(alias), ..event }
            });
        for event in [log]
            .into_iter()
            .chain(mem::take(&mut self.startups))
            .chain(mem::take(&mut self.roles))
            .chain(aliases)
        {
            spans::event(&mut self.identity, &event, traces);
        }
    }
}
