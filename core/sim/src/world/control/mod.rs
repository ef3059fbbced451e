//! The control API of a world, with one method per script command.
//!
//! Nodes and regions are numbered from 1. An unknown node panics, so a caller that reads scripts
//! from a file must validate numbers against [`World::nodes`].

pub(crate) mod commands;
mod members;
mod network;
mod nodes;
mod queries;
mod regions;
pub(crate) mod script_faults;
mod stopped_read;

use std::time::Duration;

use raftlens_core::{Consistency, Rule, ThreadReadId};

use crate::clock::whole_ns;
use crate::world::World;
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};

pub use self::queries::ReplicaView;
pub use self::stopped_read::StoppedRead;

/// Time.
impl World {
    /// Runs until the true time `until_ns`.
    pub fn run_until(&mut self, until_ns: u64) {
        while self.step(until_ns) {}
    }

    /// Runs for a duration of true time.
    pub fn run_for(&mut self, span: Duration) {
        let span_ns = whole_ns(span);
        self.run_until(self.now_ns().saturating_add(span_ns));
    }

    /// Runs until `done` returns true, for at most `limit`. Returns whether it did.
    pub fn run_while(&mut self, limit: Duration, mut done: impl FnMut(&World) -> bool) -> bool {
        let limit_ns = whole_ns(limit);
        let until_ns = self.now_ns().saturating_add(limit_ns);
        while !done(self) {
            if !self.step(until_ns) {
                return done(self);
            }
        }
        true
    }
}

/// Requests. None of these is retried. Each is submitted one nanosecond after the preceding event, because
/// equal timestamps imply no order.
impl World {
    /// Requests a leader transfer to the peer on node `to`.
    pub fn transfer(&mut self, region: u64, to: u64) -> OpId {
        let from = self.leader(region).unwrap_or(to);
        let to = self.peer_meta(region, to).map(|peer| peer.peer_id()).unwrap_or_default();
        self.ask(Request::new(from, region, b"", RequestBody::Transfer(to)))
    }

    /// Sends a write to a node. The value must be unique for the key.
    pub fn start_write(&mut self, node: u64, key: &[u8], value: &[u8]) -> OpId {
        let region = self.region_for(key);
        self.ask(Request::new(node, region, key, RequestBody::Write(value.to_vec())))
    }

    /// Sends a read to a node.
    pub fn start_read(&mut self, node: u64, key: &[u8], ask: AskRead) -> OpId {
        let region = self.region_for(key);
        self.ask(Request::new(node, region, key, RequestBody::Read(ask)))
    }

    /// Starts a batch of reads on a node.
    pub fn begin_batch(&self, node: u64) -> ThreadReadId {
        ThreadReadId::new(self.node(node).clock.as_ref())
    }

    /// Sends a read of a batch to a node. The last one releases the batch's snapshot.
    pub fn start_batch_read(
        &mut self,
        node: u64,
        key: &[u8],
        batch: &ThreadReadId,
        is_last: bool,
    ) -> OpId {
        let region = self.region_for(key);
        let request = Request::new(node, region, key, RequestBody::Read(AskRead::Leader));
        self.ask(Request { batch: Some((batch.clone(), is_last)), ..request })
    }

    /// The disabled rules that strict consistency masks in this world.
    pub(crate) fn covered_rules(&self) -> Vec<&'static str> {
        let is_strict = self.config.core.consistency == Consistency::Strict;
        let is_covered = |rule: &&Rule| {
            is_strict && rule.is_covered_by_strict() && !self.config.rules.holds(**rule)
        };
        Rule::ALL.iter().filter(is_covered).map(|rule| rule.id()).collect()
    }

    /// The number of clients. Each has its own reader thread on every node.
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// Uses this client's reader threads from now on; `None` for the script's own.
    pub fn speak_as(&mut self, client: Option<usize>) {
        self.speaks_as = client;
    }

    pub(crate) fn ask(&mut self, mut request: Request) -> OpId {
        self.run_until(self.now_ns() + 1);
        request.reader = request.reader.or(self.speaks_as);
        let op = self.new_request(request);
        self.submit(op);
        op
    }

    /// Whether a request's node was running when it was submitted.
    pub(crate) fn was_reached(&self, op: OpId) -> bool {
        self.request(op).was_reached
    }

    /// The result of an index-only read; `None` for other requests and while it is pending.
    pub fn read_index_of(&self, op: OpId) -> Option<u64> {
        Some(self.request(op).index).filter(|index| *index > 0)
    }

    /// The number of regions created so far, including requested splits.
    pub fn regions_made(&self) -> u64 {
        self.next_region_id - 1
    }

    /// The current result of a request.
    pub fn result(&self, op: OpId) -> &OpResult {
        &self.request(op).result
    }

    /// Runs until a request completes, for at most `limit`.
    pub fn wait(&mut self, op: OpId, limit: Duration) -> OpResult {
        self.run_while(limit, |world| *world.result(op) != OpResult::Pending);
        self.result(op).clone()
    }
}
