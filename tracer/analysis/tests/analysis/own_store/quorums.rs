//! Verdicts on reads in groups of any size, and on reads that their client cancelled.

use raftlens_test_support::snapshot::lines_with;

use super::*;

/// Store 1 leads, and the learners follow the voters.
#[derive(Clone, Copy, Debug)]
struct Shape {
    voters: u32,
    learners: u32,
}

impl Cluster {
    /// Adds a read on `reader`, for which messages from the leader take `delay_ms`. The response
    /// is a child of the ack that completed the quorum if `is_linked`, and else of the request.
    fn read_in(
        &mut self,
        shape: Shape,
        (reader, at): (u32, u64),
        is_linked: bool,
        delay_ms: impl Fn(u32, &str) -> u64,
    ) {
        let step = |cluster: &mut Cluster, kind: &str, (from, to): (u32, u32), cause, at| {
            let step = cluster.span("raft.step", to, Some(cause), at..at);
            cluster.set("message.type", Value::Str(kind.into()));
            cluster.set("message.from_store", Value::Int(from.into()));
            step
        };
        self.trace += 1;
        let read = self.span("raft.read", reader, None, at..at);
        let attempt = self.span("raft.read_index", reader, Some(read), at..at);
        self.set("raft.role", Value::Str(if reader == 1 { "leader" } else { "follower" }.into()));
        let (request, asked) = match reader {
            1 => (attempt, at),
            _ => (step(self, "read_index", (reader, 1), attempt, at + 1), at + 1),
        };
        let mut votes = Vec::new();
        for peer in 2..=shape.voters + shape.learners {
            let received = asked + delay_ms(peer, "heartbeat");
            let heartbeat = step(self, "heartbeat", (1, peer), request, received);
            let ack = step(self, "heartbeat_response", (peer, 1), heartbeat, received + 1);
            votes.extend((peer <= shape.voters).then_some((received + 1, ack)));
        }
        votes.sort_unstable();
        let (mut end, ack) = votes[shape.voters as usize / 2 - 1];
        if reader != 1 {
            end += delay_ms(reader, "response");
            let cause = if is_linked { ack } else { request };
            step(self, "read_index_response", (1, reader), cause, end);
        }
        for span in [read, attempt] {
            self.spans[span.0 as usize - 1].end_ns = end * MS;
        }
    }
}

/// Calls `check` with each shape and reader, and a cluster in which that reader has a baseline.
fn for_each_shape(check: impl Fn(Cluster, Shape, u32, bool)) {
    for (voters, learners) in [(3, 0), (4, 0), (5, 0), (7, 0), (3, 1), (3, 2), (5, 2)] {
        let shape = Shape { voters, learners };
        // Without the link, the trace does not say which peers are voters.
        for is_linked in [true, learners > 0] {
            for reader in [1, 2, voters + learners] {
                let mut cluster = Cluster { spans: Vec::new(), trace: 0 };
                (0..20).for_each(|n| cluster.read_in(shape, (reader, n * 10), is_linked, |_, _| 1));
                check(cluster, shape, reader, is_linked);
            }
        }
    }
}

#[test]
fn the_links_of_all_voters_that_could_have_completed_the_majority_are_blamed() {
    for_each_shape(|mut cluster, shape, reader, is_linked| {
        let completing = shape.voters / 2 + 1;
        let delay_ms = |peer, kind: &str| match kind {
            "heartbeat" if (completing..=shape.voters).contains(&peer) => 100 * u64::from(peer),
            _ => 1,
        };
        cluster.read_in(shape, (reader, T), is_linked, delay_ms);

        let links = match shape.voters {
            3 => "1->2,1->3",
            4 => "1->3,1->4",
            5 => "1->3,1->4,1->5",
            _ => "1->4,1->5,1->6,1->7",
        };
        assert_eq!(
            cluster.verdicts(),
            [(Cause::QuorumNetwork, links.to_owned())],
            "{shape:?} {reader}"
        );
    });
}

#[test]
fn a_late_ack_that_the_quorum_did_not_need_does_not_hide_a_late_response() {
    for_each_shape(|mut cluster, shape, reader, is_linked| {
        let delay_ms = |peer, kind: &str| match kind {
            "response" => 300,
            _ if peer == shape.voters && peer != reader => 250,
            _ => 1,
        };
        cluster.read_in(shape, (reader, T), is_linked, delay_ms);
        let causes: Vec<_> = cluster.verdicts().into_iter().map(|(cause, _)| cause).collect();
        let expected = if reader == 1 { &[][..] } else { &[Cause::ReadIndexLate] };
        assert_eq!(causes, expected, "{shape:?} {reader}");
    });
}

#[test]
fn a_link_alone_is_blamed_only_where_stalls_are_recorded() {
    let mut cluster = Cluster::new().with_slow_quorum();
    cluster.background("raft.stall", 2, 0..0);
    cluster.set("wait.mailbox_ns", Value::Int(0));
    cluster.assert_headline(
        Cause::QuorumNetwork,
        &expect!["network delay between store 1 and stores 2 and 3"],
    );
    // A node that runs between short stalls would have handled the heartbeat.
    for at in (T + 10..T + 300).step_by(10) {
        cluster.background("raft.stall", 2, at..at);
        cluster.set("wait.mailbox_ns", Value::Int(8 * MS as i64));
    }
    cluster.assert_headline(
        Cause::QuorumNetwork,
        &expect!["network delay between store 1 and stores 2 and 3"],
    );
}

#[test]
fn a_cancellation_is_named_unless_the_read_was_slow_by_then() {
    for (ms, label, advice, evidence) in [
        (2, "cancelled", "client", expect!["cancelled by the client after 2.00 ms"]),
        (300, "disk_sync", "fsync", expect!["cancelled by the client after 300 ms"]),
    ] {
        let mut cluster = Cluster::new();
        cluster.background("raft.persist", 1, T..T + ms);
        cluster.trace += 1;
        let read = cluster.span("raft.read", 1, None, T..T + ms);
        cluster.span("raft.read_index", 1, Some(read), T..T + ms);
        cluster.set("error.type", Value::Str("cancelled".into()));
        let mut pipeline = Pipeline::new(&Options::embedded());
        pipeline.add(cluster.traces());
        let read = pipeline.finish().reads.groups()[0].1.slowest[0].clone();
        assert_eq!(read.verdict.label, label);
        assert!(read.next_step().contains(advice));
        evidence.assert_eq(&lines_with(&read.verdict.evidence.join("\n"), "cancelled"));
        let coverage = Coverage::new(&Assembly::new(&cluster.traces()));
        assert!(coverage.capabilities.iter().all(|row| row.name != "elections" || row.found == 0));
    }
}

#[test]
fn fsyncs_on_their_own_thread_do_not_hide_a_slow_link() {
    let mut cluster = Cluster::new().with_slow_quorum();
    for ms in [0..60, 60..120, 120..180, T..T + 280] {
        cluster.background("raft.persist", 2, ms);
    }
    cluster.assert_verdict(Cause::QuorumNetwork, SLOW_LINK);
}
