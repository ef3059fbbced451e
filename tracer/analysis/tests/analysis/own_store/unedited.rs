//! Stores as their own spans show them: with forwarded requests, several Raft groups, other work, a
//! leader that is killed, and a recorder that keeps the ordinary tail.

use raftlens_analysis::{Analysis, Confidence, GapKind, Population};
use raftlens_test_support::snapshot::lines_with;
use raftlens_views::internal::request_view::RequestView;

use super::*;

impl Cluster {
    fn empty() -> Cluster {
        Cluster { spans: Vec::new(), trace: 0 }
    }

    /// Adds a request that a leader served without recorded messages, and returns its root.
    fn served(
        &mut self,
        (name, wait): (&str, &str),
        (store, group): (u32, i64),
        ms: Range<u64>,
    ) -> usize {
        self.background(name, store, ms.clone());
        let root = self.spans.len() - 1;
        self.span(wait, store, Some(self.spans[root].span_id), ms);
        self.set("raft.role", Value::Str("leader".into()));
        self.set("raft.region_id", Value::Int(group));
        self.set("wait.mailbox_ns", Value::Int(0));
        root
    }

    fn stall(&mut self, store: u32, ms: Range<u64>) {
        self.background("raft.stall", store, ms.end..ms.end);
        self.set("wait.mailbox_ns", Value::Int(((ms.end - ms.start) * MS) as i64));
    }

    fn keep(&mut self, root: usize, reason: &str) {
        let value = Value::Str(reason.into());
        self.spans[root].attributes.push(Attribute { key: "raftlens.kept".into(), value });
    }

    pub(crate) fn analysis(&self) -> Analysis {
        analyzed(self.traces())
    }
}

const READ: (&str, &str) = ("raft.read", "raft.read_index");
const WRITE: (&str, &str) = ("raft.write", "raft.commit");

#[test]
fn a_forwarded_request_counts_once_and_fails_with_its_caller() {
    let mut cluster = Cluster::empty();
    for number in 0..20 {
        let at = number * 10;
        let inner = cluster.served(WRITE, (1, 1), at + 1..at + 3);
        let outer = cluster.span("raft.write", 2, None, at..at + 4);
        if number == 7 {
            cluster.set("error.type", Value::Str("deadline_exceeded".into()));
        }
        cluster.spans[inner].parent_span_id = Some(outer);
    }

    let analysis = cluster.analysis();
    let writes = analysis.report().budget(Population::Writes).unwrap();
    assert_eq!((writes.requests, writes.failed, writes.time_ns), (20, 1, 80 * MS));
}

/// Store 1 leads for a second, and store 2 from three seconds later on.
fn with_new_leader() -> Cluster {
    let mut cluster = Cluster::empty();
    for at in (0..T).step_by(50) {
        cluster.background("raft.step", 2, at..at);
        cluster.set("message.type", Value::Str("heartbeat".into()));
        cluster.set("message.from_store", Value::Int(1));
        cluster.set("raft.region_id", Value::Int(1));
    }
    for at in (4 * T..8 * T).step_by(50) {
        cluster.served(READ, (2, 1), at..at + 2);
    }
    cluster
}

#[test]
fn a_leader_that_vanishes_is_a_finding_without_its_spans() {
    let analysis = with_new_leader().analysis();
    let finding = analysis.report().first_finding().unwrap();
    assert_eq!(
        (finding.label, finding.at_fault[0].to_string()),
        ("leader_change", "store 1".to_owned())
    );

    // A caller that waited meanwhile has that cause.
    let mut waiting = with_new_leader();
    waiting.background("raft.read", 2, T..4 * T);
    let analysis = waiting.analysis();
    let found: Vec<_> = analysis
        .report()
        .findings
        .iter()
        .map(|found| (found.label, found.impact.affected))
        .collect();
    assert_eq!(found, [("leader_change", 1)]);

    // A leader that hands over goes on as a follower.
    let mut transfer = with_new_leader();
    transfer.background("raft.persist", 1, 5 * T..5 * T + 1);
    assert_eq!(findings(&transfer, None), [""; 0]);
}

#[test]
fn immediate_rejections_have_the_rank_of_their_outage_and_set_no_threshold() {
    let mut cluster = with_new_leader();
    for at in (T + 500..3 * T).step_by(10) {
        cluster.background("raft.read", 2, at..at);
        cluster.set("error.type", Value::Str("not_leader".into()));
    }
    cluster.served(READ, (2, 1), 8 * T..8 * T + 300);

    let analysis = cluster.analysis();
    let first = analysis.report().first_finding().unwrap();
    expect!["the leader, store 1, vanished"].assert_eq(&first.headline);
    assert_eq!(analysis.report().budget(Population::Reads).unwrap().slow, 1);
}

#[test]
fn a_lasting_apply_lag_shows_in_the_baseline_samples_of_a_dump() {
    let mut cluster = Cluster::empty();
    for number in 0..30 {
        let root = cluster.read(number * 500, &[(2, 1, 2)], 40);
        cluster.keep(root.0 as usize - 1, "baseline");
    }
    assert_eq!(findings(&cluster, None), ["apply_lag_leader"]);
}

#[test]
fn an_election_span_shows_a_leader_of_which_nothing_else_is_recorded() {
    let mut cluster = with_new_leader();
    cluster.spans.retain(|span| &*span.name != "raft.step");
    assert_eq!(findings(&cluster, None), [""; 0]);

    cluster.background("raft.election", 2, T..4 * T);
    cluster.set("message.from_store", Value::Int(1));
    cluster.set("raft.region_id", Value::Int(1));
    let headline = cluster.analysis().report().first_finding().unwrap().headline.clone();
    expect!["the leader, store 1, vanished"].assert_eq(&headline);
}

#[test]
fn a_stall_of_a_busy_leader_is_a_finding_without_a_slow_request() {
    let with_stall_of = |store| {
        let mut cluster = Cluster::empty();
        for at in (0..2 * T).step_by(20).filter(|at| !(T - 10..T + 400).contains(at)) {
            cluster.served(READ, (1, 1), at..at + 2);
        }
        cluster.stall(store, T..T + 400);
        findings(&cluster, None)
    };
    assert_eq!(with_stall_of(1), ["runtime_stall"]);
    assert_eq!(with_stall_of(3), [""; 0]);
}

#[test]
fn another_group_that_works_during_an_fsync_does_not_make_it_asynchronous() {
    let mut cluster = Cluster::empty();
    for at in (0..T).step_by(20) {
        cluster.served(READ, (1, 1), at..at + 2);
    }
    for at in (2 * T..6 * T).step_by(T as usize) {
        cluster.served(READ, (1, 1), at - 1..at + 210);
        cluster.background("raft.persist", 1, at..at + 100);
        cluster.background("raft.persist", 1, at + 100..at + 200);
        for other in [at + 50, at + 150] {
            cluster.served(READ, (1, 2), other..other + 2);
        }
    }
    assert_eq!(findings(&cluster, None), ["disk_sync"]);
}

#[test]
fn overlapping_fsyncs_take_no_longer_than_the_write_in_its_diagram() {
    let mut cluster = Cluster::empty();
    for at in (0..T).step_by(20) {
        cluster.served(WRITE, (1, 1), at..at + 2);
    }
    cluster.served(WRITE, (1, 1), 2 * T..2 * T + 400);
    let write = TraceId(cluster.trace);
    for at in (2 * T..2 * T + 400).step_by(100) {
        cluster.background("raft.persist", 1, at..at + 100);
        cluster.background("raft.persist", 1, at + 10..at + 90);
    }

    let sequence = RequestView::new(&cluster.analysis(), Some(write)).unwrap();
    let labels: Vec<&str> = sequence.activations.iter().map(|bar| &*bar.label.text).collect();
    assert!(labels.contains(&"fsync ×8, 400 ms in total"), "{labels:?}");
}

#[test]
fn the_other_spans_of_a_store_get_one_line() {
    let mut cluster = Cluster::new();
    for number in 0..60 {
        let at = T + number * T;
        cluster.background("join_cluster", 1, at..at + if number % 10 == 0 { 900 } else { 2 });
    }
    let analysis = cluster.analysis();
    assert!(analysis.report().first_finding().is_none(), "{analysis}");
    assert_eq!(analysis.to_string().matches("join_cluster").count(), 1, "{analysis}");
}

#[test]
fn the_tail_that_a_low_threshold_keeps_is_no_slow_network() {
    let dump = |extra_ms: u64| {
        let mut cluster = Cluster::empty();
        for number in 0..80 {
            let (ms, reason) = match number % 8 {
                0 => (3, "baseline"),
                step => (7 + step + extra_ms * (step / 3), "slow"),
            };
            let root = cluster.read(number * 200, &[(2, ms - 1, ms)], 0);
            cluster.keep(root.0 as usize - 1, reason);
        }
        cluster.stall(1, 0..0);
        cluster.analysis()
    };

    let calm = dump(0);
    assert!(calm.report().first_finding().is_none(), "{calm}");
    assert!(calm.to_string().starts_with("a sample of 80 reads"), "{calm}");

    let delayed = dump(40);
    let finding = delayed.report().first_finding().unwrap();
    assert_eq!((finding.label, finding.confidence), ("quorum_network", Confidence::Likely));
}

#[test]
fn in_a_dump_the_network_is_only_possible_beside_a_larger_fault_of_its_store() {
    let mut cluster = Cluster::empty();
    for number in 0..40 {
        let (ms, reason) = if number % 4 == 0 { (150, "slow") } else { (2, "baseline") };
        let root = cluster.read(2 * T + number * 200, &[(2, ms - 1, ms)], 0);
        cluster.keep(root.0 as usize - 1, reason);
    }
    cluster.stall(1, 0..0);
    let found = |cluster: &Cluster| -> Vec<_> {
        cluster
            .analysis()
            .report()
            .findings
            .iter()
            .map(|found| (found.label, found.confidence))
            .collect()
    };
    assert_eq!(found(&cluster), [("quorum_network", Confidence::Likely)]);

    cluster.served(READ, (1, 1), T - 10..T - 8);
    cluster.stall(1, T..2 * T - 10);
    assert_eq!(
        found(&cluster),
        [("runtime_stall", Confidence::Likely), ("quorum_network", Confidence::Possible)]
    );
}

#[test]
fn a_persist_span_that_cannot_include_a_flush_is_a_gap() {
    let gaps = |persist_ns| {
        let mut cluster = Cluster::new();
        for at in (0..200).step_by(10) {
            cluster.background("raft.persist", 1, at..at);
            cluster.spans.last_mut().unwrap().end_ns += persist_ns;
        }
        let coverage = Coverage::new(&Assembly::new(&cluster.traces()));
        coverage.gaps.iter().any(|gap| gap.kind == GapKind::ShortFsyncs)
    };
    assert!(gaps(8_000) && !gaps(400_000));
}

#[test]
fn a_request_span_that_only_starts_its_wait_is_a_gap_and_a_timeout_is_not() {
    let gaps = |request_ns| {
        let mut cluster = Cluster::empty();
        for at in (0..10 * T).step_by(1_000) {
            let root = cluster.served(READ, (1, 1), at..at + 700);
            cluster.spans[root].end_ns = at * MS + request_ns;
        }
        let coverage = Coverage::new(&Assembly::new(&cluster.traces()));
        coverage.gaps.iter().any(|gap| gap.kind == GapKind::ShortRequests)
    };
    assert_eq!([77_000, 100 * MS, 700 * MS].map(gaps), [true, false, false]);
}

#[test]
fn a_vanished_leader_is_named_although_a_read_is_retried_on_its_successor() {
    let mut cluster = with_new_leader();
    cluster.background("raft.read", 2, T..4 * T + 2);
    let read = cluster.spans.last().unwrap().span_id;
    for (ms, role) in [(T..4 * T - 100, "follower"), (4 * T..4 * T + 2, "leader")] {
        cluster.span("raft.read_index", 2, Some(read), ms);
        cluster.set("raft.role", Value::Str(role.into()));
        cluster.set("raft.region_id", Value::Int(1));
        if role == "follower" {
            cluster.set("error.type", Value::Str("leader_changed".into()));
        }
    }

    let analysis = cluster.analysis();
    let first = analysis.report().first_finding().unwrap();
    expect!["the leader, store 1, vanished"].assert_eq(&first.headline);
}

impl Cluster {
    /// Adds a read of store 2 whose request and response take these milliseconds.
    fn follower_read(&mut self, at: u64, request_ms: u64, response_ms: u64) {
        let (asked, end) = (at + request_ms, at + request_ms + 2 + response_ms);
        self.background("raft.read", 2, at..end);
        let read = self.spans.last().unwrap().span_id;
        let mut cause = self.span("raft.read_index", 2, Some(read), at..end);
        self.set("raft.role", Value::Str("follower".into()));
        self.set("wait.mailbox_ns", Value::Int(0));

        for (kind, from, to, ms) in [
            ("read_index", 2, 1, asked),
            ("heartbeat", 1, 3, asked + 1),
            ("heartbeat_response", 3, 1, asked + 2),
            ("read_index_response", 1, 2, end),
        ] {
            cause = self.span("raft.step", to, Some(cause), ms..ms);
            self.set("message.type", Value::Str(kind.into()));
            self.set("message.from_store", Value::Int(from));
        }
    }
}

fn with_follower_reads() -> Cluster {
    let mut cluster = Cluster::new();
    (0..20).for_each(|number| cluster.follower_read(300 + number * 10, 1, 1));
    cluster
}

#[test]
fn a_blocking_apply_is_named_by_the_role_of_its_store() {
    let mut leader = with_follower_reads();
    leader.follower_read(T, 300, 1);
    leader.background("raft.apply", 1, T..T + 300);
    leader.assert_headline(
        Cause::ApplyLagLeader,
        &expect!["slow apply blocked the Raft thread on store 1"],
    );

    // The store's own RPC has forwarded this write, so it has no role.
    let mut follower = with_follower_reads();
    (0..20).for_each(|number| follower.background("raft.write", 2, number * 10..number * 10 + 4));
    follower.background("raft.write", 2, T..T + 302);
    follower.background("raft.apply", 2, T + 1..T + 301);
    assert_eq!(findings(&follower, None), ["apply_lag_replica"]);
}

#[test]
fn many_short_stalls_are_cited_with_their_sum() {
    let mut cluster = with_follower_reads();
    cluster.follower_read(T, 1, 300);
    for start in (0..10).map(|number| T + 10 + number * 25) {
        cluster.stall(2, start..start + 21);
    }

    let analysis = cluster.analysis();
    let finding = analysis.report().first_finding().unwrap();
    assert_eq!(finding.label, "runtime_stall");
    expect!["in the example: stalls add up to 210 ms of its waits"]
        .assert_eq(&lines_with(&finding.evidence.join("\n"), "210 ms"));
}

/// Store 2 leads and serves a read every 50 ms, except from 4 s to 5 s.
fn with_pause() -> Cluster {
    let mut cluster = Cluster::empty();
    for at in (0..4 * T).chain(5 * T + 10..8 * T).step_by(50) {
        cluster.served(READ, (2, 1), at..at + 2);
    }
    cluster
}

/// Adds reads on store 2 that time out in its mailbox. Only their process tells the store.
fn add_untaken_reads(cluster: &mut Cluster) {
    for at in (4 * T..4 * T + 600).step_by(50) {
        cluster.background("raft.read", 2, at..at + 300);
        cluster.set("error.type", Value::Str("deadline_exceeded".into()));
        let root = cluster.spans.len() - 1;
        cluster.span("raft.read_index", 2, Some(cluster.spans[root].span_id), at..5 * T);
        for span in &mut cluster.spans[root..] {
            span.attributes.retain(|attribute| &*attribute.key != "raft.store_id");
        }
    }
}

#[test]
fn reads_that_time_out_in_the_mailbox_have_the_cause_that_blocked_the_thread() {
    for (blocker, label) in
        [("raft.apply", "apply_lag_leader"), ("raft.stall", "runtime_stall"), ("", "runtime_stall")]
    {
        let mut cluster = with_pause();
        add_untaken_reads(&mut cluster);
        cluster.background("raft.persist", 2, T..T + 1);
        if blocker == "raft.apply" {
            cluster.background(blocker, 2, 4 * T..5 * T);
        }
        // A thread that never resumes records no stall.
        if !blocker.is_empty() {
            cluster.stall(2, 4 * T..5 * T);
        }

        let analysis = cluster.analysis();
        let [finding] = &analysis.report().findings[..] else { panic!("{analysis}") };
        assert_eq!((finding.label, finding.impact.affected), (label, 12), "{analysis}");
        assert_eq!(finding.store().wait_state, Some(raftlens_model::WaitState::Mailbox));
        assert_eq!(finding.chain_line().unwrap().contains("inferred"), blocker.is_empty());
    }
}

#[test]
fn a_stall_is_a_finding_from_100_ms_on_a_store_that_has_begun_to_serve_reads() {
    let found = |store, ms| {
        let mut cluster = with_pause();
        cluster.stall(store, ms);
        cluster.analysis().report().findings.iter().map(|it| it.label).collect::<Vec<_>>()
    };

    assert_eq!(found(2, 4 * T..4 * T + 100), ["runtime_stall"]);
    assert_eq!(found(2, 4 * T..4 * T + 99), [""; 0]);
    assert_eq!(found(3, 4 * T..5 * T), [""; 0]);
}

#[test]
fn a_peer_that_is_created_again_has_restarted() {
    let first_label = |has_sent_before: bool| {
        let mut cluster = with_pause();
        if has_sent_before {
            cluster.background("raft.step", 2, T..T);
            cluster.set("message.from_store", Value::Int(3));
        }
        cluster.background("raft.election", 3, 4 * T..4 * T + 50);
        cluster.set("raft.elapsed_ns", Value::Int(0));
        cluster.set("raft.reason", Value::Str("start".into()));
        cluster.background("raft.read", 3, 4 * T + 10..4 * T + 10);
        cluster.set("error.type", Value::Str("no_leader".into()));
        cluster.analysis().report().findings[0].label
    };

    assert_eq!([first_label(true), first_label(false)], ["member_down", "no_leader"]);
}

#[test]
fn attempts_that_time_out_during_an_apply_do_not_hide_that_it_blocked_the_thread() {
    let mut cluster = with_pause();
    cluster.background("raft.persist", 2, T..T + 1);
    cluster.background("raft.apply", 2, 4 * T..5 * T);
    cluster.stall(2, 4 * T..5 * T);
    for at in (4 * T..4 * T + 600).step_by(50) {
        cluster.background("raft.read", 2, at..at + 300);
        let root = cluster.spans.last().map(|span| span.span_id);
        cluster.span("raft.read_index", 2, root, at..at + 300);
        cluster.set("error.type", Value::Str("deadline_exceeded".into()));
    }

    let analysis = cluster.analysis();
    let found: Vec<_> =
        analysis.report().findings.iter().map(|it| (it.label, it.impact.affected)).collect();
    assert_eq!(found, [("apply_lag_leader", 12)], "{analysis}");
}

#[test]
fn the_backlog_after_a_pause_is_no_second_fault() {
    let mut cluster = with_pause();
    cluster.background("raft.persist", 2, T..T + 1);
    cluster.stall(2, 4 * T..5 * T);
    for queued_ms in 1..40 {
        cluster.served(READ, (2, 1), 5 * T..5 * T + queued_ms + 2);
        let attributes = &mut cluster.spans.last_mut().unwrap().attributes;
        attributes.retain(|attribute| &*attribute.key != "wait.mailbox_ns");
        cluster.set("wait.mailbox_ns", Value::Int((queued_ms * MS) as i64));
    }

    let analysis = cluster.analysis();
    let [finding] = &analysis.report().findings[..] else { panic!("{analysis}") };
    assert!(finding.label == "runtime_stall" && finding.impact.affected > 20, "{analysis}");
}
