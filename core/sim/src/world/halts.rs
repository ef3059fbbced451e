//! Records a pause of a node's process or of its readers, as `store::monitor` does on real threads.

use raftlens_core::internal::{Fact, Ongoing, ThreadMeter};

use crate::world::World;

/// What a pause stops besides the threads of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Halt {
    /// All threads of the node.
    Process,
    /// The runtime of its callers.
    Runtime,
}

impl World {
    pub(crate) fn begin_halt(&mut self, node: u64, halt: Halt) {
        if let Some(running) = &mut self.node_mut(node).running {
            running.halted_since.entry(halt).or_insert(running.ctx.monotonic_raw_now());
        }
    }

    pub(crate) fn end_halt(&mut self, node: u64, halt: Halt) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        let Some(since) = running.halted_since.remove(&halt) else { return };
        let (store, now) = (running.ctx.store_id, running.ctx.monotonic_raw_now());

        match halt {
            Halt::Process => {
                let asleep = ThreadMeter::default().lap(now);
                Ongoing::new(store, Fact::Pause, since).end(asleep, now);
            }
            Halt::Runtime => Ongoing::new(store, Fact::RuntimeBlocked, since).end(None, now),
        }
    }
}
