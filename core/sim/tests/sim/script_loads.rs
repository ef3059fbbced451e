//! Background loads, the faults that they meet, and scripts as people type them.

use expect_test::expect;
use raftlens_store_sim::Watch;
use raftlens_store_sim::script::{Keep, Played, play, play_keeping};

/// Plays commands, separated by `;`, in a world whose leader n1 has written `k`.
fn run(commands: &str) -> Played {
    let script = format!("world;elect n1;write n1 k v;run 25ms;{commands}").replace(';', "\n");
    let played = play(&script, &[]).expect("a valid script");
    assert_eq!(played.violations, [], "{}", played.text);
    played
}

/// Returns the true latency of each answered read, in microseconds.
fn read_latencies(played: &Played) -> Vec<u64> {
    let history = played.world.as_ref().expect("a world").history();
    let reads = history.ops.iter().filter(|op| !op.is_write());
    reads.filter_map(|op| Some((op.returned_ns? - op.invoked_ns) / 1_000)).collect()
}

#[test]
fn loads_overlap_and_run_to_their_ends_after_the_last_line() {
    let played = run("a: repeat 10ms for 1s read n2 k replica;b: repeat 20ms for 1s write n1 x;\
                      c: repeat 20ms for 1s write n1 x;run 95ms;result b");

    assert_eq!(read_latencies(&played).len(), 100);
    assert_eq!(played.text.matches("write n1 x\n  -> 50 times written\n").count(), 2);
    assert!(played.text.ends_with("result b\n  -> 5 times written\n"), "{}", played.text);
    assert_eq!(play(&played.text, &[]).unwrap().text, played.text);

    let mut world = played.world.unwrap();
    assert!(world.now_ns() < 1_030_000_000);
    assert!(world.check_history());
}

#[test]
fn a_load_follows_the_leader() {
    let played = run("a: repeat 10ms for 1s read leader k;run 105ms;transfer n2;wait a");
    assert_eq!(read_latencies(&played).len(), 100);

    let story = played.world.unwrap().story();
    assert_eq!(story.operations.values().filter(|operation| operation.node == 2).count(), 89);
}

#[test]
fn a_load_on_a_paused_node_ends() {
    let played = run("pause all n1;a: repeat 10ms for 100ms read n1 k;wait a");
    let results = played.text.lines().filter_map(|line| line.strip_prefix("  -> "));
    expect![[r#"
        written
        10 times no answer yet"#]]
    .assert_eq(&Vec::from_iter(results).join("\n"));
}

#[test]
fn a_short_interval_gives_the_exact_count() {
    assert_eq!(read_latencies(&run("repeat 1us for 3ms read n1 k")).len(), 3_000);
}

#[test]
fn slow_apply_delays_the_reads_of_that_node_until_it_ends() {
    let played = run("stall apply n3 20ms;write n1 k b;read n2 k replica;read n3 k replica;\
                      stall apply n3 0ms;write n1 k c;read n3 k replica");
    assert!(matches!(read_latencies(&played)[..], [..1_000, 19_000..21_000, ..1_000]));
}

#[test]
fn only_the_named_link_loses_messages() {
    let played = run(
        "lose n1<->n3 100%;read n2 k replica;read n3 k replica 10ms;lose * 0%;read n3 k replica",
    );
    assert!(
        matches!(read_latencies(&played)[..], [..1_000, 10_000..50_000, ..1_000]),
        "{}",
        played.text
    );
}

#[test]
fn a_burden_slows_every_kind_of_read() {
    for burden in ["blocks 10 500us", "snapshots 5ms"] {
        for read in [
            "read n1 k",
            "read n1 k quorum",
            "read n1 k scan",
            "read n2 k replica",
            "run 200ms;read n1 k",
            "run 200ms;read n1 k scan",
            "batch b n1;read n1 k last-of=b",
        ] {
            let latencies =
                read_latencies(&run(&format!("burden n1 {burden};burden n2 {burden};{read}")));

            // The local reader finds its lease expired only after a snapshot of its own.
            let calls =
                if burden.starts_with("snapshots") && read.starts_with("run") { 2 } else { 1 };
            assert_eq!(latencies[0] / 1_000, 5 * calls, "{burden}, {read}");
        }
    }
}

#[test]
fn gets_on_the_raft_thread_wait_for_each_other() {
    let played =
        run("burden n2 blocks 10 500us;a: read n2 k replica;b: read n2 k replica;run 20ms");
    assert!(matches!(read_latencies(&played)[..], [5_000..5_500, 10_000..10_500]));
}

#[test]
fn a_read_that_outlasts_its_lease_reaches_the_raft_thread_only_after_its_snapshot() {
    // Ticks wake that thread meanwhile.
    let played = run("burden n1 snapshots 90ms;a: read n1 k;burden n1 snapshots 0ms;run 200ms");
    assert!(matches!(read_latencies(&played)[..], [90_000..91_000]), "{}", played.text);
}

#[test]
fn other_spellings_give_the_same_run() {
    let hash = |script: &str| play(script, &[]).unwrap().world.unwrap().trace_hash();
    let plain =
        "world\nelect n1\nslow n1->n3 1500us\nslow n3->n1 1500us\nrun 100us\nread n3 k replica\n";
    let typed = "\u{feff}world # seed=9\nelect n1\t#first\nslow n1<->n3 1.5ms\nrun 100µs\n\
                 read n3 k replica # do not stop as planned\n";

    for end in ["\n", "\r\n", "\r"] {
        assert_eq!(hash(&typed.replace('\n', end)), hash(plain), "{end:?}");
    }
}

#[test]
fn a_key_and_a_value_may_still_begin_like_a_comment() {
    let played = run("write n1 #k #1 # a comment;read n1 #k");
    assert!(played.text.ends_with("-> #1, by lease_local\n"), "{}", played.text);
}

#[test]
fn a_node_fault_on_a_list_of_nodes_is_that_fault_on_each() {
    let outcome = |faults: &str| {
        let load = "write n1 k b;read n2 k replica;read n3 k replica;run 300ms";
        run(&format!("{faults};{load}")).world.unwrap().trace_hash()
    };

    for fault in [
        "stall disk _ 20ms",
        "slow apply _ 20ms",
        "disk _ full",
        "burden _ blocks 30 100us",
        "clock _ rate 1%",
    ] {
        let on = |lists: &[&str]| {
            outcome(&Vec::from_iter(lists.iter().map(|list| fault.replace('_', list))).join(";"))
        };
        assert_eq!(on(&["n2,n3"]), on(&["n2", "n3"]), "{fault}");
        assert_eq!(on(&["*"]), on(&["n1", "n2", "n3"]), "{fault}");
        assert_ne!(on(&["n2,n3"]), on(&["n2"]), "{fault}");
    }
}

/// Returns the output lines of `commands`.
fn output(commands: &str) -> Vec<String> {
    let text = run(commands).text;
    let lines = text.lines().filter_map(|line| line.strip_prefix("  -> "));
    lines.skip(1).map(str::to_owned).collect()
}

#[test]
fn a_change_that_does_not_happen_says_why() {
    for (commands, why) in [
        (
            "change r1 n2=learner n3=gone",
            expect!["refused: region 1: peer 103 votes: make it a learner first, then remove it"],
        ),
        (
            "remove n1",
            expect!["outcome unknown: region 1: stale command, this replica was removed; retry"],
        ),
        (
            "put n3 learner;put n2 learner",
            expect![
                "refused: region 1: proposal refused, another membership change is in progress"
            ],
        ),
        (
            "split r1 at m;run 200ms;split r1 at x",
            expect!["refused: region 1: the split key x is not inside its range"],
        ),
        (
            "merge r1 into r1",
            expect!["refused: region 1: cannot merge into region 1: they are the same"],
        ),
        ("crash n1;flashback r1 begins", expect!["n1 is down"]),
        (
            "put n3 learner;run 50ms;transfer n3",
            expect![
                "refused: region 1: peer 103 has no vote or no data, so it cannot be the leader"
            ],
        ),
        ("crash n2;transfer n2", expect!["accepted, but n2 has not become the leader"]),
        (
            "remove n3;run 50ms;change r1 n2=learner n3=gone",
            expect!["no effect on n3: it has no peer of r1"],
        ),
        ("pause raft n1;remove n3", expect!["no answer yet"]),
        (
            "unread: merge r1 into r1",
            expect!["refused: region 1: cannot merge into region 1: they are the same"],
        ),
    ] {
        let output = output(&format!("{commands};run 300ms"));
        why.assert_eq(output.last().unwrap());
    }
}

#[test]
fn a_change_that_happens_prints_nothing_and_a_refusal_is_printed_once() {
    assert_eq!(output("transfer n2;run 50ms;transfer n2;run 50ms;remove n3;run 50ms"), [""; 0]);
    assert_eq!(output("late: merge r1 into r1;wait late").len(), 1);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn idle_time_adds_nothing_to_the_story_or_log_of_a_diagram_medium_test() {
    let kept = |idle: &str| {
        let script =
            format!("world renew-by-tick=on;elect n1;isolate n3;run {idle};read n2 k replica");
        let played =
            play_keeping(&script.replace(';', "\n"), Keep::Diagram(&["MsgReadIndex"]), |it| {
                it.watch = Some(Watch { story: 0..u64::MAX, ..Watch::default() });
            });
        let world = played.unwrap().world.unwrap();
        (world.story().scenes.len(), world.log().count())
    };
    assert_eq!(kept("10s"), kept("30s"));
}
