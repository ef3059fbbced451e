//! A long state gets the reason that its store recorded, and noise beside it changes nothing.

use expect_test::expect;
use raftlens_tracer::analysis::{Confidence, Finding, Place};
use raftlens_tracer::model::{Attribute, Span, TraceSet, Value};

use crate::run::Run;
use crate::stories::{first, script};

/// One write of the leader's log takes 80 ms, while reads wait for its Raft thread.
const SLOW_WRITE: &str = "stall disk n1 80ms; w: write n1 k w; run 1ms; stall disk n1 0ms; \
                          repeat 10ms for 200ms read n1 k quorum; run 1s";
const MS: i64 = 1_000_000;

fn set(span: &mut Span, key: &'static str, value: Option<Value>) {
    span.attributes.retain(|attribute| attribute.key != key);
    span.attributes.extend(value.map(|value| Attribute { key: key.into(), value }));
}

/// Returns the first finding, once each span of this name has other times, in milliseconds.
fn with_times(commands: &str, name: &str, times_ms: &[(&'static str, Option<i64>)]) -> Finding {
    let mut run = Run::with_spans(&script("", commands), |traces| {
        for span in traces.spans.iter_mut().filter(|span| span.name == name) {
            for (key, ms) in times_ms {
                set(span, key, ms.map(|ms| Value::Int(ms * MS)));
            }
        }
    });
    run.findings.remove(0)
}

fn marked_in_timeline(run: &Run) -> u64 {
    let own = run.timeline.requests.iter().filter(|series| series.name == "this finding");
    own.map(|series| series.latencies.count()).sum()
}

/// Makes the spans those of a release that recorded neither pauses nor the times of threads.
fn without_new_facts(traces: &mut TraceSet) {
    traces.spans.retain(|span| span.name != "raft.pause");
    for span in &mut traces.spans {
        set(span, "thread.cpu_ns", None);
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_times_of_its_thread_say_why_a_log_write_was_long_medium_test() {
    let no_wal = ("engine.wal_ns", Some(0));
    let cases = [
        (vec![], "disk_sync", expect!["slow Raft log fsync on store 1"]),
        (vec![("thread.cpu_ns", None)], "disk_sync", expect!["slow Raft log fsync on store 1"]),
        (
            vec![("thread.run_queue_ns", Some(75))],
            "runtime_stall",
            expect!["CPU starvation on store 1"],
        ),
        (
            vec![("thread.cpu_ns", Some(75))],
            "poller_busy",
            expect!["Raft thread on store 1 busy writing its log"],
        ),
        (
            vec![no_wal, ("engine.write_delay_ns", Some(75))],
            "write_stall",
            expect!["RocksDB write stall on store 1"],
        ),
        (
            vec![no_wal],
            "runtime_stall",
            expect!["engine write on store 1 blocked, outside its fsync"],
        ),
    ];

    let mut advice = std::collections::BTreeSet::new();
    for (times, label, headline) in &cases {
        let finding = with_times(SLOW_WRITE, "raft.persist", times);
        assert_eq!(finding.label, *label);
        headline.assert_eq(&finding.headline);
        assert_eq!(finding.at_fault, [Place::Store(1)]);
        advice.insert(finding.help[0].clone());
    }
    assert_eq!(advice.len(), cases.len() - 1, "each reason has its own advice");
}

#[test]
fn without_the_run_queue_time_a_stall_is_only_off_cpu() {
    let stall = "pause raft n3; repeat 5ms for 80ms read n3 k replica; resume raft n3; run 1s";
    expect!["Raft thread on store 3 blocked off-CPU"].assert_eq(&first("", stall).headline);

    let finding = with_times(stall, "raft.stall", &[("thread.run_queue_ns", None)]);
    expect!["Raft thread on store 3 off-CPU"].assert_eq(&finding.headline);
    assert_eq!(finding.confidence, Confidence::Likely);
}

#[test]
fn a_thread_that_slept_beside_a_starved_one_is_only_a_possible_cause() {
    let stall = "pause raft n3; repeat 5ms for 80ms read n3 k replica; resume raft n3; run 1s";
    assert_eq!(first("", stall).confidence, Confidence::Confirmed);

    // The monitor's thread woke late for as long, and had waited for a CPU.
    let run = Run::with_spans(&script("", stall), |traces| {
        let stalls = traces.spans.iter().filter(|span| span.name == "raft.stall");
        for mut pause in Vec::from_iter(stalls.cloned()) {
            pause.name = "raft.pause".into();
            pause.trace_id.0 = !pause.trace_id.0;
            set(&mut pause, "thread.run_queue_ns", Some(Value::Int(80 * MS)));
            traces.spans.push(pause);
        }
    });
    let blocked = run.findings.iter().find(|it| it.headline.contains("blocked off-CPU"));
    assert_eq!(blocked.unwrap().confidence, Confidence::Possible, "{}", run.headlines());
}

#[test]
fn a_slow_engine_call_beside_a_starved_thread_is_only_a_possible_cause() {
    let confidence = |run_queue_ms: i64| {
        let run = Run::with_spans(&script("", "repeat 2ms for 100ms read n1 k"), |traces| {
            let reads = traces.spans.iter_mut().filter(|span| span.name == "async_snapshot");
            let read = reads.max_by_key(|span| span.start_ns).unwrap();
            read.end_ns += 80 * MS as u64;
            set(read, "wait.snapshot_ns", Some(Value::Int(80 * MS)));

            // The Raft thread had a long round at the same time.
            let mut round = Span { name: "raft.poll".into(), ..read.clone() };
            round.trace_id.0 = !round.trace_id.0;
            round.attributes.retain(|attribute| attribute.key == "raft.store_id");
            for (key, ms) in [
                ("raft.elapsed_ns", 0),
                ("thread.cpu_ns", 1),
                ("thread.run_queue_ns", run_queue_ms),
            ] {
                set(&mut round, key, Some(Value::Int(ms * MS)));
            }
            traces.spans.push(round);
        });
        let engine = run.findings.iter().find(|finding| finding.label.starts_with("engine"));
        engine.unwrap_or_else(|| panic!("{}", run.headlines())).confidence
    };
    assert_eq!([confidence(0), confidence(75)], [Confidence::Confirmed, Confidence::Possible]);
}

#[test]
fn a_read_that_is_still_in_the_mailbox_does_not_call_its_thread_busy() {
    let commands = "pause raft n3; repeat 2ms for 8ms read n3 k replica";
    let finding = first("", &format!("repeat 2ms for 100ms read n3 k replica; {commands}"));
    assert_eq!((finding.label, &finding.at_fault[..]), ("still_waits", &[Place::Store(3)][..]));
}

#[test]
fn a_pause_explains_the_span_that_was_open() {
    let commands = "stall apply n1 500us; w: write n1 k w; run 500us; r: read n1 k quorum; run 250us; \
                    pause all *; run 700ms; resume all *; stall apply n1 0ms; run 1s";
    let run = Run::new(&script("tick=100ms lease=850ms deadline=5s", commands));
    assert_eq!(run.findings.len(), 1, "{}", run.headlines());
    assert_eq!(run.findings[0].headline, "process pause on stores 1, 2 and 3");

    let run =
        Run::with_spans(&script("tick=100ms lease=850ms deadline=5s", commands), without_new_facts);
    assert!(run.findings[0].headline.starts_with("all stores stalled"), "{}", run.headlines());
    assert_eq!(run.findings[0].confidence, Confidence::Likely);
}

#[test]
fn a_fault_of_all_stores_is_one_finding_without_requests() {
    let load = "repeat 10ms for 100ms read n3 k replica";
    for (part, expected) in [
        ("all", expect!["process pause on stores 1, 2 and 3"]),
        ("reader", expect!["the callers' async runtime was blocked"]),
        ("raft", expect!["Raft thread on stores 1 and 3 blocked off-CPU"]),
    ] {
        let commands = format!(
            "repeat 10ms for 20ms read n1 k quorum; pause {part} *; run 500ms; resume {part} *; run 5ms; {load}"
        );
        let run = Run::new(&script("tick=100ms lease=850ms renew-by-tick=on", &commands));
        assert_eq!(run.findings.len(), 1, "{}", run.headlines());
        let headline = run.findings[0].headline.as_str();
        expected.assert_eq(headline);
        assert_eq!(marked_in_timeline(&run), run.findings[0].impact.affected);

        let mut lanes = run.timeline.lanes.iter().filter(|lane| lane.is_at_fault());
        assert!(lanes.all(|lane| lane.fault == headline), "{:?}", run.timeline.lanes);
    }
}

#[test]
fn short_pauses_add_up_as_under_a_cpu_quota() {
    let periods = "pause all *; run 80ms; resume all *; run 5ms; read n1 k; run 15ms; ".repeat(5);
    let finding = first("tick=100ms lease=850ms renew-by-tick=on", &format!("{periods}run 10ms"));
    assert_eq!(
        (&*finding.headline, finding.windows_ns.len()),
        ("process pause on stores 1, 2 and 3", 5)
    );
}

#[test]
fn a_pause_comes_before_a_slow_link_only_if_it_costs_more() {
    let first_label = |pause_ms: u64| {
        let pause = format!("pause all *; run {pause_ms}ms; resume all *; run 50ms");
        let delay = "slow n1->n2,n3 100ms; repeat 110ms for 2s read n1 k quorum; run 200ms";
        let commands = format!("repeat 5ms for 300ms read n1 k quorum; {pause}; {delay}");

        let run = Run::new(&script("tick=100ms lease=850ms renew-by-tick=on", &commands));
        assert_eq!(run.findings.len(), 2, "{}", run.headlines());
        run.findings[0].label
    };

    assert_eq!(first_label(300), "quorum_network");
    assert_eq!(first_label(800), "runtime_stall");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn noise_changes_neither_the_store_nor_the_period_of_a_fault_medium_test() {
    let pause = |store: u64, ms: u64| {
        format!(
            "pause raft n{store}; repeat 4ms for {ms}ms read n{store} k replica; resume raft n{store}; run 3s"
        )
    };
    let world = "tick=100ms lease=850ms deadline=5s renew-by-tick=on";
    let (fault, noise) = (pause(3, 500), [pause(2, 4), pause(3, 16), pause(2, 8)].join("; "));

    let alone = first(world, &fault);
    let run = Run::new(&script(world, &format!("{fault}; {noise}")));
    let beside = &run.findings[0];
    assert_eq!((&beside.headline, &beside.windows_ns), (&alone.headline, &alone.windows_ns));
    assert_eq!(
        (beside.impact.affected, run.requests[0].len() as u64),
        (alone.impact.affected, alone.impact.affected)
    );
    assert_eq!(marked_in_timeline(&run), alone.impact.affected);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_long_fault_takes_no_healthy_read_medium_test() {
    let reads = |ms: u64| format!("repeat 10ms for {ms}ms read n3 k replica");
    let commands = format!(
        "slow * 500us; {}; slow n1<->n3 25ms; {}; run 200ms; slow n1<->n3 500us; run 200ms; {}",
        reads(400),
        reads(1500),
        reads(400)
    );
    assert_eq!(first("renew-by-tick=on", &commands).impact.affected, 150);
}
