//! What logs tell that tell of no request: each thing that took too long, or did not happen, stands for the
//! requests that it held up.

use super::logs::{Event, Logs, NodeLog};
use super::{KUBERNETES, Logged, NodeName, happened};
use crate::explain::{Attribution, Facts, Share, WaitState};
use raftlens_model::{ArcStr, Happening, TraceId};

/// Its troubles are told by rules of its own.
const ETCD: &str = "etcd";
/// How [`Facts::mode`] says that this is no request.
pub(super) const EVENT: &str = "event";
/// What etcd answers where too much that was agreed on has not been applied, and where its data has the size that it
/// may have.
pub(super) const TOO_MANY: &str = "too many requests";
pub(super) const NO_SPACE: &str = "database space exceeded";
pub(super) const FOREIGN: &str = "cluster ID mismatch";
pub(super) const REFUSED: &str = "certificate refused";
pub(super) const DAMAGED: &str = "damaged data";
/// What programs of Kubernetes log, also where etcd logs into the same file.
const OF_KUBERNETES: [Happening; 4] = [
    Happening::WebhookFailed,
    Happening::ExtensionFailed,
    Happening::HeldBack,
    Happening::LeaseLost,
];
/// So long etcd looks for a read index before it gives up.
const GIVEN_UP_NS: u64 = 7_000_000_000;
/// A peer is far if a message to it and back takes longer.
const FAR_NS: u64 = 50_000_000;
/// What is worth a verdict by itself.
const TROUBLES: [Happening; 15] = [
    Happening::DamagedData,
    Happening::BadCertificate,
    Happening::ForeignMember,
    Happening::SlowSync,
    Happening::SlowApply,
    Happening::LateHeartbeat,
    Happening::ReadIndexRetried,
    Happening::ReadIndexTimedOut,
    Happening::LostQuorum,
    Happening::NoLeader,
    Happening::LostLeader,
    Happening::FullBuffer,
    Happening::QueryTimedOut,
    Happening::Busy,
    Happening::OutOfSpace,
];

/// The troubles of all nodes, as if each were a request.
pub(in crate::explain) fn troubles(logs: &Logs) -> Vec<Attribution> {
    let of = |node: &NodeLog| -> Vec<Attribution> {
        let events = TROUBLES.iter().flat_map(|what| node.of(*what).iter().map(|it| (*what, it)));
        let version = Some(node.version()).filter(|it| !it.is_empty());
        let of_node = |(what, event)| {
            // Who was cut off alone could answer nobody until it was back.
            let again = (what == Happening::LostLeader).then(|| node.found_again(event)).flatten();
            let until_ns = again.map_or(event.end_ns, |it| it.end_ns);
            let event = &Event { end_ns: until_ns, ..event.clone() };
            let mut request = request(&node.name, &node.store, what, event);
            request.facts.version = version.map(Into::into);
            request
        };
        events.map(of_node).collect()
    };
    let mut told: Vec<_> = logs.all().filter(|node| is_etcd(node)).flat_map(of).collect();
    if told.is_empty()
        && let Some((what, events)) =
            happened::first_of(logs, |node, what| !is_etcd(node) || OF_KUBERNETES.contains(&what))
    {
        let kubernetes: ArcStr = KUBERNETES.into();
        told.extend(events.into_iter().map(|(node, event)| {
            let store = if is_etcd(node) { &kubernetes } else { &node.store };
            request(&node.name, store, what, event)
        }));
    }
    if !told.is_empty() || logs.has_nodes() {
        return told;
    }
    // Without any log, what was measured stands for itself.
    let slow = logs.counted().iter().filter_map(|it| {
        let (disk, way) = (it.measured.slow_disk(), it.measured.longest_way());
        let took_ns = disk.map(|(ns, _)| ns).or(way.map(|(ns, _)| ns).filter(|ns| *ns > FAR_NS))?;
        let event = Event { end_ns: took_ns, took_ns: Some(took_ns), ..Event::default() };
        Some(request(&it.name, &ETCD.into(), Happening::SlowSync, &event))
    });
    slow.collect()
}

fn is_etcd(node: &NodeLog) -> bool {
    *node.store == *ETCD
}

fn request(node: &NodeName, store: &ArcStr, what: Happening, event: &Event) -> Attribution {
    let error = match what {
        Happening::ReadIndexTimedOut => "timed out waiting for read index response",
        Happening::QueryTimedOut => "request timed out",
        Happening::Busy => TOO_MANY,
        Happening::OutOfSpace => NO_SPACE,
        Happening::ForeignMember => FOREIGN,
        Happening::BadCertificate => REFUSED,
        Happening::DamagedData => DAMAGED,
        _ => "",
    };
    let has_waited = matches!(what, Happening::ReadIndexTimedOut | Happening::QueryTimedOut);
    let start_ns = match has_waited {
        true => event.end_ns.saturating_sub(GIVEN_UP_NS),
        false => event.start_ns,
    };
    let state = match what {
        Happening::SlowSync | Happening::SlowApply | Happening::LateHeartbeat => {
            WaitState::Unattributed
        }
        _ => WaitState::Quorum,
    };
    let logged = Logged {
        store: store.clone(),
        node: node.clone(),
        line: event.line,
        is_write: matches!(what, Happening::SlowSync | Happening::LateHeartbeat),
        ..Logged::default()
    };
    Attribution {
        root: 0,
        trace_id: TraceId(0),
        start_ns,
        duration_ns: event.end_ns.saturating_sub(start_ns),
        shares: vec![Share { state, from_ns: start_ns, to_ns: event.end_ns }],
        facts: Facts {
            mode: Some(EVENT.into()),
            error: Some(error).filter(|it| !it.is_empty()).map(Into::into),
            logged: Some(Box::new(logged)),
            ..Facts::default()
        },
    }
}
