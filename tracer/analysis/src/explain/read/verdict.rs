//! The cause of a read's time in one sentence, with evidence and a next step.
//!
//! The state with the most time says where to look; what the spans record there says why. A cause is
//! given only with something that was recorded and shows it; else the verdict is
//! [`Cause::Unknown`]. A lost message leaves no span, so it cannot be told from a late one.

use std::collections::BTreeMap;

use crate::explain::logged::{self, Logs};
use crate::explain::read::attribution::Attribution;
use crate::explain::read::causes::Cause;
use crate::explain::read::engine::{EngineUse, of_engine};
use crate::explain::read::facts::{Ack, Asked, Facts, Held, Stay};
use crate::explain::read::mailbox_waits::{of_quorum, of_stay};
use crate::explain::read::other_reads::{Leaders, Surroundings};
use raftlens_model::WaitState;
use raftlens_model::duration::write_duration;
use raftlens_model::remembered::Remembered;

/// The verdict on one read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Why.
    pub cause: Cause,
    /// The state that most of the time went to; none if no time passed.
    pub state: Option<WaitState>,
    /// Nanoseconds in that state.
    pub state_ns: u64,
    /// The cause in words.
    pub sentence: String,
    /// What was recorded that shows it; never empty but for [`Cause::Unknown`].
    pub evidence: Vec<String>,
}

impl Verdict {
    /// The same as it was told by whoever knew more of the time of the read.
    pub(crate) fn told_as(self, told: Remembered) -> Verdict {
        let Remembered { cause, sentence, evidence, .. } = told;
        match Cause::ALL.iter().find(|it| it.as_str() == cause) {
            Some(cause) => Verdict { cause: *cause, sentence, evidence, ..self },
            // Of a later version.
            None => self,
        }
    }
}

/// What is usual among the reads of the same set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usual {
    /// The median wait for a quorum, in nanoseconds, of the reads that waited for one.
    pub quorum_ns: Option<u64>,
    /// The median duration, in nanoseconds, of the answered reads of each kind.
    pub answered_ns: BTreeMap<Asked, u64>,
    /// Who led when, and which ways between stores were slow.
    pub around: Surroundings,
}

/// So many reads must have waited for a quorum before a median says what is usual.
const ENOUGH: usize = 8;
/// A quorum that takes so many times the usual is itself slow.
pub(crate) const SLOW_QUORUM: u64 = 3;

impl Usual {
    /// What is usual among `reads`.
    pub fn of(reads: &[Attribution]) -> Usual {
        let mut gathered = Gathered::default();
        reads.iter().for_each(|read| gathered.add(read));
        gathered.usual()
    }

    /// The same with what the logs of the nodes say of their time.
    pub fn with_logs(mut self, logs: Logs) -> Usual {
        self.around.take_logs(logs);
        self
    }
}

/// What is needed of reads to say what is usual among them; taken from each while it is at hand.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    quorum_waits_ns: Vec<u64>,
    /// How long the reads took that were answered.
    answered_ns: BTreeMap<Asked, Vec<u64>>,
    around: Surroundings,
}

impl Gathered {
    pub(crate) fn add(&mut self, read: &Attribution) {
        let wait_ns = read.in_state_ns(WaitState::Quorum);
        if wait_ns > 0 {
            self.quorum_waits_ns.push(wait_ns);
        }
        if read.facts.error.is_none() {
            self.answered_ns.entry(read.facts.asked).or_default().push(read.duration_ns);
        }
        self.around.add(read);
    }

    pub(crate) fn usual(self) -> Usual {
        let is_enough = self.quorum_waits_ns.len() >= ENOUGH;
        let answered = self.answered_ns.into_iter();
        Usual {
            quorum_ns: median(self.quorum_waits_ns).filter(|_| is_enough),
            answered_ns: answered.filter_map(|(asked, all)| Some((asked, median(all)?))).collect(),
            around: self.around.sorted(),
        }
    }

    /// What the reads say of each other, alone.
    pub(crate) fn around(self) -> Surroundings {
        self.around.sorted()
    }
}

/// The one in the middle, the larger one of two.
pub fn median(mut values: Vec<u64>) -> Option<u64> {
    let middle = values.len() / 2;
    (!values.is_empty()).then(|| *values.select_nth_unstable(middle).1)
}

/// Why the read took its time, or failed.
pub fn judge(read: &Attribution, usual: &Usual) -> Verdict {
    if let Some(logged) = &read.facts.logged {
        return logged::judge(read, logged, &usual.around.logs);
    }
    let largest = read.largest();
    let (state, state_ns) = largest.map_or((None, 0), |(state, ns)| (Some(state), ns));
    let mut evidence = Vec::new();
    if let Some((state, ns)) = largest {
        let (part, whole) = (write_duration(ns), write_duration(read.duration_ns));
        evidence.push(format!("{part} of {whole} went to {state} ({})", state.shown_by()));
    }
    let (cause, sentence) = match &read.facts.error {
        Some(error) => {
            evidence.push(format!("it ended with: {error}"));
            of_error(read, error, usual)
        }
        None => match (state, &read.facts.waits_in) {
            (Some(WaitState::Unattributed) | None, Some(span)) => still_waits(&read.facts, span),
            (Some(state), _) => of_state(read, state, usual),
            (None, None) => unknown(),
        },
    };
    if let Some(span) = &read.facts.waits_in {
        evidence.push(format!("it had not ended when this was recorded: `{span}` was open"));
    }
    add_evidence(&read.facts, &mut evidence);
    if cause == Cause::Unknown {
        evidence.clear();
    }
    Verdict { cause, state, state_ns, sentence, evidence }
}

/// What comes after the last stage that is there has not come.
fn still_waits(facts: &Facts, open: &str) -> (Cause, String) {
    let (stage, store) = match &facts.last {
        Some((stage, store)) => (&**stage, store.or(facts.store)),
        None => (open, facts.store),
    };
    let on = store.map(|store| format!(" on store {store}")).unwrap_or_default();
    (Cause::StillWaits, format!("it still waited; the last that is known of it is `{stage}`{on}"))
}

fn unknown() -> (Cause, String) {
    (Cause::Unknown, "nothing that was recorded says where its time went".to_owned())
}

/// What an error means: its `error.type`; parts of its text, for traces that record no type; the cause;
/// and the cause in words.
const ERRORS: &[(&str, &[&str], Cause, &str)] = &[
    (
        "new_leader",
        &["has not committed an entry of its term"],
        Cause::NewLeader,
        "its leader was new",
    ),
    ("no_leader", &["none is known"], Cause::NoLeader, "the replica knew no leader"),
    (
        "leader_changed",
        &["leader or term changed", "led when the read arrived"],
        Cause::LeaderChange,
        "the leader changed while it waited",
    ),
    ("not_leader", &["not the leader"], Cause::LeaderChange, "the client asked a former leader"),
    ("region_splitting", &["being split"], Cause::SplitOrMerge, "its region was being split"),
    ("region_merging", &["being merged"], Cause::SplitOrMerge, "its region was being merged"),
    ("epoch_not_match", &["is at epoch"], Cause::EpochChange, "its region had changed"),
    ("server_is_busy", &["busy"], Cause::MailboxFull, "its region's mailbox was full"),
    (
        "waits_for_snapshot",
        &["waits for a snapshot"],
        Cause::SnapshotInstall,
        "the replica was getting a snapshot",
    ),
    (
        "waits_for_data",
        &["waits for its data"],
        Cause::SnapshotInstall,
        "the replica had no data yet",
    ),
    (
        "replica_lags",
        &["lags too far behind"],
        Cause::ApplyLagReplica,
        "the replica lagged too far behind",
    ),
];

/// The `error.type` of a request whose time was up, and how such an error begins in words.
const DEADLINE_EXCEEDED: (&str, &str) = ("deadline_exceeded", "no answer within");

fn of_error(read: &Attribution, error: &str, usual: &Usual) -> (Cause, String) {
    let error_type = read.facts.error_type.as_deref();
    let is_known = |(known, parts, ..): &&(&str, &[&str], Cause, &str)| match error_type {
        Some(error_type) => error_type == *known,
        None => parts.iter().any(|part| error.contains(part)),
    };
    if let Some((.., cause, words)) = ERRORS.iter().find(is_known) {
        let around = match cause {
            Cause::NoLeader | Cause::LeaderChange => of_leaderless(read, usual),
            _ => None,
        };
        return around.unwrap_or((*cause, (*words).to_owned()));
    }
    let is_deadline = match error_type {
        Some(error_type) => error_type == DEADLINE_EXCEEDED.0,
        None => error.contains(DEADLINE_EXCEEDED.1),
    };
    if !is_deadline {
        return (Cause::Refused, "the request was refused".to_owned());
    }
    let facts = &read.facts;
    if let Some(median) = usual.answered_ns.get(&facts.asked)
        && read.duration_ns < *median
    {
        let (waited, median) = (write_duration(read.duration_ns), write_duration(*median));
        let words = format!("its caller waited for {waited}; such reads usually take {median}");
        return (Cause::Deadline, words);
    }
    if read.in_state_ns(WaitState::Mailbox) > read.duration_ns / 2 {
        return of_stay(facts.stay.as_ref());
    }
    let asked_leader = facts.asked_leader();
    let ended_ns = read.start_ns.saturating_add(read.duration_ns);
    let led = facts.region.and_then(|it| usual.around.leaders(it, ended_ns).before);
    let known = facts.leader.or(led).filter(|leader| Some(*leader) != facts.store);
    let (leader, replica) = (the_leader(known), store_or(facts.store, "the replica"));
    if asked_leader && facts.questions_ns.is_empty() {
        let words =
            format!("{leader} never saw the question of {replica}, or recorded nothing of it");
        return (Cause::ReadIndexLate, words);
    }
    if asked_leader {
        return (
            Cause::ReadIndexLate,
            format!("{replica} never saw the answer of {}", leader.trim_end_matches(',')),
        );
    }
    if facts.role.is_some() && facts.acks.is_empty() {
        return (Cause::QuorumSlow, "no voter acknowledged its round".to_owned());
    }
    (Cause::Deadline, "its time was up".to_owned())
}

/// Whether there was no leader for long, or an election: a read that met nobody who led, or whose leader
/// stepped down, cannot tell.
fn of_leaderless(read: &Attribution, usual: &Usual) -> Option<(Cause, String)> {
    let (region, store) = (read.facts.region?, read.facts.store?);
    let ended = read.start_ns.saturating_add(read.duration_ns);
    let Leaders { before, after, gap_ns, was_long } = usual.around.leaders(region, ended);
    let took = write_duration(gap_ns);
    if was_long && after.is_none() {
        return Some((Cause::NoLeader, "nobody led its region from then on".to_owned()));
    }
    if was_long {
        // A read that gave up early met a part of that time.
        let all = if gap_ns > read.duration_ns { " in all" } else { "" };
        return Some((Cause::NoLeader, format!("nobody led its region for {took}{all}")));
    }
    let after = after?;
    if before.is_some_and(|before| before != after) {
        let words = format!("store {after} was being elected, {took} after the last answer before");
        return Some((Cause::LeaderChange, words));
    }
    (after != store).then(|| {
        let words = format!("store {store} knew no leader, while store {after} led");
        (Cause::LeaderChange, words)
    })
}

/// A message of a replica's read index that came late: whether all messages did on that way.
fn of_hop(read: &Attribution, state: WaitState, usual: &Usual) -> (Cause, String) {
    let facts = &read.facts;
    let is_question = state == WaitState::AskLeader;
    let share = read.shares.iter().find(|share| share.state == state);
    if let (Some(replica), Some(leader), Some(share)) = (facts.store, facts.leader, share) {
        let way = if is_question { (replica, leader) } else { (leader, replica) };
        if usual.around.is_slow_way(way, share.from_ns..share.to_ns) {
            let (from, to) = way;
            let words = format!("messages from store {from} to store {to} were long on their way");
            return (Cause::QuorumNetwork, words);
        }
    }
    let leader = the_leader(facts.leader);
    let words = match (is_question, facts.questions_ns.len()) {
        (true, 0) => {
            format!("{leader} never saw its question, and it was confirmed by a later one")
        }
        (true, 1) => format!("its question reached {leader} late"),
        (true, _) => format!("its question to {leader} was lost, and asked again"),
        (false, _) => format!("the answer of {leader} was lost or late"),
    };
    (Cause::ReadIndexLate, words)
}

/// `store 2`, or what it is called where nobody recorded which one it was.
fn store_or(store: Option<i64>, other: &str) -> String {
    store.map_or_else(|| other.to_owned(), |it| format!("store {it}"))
}

fn the_leader(store: Option<i64>) -> String {
    match store {
        Some(store) => format!("store {store}, the leader,"),
        None => "the leader".to_owned(),
    }
}

fn of_state(read: &Attribution, state: WaitState, usual: &Usual) -> (Cause, String) {
    let facts = &read.facts;
    let of = facts.store.map(|it| format!(" of store {it}")).unwrap_or_default();
    let on = facts.store.map(|it| format!(" on store {it}")).unwrap_or_default();
    let (cause, words) = match state {
        WaitState::EngineSnapshot => {
            (Cause::EngineSnapshot, format!("taking the snapshot was slow{on}"))
        }
        WaitState::EngineRead => return of_engine(read),
        WaitState::Mailbox => return of_stay(facts.stay.as_ref()),
        WaitState::HopMailbox => {
            return of_stay(facts.hop_stays.iter().max_by_key(|stay| stay.wait_ns));
        }
        WaitState::PollBatch => {
            (Cause::PollerBusy, format!("the raft thread{of} served other messages first"))
        }
        WaitState::AskLeader | WaitState::LeaderAnswer => return of_hop(read, state, usual),
        WaitState::Quorum => return of_quorum(read, usual),
        WaitState::ApplyLag | WaitState::HeadOfLine | WaitState::Answer
            if facts.apply_disk_ns.is_some_and(|disk| disk > read.in_state_ns(state) / 2) =>
        {
            let words =
                format!("what it had to see was handed on{on} only after a sync of the disk");
            (Cause::DiskSync, words)
        }
        WaitState::ApplyLag if facts.asked_leader() => {
            let replica = store_or(facts.store, "the replica");
            (Cause::ApplyLagReplica, format!("{replica} had not yet applied earlier writes"))
        }
        WaitState::ApplyLag => {
            let leader = the_leader(facts.store);
            (Cause::ApplyLagLeader, format!("{leader} had not yet applied earlier writes"))
        }
        WaitState::Install => {
            let replica = store_or(facts.store, "the replica");
            (Cause::SnapshotInstall, format!("{replica} was getting a snapshot"))
        }
        WaitState::HeadOfLine => {
            (Cause::HeadOfLine, format!("it was confirmed and waited in line{on}"))
        }
        WaitState::LocalReader => {
            (Cause::RuntimeStall, format!("the caller's thread{on} did not run"))
        }
        WaitState::Propose => {
            (Cause::RuntimeStall, format!("the raft thread{of} was held up deciding on it"))
        }
        WaitState::Answer => {
            (Cause::RuntimeStall, format!("the raft thread{of} was held up answering it"))
        }
        WaitState::Wake => {
            (Cause::RuntimeStall, format!("it was answered, but its caller{on} did not run"))
        }
        // Only logs tell these, and their requests are judged by `logged`.
        WaitState::Agreement
        | WaitState::Queue
        | WaitState::AsyncSnapshot
        | WaitState::RaftLog
        | WaitState::Applying
        | WaitState::Lock
        | WaitState::Backoff
        | WaitState::Timestamp
        | WaitState::Planning
        | WaitState::Admission
        | WaitState::Client => return unknown(),
        WaitState::NoAnswer | WaitState::Unattributed => return unknown(),
    };
    (cause, words)
}

fn add_evidence(facts: &Facts, evidence: &mut Vec<String>) {
    if let Some(reject) = &facts.reject {
        evidence.push(format!("the reader's thread sent it on: {reject}"));
    }
    if let Some(lease) = &facts.lease {
        let by = facts.lease_renewed_by.as_deref().map(|by| format!(", last renewed by {by}"));
        evidence.push(format!("the lease was {lease}{}", by.unwrap_or_default()));
    }
    evidence.extend(told_stays(facts));
    evidence.extend(facts.engine.map(EngineUse::told).unwrap_or_default());
    if let Some((trace, span)) = facts.in_front {
        evidence.push(format!("the read in front was that of span {span} of trace {trace}"));
    }
    if let Some((trace, span)) = facts.carrier {
        let reads = facts.batch;
        evidence.push(format!(
            "it shared the round of its carrier, span {span} of trace {trace}, as one of {reads} reads"
        ));
    }
    if facts.joined_renewal {
        evidence.push(
            "it joined a round on its way that no read had begun: a renewal of the lease".into(),
        );
    }
    if let (Some(index), Some(applied)) = (facts.read_index, facts.applied_index) {
        evidence.push(format!("it had to see index {index}; {applied} was applied when it came"));
    }
}

/// The stays in mailboxes that matter; of those that were alike, the longest.
fn told_stays(facts: &Facts) -> Vec<String> {
    let mut longest: Vec<(&Stay, String, usize)> = Vec::new();
    for stay in facts.stays().chain(facts.acks.iter().flat_map(Ack::stays)) {
        let Some(line) = told_stay(stay) else { continue };
        let alike = |it: &Stay| (it.store, it.region, it.largest().0);
        match longest.iter_mut().find(|(known, ..)| alike(known) == alike(stay)) {
            Some((known, told, count)) => {
                *count += 1;
                if stay.wait_ns > known.wait_ns {
                    (*known, *told) = (stay, line);
                }
            }
            None => longest.push((stay, line, 1)),
        }
    }
    let told = longest.into_iter().map(|(_, line, count)| match count {
        1 => line,
        _ => format!("{line} (the longest of {count} such stays)"),
    });
    told.collect()
}

/// A stay in a mailbox as evidence, if it was long enough to matter.
fn told_stay(stay: &Stay) -> Option<String> {
    let (held, ns) = stay.largest();
    let store = stay.store?;
    if stay.wait_ns < STAY_MIN_NS {
        return None;
    }
    let waited = write_duration(stay.wait_ns);
    let part = write_duration(ns);
    let during = match (held, stay.region) {
        (Held::Disk, _) => format!("for {part} of it the raft thread waited for its disk"),
        (Held::Poller, Some(region)) => {
            format!("for {part} of it the raft thread served region {region}")
        }
        (Held::Poller, None) => format!("for {part} of it the raft thread served others"),
        (Held::Nobody, _) if stay.with_sender => return None,
        (Held::Nobody, _) => format!("for {part} of it no raft thread ran"),
        (Held::Unknown, _) => return None,
    };
    Some(format!("{waited} in a mailbox of store {store}; {during}"))
}

/// A shorter stay in a mailbox is no evidence of anything.
const STAY_MIN_NS: u64 = 500_000;
