//! Finds and cites the events that the stores logged around a request's wait.

use raftlens_analysis::internal::results::{Evidence, TIKV};
use raftlens_model::NodeEvent;
use raftlens_model::internal::duration::write_duration;

use super::Case;
use crate::readers::EventKind;
use crate::rules::dumps::Dump;
use crate::rules::events::{Event, Window};
use crate::rules::node_log::NodeLog;

/// An event within this many nanoseconds of a wait may be its cause.
pub(super) const WAIT_MARGIN_NS: u64 = 1_000_000_000;
/// TiKV's default election timeout at its longest, in nanoseconds. A leader change explains no
/// longer wait.
const ELECTION_NS: u64 = 20_000_000_000;
const TRANSFER_REJECTED: EventKind = EventKind::Named("leader transfer rejected");

/// The events of a leader change, most informative first.
const LEADER_CHANGES: [NodeEvent; 4] =
    [NodeEvent::LeaderTransfer, NodeEvent::Election, NodeEvent::RoleChange, NodeEvent::NotLeader];

impl Case<'_> {
    pub(super) fn window(&self) -> Window {
        Window::new(self.wait.from_ns, self.wait.ns)
    }

    /// Returns the first event of a kind in `window` that `accept`s, on any node.
    pub(super) fn find(
        &self,
        kind: impl Into<EventKind> + Copy,
        window: Window,
        accept: impl Fn(&NodeLog, &Event) -> bool,
    ) -> Option<(&NodeLog, &Event)> {
        let clock = self.logs.node(&self.logged.node)?;
        self.logs.with(kind).find_map(|node| {
            Some((node, node.during(kind, clock, window).find(|event| accept(node, event))?))
        })
    }

    /// Returns whether an event is about the request's region or, if either has none, its store.
    fn concerns(&self, node: &NodeLog, event: &Event) -> bool {
        match (event.region, self.wait.region) {
            (Some(logged), Some(region)) => logged == region,
            _ => node.name.has_host(&self.wait.store) || node.name == self.logged.node,
        }
    }

    /// Cites an event near the wait that concerns the request.
    pub(super) fn cite_near(
        &self,
        kind: impl Into<EventKind> + Copy,
        text: &str,
    ) -> Option<Evidence> {
        let window = self.window().wider(WAIT_MARGIN_NS, WAIT_MARGIN_NS);
        let (node, event) = self.find(kind, window, |node, event| self.concerns(node, event))?;
        let took = event.took_ns.map(|ns| format!(", {}", write_duration(ns)));
        Some(node.cite(event, format!("{text}{}", took.unwrap_or_default())))
    }

    /// Cites a leader change near the wait that concerns the request.
    pub(super) fn leader_change(&self) -> Option<Evidence> {
        let window = self.window().wider(WAIT_MARGIN_NS, WAIT_MARGIN_NS);
        self.leader_change_in(window, |node, event| self.concerns(node, event))
    }

    /// Cites a leader change in `window` that `accept`s and that can explain the whole wait.
    pub(super) fn leader_change_in(
        &self,
        window: Window,
        accept: impl Fn(&NodeLog, &Event) -> bool,
    ) -> Option<Evidence> {
        let window = Window {
            from_ns: window.from_ns.max(window.to_ns.saturating_sub(ELECTION_NS)),
            ..window
        };
        let is_rejected = |node: &NodeLog, transfer: &Event| {
            let mut rejections =
                node.during(TRANSFER_REJECTED, node, Window::new(transfer.end_ns, WAIT_MARGIN_NS));
            rejections.any(|rejection| rejection.region == transfer.region)
        };
        let (node, event) = LEADER_CHANGES.into_iter().find_map(|kind| {
            let is_transfer = kind == NodeEvent::LeaderTransfer;
            self.find(kind, window, |node, event| {
                accept(node, event) && !(is_transfer && is_rejected(node, event))
            })
        })?;
        let store = event.peer.as_deref().and_then(|peer| peer.split_once("store_id: "));
        let to = store.map_or(String::new(), |(_, store)| format!(" to store {store}"));
        let region = event.region.map_or(String::new(), |region| format!(" of region {region}"));
        Some(node.cite(event, format!("the leader{region} moved{to}")))
    }

    /// Returns the metrics of the store: the dump that is named after its host, or else the only one,
    /// unless that is named after another IP address.
    pub(super) fn dump(&self) -> Option<&Dump> {
        let dumps = || self.logs.dumps().iter().filter(|dump| *dump.store == *TIKV);
        let has_address = |dump: &Dump| {
            let mut words = dump.name.name.split(|c: char| !c.is_ascii_digit() && c != '.');
            words.any(|word| word.trim_matches('.').parse::<std::net::Ipv4Addr>().is_ok())
        };
        let only = dumps().next().filter(|dump| {
            dumps().count() == 1 && (self.wait.store.is_empty() || !has_address(dump))
        });
        dumps().find(|dump| dump.name.has_host(&self.wait.store)).or(only)
    }
}
