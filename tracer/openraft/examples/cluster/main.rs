//! A three-process store on openraft 0.9, with an injected fault.
//!
//! ```sh
//! cargo run --manifest-path tracer/openraft/Cargo.toml --example cluster -- slow-link out
//! raftlens slow out
//! ```
//!
//! The faults are `none`, `slow-link`, `slow-disk`, `slow-leader-disk`, `slow-apply`, `blocked-leader`,
//! `blocked-voter`, `stall` and `election`. With `recorder` as third argument, the processes use the
//! flight recorder instead of recording every span. A last argument shortens the fault from 600 to that
//! many milliseconds. With `OTEL_EXPORTER_OTLP_ENDPOINT` set, spans also go there.
//!
//! `node.rs` and `storage.rs` are the store, and show the adapter in use. The faults and the code that
//! starts the processes are those of the raft-rs example.

#[path = "../../../raft-rs/examples/cluster/fault.rs"]
mod fault;
#[path = "../../../raft-rs/examples/cluster/harness.rs"]
mod harness;
mod node;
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
