//! A three-process store on raft-rs, with an injected fault.
//!
//! ```sh
//! cargo run -p raftlens-raft-rs --example cluster -- slow-link out
//! raftlens slow out
//! ```
//!
//! The faults are `none`, `slow-link`, `slow-disk`, `slow-leader-disk`, `slow-apply`, `blocked-leader`,
//! `blocked-voter`, `stall` and `election`. With `recorder` as third argument, the processes use the
//! flight recorder instead of recording every span. A last argument shortens the fault from 600 to that
//! many milliseconds. With `OTEL_EXPORTER_OTLP_ENDPOINT` set, spans also go there. With
//! `CLUSTER_VIA_FOLLOWER` set, the requests go to store 2, which forwards the writes.
//!
//! `node.rs` is the store, and shows the adapter in use; `harness.rs` starts the processes.

mod fault;
mod harness;
mod node;
#[cfg(test)]
mod scoring;
#[cfg(test)]
mod tests;

fn main() -> anyhow::Result<()> {
    harness::main(node::run)
}
