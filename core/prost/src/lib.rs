//! The traced multi-Raft key-value store of raftlens, with the prost codec of raft-rs.
//!
//! Every item is re-exported from [`raftlens-store`](https://docs.rs/raftlens-store).
//!
#![doc = include_str!("../README.md")]

pub use store::*;
