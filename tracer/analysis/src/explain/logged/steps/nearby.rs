//! What the stores logged around the longest wait of a request, and how such a line is quoted.

use super::Case;
use crate::explain::logged::logs::{Event, NodeLog, Window};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// What happens within this time around a wait may be its reason.
pub(super) const NEAR_NS: u64 = 1_000_000_000;

/// What a store logs when a region gets another leader, what says most first.
const LEADER_CHANGES: [Happening; 4] =
    [Happening::LeaderTransfer, Happening::Election, Happening::RoleChange, Happening::NotLeader];

impl Case<'_> {
    /// What happened in the log of a store at that time, in the region or to the store as a whole.
    pub(super) fn near(&self, what: Happening) -> Option<(&NodeLog, &Event)> {
        let (from_ns, ns) = (self.wait.from_ns, self.wait.ns);
        let window = Window { from_ns, to_ns: from_ns.saturating_add(ns) }.wider(NEAR_NS, NEAR_NS);
        let clock = self.logs.node(&self.logged.node)?;
        let fits = |node: &NodeLog, event: &Event| match (event.region, self.wait.region) {
            (Some(of), Some(region)) => of == region,
            // The region of many requests is not told, and neither is the one that kept a thread busy.
            _ => self.is_store(node),
        };
        self.logs.all().find_map(|node| {
            let mut events = node.during(what, clock, window);
            events.find(|(event, _)| fits(node, event)).map(|(event, _)| (node, event))
        })
    }

    /// Whether a log is that of the store which the request waited for: its name has the address.
    fn is_store(&self, node: &NodeLog) -> bool {
        let host = self.wait.store.rsplit_once(':').map_or(&*self.wait.store, |(host, _)| host);
        !host.is_empty() && (node.name.name.contains(host) || node.name.file.contains(host))
            || node.name == self.logged.node
    }

    /// The leadership of a region went elsewhere: a line, with the store that got it if it says so.
    pub(super) fn moved(&self, node: &NodeLog, event: &Event) -> String {
        let store = event.peer.as_deref().and_then(|peer| peer.split_once("store_id: "));
        let to = store.map_or(String::new(), |(_, store)| format!(" to store {store}"));
        let region = event.region.map_or(String::new(), |region| format!(" of region {region}"));
        self.event(node, event, &format!("the leadership{region} was moved{to}"))
    }

    pub(super) fn event(&self, node: &NodeLog, event: &Event, words: &str) -> String {
        let took = event.took_ns.map(|ns| format!(", {}", write_duration(ns))).unwrap_or_default();
        format!("{}: {words}{took}", node.name.line(event.line))
    }

    /// The first line that says that a region got another leader.
    pub(super) fn leader_changed_in(
        &self,
        region: i64,
        window: Window,
    ) -> Option<(&NodeLog, &Event)> {
        let window = window.wider(NEAR_NS, 0);
        let clock = self.logs.node(&self.logged.node)?;
        let of_region = |event: &Event| event.region == Some(region);
        LEADER_CHANGES.into_iter().find_map(|what| {
            self.logs.all().find_map(|node| {
                let mut events = node.during(what, clock, window).map(|(event, _)| event);
                events.find(|event| of_region(event)).map(|event| (node, event))
            })
        })
    }

    pub(super) fn leader_changed(&self) -> Option<(&NodeLog, &Event)> {
        LEADER_CHANGES.into_iter().find_map(|what| self.near(what))
    }
}
