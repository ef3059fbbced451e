//! A three-process store on openraft, with an injected fault.
//!
//! ```sh
//! cargo run --manifest-path tracer/openraft/Cargo.toml --example cluster -- slow-link out
//! raftlens slow out
//! ```
//!
//! The faults are `none`, `slow-link`, `slow-disk`, `slow-apply`, `blocked-leader`, `blocked-voter`
//! and `election`. With `recorder` as third argument, the processes use the flight recorder instead
//! of recording every span. With `OTEL_EXPORTER_OTLP_ENDPOINT` set, spans also go there.
//!
//! `node.rs` and `storage.rs` are the store, and show the adapter in use. The faults and the code that
//! starts the processes are those of the raft-rs example.

#[path = "../../../raft-rs/examples/cluster/fault.rs"]
mod fault;
#[path = "../../../raft-rs/examples/cluster/harness.rs"]
mod harness;
mod node;
#[cfg(test)]
#[path = "../../../raft-rs/examples/cluster/scoring.rs"]
mod scoring;
mod storage;

fn main() -> anyhow::Result<()> {
    harness::main(node::run)
}

#[cfg(test)]
mod tests {
    use raftlens_tracer::explain::Cause;

    use crate::fault::Fault;
    use crate::scoring::{assert_no_finding, assert_verdict};

    #[test]
    #[ignore = "the other tests run it in their child processes"]
    fn process() {
        crate::main().unwrap();
    }

    #[test]
    fn no_fault() {
        assert_no_finding();
    }

    #[test]
    fn slow_link() {
        assert_verdict(Fault::SlowLink, Cause::QuorumNetwork, "store 1 -> store 2");
    }

    #[test]
    fn slow_disk() {
        assert_verdict(Fault::SlowDisk, Cause::DiskSync, "store 2");
    }

    #[test]
    fn slow_apply() {
        assert_verdict(Fault::SlowApply, Cause::ApplyLagLeader, "store 1");
    }

    #[test]
    fn blocked_leader() {
        let sentence = "store 1 blocked by `expire_sessions`";
        assert_verdict(Fault::BlockedLeader, Cause::RuntimeStall, sentence);
    }

    #[test]
    fn blocked_voter() {
        let sentence = "store 2 blocked by `expire_sessions`";
        assert_verdict(Fault::BlockedVoter, Cause::RuntimeStall, sentence);
    }

    #[test]
    fn election() {
        assert_verdict(Fault::Election, Cause::LeaderChange, "leader");
    }
}
