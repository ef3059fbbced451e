//! Adds the events and metrics of all nodes to the history of the stores.

use std::collections::BTreeMap;

use raftlens_analysis::Place;
use raftlens_analysis::internal::attribution::{History, PlaceHistory, Track};
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_model::NodeEvent;

use super::cluster::Logs;
use super::events::Window;
use super::node_log::NodeLog;
use super::tables;
use crate::readers::EventKind;

impl Logs {
    /// Adds every node that has a log or metrics.
    pub(crate) fn add_to(&self, history: &mut History) {
        for node in self.all().filter(|node| !self.aliases.contains(&node.name.name)) {
            if let Some(member) = history.place(&Place::Node(node.name.name.to_string())) {
                add_events(member, node);
            }
        }

        for dump in self.dumps() {
            if let Some(member) = history.place(&Place::Node(dump.name.name.to_string())) {
                member.product = dump.store.clone();
                member.metrics = self.facts_of(dump).to_vec();
            }
        }

        for leaders in self.leaders_by_product().into_values() {
            history.add_leaders(leaders);
        }
    }

    /// Returns the winners of elections in time order. Each node logs the same election, and one
    /// that was stalled does so late.
    fn leaders_by_product(&self) -> BTreeMap<&str, Vec<(u64, Place)>> {
        let mut elections = Vec::new();
        for node in self.with(NodeEvent::NewLeader) {
            for event in
                node.all(NodeEvent::NewLeader).iter().filter(|event| event.region.is_none())
            {
                let leader = event.peer.as_ref().and_then(|peer| {
                    self.member(peer).or_else(|| self.all().find(|node| node.name.name == *peer))
                });
                elections.extend(leader.map(|leader| {
                    (corrected(node, event.window()).end, event.term_number(), leader)
                }));
            }
        }
        elections.sort_by_key(|(at_ns, ..)| *at_ns);

        let (mut leaders, mut terms) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
        for (at_ns, term, leader) in elections {
            let highest = terms.entry(&leader.store).or_insert(term);
            if term >= *highest || term == 0 {
                *highest = term.max(*highest);
                leaders
                    .entry(&*leader.store)
                    .or_default()
                    .push((at_ns, Place::Node(leader.name.name.to_string())));
            }
        }
        leaders
    }
}

fn add_events(member: &mut PlaceHistory, node: &NodeLog) {
    member.product = node.store.clone();
    member.observed = node.period().map(|log| Vec::from([corrected(node, log)]));

    for (kind, _) in tables::events().iter().filter(|(_, meaning)| meaning.cause().is_some()) {
        for event in node.all(*kind) {
            // Repeated lines are one event, which has the duration of the first.
            let period =
                corrected(node, Window { from_ns: event.start_ns, to_ns: event.logged_ns() });
            let track = match kind {
                EventKind::Standard(NodeEvent::SlowSync) if !period.is_empty() => Track::Fsync,
                EventKind::Standard(NodeEvent::SlowApply) if !period.is_empty() => Track::Apply,
                _ => Track::Event(kind.as_str()),
            };
            member.add(track, &period);
        }
    }
}

/// Converts a window on the clock of `node` to that of the first node.
fn corrected(node: &NodeLog, window: Window) -> Period {
    let Window { from_ns, to_ns } = window.moved(node.ahead_ns.saturating_neg());
    from_ns..to_ns
}
