//! Network faults: holding, dropping and delaying messages.

use std::time::Duration;

use crate::clock::whole_ns;
use crate::command::NetworkFault;
use crate::world::World;
use crate::world::network::{MessageLine, MessagePattern, NetworkCounts};
use crate::world::queue::Event;

impl World {
    /// Holds matching messages on a link from now on. Other messages overtake them.
    pub fn hold(&mut self, pattern: MessagePattern, from: u64, to: u64) {
        self.network.hold(pattern, from, to);
    }

    /// Ends a hold and delivers its messages in order. Returns their number.
    pub fn release(&mut self, pattern: MessagePattern, from: u64, to: u64) -> usize {
        let released = self.network.end_hold(pattern, from, to);
        let (count, now_ns) = (released.len(), self.now_ns());
        let World { network, rng, queue, incarnations, .. } = self;
        for message in released {
            network.release(now_ns, rng, message, &mut |at_ns, message| {
                let incarnation = incarnations[message.to.store_id as usize - 1];
                let message = Box::new(message);
                queue.push(at_ns, Event::Deliver { message, incarnation });
            });
        }
        count
    }

    /// Ends all holds and delivers their messages.
    pub fn release_all(&mut self) -> usize {
        let nodes = 1..=self.nodes.len() as u64;
        let edges = nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to)));
        edges.map(|(from, to)| self.release(MessagePattern::ANY, from, to)).sum()
    }

    /// Ends a hold and drops its messages. Returns their number.
    pub fn drop_held(&mut self, pattern: MessagePattern, from: u64, to: u64) -> usize {
        let lost = self.network.end_hold(pattern, from, to);
        lost.iter().for_each(|message| self.story.lost(message));
        lost.len()
    }

    /// The held messages, formatted.
    pub fn held(&self) -> Vec<String> {
        self.network.parked().map(|message| MessageLine(message).to_string()).collect()
    }

    /// Drops all messages from one node to another, in that direction only.
    pub fn cut(&mut self, from: u64, to: u64) {
        self.network.edge(from, to).cuts = 1;
    }

    /// Restores the link from one node to another.
    pub fn mend(&mut self, from: u64, to: u64) {
        self.network.edge(from, to).cuts = 0;
    }

    /// Adds latency to the link from one node to another; zero removes it.
    pub fn slow(&mut self, from: u64, to: u64, extra: Duration) {
        let extra_ns = whole_ns(extra);
        self.network.edge(from, to).extra_ns = extra_ns;
    }

    /// Drops, duplicates or reorders a percentage of all messages.
    pub(crate) fn set_network_fault(&mut self, fault: NetworkFault, percent: u32) {
        for edge in self.network.edges_mut() {
            match fault {
                NetworkFault::Drops => edge.drop_percent = percent,
                NetworkFault::Repeats => edge.duplicate_percent = percent,
                NetworkFault::Reorders => edge.reorder_percent = percent,
            }
        }
    }

    /// Drops all messages to and from a node.
    pub fn isolate(&mut self, node: u64) {
        for other in (1..=self.nodes.len() as u64).filter(|other| *other != node) {
            self.cut(node, other);
            self.cut(other, node);
        }
    }

    /// Ends all network faults. Held messages stay held.
    pub fn heal(&mut self) {
        self.network.heal();
    }

    /// The message counters of the network.
    pub fn network_counts(&self) -> NetworkCounts {
        self.network.counts
    }
}
