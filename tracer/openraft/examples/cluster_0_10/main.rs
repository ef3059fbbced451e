//! A three-process store on openraft 0.10, with an injected fault.
//!
//! ```sh
//! cargo run --manifest-path tracer/openraft/Cargo.toml --all-features --example cluster_0_10 \
//!     -- slow-link out
//! raftlens slow out
//! ```
//!
//! The arguments are those of the example `cluster`.
//!
//! `node.rs` and `storage.rs` are the store, and show the adapter in use. The faults and the code that
//! starts the processes are those of the raft-rs example.

#[path = "../../../raft-rs/examples/cluster/fault.rs"]
mod fault;
#[path = "../../../raft-rs/examples/cluster/harness.rs"]
mod harness;
mod node;
#[path = "../cluster/rpc.rs"]
mod rpc;
#[cfg(test)]
#[path = "../../../raft-rs/examples/cluster/scoring.rs"]
mod scoring;
mod storage;
#[cfg(test)]
#[path = "../../../raft-rs/examples/cluster/tests.rs"]
mod tests;

fn main() -> anyhow::Result<()> {
    harness::main(node::run)
}
