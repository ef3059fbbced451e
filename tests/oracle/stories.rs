//! Incidents whose whole story is known: the chain, the reasons of elections, and what missing facts leave.

use expect_test::expect;
use raftlens_tracer::analysis::{Confidence, Finding, Place};
use raftlens_tracer::model::TraceSet;

use crate::run::Run;

const HUNG_DISK: &str = "stall disk n1 600ms; w: write n1 k w; run 1ms; stall disk n1 0ms; \
                         repeat 10ms for 700ms read n1 k quorum; run 1s";
const CUT_OFF: &str = "isolate n3; repeat 10ms for 600ms read n3 k replica; heal; run 1s";

/// Returns a script with a healthy start, and then these commands.
pub(crate) fn script(world: &str, commands: &str) -> String {
    let start = "elect n1; write n1 k v; repeat 10ms for 200ms read n1 k quorum; \
                 repeat 10ms for 200ms read n3 k replica";
    format!("world {world}; {start}; {commands}").replace("; ", "\n")
}

pub(crate) fn first(world: &str, commands: &str) -> Finding {
    let mut findings = Run::new(&script(world, commands)).findings;
    assert!(!findings.is_empty(), "no finding: {commands}");
    findings.remove(0)
}

#[test]
fn the_chain_leads_from_the_fsync_through_the_election_to_the_failed_reads() {
    let run = Run::new(&script("", HUNG_DISK));
    let failed = run.truth.counts.failed;
    let chain = format!(
        "WAL write and fsync of 600 ms on store 1, then an election, then {failed} failed reads"
    );
    assert_eq!(run.findings[0].chain_line(), Some(&*chain));
    assert!(run.findings[0].help[0].contains("fsync"));
}

#[test]
fn a_follower_that_is_cut_off_has_no_election_in_its_chain() {
    let finding = first("", CUT_OFF);
    expect!["network partition: store 3 was cut off from store 1"].assert_eq(&finding.headline);
    expect!["622 ms without a heartbeat round trip between store 3 and store 1, then no known leader on store 3, then 60 failed reads"].assert_eq(finding.chain_line().unwrap());
    assert!(!finding.store().chain.contains(&"leader_change".to_owned()));
}

#[test]
fn each_incident_has_its_headline() {
    let follower = "repeat 10ms for 500ms read n3 k replica";
    let writes: String = (0..9).map(|number| format!("write n1 k v{number}; ")).collect();
    let snapshot =
        format!("crash n3; {writes}run 200ms; hold MsgSnapshot n1->n3; restart n3; run 30ms");

    for (world, fault, load, headline) in [
        (
            "",
            "slow * 2ms; transfer n2",
            "repeat 1ms for 9ms read n1 k",
            expect!["leader transfer from store 1 to store 2"],
        ),
        (
            "",
            "run 1ms",
            "repeat 10ms for 50ms read n2 k",
            expect!["requests sent to store 2, whose leader is store 1"],
        ),
        (
            "deadline=50ms",
            "pause apply n3; write n1 k w",
            follower,
            expect!["apply lag on store 3"],
        ),
        (
            "",
            "hold MsgAppend n1->n3; write n1 k w",
            follower,
            expect!["append from store 1 to store 3 lost or late"],
        ),
        ("log-gc=3 log-max=4", &snapshot, follower, expect!["store 3 waited for a snapshot"]),
        (
            "",
            "pause raft n2; transfer n2; run 200ms; write n1 k w; resume raft n2",
            follower,
            expect!["Raft thread on store 2 blocked off-CPU"],
        ),
        (
            "voters=5",
            "isolate n1,n2; repeat 10ms for 300ms read n1 k",
            "repeat 10ms for 300ms read n2 k replica",
            expect!["network partition: stores 1 and 2 were cut off from stores 3, 4 and 5"],
        ),
        ("", "crash n1; crash n2", follower, expect!["stores 1 and 2 stopped responding"]),
        (
            "",
            "crash n2; crash n3",
            "repeat 10ms for 600ms read n1 k",
            expect!["stores 2 and 3 stopped responding"],
        ),
        (
            "hibernate=4",
            "run 500ms; crash n1; run 500ms",
            follower,
            expect!["store 1 stopped responding (down, or cut off and not recorded)"],
        ),
        (
            "learners=1",
            "isolate n4",
            "repeat 10ms for 1200ms read n4 k replica",
            expect!["network loss or delay between store 1 and store 4"],
        ),
        (
            "",
            "slow n2,n3->n1 60ms",
            "repeat 2ms for 400ms read n1 k",
            expect!["network delay from stores 2 and 3 to store 1"],
        ),
    ] {
        let finding = first(world, &format!("{fault}; {load}"));
        headline.assert_eq(&finding.headline);
    }
}

#[test]
fn a_healthy_cluster_records_only_its_start_and_its_first_election() {
    for world in ["", "hibernate=4", "voters=5 renew-by-tick=on"] {
        let script = script(world, "run 2s; read n3 k replica; run 1s; read n1 k");
        Run::with_spans(&script, |traces| {
            for fact in traces.spans.iter().filter(|it| it.attribute("raft.elapsed_ns").is_some()) {
                assert!(
                    matches!(fact.text("raft.reason"), Some("new" | "start")),
                    "{world}: {fact:?}"
                );
            }
        });
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_missing_kind_of_fact_never_leads_to_another_fault_medium_test() {
    for dropped in ["raft.", "raft.persist", "raft.silence", "raft.election"] {
        let drop = |traces: &mut TraceSet| traces.spans.retain(|it| !it.name.starts_with(dropped));

        for finding in Run::with_spans(&script("", HUNG_DISK), drop).findings {
            assert!(
                finding.at_fault.iter().all(|place| *place == Place::Store(1)),
                "{dropped}: {finding:?}"
            );
        }
        for finding in Run::with_spans(&script("", CUT_OFF), drop).findings {
            assert!(finding.confidence < Confidence::Confirmed, "{dropped}: {finding:?}");
            assert!(
                finding.headline.contains("store 3") && finding.label != "leader_change",
                "{finding:?}"
            );
        }
    }
}

#[test]
fn a_voter_that_was_already_silent_is_named() {
    let finding =
        first("", "crash n3; run 200ms; isolate n2; repeat 10ms for 400ms read n1 k quorum");
    expect![[r#"
        the quorum also waited for store 3
        store 3 was down or cut off meanwhile"#]]
    .assert_eq(&finding.remarks().join("\n"));
}

#[test]
fn a_jump_of_the_clock_is_no_stall() {
    let jumps = "clock n1 ahead 200ms\nrepeat 5ms for 40ms read n1 k\n".repeat(6);
    let run =
        Run::new(&format!("world\nelect n1\nslow * 3ms\nrepeat 5ms for 400ms read n1 k\n{jumps}"));
    let found = Vec::from_iter(run.findings.iter().map(|it| (it.label, it.impact.affected)));
    assert_eq!(found, [("lease_expired", 12)]);
}

#[test]
fn a_partition_is_not_blamed_for_the_reads_before_it() {
    let commands = "hold MsgAppend n2->n1,n3; transfer n2; run 25ms; repeat 1ms for 5ms read n2 k; \
                    release MsgAppend n2->n1; isolate n3; run 500ms";
    assert_eq!(first("", commands).label, "new_leader");
}

#[test]
fn a_timeout_on_another_link_does_not_make_a_delay_a_partition() {
    let commands = "slow n1,n3,n4,n5->n2 400ms; write n1 k w; run 300ms; slow n2,n3,n4,n5->n1 70ms; \
                    repeat 5ms for 60ms read n1 k quorum";
    assert_eq!(first("voters=5", commands).label, "quorum_network");
}
