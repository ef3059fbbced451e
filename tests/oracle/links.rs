//! Each direction of a link is judged by the messages and silences of all stores.

use expect_test::expect;
use raftlens_tracer::analysis::{Finding, Place};
use raftlens_tracer::model::WaitState;

use crate::run::Run;
use crate::stories::{first, script};

const WORLD: &str = "renew-by-tick=on";
const LEADER_READS: &str = "repeat 10ms for 400ms read leader k quorum";
const FOLLOWER_READS: &str = "repeat 10ms for 400ms read n3 k replica";

fn links(finding: &Finding) -> String {
    let mut names = Vec::from_iter(finding.at_fault.iter().map(Place::to_string));
    names.sort();
    names.join(",").replace("store ", "").replace(' ', "")
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_cut_has_a_direction_if_its_opposite_worked_medium_test() {
    for (fault, load, blamed, headline) in [
        (
            "cut n2,n3->n1",
            LEADER_READS,
            "2->1,3->1",
            expect!["one-way network partition from stores 2 and 3 to store 1"],
        ),
        (
            "cut n1->n2,n3",
            LEADER_READS,
            "1->2,1->3",
            expect!["one-way network partition from store 1 to stores 2 and 3"],
        ),
        (
            "cut n1->n3",
            FOLLOWER_READS,
            "1->3",
            expect!["one-way network partition store 1 -> store 3"],
        ),
        ("cut n3->n1", FOLLOWER_READS, "3->1", expect!["network loss or delay store 3 -> store 1"]),
        (
            "isolate n3",
            FOLLOWER_READS,
            "1->3,3->1",
            expect!["network partition: store 3 was cut off from store 1"],
        ),
    ] {
        let finding = first(WORLD, &format!("{fault}; {load}; heal; run 1s"));
        assert_eq!(links(&finding), blamed);
        headline.assert_eq(&finding.headline);
    }
}

#[test]
fn a_link_that_loses_messages_both_ways_has_no_direction() {
    let run = Run::new(&script(
        "learners=1 renew-by-tick=on",
        "lose n1<->n4 40%; repeat 10ms for 1s read n4 k replica; lose n1<->n4 0%; run 1s",
    ));
    assert_eq!(links(&run.findings[0]), "1->4,4->1");

    let marks = Vec::from_iter(run.timeline.lanes.iter().flat_map(|lane| &lane.marks));
    assert!(marks.iter().all(|mark| mark.label != "no response"), "both stores ran");
}

#[test]
fn faults_of_the_two_directions_at_two_times_are_two_findings() {
    let delay =
        |link: &str| format!("slow {link} 20ms; {FOLLOWER_READS}; slow {link} 100us; run 1s");
    let run = Run::new(&script(WORLD, &format!("{}; {}", delay("n1->n3"), delay("n3->n1"))));

    let mut blamed = Vec::from_iter(run.findings.iter().map(links));
    blamed.sort();
    assert_eq!(blamed, ["1->3", "3->1"]);
}

#[test]
fn all_equally_slow_links_are_at_fault() {
    let finding = first("voters=5", &format!("slow n1->n3,n4,n5 12ms; {LEADER_READS}; run 1s"));
    expect!["network delay from store 1 to stores 3, 4 and 5"].assert_eq(&finding.headline);
    assert_eq!((&*links(&finding), &finding.store().awaited[..]), ("1->3,1->4,1->5", &[][..]));

    let finding = first(WORLD, &format!("slow n1<->n3 6ms; {FOLLOWER_READS}; run 1s"));
    expect!["network delay between store 1 and store 3"].assert_eq(&finding.headline);
}

#[test]
fn a_link_is_not_blamed_for_a_receiver_that_was_paused() {
    let pauses =
        "pause all n4; repeat 10ms for 30ms read n1 k quorum; resume all n4; run 5ms; ".repeat(8);
    let finding = first("voters=5", &format!("slow n1->n2,n3 12ms; {pauses}run 1s"));
    assert_eq!(links(&finding), "1->2,1->3");
}

#[test]
fn the_lane_of_a_slow_link_has_the_round_trips_of_follower_reads() {
    let run = Run::new(&script(WORLD, &format!("slow n1->n3 35ms; {FOLLOWER_READS}; run 1s")));

    let lane = run.timeline.lanes.iter().find(|lane| lane.is_at_fault()).unwrap();
    assert_eq!(lane.name, "store 1 <-> store 3");
    assert_eq!(lane.lengths.count_above(30_000_000), 40);
}

#[test]
fn a_store_that_missed_a_split_refuses_because_of_its_partition() {
    let finding = first(
        WORLD,
        &format!("isolate n3; run 20ms; split r1 at g; run 5ms; {FOLLOWER_READS}; heal; run 1s"),
    );
    assert_eq!((finding.label, finding.impact.affected), ("partition", 40));
    assert_eq!(finding.store().wait_state, None::<WaitState>);
}

#[test]
fn a_short_snapshot_is_not_the_cause_of_a_long_wait_for_lost_appends() {
    let commands = "w: repeat 10ms for 400ms write n1 k; f: repeat 20ms for 400ms read n3 k replica; \
        hold MsgAppend n1->n3; run 300ms; drop MsgAppend n1->n3; run 1s";
    let finding = first("renew-by-tick=on log-gc=3 log-max=10", commands);
    assert_eq!((finding.label, &*links(&finding)), ("quorum_network", "1->3"));
}
