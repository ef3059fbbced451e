//! Finds the way of one request through the map, and its time at each stop.
//!
//! A stop is on the way if a span or a wait of the request shows it. The stops between two of those follow: a read
//! that reached `propose` has passed the mailbox, even if it lost no time there.

use std::ops::Range;

use foldhash::HashSet;
use raftlens_analysis::internal::attribution::{Attribution, Share, is_read};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::{STAGES, StageRole};
use raftlens_tracer::analysis::WaitState::{self, *};
use raftlens_tracer::model::Span;

use super::stops::Stop::{
    self, Engine, FailedAttempts, LeaderLease, ReadPool, Request, Response, RetryBackoff, SafeTs,
    Snapshot, Stage, Wait,
};
use super::stops::Stops;

/// The waits of a follower for its leader, in order.
const ROUND_TRIP: [WaitState; 3] = [AskLeader, HopMailbox, LeaderAnswer];

/// The `error.type` of a request whose store was down.
const STORE_DOWN: &str = "stopped";
/// The `error.type` of a read that a read pool has refused.
const READ_POOL_FULL: &str = "read_pool_full";
const READ_POOL_BUSY: &str = "read_pool_busy";
/// The `error.type` of a request that timed out.
const TIMEOUT: &str = "deadline_exceeded";
/// The attribute of a request for a read index, after which the store reads nothing.
const INDEX_ONLY: &str = "read.index_only";

/// What is recorded of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recording {
    /// The five stages of TiKV.
    Stages,
    /// The names of those stages in another store, which does not say how it served the read. Nothing
    /// follows from them but what they record.
    StageNames,
    /// The spans of the convention for other stores.
    Convention,
    /// Only its waits, as of a write or of a line in a log.
    Waits,
}

/// How a read was confirmed, which names its branch of the map.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Branch {
    /// By the lease, on the caller's thread or on the Raft thread.
    LocalLease,
    PeerLease,
    Leader,
    Follower,
    /// A read that missed an acknowledged write: on the caller's thread, or in any other way.
    StaleLocalLease,
    Stale,
    /// In another store: without a ReadIndex.
    Direct,
    Unknown,
}

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome<'a> {
    Served,
    Failed(&'a str),
    /// It was recorded before its end.
    Unfinished,
}

/// One request on the map.
pub(super) struct Way<'a> {
    pub(super) recording: Recording,
    /// The stops that its spans and waits show, and all that it passed.
    pub(super) shown: Stops,
    pub(super) passed: Stops,
    pub(super) branch: Branch,
    pub(super) outcome: Outcome<'a>,
    /// Its time at each stop, and after the last until it failed, in nanoseconds.
    pub(super) times_ns: [u64; Stop::COUNT],
    pub(super) exit_ns: u64,
    /// The spans of its stages.
    pub(super) stages: Vec<(StageRole, &'a Span)>,
    /// Its spans with the role `Call`, by their start.
    pub(super) calls: Vec<(Stop, &'a Span)>,
}

impl<'a> Way<'a> {
    /// Finds the way of a request. That of a retried one leads through its failed attempts to the last.
    pub(super) fn of(assembly: &Assembly<'a>, request: &'a Attribution) -> Way<'a> {
        let (root, read) = (&assembly.traces().spans[request.root], request.last_attempt());
        let outcome = match (&request.facts.error, &request.facts.waits_in) {
            (Some(error), _) => Outcome::Failed(request.facts.error_type.as_ref().unwrap_or(error)),
            (None, Some(_)) => Outcome::Unfinished,
            (None, None) => Outcome::Served,
        };

        // A read that was not served has no mode, even in a store that records one.
        let has_details = !mode(read).is_empty()
            || outcome != Outcome::Served && (root.has(Key::Region) || root.has(Key::Function));
        let recording = match StageRole::of(&root.name) {
            _ if read.facts.logged.is_some() || !is_read(root) => Recording::Waits,
            Some(StageRole::Request) if has_details => Recording::Stages,
            Some(StageRole::Request) => Recording::StageNames,
            _ => Recording::Convention,
        };

        let mut way = Way {
            recording,
            shown: Stops::default(),
            passed: Stops::default(),
            branch: Branch::Unknown,
            outcome,
            times_ns: [0; Stop::COUNT],
            exit_ns: 0,
            stages: Vec::new(),
            calls: Vec::new(),
        };
        if recording != Recording::Waits {
            way.find_spans(assembly, read);
        }
        way.add_stages(read);
        if read.is_statement() {
            way.add_outcome(read, root);
            way.add_statement_rows(read);
            return way;
        }
        way.add_times(request);
        way.add_outcome(read, root);
        if request.retried.len() > 1 {
            [FailedAttempts, RetryBackoff].into_iter().for_each(|stop| way.shown.add(stop));
        }
        way.add_stops_between(read);

        way.branch = match way.find_branch(read) {
            Branch::LocalLease if request.facts.has_missed_write => Branch::StaleLocalLease,
            _ if request.facts.has_missed_write => Branch::Stale,
            branch => branch,
        };
        way
    }

    /// Finds its stages, each once, and its calls: among its descendants, and the spans that follow from those in its
    /// trace.
    fn find_spans(&mut self, assembly: &Assembly<'a>, read: &Attribution) {
        let spans = &assembly.traces().spans;
        let has_only_names = self.recording == Recording::StageNames;
        let mut seen = HashSet::from_iter([read.root]);

        // Each span to visit, with whether it lies in `propose`.
        let mut open = vec![(read.root, false)];
        while let Some((at, is_in_propose)) = open.pop() {
            let span = &spans[at];
            let role = StageRole::of(&span.name);

            // Functions of the lease, of raft-rs and of a whole batch have the names of stages too.
            let is_stage = |role: &StageRole| match role {
                StageRole::Request | StageRole::Call => false,
                _ if has_only_names => true,
                StageRole::Inspect | StageRole::ReadIndex | StageRole::ReadLocal => is_in_propose,
                StageRole::ApplyReads => span.has(Key::AppliedIndex),
                _ => true,
            };
            if let Some(role) =
                role.filter(is_stage).filter(|role| self.stages.iter().all(|it| it.0 != *role))
            {
                self.stages.push((role, span));
            }
            if role == Some(StageRole::Call) {
                let row = STAGES.iter().position(|stage| stage.name == &*span.name);
                self.calls.extend(row.map(|row| (Stop::Call(row), span)));
            }

            // Further attempts and other stores have stages of their own.
            if &*span.name == "raft.retry" || span.has(Key::MessageType) {
                continue;
            }
            let is_inner = is_in_propose || role == Some(StageRole::Propose);
            let children = assembly.children(at).iter().map(|child| (*child, is_inner));
            let followers = assembly.followers(at).iter().map(|link| (link.to, false));
            let own =
                children.chain(followers).filter(|(at, _)| spans[*at].trace_id == read.trace_id);
            open.extend(own.filter(|(at, _)| seen.insert(*at)));
        }
        self.calls.sort_by_key(|(_, span)| span.start_ns);
    }

    fn add_stages(&mut self, read: &Attribution) {
        self.shown.add(Request);

        if read.facts.has_read_pool() {
            self.shown.add(ReadPool);
        }
        if self.recording == Recording::Stages && self.has_asked_for_snapshot(read) {
            if read.facts.has_read_pool() {
                self.shown.add(Snapshot);
            }
            self.shown.add(if read.facts.is_stale_read() { SafeTs } else { Wait(LocalReader) });
        }

        // The span of an attempt begins with its mailbox wait, and its box follows that.
        let mut states = read.shares.iter().map(|share| share.state);
        let ends_in_mailbox = self.outcome != Outcome::Served
            && states.rfind(|state| *state != Unattributed) == Some(Mailbox)
            && states.all(|state| matches!(state, Mailbox | Unattributed));

        for (role, _) in &self.stages {
            if !(ends_in_mailbox && *role == StageRole::Attempt) {
                self.shown.add(Stop::of_role(*role));
            }
        }
        for (stop, _) in &self.calls {
            self.shown.add(*stop);
        }
    }

    /// Whether the attempt that is drawn has got past the read pool of a running store.
    fn has_asked_for_snapshot(&self, read: &Attribution) -> bool {
        let error = match self.outcome {
            Outcome::Failed(error) => Some(error),
            Outcome::Served | Outcome::Unfinished => None,
        };

        match error {
            Some(READ_POOL_FULL | READ_POOL_BUSY) => false,
            Some(STORE_DOWN) => !self.stages.is_empty(),
            Some(TIMEOUT) if read.facts.has_read_pool() => !self.stages.is_empty(),
            _ => true,
        }
    }

    fn add_times(&mut self, read: &Attribution) {
        for (stop, share) in self.places(read) {
            let ns = share.to_ns - share.from_ns;
            let Some(stop) = stop else {
                self.exit_ns += ns;
                continue;
            };
            self.shown.add(stop);
            self.times_ns[stop.index()] += ns;
        }
    }

    /// Returns each wait of a read with the stop that has its time; `None` if that is its exit.
    pub(super) fn places(&self, request: &Attribution) -> Vec<(Option<Stop>, Share)> {
        let last = request.last_attempt();
        let mut places = self.places_of_attempt(last);

        let is_outside =
            |share: &&Share| share.to_ns <= last.start_ns || share.from_ns >= last.end_ns();
        for share in
            request.shares.iter().filter(is_outside).filter(|_| !request.retried.is_empty())
        {
            let stop = match share.state {
                Backoff => RetryBackoff,
                _ if share.from_ns >= last.end_ns() => Wait(Wake),
                _ => FailedAttempts,
            };
            places.push((Some(stop), *share));
        }
        places
    }

    fn places_of_attempt(&self, read: &Attribution) -> Vec<(Option<Stop>, Share)> {
        let shares = || read.shares.iter().filter(|share| share.to_ns > share.from_ns);

        // The row of the wait for a response follows the ReadIndex. A read that failed before it sent one, or after a
        // later step, has its last such wait at its exit.
        let is_vague = |share: &&Share| matches!(share.state, NoAnswer | Unattributed | Wake);
        let last_step_ns =
            shares().filter(|share| !is_vague(share)).map(|share| share.to_ns).max().unwrap_or(0);
        let has_asked = self.stages.iter().any(|(role, _)| {
            matches!(role, StageRole::ReadIndex | StageRole::Attempt | StageRole::Inspect)
        });
        let mut steps = shares().filter_map(|share| self.stop_of(read, share.state));
        let has_later_step = self.stages.iter().any(|(role, _)| {
            matches!(role, StageRole::ApplyWait | StageRole::ApplyReads | StageRole::StorageRead)
        }) || steps.any(|stop| stop.index() > Wait(NoAnswer).index());
        let exits_at_end = self.outcome != Outcome::Served && (!has_asked || has_later_step);

        let mut places = Vec::new();
        for share in shares() {
            let stop = match share.state {
                NoAnswer if exits_at_end && share.from_ns >= last_step_ns => None,
                state => self.stop_of(read, state),
            };
            let calls = self.calls.iter().map(|(call, span)| (*call, span.start_ns..span.end_ns));
            split_at_calls(stop, *share, calls, &mut places);
        }
        places
    }

    /// Returns the stop of a wait state; `None` if that says nothing about the place at which the read failed.
    fn stop_of(&self, read: &Attribution, state: WaitState) -> Option<Stop> {
        let has_stages = self.recording == Recording::Stages;
        let ends_early = self.outcome != Outcome::Served;
        let or_wait = |role| if self.shown.has(Stage(role)) { Stage(role) } else { Wait(state) };

        let state = if self.is_recorded(state) { state } else { Unattributed };
        Some(match state {
            Unattributed | Wake if ends_early => return None,
            LocalReader if !has_stages && ends_early => return None,
            // The local reader takes a snapshot before it checks the lease.
            EngineSnapshot if has_stages && (ends_early || !self.is_confirmed(read)) => {
                Wait(LocalReader)
            }
            EngineSnapshot | EngineRead => Engine,
            Queue if read.facts.has_read_pool() => ReadPool,
            Propose => or_wait(StageRole::Propose),
            Answer => or_wait(StageRole::ApplyReads),
            Quorum if read.facts.has_lease_of_leader() => LeaderLease,
            state => Wait(state),
        })
    }

    /// Whether the spans show a wait state. The analysis also infers some from the names of the stages around them.
    fn is_recorded(&self, state: WaitState) -> bool {
        if self.recording != Recording::StageNames {
            return true;
        }

        let stage = |role| self.stages.iter().find(|it| it.0 == role).map(|it| it.1);
        let lacks = |role, key| stage(role).is_some_and(|span| !span.has(key));
        match state {
            LocalReader => false,
            Mailbox | PollBatch => !lacks(StageRole::Propose, Key::Mailbox),
            ApplyLag => {
                !lacks(StageRole::ApplyReads, Key::Quorum)
                    || !lacks(StageRole::ApplyReads, Key::Apply)
            }
            _ => true,
        }
    }

    /// Whether a store with TiKV's stages has served the attempt that is drawn.
    fn is_confirmed(&self, read: &Attribution) -> bool {
        !matches!(mode(read), "" | "read_index_retried")
            || self.shown.has(Stage(StageRole::ApplyReads))
    }

    /// Adds the stops that the mode of a served read names.
    fn add_outcome(&mut self, read: &Attribution, root: &Span) {
        if self.outcome == Outcome::Served {
            self.shown.add(Response);
        }

        // The leader's part may take no time, and a read that failed afterwards has no mode to show it.
        if self.recording == Recording::Stages && self.shown.has(Wait(LeaderAnswer)) {
            self.shown.add(if read.facts.has_lease_of_leader() {
                LeaderLease
            } else {
                Wait(Quorum)
            });
        }
        if self.recording != Recording::Stages || !self.is_confirmed(read) {
            return;
        }

        // A confirmed read can still fail in `apply_reads`, before it gets to the engine.
        if self.outcome == Outcome::Served && root.attribute(INDEX_ONLY).is_none() {
            self.shown.add(Engine);
        }
        match mode(read) {
            "replica_lease" => self.shown.add(LeaderLease),
            "read_index" | "read_index_batched" | "read_quorum" | "replica_quorum" => {
                self.shown.add(Wait(Quorum));
            }
            _ => {}
        }
        if self.shown.has(Stage(StageRole::ApplyReads)) {
            self.shown.add(Wait(ApplyLag));
        }
        if self.shown.has(Stage(StageRole::Propose)) {
            self.shown.add(Wait(Mailbox));
        }
    }

    /// Adds the waits that it must have passed on the way to its last stop.
    fn add_stops_between(&mut self, read: &Attribution) {
        let shown = self.shown;
        let has_round =
            [Wait(Quorum), LeaderLease, Wait(LeaderAnswer)].iter().any(|it| shown.has(*it));
        let has_attempt = shown.has(Stage(StageRole::Attempt));

        let mut between = vec![Wait(Unattributed)];
        match self.recording {
            Recording::Waits => {
                between = WaitState::ALL.iter().copied().map(Wait).chain([Engine]).collect()
            }
            Recording::Convention if has_attempt => {
                between.extend([Wait(Mailbox), Wait(PollBatch), Engine])
            }
            Recording::Convention => between.push(Engine),
            Recording::Stages if shown.has(Stage(StageRole::Propose)) => {
                between.extend([Wait(Mailbox), Wait(PollBatch)]);
            }
            Recording::Stages | Recording::StageNames => {}
        }
        if self.recording == Recording::Convention && has_round {
            between.push(Wait(ApplyLag));
        }

        // Another store may record no message. Its whole round trip is then the quorum wait.
        let has_messages =
            self.recording == Recording::Stages || ROUND_TRIP.iter().any(|it| shown.has(Wait(*it)));
        if read.facts.asked_leader() && has_messages && (has_round || shown.has(Wait(HopMailbox))) {
            between.extend(ROUND_TRIP.map(Wait));
        }

        if self.recording == Recording::Stages {
            // A crash may have lost the span of the pool.
            if self.has_asked_for_snapshot(read) {
                between.extend([ReadPool, Snapshot]);
            }
            between.extend(self.stages_of_lost_spans(read, has_round));
        }

        self.passed = shown;
        between
            .into_iter()
            .filter(|stop| shown.goes_beyond(*stop))
            .for_each(|stop| self.passed.add(stop));
    }

    /// Returns the stages without which a read cannot get to its later stops. A crash may have lost their spans.
    fn stages_of_lost_spans(&self, read: &Attribution, has_round: bool) -> Vec<Stop> {
        let has_asked = has_round
            || [NoAnswer, AskLeader, HopMailbox].iter().any(|it| self.shown.has(Wait(*it)));
        let is_peer_lease = mode(read) == "read_local";
        let mut stops = Vec::new();

        if has_asked || is_peer_lease || self.shown.has(Wait(Mailbox)) {
            stops.push(Stop::ROUTE);
        }
        if has_asked || is_peer_lease {
            let last = if has_asked { StageRole::ReadIndex } else { StageRole::ReadLocal };
            stops.extend([Wait(Mailbox), Wait(PollBatch)]);
            stops.extend([StageRole::Propose, StageRole::Inspect, last].map(Stage));
        }
        if has_round && self.outcome == Outcome::Served {
            stops.extend([Wait(ApplyLag), Stage(StageRole::ApplyReads)]);
        }
        stops
    }

    fn find_branch(&self, read: &Attribution) -> Branch {
        let has_asked = [Wait(NoAnswer), Wait(AskLeader), Wait(Quorum), LeaderLease]
            .iter()
            .any(|it| self.passed.has(*it));
        let has_attempt = self.stages.iter().any(|(role, _)| *role == StageRole::Attempt);

        match (self.recording, mode(read)) {
            (Recording::Waits, _) => Branch::Unknown,
            (Recording::Stages, "lease_local" | "lease_shared") => Branch::LocalLease,
            (Recording::Stages, "read_local") => Branch::PeerLease,
            (Recording::Convention, _) if !has_attempt && !has_asked => Branch::Direct,
            _ if has_asked && read.facts.asked_leader() => Branch::Follower,
            _ if has_asked && read.facts.role.is_some() => Branch::Leader,
            _ => Branch::Unknown,
        }
    }
}

fn mode(read: &Attribution) -> &str {
    read.facts.mode.as_deref().unwrap_or("")
}

/// Adds a wait to `places`. The parts of it that lie in a call go to the stop of that call, and the rest to `stop`.
///
/// `calls` are ordered by their start, in nanoseconds. Where two overlap, the earlier has the time.
fn split_at_calls(
    stop: Option<Stop>,
    mut rest: Share,
    calls: impl Iterator<Item = (Stop, Range<u64>)>,
    places: &mut Vec<(Option<Stop>, Share)>,
) {
    let mut take_until = |until_ns: u64, stop: Option<Stop>| {
        let to_ns = until_ns.clamp(rest.from_ns, rest.to_ns);
        if to_ns > rest.from_ns {
            places.push((stop, Share { to_ns, ..rest }));
            rest.from_ns = to_ns;
        }
    };

    for (call, period) in calls {
        take_until(period.start, stop);
        take_until(period.end, Some(call));
    }
    take_until(u64::MAX, stop);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_takes_its_time_from_the_wait_around_it() {
        let (wait, call) = (Some(Wait(Quorum)), |row| Some(Stop::Call(row)));
        let periods = [0..5, 8..12, 14..17, 15..16, 19..30];
        let calls = periods.into_iter().enumerate().map(|(row, period)| (Stop::Call(row), period));

        let mut places = Vec::new();
        split_at_calls(wait, Share { state: Quorum, from_ns: 10, to_ns: 20 }, calls, &mut places);

        let parts = Vec::from_iter(places.iter().map(|(stop, it)| (*stop, it.from_ns..it.to_ns)));
        assert_eq!(
            parts,
            [
                (call(1), 10..12),
                (wait, 12..14),
                (call(2), 14..17),
                (wait, 17..19),
                (call(4), 19..20)
            ]
        );
    }
}
