//! A headline is true of every request that it counts, has every place at fault, and follows its cause.

use expect_test::expect;
use raftlens_tracer::analysis::{Finding, Place};

use crate::run::Run;

/// Returns the findings on some commands, which `; ` separates.
fn findings(world: &str, commands: &str) -> Vec<Finding> {
    let script = format!("world {world}; elect n1; write n1 k v; {commands}");
    Run::new(&script.replace("; ", "\n")).findings
}

fn counted(findings: &[Finding]) -> Vec<(&str, u64)> {
    findings.iter().map(|finding| (&*finding.headline, finding.impact.affected)).collect()
}

#[test]
fn each_error_is_a_finding_of_its_own_with_every_store_that_returned_it() {
    let found = findings(
        "",
        "load: repeat 10ms for 500ms read n1 k; run 100ms; flashback r1 begins; run 25ms; \
         flashback r1 ends; run 200ms; repeat 10ms for 50ms read n2 k; repeat 10ms for 50ms read n3 k",
    );
    let [misdirected, flashback] = counted(&found)[..] else { panic!("{:?}", counted(&found)) };
    assert_eq!(misdirected, ("requests sent to stores 2 and 3, whose leader is store 1", 10));
    assert!(flashback.0.contains("flashback") && flashback.1 <= 3, "{flashback:?}");
}

#[test]
fn a_link_that_is_always_slow_is_not_at_fault_when_another_becomes_so() {
    // With 40 ms, the distant voter completes the quorum.
    for delay in ["10ms", "40ms"] {
        let commands = format!(
            "slow n1<->n3 30ms; load: repeat 10ms for 1s read n1 k quorum; run 600ms; \
             slow n1<->n2 {delay}; run 200ms; slow n1<->n2 0ms"
        );
        let first = findings("", &commands).remove(0);
        let ends = Vec::from_iter(first.at_fault.iter().flat_map(Place::ends));
        assert!(ends.contains(&&Place::Store(2)), "{}", first.headline);
        assert!(!ends.contains(&&Place::Store(3)), "{}", first.headline);
    }
}

#[test]
fn slow_applies_on_all_stores_are_one_finding() {
    let found = findings(
        "",
        "w: repeat 20ms for 800ms write leader k; a: repeat 20ms for 800ms read n2 k replica; \
         b: repeat 20ms for 800ms read n3 k replica; run 500ms; stall apply * 30ms; run 150ms; \
         stall apply * 0ms",
    );
    assert_eq!(found.len(), 1, "{:?}", counted(&found));
    assert!(found[0].headline.contains("stores 1, 2 and 3"), "{}", found[0].headline);
}

#[test]
fn a_voter_that_is_down_is_named_beside_the_slow_one() {
    let found = findings(
        "",
        "w: repeat 20ms for 1s write leader k; r: repeat 20ms for 1s read n1 k quorum; run 300ms; \
         crash n3; run 300ms; stall disk n2 30ms; run 200ms; stall disk n2 0ms",
    );
    assert_eq!(found[0].at_fault, [Place::Store(2)]);
    expect![[r#"
        the quorum also waited for store 3
        store 3 was down or cut off meanwhile"#]]
    .assert_eq(&found[0].remarks().join("\n"));
}

#[test]
fn a_partition_stands_before_the_stale_leader_that_it_caused() {
    let found = findings(
        "voters=5",
        "load: repeat 10ms for 3s read n1 k; run 500ms; cut n3,n4,n5->n1; run 400ms; heal",
    );
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.label)), ["partition", "stale_leader"]);
    assert!(found[1].impact.affected > found[0].impact.affected);
}

#[test]
fn a_wait_for_a_thread_without_any_record_has_no_cause() {
    let script = "world\nelect n1\nwrite n1 k v\nload: repeat 10ms for 600ms read n1 k quorum\n\
                  run 400ms\npause raft n1\nrun 60ms\nresume raft n1";
    assert!(!Run::new(script).findings.is_empty());

    let run = Run::with_spans(script, |traces| {
        traces.spans.retain(|span| !span.name.starts_with("raft.") && span.name != "step");
        for span in &mut traces.spans {
            span.attributes.retain(|attribute| !attribute.key.starts_with("wait."));
        }
    });
    assert!(run.findings.iter().all(|it| it.label != "poller_busy"), "{}", run.headlines());
}
