//! Tests of the adapter on raft-rs groups that run on one thread.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod differential;
mod drop_in;
mod group;
mod guide;
mod multi_raft;
mod quorums;
mod writes;

use raft::storage::MemStorage;
use raft::{Config, RawNode};

fn raw_node(config: &Config, storage: MemStorage) -> RawNode<MemStorage> {
    RawNode::new(config, storage, &slog::Logger::root(slog::Discard, slog::o!())).unwrap()
}
