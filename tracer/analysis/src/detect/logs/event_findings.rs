//! Explains requests and logs by node events alone, for stores that do not log what a request waited
//! for. The first event in the order of `stores/events.toml` is the cause; later ones are symptoms.

use raftlens_formats::logs::EventKind;
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

use super::cluster::Logs;
use super::events::{Event, Window};
use super::hashicorp;
use super::incidents::shutdown_before;
use super::node_log::NodeLog;
use super::tables::{self, Meaning, Role};
use crate::account::logs::{ETCD, EVENT, KUBERNETES, Logged};
use crate::account::raft::attribution::Attribution;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::{Diagnosis, LogFinding};

/// Events within this many nanoseconds of a request belong to the same incident.
const NEAR_NS: u64 = 10_000_000_000;
/// An event explains a request only if it lasted 1/N of the request's duration or more.
const DURATION_RATIO_MAX: u64 = 8;
/// Maximum number of further events that are cited, and of peers that are named.
const CITED_MAX: usize = 4;
/// The stores whose requests are explained here.
const STORES: [&str; 3] = ["kine", "CockroachDB", "YugabyteDB or Kudu"];
/// Events of Kubernetes components, which may share a file with etcd.
const OF_KUBERNETES: [Happening; 4] = [
    Happening::WebhookFailed,
    Happening::ExtensionFailed,
    Happening::HeldBack,
    Happening::LeaseLost,
];

/// Returns whether these rules explain a request or event.
pub(super) fn applies(request: &Attribution, logged: &Logged) -> bool {
    let is_event = request.facts.mode.as_deref() == Some(EVENT);
    STORES.contains(&&*logged.store) || is_event && *logged.store != *ETCD
}

/// Returns whether a node of [`STORES`] logged an event near the request.
pub(super) fn has_event_near(request: &Attribution, logs: &Logs) -> bool {
    let window = Window::new(request.start_ns, request.duration_ns).wider(NEAR_NS, NEAR_NS);
    reasons().any(|(kind, _)| {
        let mut nodes = logs.with(kind).filter(|node| STORES.contains(&&*node.store));
        nodes.any(|node| node.during(kind, node, window).next().is_some())
    })
}

fn reasons() -> impl Iterator<Item = (EventKind, &'static Meaning)> {
    tables::events().iter().copied().filter(|(_, meaning)| meaning.is_reason())
}

/// Returns the store whose advice applies to an event, or `None` if etcd's own rules explain it.
fn store_of(node: &NodeLog, kind: EventKind) -> Option<&str> {
    match kind {
        EventKind::Named(_) if node.is_etcd() => Some("PD"),
        EventKind::Standard(kind) if node.is_etcd() => {
            OF_KUBERNETES.contains(&kind).then_some(KUBERNETES)
        }
        _ => Some(&node.store),
    }
}

/// The events of one kind on a node, with the store whose advice applies.
type OnNode<'a> = (&'a NodeLog, &'a str, Vec<&'a Event>);

/// Returns the events of one kind that can be a finding, for each node that has any.
fn notable<'a>(logs: &'a Logs, kind: EventKind, meaning: &'static Meaning) -> Vec<OnNode<'a>> {
    let (least, seconds) = meaning.at_least.unwrap_or((1, 0));
    let within_ns = seconds.saturating_mul(1_000_000_000);
    let is_cancelled = |event: &Event| {
        let (kind, after) =
            (meaning.unless.as_deref().map(EventKind::new), Window::new(event.start_ns, within_ns));
        kind.is_some_and(|kind| {
            logs.with(kind).any(|node| node.events(kind).overlapping(after).next().is_some())
        })
    };
    let on_node = |node: &'a NodeLog| {
        let store = store_of(node, kind)?;
        let is_notable = |event: &&Event| {
            logs.is_selected(event.window(), event.took_ns)
                && !is_cancelled(event)
                && !is_routine(logs, node, meaning, event)
                && !hashicorp::has_judged(logs, node, kind, event)
        };
        let events: Vec<&Event> = node.all(kind).iter().filter(is_notable).collect();
        let begins_run = |at: usize| {
            let run = events[at..].iter().take(least as usize);
            let run = run.take_while(|event| {
                event.start_ns.saturating_sub(events[at].start_ns) <= within_ns
            });
            run.map(|event| event.count).fold(0, u64::saturating_add) >= least
        };
        (0..events.len()).any(begins_run).then_some((node, store, events))
    };
    logs.with(kind).filter_map(on_node).collect()
}

/// Returns whether an election or a lost peer is part of a start of TiKV or of an orderly shutdown.
fn is_routine(logs: &Logs, node: &NodeLog, meaning: &Meaning, event: &Event) -> bool {
    /// A store has its leaders within three of its longest election timeouts, in nanoseconds.
    const START_NS: u64 = 60_000_000_000;
    /// The term in which TiKV creates a region (`RAFT_INIT_LOG_TERM`).
    const INITIAL_TERM: u64 = 5;

    let is_about_peers = matches!(
        meaning.cause(),
        Some(Cause::LeaderChange | Cause::NoLeader | Cause::StoreUnreachable)
    );
    if !is_about_peers || !["TiKV", "PD"].contains(&&*node.store) {
        return false;
    }

    let start = node.events(Happening::Started).last_ending_by(event.start_ns);
    start.is_some_and(|start| event.end_ns.saturating_sub(start.end_ns) <= START_NS)
        || event.region.is_some() && event.term_number() == INITIAL_TERM && event.count == 1
        || shutdown_before(logs, node, event.end_ns).is_some()
}

/// Returns the kind of event that explains most of a log, with the nodes that have it.
pub(super) fn leading_event(logs: &Logs) -> Option<(EventKind, Vec<OnNode<'_>>)> {
    reasons()
        .map(|(kind, meaning)| (kind, notable(logs, kind, meaning)))
        .find(|(_, nodes)| !nodes.is_empty())
}

/// The events of one kind on one node within a window.
struct Occurred<'a> {
    meaning: &'static Meaning,
    node: &'a NodeLog,
    events: Vec<&'a Event>,
    longest: &'a Event,
    count: u64,
    /// The time from the first to the last, in nanoseconds.
    period_ns: u64,
    peers: Vec<&'a str>,
}

impl<'a> Occurred<'a> {
    fn new(
        meaning: &'static Meaning,
        node: &'a NodeLog,
        events: impl Iterator<Item = &'a Event>,
    ) -> Option<Self> {
        let events: Vec<&Event> = events.collect();
        let longest = *events.iter().max_by_key(|event| (event.took_ns, event.count))?;
        let mut peers: Vec<&str> =
            events.iter().filter_map(|event| event.peer.as_deref()).collect();
        peers.order();
        peers.dedup();
        peers.truncate(CITED_MAX);
        let count = events.iter().map(|event| event.count).fold(0, u64::saturating_add);
        let period_ns = events.last()?.end_ns.saturating_sub(events.first()?.start_ns);
        Some(Occurred { meaning, node, events, longest, count, period_ns, peers })
    }

    /// Replaces the placeholders of a text from the table.
    fn fill(&self, text: &str) -> String {
        let event = self.longest;
        let value = |name: &str| match name {
            "node" if self.node.name.name.is_empty() => "a node".to_owned(),
            "node" => self.node.name.name.to_string(),
            "peer" if self.peers.is_empty() => "a peer".to_owned(),
            "peer" => self.peers.join(", "),
            "times" if self.count == 1 => "once".to_owned(),
            "times" => format!("{} times", self.count),
            "count" => self.count.to_string(),
            "period" => write_duration(self.period_ns),
            "index" => {
                event.term.as_ref().map_or("an index".to_owned(), |index| format!("index {index}"))
            }
            "region" => region_name(event.region),
            "txn" => event
                .term
                .as_ref()
                .map_or("another transaction".to_owned(), |ts| format!("transaction {ts}")),
            _ => event.took_ns.map_or("an unknown time".to_owned(), write_duration),
        };
        let part = |part: &str| {
            part.split_once('}').map_or(part.to_owned(), |(name, rest)| value(name) + rest)
        };
        text.split('{').map(part).collect()
    }

    fn cite(&self) -> Evidence {
        let mut text = self.fill(self.meaning.label());
        if self.count > 1 {
            text += &format!(", {} times", self.count);
        }
        if let Some(ns) = self.longest.took_ns {
            text +=
                &format!(", {}{}", if self.count > 1 { "up to " } else { "" }, write_duration(ns));
        }
        if !self.peers.is_empty() {
            text += &format!(" ({})", self.fill(self.meaning.peer.as_deref().unwrap_or("{peer}")));
        }
        self.node.cite(self.longest, text)
    }

    /// Returns the diagnosis, which cites those of `others` that are symptoms of the same cause.
    fn diagnosis(&self, others: &[Occurred<'_>], logs: &Logs) -> Diagnosis {
        let is_related = |other: &&Occurred<'_>| {
            other.meaning.cause() == self.meaning.cause()
                || [self, other].iter().all(|one| one.meaning.role == Role::Reason)
        };
        let diagnosis =
            self.meaning.diagnosis(self.fill(&self.meaning.summary)).cite([self.cite()]);
        let members =
            if self.meaning.blames_peer { &self.peers[..] } else { &[&*self.node.name.name][..] };
        let diagnosis = members.iter().fold(diagnosis, |diagnosis, member| diagnosis.on(member));
        let symptoms = others.iter().filter(is_related).take(CITED_MAX).map(Occurred::cite);
        diagnosis.cite(symptoms).cite(self.context(logs))
    }

    /// Cites the context events about the same region or transaction, and the symptoms of its cause.
    fn context(&self, logs: &Logs) -> Vec<Evidence> {
        let subject = self.longest;
        let is_same = |event: &&Event| {
            event.region.is_some() && event.region == subject.region
                || event.term.is_some() && event.term == subject.term
        };
        let window = Window { from_ns: subject.start_ns, to_ns: subject.end_ns }
            .wider(6 * NEAR_NS, 6 * NEAR_NS);
        let rows = tables::events().iter().filter(|(_, meaning)| {
            meaning.role == Role::Context
                || meaning.role == Role::Symptom && meaning.cause() == self.meaning.cause()
        });
        let find = |(kind, meaning): &(EventKind, &'static Meaning)| {
            logs.with(*kind).find_map(|node| {
                Occurred::new(
                    meaning,
                    node,
                    node.during(*kind, self.node, window)
                        .filter(|event| meaning.role == Role::Symptom || is_same(event)),
                )
            })
        };
        rows.filter_map(find).map(|found| found.cite()).collect()
    }
}

/// Formats a region that may be unknown.
pub(super) fn region_name(region: Option<i64>) -> String {
    region.map_or("a region".to_owned(), |id| format!("region {id}"))
}

/// Returns the findings that need no request. Where requests were logged, those are only the
/// standalone events.
pub(super) fn findings(logs: &Logs, has_requests: bool) -> Vec<LogFinding> {
    let of_kind = |(kind, meaning): (EventKind, &'static Meaning)| {
        let nodes = notable(logs, kind, meaning).into_iter().filter_map(|(node, store, events)| {
            Some((store, Occurred::new(meaning, node, events.into_iter())?))
        });
        let nodes: Vec<_> = nodes.collect();
        let count = nodes.iter().map(|(_, found)| found.count).fold(0, u64::saturating_add);
        let (store, worst) =
            nodes.into_iter().max_by_key(|(_, found)| (found.longest.took_ns, found.count))?;
        Some(((store, count), worst))
    };
    let (totals, occurred): (Vec<_>, Vec<_>) = reasons().filter_map(of_kind).unzip();
    let mut needs_reason = !has_requests;
    let mut findings = Vec::new();
    for (index, (found, (store, count))) in occurred.iter().zip(totals).enumerate() {
        if found.meaning.role == Role::Standalone || std::mem::take(&mut needs_reason) {
            let diagnosis = found
                .diagnosis(&occurred[index + 1..], logs)
                .with_advice(store, found.node.version());
            let finding = LogFinding::new(diagnosis, count, found.longest.took_ns.unwrap_or(0));
            findings.push(finding.during(found.events.iter().map(|event| event.window())));
        }
    }
    findings
}

/// Diagnoses a request, or an event that stands in for one.
pub(super) fn diagnose(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let unknown = NodeLog::default();
    let own = logs.node(&logged.node).unwrap_or(&unknown);
    if request.facts.mode.as_deref() == Some(EVENT) {
        // An event is judged by the whole log, so one pass serves all events of a node.
        let find = || by_events(own, logs, Window::ALL, 0).unwrap_or_else(|| unexplained(logged));
        return own.event_diagnosis.get(find).clone();
    }
    let window = Window::new(request.start_ns, request.duration_ns).wider(NEAR_NS, NEAR_NS);
    let found = by_events(own, logs, window, request.duration_ns / DURATION_RATIO_MAX);
    // The event only coincides with the request.
    let mut diagnosis =
        found.map_or_else(|| unexplained(logged), |found| found.at_most(Confidence::Likely));
    let took = format!("took {}", write_duration(request.duration_ns));
    diagnosis.evidence.insert(0, logged.cite(request, took));
    diagnosis
}

/// Explains a window by its events that lasted at least `least_ns`, preferring those of `own`.
fn by_events(own: &NodeLog, logs: &Logs, window: Window, least_ns: u64) -> Option<Diagnosis> {
    let of_kind = |(kind, meaning): (EventKind, &'static Meaning)| {
        let nodes = [own].into_iter().chain(logs.others_with(kind, &own.name));
        let mut found =
            nodes.filter_map(|node| Occurred::new(meaning, node, node.during(kind, own, window)));
        found.find(|found| {
            let is_frequent = found.meaning.at_least.is_none_or(|(least, _)| found.count >= least);
            is_frequent && found.longest.took_ns.is_none_or(|ns| ns >= least_ns)
        })
    };
    let occurred: Vec<_> = reasons().filter_map(of_kind).take(1 + CITED_MAX).collect();
    let (first, others) = occurred.split_first()?;
    Some(first.diagnosis(others, logs))
}

/// The diagnosis of a request near which nothing was logged.
fn unexplained(logged: &Logged) -> Diagnosis {
    let node = if logged.node.name.is_empty() { "a node" } else { &logged.node.name };
    match (&*logged.store, logged.is_write) {
        ("kine", _) => Diagnosis::possible(Cause::Engine, "slow query in the database under kine")
            .note("some MySQL versions choose a bad plan for kine's list query")
            .or([Cause::DiskSync, Cause::ManyRevisions]),
        (_, true) => {
            Diagnosis::possible(Cause::QuorumSlow, format!("{node} waited for a write to commit"))
                .or([Cause::DiskSync, Cause::RuntimeStall])
        }
        (_, false) => Diagnosis::possible(Cause::Engine, format!("slow read on {node}"))
            .or([Cause::LargeRange, Cause::DiskSync]),
    }
}
