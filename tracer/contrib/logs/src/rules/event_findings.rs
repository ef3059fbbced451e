//! Explains requests and logs by node events alone, for stores that do not log what a request waited
//! for. The first event in the order of `stores/events.toml` is the cause; later ones are symptoms.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, EVENT, Logged};
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{Diagnosis, Evidence, KUBERNETES, LogFinding, PD};
use raftlens_model::NodeEvent;
use raftlens_model::internal::duration::write_duration;

use super::cluster::Logs;
use super::events::{Event, Window};
use super::evidence_kind::{EvidenceKind, of_event};
use super::node_log::NodeLog;
use super::routine::is_routine;
use super::tables::{self, Effect, Meaning, TableRole};
use super::trial::{Trial, test_line};
use super::{hashicorp, incidents};
use crate::readers::EventKind;
use crate::rules::attribution::{LoggedExt as _, runs_etcd};
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::report::LogFindingExt as _;

/// Events within this many nanoseconds of a request belong to the same incident.
const INCIDENT_MARGIN_NS: u64 = 10_000_000_000;
/// A symptom is within this many nanoseconds of its cause.
const SYMPTOM_NS: u64 = 60_000_000_000;
/// A failed request ranks like one that took this many nanoseconds: etcd's request timeout.
pub(super) const FAILURE_NS: u64 = 7_000_000_000;
/// Maximum number of further events that are cited, and of peers that are named.
const CITED_MAX: usize = 4;
/// The start of an election, which is a finding where many have no winner.
const CAMPAIGN: EventKind = EventKind::Named("campaign");
/// The stores whose requests are explained here.
const STORES: [&str; 3] = ["kine", "CockroachDB", "YugabyteDB or Kudu"];
/// Events of Kubernetes components, which may share a file with etcd.
const OF_KUBERNETES: [NodeEvent; 4] = [
    NodeEvent::WebhookFailed,
    NodeEvent::ExtensionFailed,
    NodeEvent::HeldBack,
    NodeEvent::LeaseLost,
];

/// Returns whether these rules explain a request or event.
pub(super) fn applies(request: &Attribution, logged: &Logged, logs: &Logs) -> bool {
    STORES.contains(&&*logged.store) || is_stand_in(request, logged, logs)
}

/// Returns whether a request stands in for an event of the table. The events of etcd are judged like its
/// requests instead, also where PD embeds it.
fn is_stand_in(request: &Attribution, logged: &Logged, logs: &Logs) -> bool {
    let is_of_etcd = || {
        let node = logs.node(&logged.node).filter(|_| runs_etcd(&logged.store));
        node.is_some_and(|node| incidents::cite_event(request, logged, node).is_some())
    };
    request.facts.mode.as_deref() == Some(EVENT) && !is_of_etcd()
}

/// Returns whether a node of [`STORES`] logged an event near the request.
pub(super) fn has_event_near(request: &Attribution, logs: &Logs) -> bool {
    let window = Window::new(request.start_ns, request.duration_ns)
        .wider(INCIDENT_MARGIN_NS, INCIDENT_MARGIN_NS);
    reasons().any(|(kind, _)| {
        let mut nodes = logs.with(kind).filter(|node| STORES.contains(&&*node.store));
        nodes.any(|node| node.during(kind, node, window).next().is_some())
    })
}

fn reasons() -> impl Iterator<Item = (EventKind, &'static Meaning)> {
    tables::events().iter().copied().filter(|(_, meaning)| meaning.is_reason())
}

/// Returns the store whose advice applies to an event, or `None` if etcd's own rules explain it.
fn store_of<'a>(node: &'a NodeLog, kind: EventKind, meaning: &Meaning) -> Option<&'a str> {
    match kind {
        _ if !node.runs_etcd() || meaning.effect == Some(Effect::Failed) => Some(&node.store),
        CAMPAIGN => Some(&node.store),
        EventKind::Named(_) => Some(PD),
        EventKind::Standard(kind) => OF_KUBERNETES.contains(&kind).then_some(KUBERNETES),
    }
}

/// Returns whether an election is that of a member which was cut off from a working cluster.
fn is_cut_off(logs: &Logs, node: &NodeLog, kind: EventKind, event: &Event) -> bool {
    // The first election is logged just before the loss of the leader.
    let cut_off = || logs.cut_off(node, event.end_ns.saturating_add(INCIDENT_MARGIN_NS));
    kind == CAMPAIGN && cut_off().is_some_and(|found| found.period.to_ns >= event.start_ns)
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
        let store = store_of(node, kind, meaning)?;
        let is_notable = |event: &&Event| {
            logs.is_selected(event.window(), event.took_ns)
                && !is_cancelled(event)
                && !is_routine(logs, node, meaning, event)
                && !is_cut_off(logs, node, kind, event)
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

/// Returns the kind of event that explains most of a log, with the nodes that have it.
pub(super) fn leading_event(logs: &Logs) -> Option<(EventKind, Vec<OnNode<'_>>)> {
    reasons().find_map(|(kind, meaning)| {
        let nodes = notable(logs, kind, meaning);
        let has_harm = nodes.iter().any(|(node, _, events)| shows_harm(node, meaning, events));
        has_harm.then_some((kind, nodes))
    })
}

/// Returns whether events that count only with harm have it nearby, on their node.
fn shows_harm(node: &NodeLog, meaning: &'static Meaning, events: &[&Event]) -> bool {
    let Some(harm) = meaning.harm.as_deref().map(EventKind::new) else { return true };
    let near = |event: &&Event| event.window().wider(INCIDENT_MARGIN_NS, INCIDENT_MARGIN_NS);
    events.iter().any(|event| node.during(harm, node, near(event)).next().is_some())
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
        peers.sort();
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

    /// Returns whether the longest event of `other` is near any of its own.
    fn is_near(&self, other: &Occurred<'_>) -> bool {
        let near = other.longest.window().wider(SYMPTOM_NS, SYMPTOM_NS);
        self.events.iter().any(|event| event.start_ns <= near.to_ns && event.end_ns >= near.from_ns)
    }

    /// Returns the time that its events cost, in nanoseconds.
    fn cost_ns(&self) -> u64 {
        match self.meaning.effect {
            Some(Effect::Failed) => self.count.saturating_mul(FAILURE_NS),
            Some(Effect::Slow) => {
                self.events.iter().filter_map(|event| event.took_ns).fold(0, u64::saturating_add)
            }
            _ => self.longest.took_ns.unwrap_or(0),
        }
    }

    /// Describes it as a note.
    fn note(&self, remark: &str) -> String {
        let (summary, lines) = (self.fill(&self.meaning.summary), count(self.count, "line"));
        format!("{summary} ({lines}, {}); {remark}", self.cite().location())
    }

    /// Returns the diagnosis, which cites those of `others` that are symptoms of the same cause.
    fn diagnosis(
        &self,
        evidence_kind: EvidenceKind,
        others: &[Occurred<'_>],
        logs: &Logs,
    ) -> Diagnosis {
        let is_related = |other: &&Occurred<'_>| {
            let are_reasons = [self, other].iter().all(|one| one.meaning.explains_others());
            other.meaning.cause() == self.meaning.cause()
                || (are_reasons && self.meaning.effect.is_none() && self.is_near(other))
        };
        let diagnosis = self
            .meaning
            .diagnosis(evidence_kind, self.fill(&self.meaning.summary))
            .cite([self.cite()]);
        let members =
            if self.meaning.blames_peer { &self.peers[..] } else { &[&*self.node.name.name][..] };
        let diagnosis = members.iter().fold(diagnosis, |diagnosis, member| diagnosis.on(member));
        let symptoms = others.iter().filter(is_related).take(CITED_MAX).map(Occurred::cite);

        // etcd's lost peers are no reasons of their own, but they say whose votes were missing.
        let is_etcd_campaign = self.meaning.kind() == CAMPAIGN && self.node.runs_etcd();
        let lost = tables::meaning(NodeEvent::LostPeer.into())
            .filter(|_| is_etcd_campaign)
            .and_then(|meaning| {
                Occurred::new(meaning, self.node, self.node.all(NodeEvent::LostPeer).iter())
            });
        diagnosis.cite(symptoms).cite(lost.map(|lost| lost.cite())).cite(self.context(logs))
    }

    /// Cites the context events about the same region or transaction, and the symptoms of its cause.
    fn context(&self, logs: &Logs) -> Vec<Evidence> {
        let subject = self.longest;
        let is_same = |event: &&Event| {
            event.region.is_some() && event.region == subject.region
                || event.term.is_some() && event.term == subject.term
        };
        let window = subject.window().wider(SYMPTOM_NS, SYMPTOM_NS);
        let is_symptom =
            |meaning: &Meaning| matches!(meaning.role, TableRole::Symptom | TableRole::Note);
        let rows = tables::events().iter().filter(|(_, meaning)| {
            meaning.role == TableRole::Context
                || is_symptom(meaning) && meaning.cause() == self.meaning.cause()
        });
        let find = |(kind, meaning): &(EventKind, &'static Meaning)| {
            logs.with(*kind).find_map(|node| {
                Occurred::new(
                    meaning,
                    node,
                    node.during(*kind, self.node, window)
                        .filter(|event| is_symptom(meaning) || is_same(event)),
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

/// The notable events of one kind on all nodes.
struct OnAllNodes<'a> {
    /// The store whose advice applies.
    store: &'a str,
    /// Those of the node with the longest or the most.
    worst: Occurred<'a>,
    count: u64,
    cost_ns: u64,
}

impl<'a> OnAllNodes<'a> {
    fn new(logs: &'a Logs, kind: EventKind, meaning: &'static Meaning) -> Option<Self> {
        let nodes = notable(logs, kind, meaning).into_iter().filter_map(|(node, store, events)| {
            Some((store, Occurred::new(meaning, node, events.into_iter())?))
        });
        let nodes: Vec<_> = nodes.collect();

        let count = nodes.iter().map(|(_, found)| found.count).fold(0, u64::saturating_add);
        let costs_ns = nodes.iter().map(|(_, found)| found.cost_ns());
        let cost_ns = match meaning.effect {
            Some(_) => costs_ns.fold(0, u64::saturating_add),
            None => costs_ns.max()?,
        };
        let (store, worst) =
            nodes.into_iter().max_by_key(|(_, found)| (found.longest.took_ns, found.count))?;
        Some(OnAllNodes { store, worst, count, cost_ns })
    }
}

/// Returns the findings in events, and notes on the events that state no harm. Of the events that
/// explain others, only the first is a finding, and cites the rest.
pub(super) fn findings(logs: &Logs) -> (Vec<LogFinding>, Vec<String>) {
    let all = reasons().filter_map(|(kind, meaning)| OnAllNodes::new(logs, kind, meaning));
    let (totals, occurred): (Vec<_>, Vec<_>) =
        all.map(|all| ((all.store, all.count, all.cost_ns), all.worst)).unzip();

    let (mut findings, mut notes) = (Vec::new(), Vec::new());
    let mut needs_reason = true;
    for (index, (found, (store, count, cost_ns))) in occurred.iter().zip(totals).enumerate() {
        let Meaning { role, effect, .. } = *found.meaning;
        let is_first_reason = found.meaning.explains_others() && std::mem::take(&mut needs_reason);
        let is_request = matches!(effect, Some(Effect::Slow | Effect::Failed));
        if !matches!(role, TableRole::Standalone | TableRole::Root)
            && !is_first_reason
            && !is_request
        {
            continue;
        }
        if !shows_harm(found.node, found.meaning, &found.events) {
            notes.push(found.note("no request timed out then"));
            continue;
        }

        let diagnosis = found.diagnosis(of_event(found.cite()), &occurred[index + 1..], logs);
        let diagnosis = diagnosis.with_advice(store, found.node.version());
        let finding = LogFinding::new(diagnosis, count, cost_ns);
        findings.push(finding.during(found.events.iter().map(|event| event.window())));
    }

    // A risk is cited by the finding that shows its harm, and otherwise noted once.
    let is_open = |meaning: &Meaning| {
        findings.iter().all(|finding| Some(finding.diagnosis.cause) != meaning.cause())
    };
    let risks = tables::events()
        .iter()
        .filter(|(_, meaning)| meaning.role == TableRole::Note && is_open(meaning));
    let risks = risks.filter_map(|(kind, meaning)| OnAllNodes::new(logs, *kind, meaning));
    let largest = risks.max_by_key(|risk| risk.cost_ns).map(|risk| risk.worst);
    notes.extend(largest.map(|risk| risk.note(risk.meaning.note.as_deref().unwrap_or_default())));
    (findings, notes)
}

/// Diagnoses a request, or an event that stands in for one.
pub(super) fn diagnose(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let unknown = NodeLog::default();
    let own = logs.node(&logged.node).unwrap_or(&unknown);
    if request.facts.mode.as_deref() == Some(EVENT) {
        // An event is judged by the whole log, so one pass serves all events of a node.
        let find = || match occurred(own, logs, Window::ALL, |_, _| true).split_first() {
            Some((first, others)) => first.diagnosis(of_event(first.cite()), others, logs),
            None => unexplained(logged),
        };
        return own.event_diagnosis.get(find).clone();
    }

    let mut diagnosis = by_tested_events(request, own, logs, |_| true).unwrap_or_else(|| {
        // A reader wants to know of a slow fsync nearby, although it failed a test.
        let near = Window::new(request.start_ns, request.duration_ns)
            .wider(INCIDENT_MARGIN_NS, INCIDENT_MARGIN_NS);
        let blocking = occurred(own, logs, near, |_, found| found.meaning.blocks);
        unexplained(logged).cite(blocking.iter().map(Occurred::cite))
    });
    let took = format!("took {}", write_duration(request.duration_ns));
    diagnosis.evidence.insert(0, logged.cite_with_error(request, took));
    diagnosis
}

/// Explains a request by the first of the `wanted` kinds of event that fails no test.
pub(super) fn by_tested_events(
    request: &Attribution,
    own: &NodeLog,
    logs: &Logs,
    is_wanted: impl Fn(EventKind) -> bool,
) -> Option<Diagnosis> {
    let window = Window::new(request.start_ns, request.duration_ns);
    let near = window.wider(INCIDENT_MARGIN_NS, INCIDENT_MARGIN_NS);

    let test = |kind, found: &Occurred<'_>| {
        // A line without a duration is written when a timeout ends, which may be beside the request.
        let window = if found.longest.took_ns.is_some() { window } else { near };
        let trial = Trial { logs, node: own, window, leader: None };
        let claim = trial.test(found.node, kind)?.ok()?;
        if claim.event.took_ns.is_some() {
            return EvidenceKind::tested(claim.outcomes);
        }
        test_line(found.node.on_clock_of(found.events.first()?.start_ns, own), request.end_ns())
    };
    let is_candidate = |kind, found: &Occurred<'_>| is_wanted(kind) && test(kind, found).is_some();
    let occurred = occurred(own, logs, near, is_candidate);
    let (first, others) = occurred.split_first()?;

    let evidence_kind = test(first.meaning.kind(), first)?;
    Some(first.diagnosis(evidence_kind, others, logs).at_most_likely())
}

/// Returns the first kinds of event in a window that `is_candidate` accepts, preferring those of `own`.
fn occurred<'a>(
    own: &'a NodeLog,
    logs: &'a Logs,
    window: Window,
    is_candidate: impl Fn(EventKind, &Occurred<'_>) -> bool,
) -> Vec<Occurred<'a>> {
    let of_kind = |(kind, meaning): (EventKind, &'static Meaning)| {
        let nodes = [own].into_iter().chain(logs.others_with(kind, &own.name));
        let mut found =
            nodes.filter_map(|node| Occurred::new(meaning, node, node.during(kind, own, window)));
        found.find(|found| {
            found.meaning.at_least.is_none_or(|(least, _)| found.count >= least)
                && is_candidate(kind, found)
        })
    };
    reasons().filter_map(of_kind).take(1 + CITED_MAX).collect()
}

/// The diagnosis of a request near which nothing was logged.
fn unexplained(logged: &Logged) -> Diagnosis {
    let node = if logged.node.name.is_empty() { "a node" } else { &logged.node.name };
    let (wait, what) = match (&*logged.store, logged.is_write) {
        ("kine", true) => (Cause::Engine, "a write to its SQL database"),
        ("kine", false) => (Cause::Engine, "a query of its SQL database"),
        (_, true) => (Cause::QuorumSlow, "a write to commit"),
        (_, false) => (Cause::Engine, "a read"),
    };
    Diagnosis::not_shown(wait, &format!("{node} waited for {what}"))
}
