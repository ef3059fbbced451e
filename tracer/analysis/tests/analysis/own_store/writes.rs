//! Verdicts on writes, with all spans of the convention and with only `raft.write`.

use raftlens_analysis::internal::detect::JudgedRead;
use raftlens_model::WaitState;

use super::*;

impl Cluster {
    /// A cluster that has served 20 writes of 3 ms, with or without their child spans.
    fn with_writes(has_children: bool) -> Cluster {
        let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
        for at in (0..200).step_by(10) {
            match has_children {
                true => cluster.write(at, 0, &[(2, 1, 2), (3, 1, 3)], 1),
                false => cluster.bare_write(at..at + 3),
            }
            (1..=3).for_each(|store| cluster.background("raft.persist", store, at..at + 1));
        }
        cluster
    }

    /// Adds a write like [`Cluster::read`], which is queued for `queued_ms` before its acks count.
    fn write(&mut self, at: u64, queued_ms: u64, acks: &[(u32, u64, u64)], apply_ms: u64) {
        self.trace += 1;
        let (proposed, committed) = (at + queued_ms, at + queued_ms + acks[0].2);
        let write = self.span("raft.write", 1, None, at..committed + apply_ms);
        let commit = self.span("raft.commit", 1, Some(write), at..committed);
        self.set("raft.role", Value::Str("leader".into()));
        self.set("wait.mailbox_ns", Value::Int((queued_ms * MS) as i64));
        for &(voter, received, acked) in acks {
            let (received, acked) = (proposed + received, proposed + acked);
            let append = self.span("raft.step", voter, Some(commit), received..received);
            self.set("message.type", Value::Str("MsgApp".into()));
            self.span("raft.step", 1, Some(append), acked..acked);
            self.set("message.type", Value::Str("MsgAppResp".into()));
            self.set("message.from_store", Value::Int(voter.into()));
        }
        self.span("raft.apply_wait", 1, Some(write), committed..committed + apply_ms);
    }

    /// Adds a write without children or attributes.
    fn bare_write(&mut self, ms: Range<u64>) {
        self.background("raft.write", 1, ms);
        self.spans.last_mut().unwrap().attributes.clear();
    }

    #[track_caller]
    fn slow_write(&self) -> JudgedRead {
        let mut pipeline = Pipeline::new(&Options::embedded());
        pipeline.add(self.traces());
        let explained = pipeline.finish();
        assert_eq!(explained.paths.reasons().requests, 0, "a write is no generic request");
        assert_eq!(explained.writes.judged(), 1);
        let write = explained.writes.groups()[0].1.slowest[0].clone();
        assert_eq!(write.read.by_state().map(|(_, ns)| ns).sum::<u64>(), write.read.duration_ns);
        write
    }

    #[track_caller]
    fn assert_write(&self, cause: Cause, at_fault: &str) {
        let verdict = self.slow_write().verdict;
        assert_eq!((verdict.cause, &*places(&verdict)), (cause, at_fault));
    }
}

#[test]
fn a_write_passes_through_its_five_wait_states() {
    let mut cluster = Cluster::with_writes(true);
    cluster.write(T, 5, &[(2, 41, 43)], 9);
    cluster.background("raft.persist", 1, T + 5..T + 45);
    cluster.background("raft.apply", 1, T + 50..T + 57);
    let write = cluster.slow_write();
    let shares = write.read.shares.iter();
    let shares: Vec<_> = shares.map(|at| (at.state, (at.to_ns - at.from_ns) / MS)).collect();
    use WaitState::{ApplyLag, Applying, Mailbox, Quorum, RaftLog};
    assert_eq!(shares, [(Mailbox, 5), (RaftLog, 40), (Quorum, 3), (ApplyLag, 2), (Applying, 7)]);
    expect!["slow Raft log fsync on store 1"].assert_eq(&write.verdict.headline);
}

#[test]
fn replication_names_the_link_or_the_fsync_of_the_follower_that_committed() {
    let mut cluster = Cluster::with_writes(true);
    cluster.write(T, 0, &[(2, 39, 40), (3, 1, 90)], 1);
    cluster.background("raft.persist", 3, T + 1..T + 30);
    cluster.assert_write(Cause::QuorumNetwork, "1->2,3->1");
    let mut cluster = Cluster::with_writes(true);
    cluster.write(T, 0, &[(2, 1, 40), (3, 90, 91)], 1);
    cluster.background("raft.persist", 2, T + 1..T + 39);
    cluster.assert_write(Cause::DiskSync, "2");
}

#[test]
fn routine_fsyncs_of_other_writes_do_not_hide_a_slow_link() {
    let mut cluster = Cluster::with_writes(true);
    cluster.write(T, 0, &[(2, 39, 40)], 1);
    (T..T + 40).for_each(|at| cluster.background("raft.persist", 1, at..at + 1));
    cluster.assert_write(Cause::QuorumNetwork, LATE_HEARTBEAT);
}

#[test]
fn a_queued_write_is_explained_by_what_blocked_the_raft_loop() {
    let mut cluster = Cluster::with_writes(true);
    cluster.write(T, 30, &[(2, 1, 2)], 1);
    cluster.assert_write(Cause::PollerBusy, "1");
    expect!["queued for the Raft thread on store 1"]
        .assert_eq(&cluster.slow_write().verdict.headline);
    cluster.background("raft.persist", 1, T - 5..T + 30);
    cluster.assert_write(Cause::DiskSync, "1");
}

#[test]
fn a_bare_write_is_explained_by_the_spans_around_it() {
    let with = |spans: &[(&str, u32, Range<u64>)]| {
        let mut cluster = Cluster::with_writes(false);
        cluster.bare_write(T..T + 40);
        for (name, store, ms) in spans {
            cluster.background(name, *store, T + ms.start..T + ms.end);
        }
        cluster
    };

    with(&[("raft.persist", 1, 1..30)]).assert_write(Cause::DiskSync, "1");
    with(&[("raft.apply", 1, 5..41)]).assert_write(Cause::ApplyLagLeader, "1");
    let both = with(&[("raft.persist", 2, 1..90), ("raft.persist", 3, 1..30)]);
    both.assert_write(Cause::DiskSync, "2,3");
    expect!["slow Raft log fsync on store 3"].assert_eq(&both.slow_write().verdict.headline);
    // One slow follower delays nothing, unless the write ended with it.
    let unknown = with(&[("raft.persist", 3, 1..30)]).slow_write().verdict;
    assert_eq!(unknown.cause, Cause::Unknown);
    expect!["no recorded span accounts for the slow write on store 1"].assert_eq(&unknown.headline);
    with(&[("raft.persist", 3, 1..39)]).assert_write(Cause::DiskSync, "3");
    let bare = with(&[]).slow_write().verdict;
    assert_eq!((bare.cause, bare.headline), (unknown.cause, unknown.headline));
}

#[test]
fn a_bare_write_takes_the_slow_links_of_concurrent_reads() {
    let with = |acks: &[(u32, u64, u64)]| {
        let mut cluster = Cluster::with_writes(false);
        cluster.bare_write(T..T + 40);
        cluster.read(T, acks, 0);
        cluster.slow_write().verdict
    };
    let links = "network delay from store 1 to stores 2 and 3, or CPU starvation";
    assert_eq!(with(&[(2, 35, 36), (3, 50, 51)]).headline, links);
    assert_eq!(with(&[(3, 1, 2), (2, 35, 36)]).cause, Cause::Unknown);
}
