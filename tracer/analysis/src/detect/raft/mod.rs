//! Finds the cause of one slow or failed Raft read or write, from the spans of all stores.

mod attempts;
mod charges;
mod client_side;
pub(crate) mod engine;
pub(crate) mod evidence;
pub(crate) mod explanations;
pub(crate) mod failures;
mod links;
mod network;
mod parts;
pub(crate) mod quorum;
pub(crate) mod surroundings;
mod threads;
mod untraced;
pub(crate) mod verdict;
pub(crate) mod waits;
pub(crate) mod walk;
