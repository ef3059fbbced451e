//! Tells the errors of a server that starts or joins from those of a fault.

use std::collections::BTreeMap;

use raftlens_analysis::internal::results::HASHICORP;
use raftlens_model::{ArcStr, NodeEvent};

use super::nodes;
use crate::readers::EventKind;
use crate::rules::cluster::Logs;
use crate::rules::events::{Event, Window};
use crate::rules::node_log::NodeLog;

/// The longest wait for the first election, in nanoseconds: twice Vault's initial election timeout.
const FIRST_ELECTION_NS: u64 = 30_000_000_000;
/// A new leader serves requests within this many nanoseconds, once it has set up its keyring.
const SETUP_NS: u64 = 3_000_000_000;
/// A joining server accepts Raft messages within this many nanoseconds. Vault's is still being unsealed.
const JOIN_NS: u64 = 10_000_000_000;
const CONFIGURATION_CHANGE: EventKind = EventKind::Named("configuration change");

/// Returns the time from a process start until the cluster has a leader or, if none is elected, until
/// the server can have joined.
fn period<'a>(all: impl Iterator<Item = &'a NodeLog>, start: &Event) -> Window {
    let elections =
        all.filter_map(|node| node.events(NodeEvent::NewLeader).first_ending_from(start.end_ns));
    let elected_ns = elections.map(|event| event.end_ns - start.end_ns).min();
    let duration_ns =
        elected_ns.filter(|ns| *ns <= FIRST_ELECTION_NS).map_or(JOIN_NS, |ns| ns + SETUP_NS);
    Window::new(start.end_ns, duration_ns)
}

/// Returns whether a request arrived while its server was starting.
pub(super) fn includes(logs: &Logs, node: &NodeLog, request: Window) -> bool {
    let start = node.events(EventKind::STARTUP).last_ending_by(request.to_ns);
    start.is_some_and(|start| request.from_ns <= period(nodes(logs), start).to_ns)
}

/// Drops the events that are a normal part of starting and joining. Members are not renamed yet.
pub(in crate::rules) fn drop_startup_events(all: &mut [NodeLog]) {
    for at in (0..all.len()).filter(|at| *all[*at].store == *HASHICORP).collect::<Vec<_>>() {
        let starts = all[at].all(EventKind::STARTUP).iter();
        let periods: Vec<Window> = starts.map(|start| period(all.iter(), start)).collect();
        let node = &mut all[at];
        let kinds =
            [NodeEvent::NoLeader.into(), NodeEvent::Election.into(), EventKind::FAILED_REQUEST];
        for kind in kinds.into_iter().chain([NodeEvent::LostPeer.into()]) {
            node.drop_within(kind, &periods);
        }
        // The first change for a server adds it; a later one promotes or removes it.
        let mut joins: BTreeMap<ArcStr, Window> = BTreeMap::new();
        for change in node.all(CONFIGURATION_CHANGE) {
            let names = node.all(EventKind::ALIAS).iter().filter(|alias| alias.peer == change.peer);
            for name in names.filter_map(|alias| alias.term.as_ref()).chain(&change.peer) {
                joins.entry(name.clone()).or_insert(Window::new(change.start_ns, JOIN_NS));
            }
        }
        node.retain(NodeEvent::LostPeer, |event| {
            let peer = event.peer.as_deref().unwrap_or_default();
            let mut names = peer.split([' ', '{', '}']).filter_map(|name| joins.get(name));
            // A non-voter is no part of the quorum, and an excerpt may lack the line that added it.
            let is_brief = peer.starts_with("{Nonvoter") && event.end_ns - event.start_ns < JOIN_NS;
            !is_brief && !names.any(|join| join.contains(event))
        });
    }
}
