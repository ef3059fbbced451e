//! One fault is one finding, with its own requests, voters and waits.

use raftlens_tracer::analysis::{Analysis, Options, Place, Retain};
use raftlens_tracer::model::WaitState;

use crate::run::{Run, record};
use crate::scenario::Scenario;
use crate::stories::{first, script};

fn labels(run: &Run) -> Vec<&str> {
    run.findings.iter().map(|finding| finding.label).collect()
}

#[test]
fn the_recorded_ack_completes_the_quorum_of_five_voters() {
    let commands = "crash n4; crash n5; slow n1->n3 20ms; repeat 50ms for 500ms read n1 k quorum";
    let run = Run::new(&script("voters=5", &format!("{commands}; run 100ms")));

    let slow = &run.requests[0];
    let acks = run.completing_acks.iter().filter(|(op, _)| slow.contains(op));
    assert_eq!(Vec::from_iter(acks.map(|(_, store)| &**store)), ["store-3"; 10]);
    assert_eq!(run.findings[0].store().awaited, [Place::Store(4), Place::Store(5)]);
}

#[test]
fn without_a_recorded_quorum_no_ack_completes_one() {
    let commands = "slow n1->n2,n3 20ms; repeat 50ms for 500ms read n1 k quorum; run 100ms";
    let run = Run::with_spans(&script("", commands), |traces| {
        for span in &mut traces.spans {
            span.attributes.retain(|attribute| !attribute.key.starts_with("quorum."));
        }
    });

    assert_eq!(labels(&run), ["quorum_network"]);
    assert!(run.completing_acks.iter().all(|(op, _)| !run.requests[0].contains(op)));
}

#[test]
fn a_silent_learner_does_not_break_a_quorum() {
    let load =
        "repeat 5ms for 25ms read n1 k quorum; crash n4; repeat 5ms for 400ms read n1 k quorum";
    let run = Run::new(&script("learners=1", &format!("cut n2,n3->n1; {load}; heal; run 1s")));

    assert_eq!(labels(&run), ["partition"]);
    assert!(!run.findings[0].headline.contains('4'), "{}", run.headlines());
}

#[test]
fn a_client_that_keeps_a_former_leader_is_a_fault_of_its_own() {
    let commands =
        "isolate n1; repeat 10ms for 400ms read n1 k; heal; repeat 10ms for 3s read n1 k";
    let run = Run::new(&script("", commands));

    assert_eq!(labels(&run), ["partition", "stale_leader"]);
    assert!(run.findings[0].impact.affected <= 40 + 15, "{}", run.headlines());
}

#[test]
fn requests_that_fail_at_once_rank_above_fewer_slow_ones() {
    let slow =
        "burden n3 snapshots 5ms; repeat 20ms for 200ms read n3 k replica; burden n3 snapshots 0ms";
    let down = "run 2s; crash n3; repeat 20ms for 600ms read n3 k replica";
    let run = Run::new(&script("", &format!("{slow}; {down}")));

    assert_eq!(labels(&run), ["member_down", "engine_snapshot"]);
}

#[test]
fn one_cause_on_two_stores_at_two_times_is_two_findings() {
    let pause = |store: u64, ms: u64| {
        format!(
            "pause raft n{store}; repeat 5ms for {ms}ms read n{store} k replica; resume raft n{store}; run 1s"
        )
    };
    let run = Run::new(&script("", &format!("{}; {}", pause(2, 80), pause(3, 60))));

    let found: Vec<_> =
        run.findings.iter().map(|it| (it.label, &it.at_fault[..], it.impact.affected)).collect();
    assert_eq!(
        found,
        [("runtime_stall", &[Place::Store(2)][..], 16), ("runtime_stall", &[Place::Store(3)], 12)]
    );
    assert_eq!(run.requests.iter().map(Vec::len).collect::<Vec<_>>(), [16, 12]);
}

#[test]
fn the_wait_for_a_retry_is_no_time_in_transit() {
    for message in ["MsgReadIndex n3->n1", "MsgReadIndexResp n1->n3"] {
        let commands =
            format!("hold {message}; r: read n3 k replica; run 2ms; drop {message}; run 1s");
        let finding = first("renew-by-tick=on", &commands);

        assert_eq!(
            (finding.label, finding.store().wait_state),
            ("read_index_late", Some(WaitState::NoAnswer))
        );
        assert_eq!(finding.headline.contains("response"), message.contains("Resp"), "{finding:?}");
    }
}

#[test]
fn a_new_leader_holds_follower_reads_until_its_first_commit() {
    let commands = "hold MsgAppendResponse n1,n3->n2; transfer n2; run 5ms; \
                    repeat 4ms for 80ms read n3 k replica; release MsgAppendResponse n1,n3->n2; run 1s";
    assert_eq!(first("", commands).label, "new_leader");
}

#[test]
fn an_outage_of_a_store_that_serves_reads_is_a_finding_without_requests() {
    let outage = |store: u64| {
        let commands = format!("crash n{store}; run 300ms; restart n{store}; run 1s");
        Run::new(&script("", &format!("{commands}; repeat 10ms for 200ms read n3 k replica")))
    };

    let run = outage(3);
    assert_eq!((labels(&run), run.findings[0].impact.affected), (vec!["member_down"], 0));
    assert_eq!(labels(&outage(2)), [""; 0], "no read went to store 2");
}

#[test]
fn a_follower_read_has_the_first_of_two_acks_that_arrive_together() {
    // Without a lease, the leader needs a quorum. Both acks are handled in one batch, the one of n3 first.
    let commands = "run 200ms; hold MsgHeartbeatResponse n2,n3->n1; r: read n3 k replica; run 5ms; \
                    release MsgHeartbeatResponse n3->n1; release MsgHeartbeatResponse n2->n1; run 1s";
    let run = Run::new(&script("", commands));

    assert_eq!(run.completing_acks.iter().max().map(|(_, store)| &**store), Some("store-3"));
}

#[test]
fn a_response_that_is_lost_after_the_quorum_is_no_quorum_wait() {
    let commands =
        "run 200ms; hold MsgReadIndexResp n1->n3; repeat 50ms for 200ms read n3 k replica; run 3s";
    let finding = first("", commands);

    assert_eq!(finding.store().wait_state, Some(WaitState::NoAnswer), "{finding:?}");
}

#[test]
fn an_election_that_ends_the_failures_is_not_in_their_chain() {
    let commands = "crash n2; crash n3; repeat 10ms for 600ms read n1 k quorum; restart n2; run 1s";
    let finding = first("", commands);

    assert!(!finding.chain_line().unwrap().contains("an election"), "{finding:?}");
}

#[test]
fn a_leader_that_steps_down_after_its_fault_has_one_finding() {
    // A follower times out just before a busy leader returns, and a learner's ReadIndex finds no leader.
    let run = Run::new(&Scenario::generate(60429).script());
    assert_eq!(labels(&run), ["poller_busy"], "{}", run.headlines());
    assert!(run.findings[0].evidence[0].contains(&format!("{} failed", run.truth.counts.failed)));
}

#[test]
fn a_former_leader_behind_a_slow_link_has_no_outage() {
    // The leader is cut off and replaced. Then its incoming messages take 368 ms.
    let run = Run::new(&Scenario::generate(61784).script());
    assert!(run.findings.iter().all(|finding| finding.impact.affected > 0), "{}", run.headlines());
}

#[test]
fn an_ack_without_a_quorum_does_not_end_a_quorum_wait() {
    // The leader keeps one of its four followers, whose ack takes 40 ms.
    let commands = "slow n1<->n3 20ms; cut n1,n3<->n2,n4,n5; run 10ms; read n3 k replica; run 1s";
    let finding = first("voters=5 lease=5ms deadline=70ms", commands);

    assert_eq!(finding.store().wait_state, Some(WaitState::NoAnswer), "{finding:?}");
}

#[test]
fn a_burden_of_zero_duration_reads_no_blocks() {
    let commands = "burden n1 blocks 30 1ms; burden n1 blocks 30 0ms; read n1 k; run 1s";
    let counts_blocks = |script: &str| {
        let mut is_counted = false;
        Run::with_spans(script, |traces| {
            let mut attributes = traces.spans.iter().flat_map(|span| &span.attributes);
            is_counted = attributes.any(|attribute| attribute.key == "engine.block_reads");
        });
        is_counted
    };

    assert!(counts_blocks(&script("", &commands.replace("0ms", "2ms"))));
    assert!(!counts_blocks(&script("", commands)));
}

#[test]
fn an_election_before_a_crash_is_not_in_its_chain() {
    let run = Run::new(&script("", "isolate n1; w: write n1 k w; run 600ms; crash n1; run 500ms"));
    let crash = run.findings.iter().find(|finding| finding.label == "member_down").unwrap();

    assert_eq!(crash.chain_line(), Some("store 1 went down, then 1 failed write"));
}

#[test]
fn reads_that_are_refused_at_once_have_an_exit_and_no_wait() {
    let finding = first("", "transfer n2; run 200ms; repeat 10ms for 400ms read n1 k");
    assert_eq!(
        (finding.store().exit.as_deref(), finding.store().wait_state),
        (Some("not_leader"), None)
    );
}

#[test]
fn a_failed_quorum_wait_has_a_row_for_each_silent_voter() {
    let commands = "crash n3; crash n4; crash n5; repeat 10ms for 50ms read n1 k quorum; run 1s";
    let run = Run::new(&script("voters=5", commands));

    let stores = Vec::from_iter(run.silent_voters.iter().map(|(_, store)| &**store));
    assert_eq!(stores, ["store-3", "store-4", "store-5"].repeat(5));
}

#[test]
fn the_timeline_has_the_whole_outage_the_silent_voters_and_the_learners() {
    let commands = "crash n3; run 100ms; crash n4; repeat 10ms for 600ms read n4 k replica; restart n4; run 1s";
    let run = Run::new(&script("learners=1", commands));
    let lane = |name: &str| run.timeline.lanes.iter().find(|lane| lane.name == name).unwrap();

    let causes = lane("store 4").marks.iter().filter(|mark| mark.is_cause);
    assert!(causes.map(|mark| mark.time_ns.end - mark.time_ns.start).max() >= Some(600_000_000));
    assert!(lane("store 3").marks.iter().any(|mark| mark.label == "no response"));
    assert_eq!((&*lane("store 4").role, &*lane("store 2").role), ("learner", "follower"));
}

#[test]
fn a_healthy_request_of_a_rare_kind_gets_no_verdict() {
    let (_, traces) = record(
        "world\nslow * 1ms\nelect n1\nrepeat 20ms for 60ms write n1 k\nrepeat 10ms for 300ms read n1 k",
    );
    let mut options = Options::default();
    options.retain = Retain::Requests;

    let analysis = Analysis::from_traces(traces, &options);
    assert_eq!(analysis.requests().len(), 33);
    assert!(analysis.requests().iter().all(|request| request.explanation().is_none()));
}

#[test]
fn a_store_that_serves_reads_has_not_stopped() {
    let script = "world seed=163540 voters=5 split=h\nelect n3 r1\nelect n5 r2\n\
                  a: repeat 21ms for 770ms read n3 a quorum\nb: repeat 21ms for 770ms read n5 k\n\
                  c: repeat 21ms for 770ms read n2 a replica\nrun 330ms\ncut n1,n3,n4,n5->n2\n\
                  w: write n3 a v\nrun 212ms\ncrash n3\nx: write n5 k v\nrun 26ms\nrestart n3\nrun 200ms";
    let run = Run::new(script);

    assert!(!run.findings.is_empty());
    for finding in &run.findings {
        let is_healthy = |place: &Place| matches!(place, Place::Store(1 | 4 | 5));
        assert!(!finding.at_fault.iter().any(is_healthy), "{}", run.headlines());
    }
}

#[test]
fn an_ack_that_waits_for_the_log_writer_is_not_in_transit() {
    let commands = "stall disk n2 340ms; first: write n1 k w; run 290ms; pause raft n3; \
                    second: write n1 k x; run 200ms; resume raft n3; run 1s";
    let run = Run::new(&script("store-io-pool-size=1", commands));

    assert!(!run.findings.is_empty());
    assert!(!labels(&run).contains(&"quorum_network"), "{}", run.headlines());
}
