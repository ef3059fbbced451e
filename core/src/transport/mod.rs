//! The transport for Raft messages between stores.

mod delay;
mod local;

pub use local::{Action, FilterId, LocalNetwork, MessageFilter};

use crate::router::message::RaftMessage;

/// Sends messages to other stores. Undeliverable messages are dropped, which Raft tolerates.
pub(crate) trait Transport: Send + Sync + 'static {
    /// Sends messages. Between two peers they may be lost but never reordered.
    fn send(&self, messages: Vec<RaftMessage>);
}
