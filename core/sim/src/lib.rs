//! Deterministic simulation testing: the `Peer`, apply code and local reader of a real store, run
//! on one thread from one seed.
//!
//! ```text
//! clients, scripts --> RaftKv --> LocalReader --> Mailbox --> poll: PeerFsmDelegate --> effects
//!                       |                          ^                                    |
//!                       v                          +---- network (event queue)     <----+
//!                    history, oracles              +---- apply, disk               <----+
//! ```
//!
//! - [`World`] owns the true time, the event queue, the nodes and the network. [`SimConfig`]
//!   configures it.
//! - [`run()`] runs one seed with clients and [`Fault`]s, then without faults, and returns a
//!   [`Report`] with its [`Violation`]s.
//! - [`operate_in`] runs operator actions instead: splits, merges, moves and upgrades.
//! - [`script`] plays scenarios written as text and prints their results.
//! - [`history`] checks a history for linearizability, also one of real stores.
//! - [`known_causes`] injects known causes of slow reads.
//!
//! Internally, `command` defines all requests and faults, and `world/control` executes them.
//! `world/poll` and `world/node` correspond to `store::poller` and `store::start`; the protocol
//! exists only in the code that real stores run. `oracle` has one file per invariant, and
//! `world/settle` checks convergence. `world/schedule` chooses the faults, `world/steer` guides the
//! search to rare states, `world/recording` records a run as a script, and `world/story` keeps a
//! timeline for explaining a violation. `world/calls` puts a retrying client, a read pool and stale reads
//! around the reads of a script.
//!
//! Crashes inside RocksDB, tokio and sockets are not simulated.
//!
//! # Examples
//!
//! ```
//! use std::time::Duration;
//!
//! use raftlens_store_sim::{RunConfig, run};
//!
//! let config = RunConfig { duration: Duration::from_millis(500), ..RunConfig::default() };
//! let report = run(7, &config)?;
//! assert!(report.violations.is_empty());
//!
//! // The same seed gives the same run.
//! assert_eq!(run(7, &config)?.hash, report.hash);
//! # Ok::<(), raftlens_store_sim::SimError>(())
//! ```

#![forbid(unsafe_code)]
#![allow(
    clippy::useless_conversion,
    reason = "the field types of raft-rs messages depend on its codec"
)]

mod clock;
mod command;
mod config;
mod disk;
mod fault;
pub mod history;
pub mod known_causes;
mod move_region;
mod operators;
mod oracle;
pub mod script;
mod trace_log;
mod world;

pub use self::clock::{SimClock, TrueTime};
pub use self::config::{SimConfig, SimError, Watch};
pub use self::disk::{DiskKind, Room};
pub use self::fault::{Fault, UnknownFault};
pub use self::move_region::{MovedRegion, move_region};
pub use self::operators::{operate_in, operators_config};
pub use self::oracle::{Invariant, Violation};
pub use self::world::World;
pub use self::world::calls::CallRecord;
pub use self::world::control::{ReplicaView, StoppedRead};
pub use self::world::network::{MessagePattern, NetworkCounts, UnknownMessage};
pub use self::world::read_quorums::ReadQuorum;
pub use self::world::requests::{AskRead, OpId, OpResult};
pub use self::world::run::{Report, RunConfig, prepare, run, run_in};
pub use self::world::steer::{RunPath, Situation, Steering, Turn, prepare_path, run_path};
pub use self::world::story::{Asked, Message, NodeEvent, Operation, ReplicaState, Scene, Story};
pub use self::world::tally::Tally;
pub use crate::world::zones::Zones;
