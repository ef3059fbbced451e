//! Lists the node events that can delay requests, by node and kind.

use std::cmp::Reverse;

use raftlens_analysis::internal::results::Occurrence;

use super::cluster::Logs;
use super::tables::{self, next_step_of};
use crate::readers::EventKind;

impl Logs {
    /// Returns the events that can delay requests, longest first.
    pub fn occurrences(&self) -> Vec<Occurrence> {
        let mut found = Vec::new();
        for node in self.all() {
            for (kind, meaning) in tables::events() {
                let (EventKind::Standard(what), Some(cause)) = (*kind, meaning.cause()) else {
                    continue;
                };
                let events = node
                    .all(what)
                    .iter()
                    .filter(|event| self.is_selected(event.window(), event.took_ns));
                let events: Vec<_> = events.collect();
                let Some(longest) = events.iter().max_by_key(|event| event.took_ns) else {
                    continue;
                };
                found.push(Occurrence {
                    node: node.name.clone(),
                    what,
                    count: events.len(),
                    longest_ns: longest.took_ns,
                    place: node.cite(longest, "").location(),
                    next: Some(next_step_of(&node.store, node.version(), cause)),
                });
            }
        }
        found.sort_by_key(|occurrence| Reverse((occurrence.longest_ns, occurrence.count)));
        found
    }
}
