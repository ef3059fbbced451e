//! Feeds applied entries and the responses of reads to the oracle `read_freshness`.

use raftlens_core::{Consistency, RegionId};

use crate::oracle::{ApplyEvent, Invariant, LogPosition, ReadFreshness, ReadStart};
use crate::world::World;
use crate::world::requests::{OpId, Request};

impl World {
    /// Describes an apply of a region's entries on a node, at the current time.
    pub(crate) fn apply_event(&self, node: u64, region: RegionId) -> ApplyEvent {
        let is_strict = self.config.core.consistency == Consistency::Strict;
        let is_observable =
            is_strict || self.replica(node, region.0).is_some_and(|peer| peer.is_leader);
        ApplyEvent { node, region: region.0, at_ns: self.now_ns(), is_observable }
    }

    /// Checks the value that a read returned.
    pub(crate) fn check_read_value(&mut self, op: OpId, value: Option<&[u8]>) {
        self.check_read(op, |oracle, read| oracle.check_value(read, value));
    }

    /// Checks the index that an index-only read returned.
    pub(crate) fn check_read_index(&mut self, op: OpId, index: u64) {
        let Some(region) = &self.request(op).as_known else { return };
        let returned = LogPosition { region: region.id, version: region.epoch.version, index };
        self.check_read(op, |oracle, read| oracle.check_index(read, returned));
    }

    fn check_read(
        &mut self,
        op: OpId,
        check: impl Fn(&ReadFreshness, ReadStart<'_>) -> Result<(), String>,
    ) {
        let request = self.request(op);
        let check_since = |first: &Request| {
            let at_ns = first.read_ts().unwrap_or(first.invoked_ns);
            let read = ReadStart { node: request.node, key: &request.key, at_ns };
            check(&self.oracles.freshness, read)
        };
        if check_since(request).is_ok() {
            return;
        }

        // The reads of a batch all begin with the first, but a script submits them one by one. This
        // search is slow, so it runs only for a read that looks stale.
        let first = request.batch.as_ref().and_then(|(batch, _)| {
            self.requests
                .iter()
                .find(|other| other.batch.as_ref().is_some_and(|(id, _)| id == batch))
        });
        if let Err(words) = check_since(first.unwrap_or(request)) {
            let operations = self.operation(op);
            self.violate(Invariant::Linearizability, words, operations);
        }
    }
}
