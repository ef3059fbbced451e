//! Why a request was slow, or a node in trouble, where a store logs what happened to its nodes and not what a request
//! waited for: what happened at that moment, in the order in which such things explain each other.
//!
//! What only shows that something was wrong comes with the possible reasons.

use super::logs::{Event, Logs, NodeLog, Window};
use super::troubles::EVENT;
use super::{Logged, NodeName};
use crate::explain::{Attribution, Cause, Verdict};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

/// What happens so near to a request belongs to the same trouble.
const NEAR_NS: u64 = 10_000_000_000;
/// What held a request up took this part of its time, or more.
const HELD_UP: u64 = 8;
/// Of what happened beside the reason, so many lines are told.
const ALSO_TOLD: usize = 4;

/// What a happening says of the node that it happened to, and of the time before it.
struct Reason {
    what: Happening,
    cause: Cause,
    /// What stands behind the name of the node; `{}` is the other one.
    sentence: &'static str,
    /// Other things that it may come from.
    possible: &'static str,
}

const fn reason(what: Happening, cause: Cause, sentence: &'static str) -> Reason {
    Reason { what, cause, sentence, possible: "" }
}

/// What may keep a leader and the others apart.
const APART: &str = "the network between them; or a server that had no processor time, was paused, or waited for its disk: \
     its own log, and the metrics of its machine, say which";

/// What may have happened, first what explains the rest.
const REASONS: [Reason; 27] = [
    reason(Happening::SlowSync, Cause::DiskSync, "waited for its disk"),
    reason(
        Happening::WriteStall,
        Cause::WriteStall,
        "held writes up until its engine had caught up",
    ),
    Reason {
        what: Happening::WritesRefused,
        cause: Cause::DiskSync,
        sentence: "took no new writes for seconds, most likely since the leader waited for its disk",
        possible: "too many writes, or a leader without processor time, would look the same",
    },
    reason(Happening::OutOfSpace, Cause::OutOfSpace, "had no room left"),
    reason(
        Happening::BadCertificate,
        Cause::Certificate,
        "and the server that it asks, most often etcd, do not accept each other's certificates",
    ),
    reason(
        Happening::StoreUnreachable,
        Cause::StoreUnreachable,
        "got no connection to {}, where its data is",
    ),
    reason(
        Happening::WebhookFailed,
        Cause::Admission,
        "got no answer in time from a webhook that it has to ask: {}",
    ),
    reason(
        Happening::ExtensionFailed,
        Cause::ExtensionApi,
        "got no answer from the server behind {}, to which it passes requests on",
    ),
    reason(
        Happening::CompactionFailed,
        Cause::ManyRevisions,
        "could not remove old revisions in time, and so has to look through more and more of them",
    ),
    Reason {
        what: Happening::QueryTimedOut,
        cause: Cause::QuorumSlow,
        sentence: "got no answer from its database in time",
        possible: "a slow disk under the database, a machine that swaps, too many requests, or replicas that do not agree",
    },
    reason(
        Happening::PeerBusy,
        Cause::StoreBusy,
        "was turned away by {}, which had too much to do",
    ),
    Reason {
        what: Happening::LeaseLost,
        cause: Cause::QuorumSlow,
        sentence: "could not renew its lease in time, since the API server did not answer",
        possible: "a slow disk under etcd, most often; an API server without processor time; or the way to it",
    },
    reason(
        Happening::HeldBack,
        Cause::ResourceLimit,
        "held back its own requests, since it may send only so many in a second",
    ),
    Reason {
        what: Happening::SlowRaftThread,
        cause: Cause::PollerBusy,
        sentence: "had a raft thread that took long for one round, in which it also writes to the disk",
        possible: "a slow disk, too little processor time, or much to do at once",
    },
    Reason {
        what: Happening::SlowApply,
        cause: Cause::ApplyLagLeader,
        sentence: "was slow to take over what had been written",
        possible: "a slow disk, or an engine that was busy with its own work",
    },
    Reason {
        what: Happening::FellBehind,
        cause: Cause::ApplyLagReplica,
        sentence: "was behind, and had to catch up first",
        possible: "much to catch up with after a restart, a slow disk, or too little processor time",
    },
    reason(Happening::Busy, Cause::StoreBusy, "refused requests, since it had too many"),
    reason(Happening::SlowTimestamp, Cause::TimestampOracle, "waited for timestamps"),
    Reason {
        what: Happening::LostQuorum,
        cause: Cause::NoLeader,
        sentence: "led, got no answer from a majority, and gave up the lead",
        possible: APART,
    },
    Reason {
        what: Happening::UnavailableRegion,
        cause: Cause::NoLeader,
        sentence: "got no answer from a majority of the replicas of some ranges",
        possible: "nodes that are down or cannot be reached, or that wait for their disks",
    },
    reason(Happening::NoLeader, Cause::NoLeader, "knew no leader"),
    Reason {
        what: Happening::LostLeader,
        cause: Cause::LeaderChange,
        sentence: "heard nothing from its leader, {}, and wanted to be elected",
        possible: APART,
    },
    Reason {
        what: Happening::Election,
        cause: Cause::LeaderChange,
        sentence: "knew no leader, and wanted to be elected",
        possible: APART,
    },
    Reason {
        what: Happening::LostPeer,
        cause: Cause::QuorumNetwork,
        sentence: "got no answer from {}",
        possible: APART,
    },
    reason(Happening::FullBuffer, Cause::QuorumNetwork, "could not send to {}, which took nothing"),
    reason(Happening::LeaderTransfer, Cause::LeaderChange, "gave up the lead of regions"),
    reason(Happening::NotLeader, Cause::LeaderChange, "was asked for what another node leads"),
];

/// The stores that are judged so, whatever was slow.
const STORES: [&str; 3] = ["kine", "CockroachDB", "YugabyteDB or Kudu"];

/// Whether any node of these stores was in trouble at that time.
pub(super) fn is_near(read: &Attribution, logs: &Logs) -> bool {
    let to_ns = read.start_ns.saturating_add(read.duration_ns);
    let window = Window { from_ns: read.start_ns, to_ns }.wider(NEAR_NS, NEAR_NS);
    let mut nodes = logs.all().filter(|node| STORES.contains(&&*node.store));
    nodes.any(|node| REASONS.iter().any(|it| node.during(it.what, node, window).next().is_some()))
}

/// Whether a request, or what happened to a node, is judged so.
pub(super) fn is_it(read: &Attribution, logged: &Logged) -> bool {
    let is_event = read.facts.mode.as_deref() == Some(EVENT);
    STORES.contains(&&*logged.store) || is_event && *logged.store != *"etcd"
}

/// What explains most of what happened to the nodes of these stores, with all of that kind.
pub(super) fn first_of(
    logs: &Logs,
    is_one: impl Fn(&NodeLog, Happening) -> bool,
) -> Option<(Happening, Vec<(&NodeLog, &Event)>)> {
    REASONS.iter().find_map(|reason| {
        let nodes = logs.all().filter(|node| is_one(node, reason.what));
        let events: Vec<_> =
            nodes.flat_map(|node| node.of(reason.what).iter().map(move |it| (node, it))).collect();
        (!events.is_empty()).then_some((reason.what, events))
    })
}

/// Why the request took its time, or what the trouble was.
pub(super) fn judge(read: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    let is_event = read.facts.mode.as_deref() == Some(EVENT);
    match logs.node(&logged.node).filter(|_| is_event) {
        // An event is judged by the whole log, so one pass serves all events of a node.
        Some(node) => {
            let verdict = node.event_verdict.get(|| find_verdict(read, logged, logs));
            Verdict { state_ns: read.duration_ns, ..verdict.clone() }
        }
        None => find_verdict(read, logged, logs),
    }
}

fn find_verdict(read: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    let took = write_duration(read.duration_ns);
    let is_event = read.facts.mode.as_deref() == Some(EVENT);
    let unknown = NodeLog::default();
    let own = logs.node(&logged.node).unwrap_or(&unknown);
    let to_ns = read.start_ns.saturating_add(read.duration_ns);
    let window = match is_event {
        true => Window { from_ns: 0, to_ns: u64::MAX },
        false => Window { from_ns: read.start_ns, to_ns }.wider(NEAR_NS, NEAR_NS),
    };
    // What took much less cannot have held it up.
    let least_ns = if is_event { 0 } else { read.duration_ns / HELD_UP };
    // The node itself first.
    let nodes = || [own].into_iter().chain(logs.others(&logged.node));
    let told = |reason: &Reason| {
        let is_long = |node: &&NodeLog| {
            let mut events = node.during(reason.what, own, window);
            events.any(|(event, _)| event.took_ns.is_none_or(|ns| ns >= least_ns))
        };
        nodes().find(is_long).and_then(|node| line(node, own, reason, window))
    };
    let mut found = REASONS.iter().filter_map(|reason| Some((reason, told(reason)?)));
    let mut evidence = Vec::new();
    if !is_event {
        evidence.push(format!("{}: it took {took}", logged.node.line(logged.line)));
    }
    let first = found.next();
    let (cause, sentence) = match &first {
        Some((reason, told)) => {
            evidence.push(told.line.clone());
            (reason.cause, told.sentence.clone())
        }
        None => unexplained(logged),
    };
    evidence.extend(found.take(ALSO_TOLD).map(|(_, told)| told.line));
    let possible = first.map_or(possible(logged), |(reason, _)| reason.possible);
    evidence.extend(Some(possible).filter(|it| !it.is_empty()).map(|it| format!("possible: {it}")));
    Verdict { cause, state: None, state_ns: read.duration_ns, sentence, evidence }
}

/// What happened, in a sentence and as a line of evidence.
struct Told {
    sentence: String,
    line: String,
}

fn line(node: &NodeLog, clock: &NodeLog, reason: &Reason, window: Window) -> Option<Told> {
    let events = || node.during(reason.what, clock, window).map(|(event, _)| event);
    let event = events().max_by_key(|it| it.took_ns)?;
    let mut peers: Vec<&str> = events().filter_map(|it| it.peer.as_deref()).collect();
    peers.order();
    peers.dedup();
    let named = if peers.is_empty() { String::new() } else { format!(" ({})", peers.join(", ")) };
    let peers = if peers.is_empty() { "another one".to_owned() } else { peers.join(", ") };
    let name = name(&node.name);
    let count = events().count();
    let often = if count > 1 { format!(", {count} times") } else { String::new() };
    let longest = event.took_ns.map(|ns| format!(", up to {}", write_duration(ns)));
    Some(Told {
        sentence: format!("{name} {}", reason.sentence.replace("{}", &peers)),
        line: format!(
            "{}: {}{often}{}{named}",
            node.line(event),
            reason.what.as_str(),
            longest.unwrap_or_default()
        ),
    })
}

fn name(node: &NodeName) -> &str {
    if node.name.is_empty() { "a node" } else { &node.name }
}

/// Nothing happened at that moment of which there is a line.
fn unexplained(logged: &Logged) -> (Cause, String) {
    let node = name(&logged.node);
    match (&*logged.store, logged.is_write) {
        ("kine", _) => (
            Cause::Engine,
            "the database under kine took long to find the newest revisions among all that it keeps".to_owned(),
        ),
        (_, true) => {
            (Cause::QuorumSlow, format!("{node} waited long until a write of its own was agreed on"))
        }
        (_, false) => (Cause::Engine, format!("{node} took long to read")),
    }
}

fn possible(logged: &Logged) -> &'static str {
    match (&*logged.store, logged.is_write) {
        ("kine", _) => {
            "a slow disk under the database; old revisions that were never removed; or a database that makes a bad plan \
             for such statements, as some versions of MySQL do"
        }
        (_, true) => {
            "a slow disk of that node or of the others, too little processor time, or the network"
        }
        (_, false) => {
            "many rows for few that were needed, a slow disk, or too little processor time"
        }
    }
}
