//! Tells routine work from an incident: a start, an orderly shutdown, or a leader that PD moved.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::{PD, TIKV};
use raftlens_model::NodeEvent;

use super::cluster::Logs;
use super::events::{Event, Window};
use super::incidents::shutdown_before;
use super::node_log::NodeLog;
use super::tables::Meaning;
use crate::rules::attribution::is_api_server;

/// A store has its leaders within three of its longest election timeouts, in nanoseconds.
const START_NS: u64 = 60_000_000_000;
/// The term in which TiKV creates a region (`RAFT_INIT_LOG_TERM`).
const INITIAL_TERM: u64 = 5;
/// The election after a transfer begins within this many nanoseconds.
const TRANSFER_NS: u64 = 1_000_000_000;
/// A client may use the old leader until its region cache expires, after this many nanoseconds.
const REGION_CACHE_NS: u64 = 600_000_000_000;
/// Bounds the search for a region's transfer, so that CPU time stays linear.
const TRANSFERS_MAX: usize = 1_000;

/// Returns whether an election, a lost peer or a refusal in TiKV, PD or the API server is routine work.
pub(super) fn is_routine(
    logs: &Logs,
    node: &NodeLog,
    meaning: &'static Meaning,
    event: &Event,
) -> bool {
    let is_about_peers = matches!(
        meaning.cause(),
        Some(Cause::LeaderChange | Cause::NoLeader | Cause::StoreUnreachable)
    );
    if is_about_peers && is_api_server(&node.store) {
        return shutdown_before(logs, node, event.end_ns).is_some();
    }
    if !is_about_peers || ![TIKV, PD].contains(&&*node.store) {
        return false;
    }

    let start = node.events(NodeEvent::Started).last_ending_by(event.start_ns);
    start.is_some_and(|start| event.end_ns.saturating_sub(start.end_ns) <= START_NS)
        || event.region.is_some() && event.term_number() == INITIAL_TERM && event.count == 1
        || shutdown_before(logs, node, event.end_ns).is_some()
        || follows_transfer(node, meaning, event)
}

/// Returns whether an event is a leader transfer, its election, or a request that went to the old leader.
fn follows_transfer(node: &NodeLog, meaning: &'static Meaning, event: &Event) -> bool {
    let before_ns = match meaning.kind() {
        kind if kind == NodeEvent::LeaderTransfer => return true,
        kind if kind == NodeEvent::Election => TRANSFER_NS,
        kind if kind == NodeEvent::NotLeader => REGION_CACHE_NS,
        _ => return false,
    };

    let window = Window::new(event.start_ns, 0).wider(before_ns, 0);
    let transfers = node.all(NodeEvent::LeaderTransfer);
    let earlier =
        &transfers[..transfers.partition_point(|transfer| transfer.start_ns <= window.to_ns)];
    let mut recent = earlier
        .iter()
        .rev()
        .take(TRANSFERS_MAX)
        .take_while(|transfer| transfer.end_ns >= window.from_ns);
    recent.any(|transfer| transfer.region == event.region)
}
