//! The recorder's capacity, per trace and in total: every cell is usable, and drops are counted.

use std::collections::HashMap;
use std::time::Duration;

use crate::manual_clock::{MANY, named, recorded, recorder};
use raftlens_model::{Status, Value};
use tracing::field::Empty;
use tracing::info_span;

#[test]
fn a_trace_spans_several_blocks() {
    let traces = recorded(|_| {
        let root = info_span!("root").entered();
        for number in 0..MANY {
            info_span!("child", number, text = "some text that takes room").in_scope(|| {
                info_span!("grandchild", number).in_scope(|| {});
            });
        }
        drop(root);
    });
    let children: Vec<_> = traces.spans.iter().filter(|span| &*span.name == "child").collect();
    let root = named(&traces, "root");
    assert!(children.iter().all(|child| child.parent_span_id == Some(root.span_id)));
    let numbers: Vec<_> = children.iter().map(|child| child.attribute("number")).collect();
    let expected: Vec<_> = (0..MANY).map(Value::Int).collect();
    assert_eq!(numbers, expected.iter().map(Some).collect::<Vec<_>>());
    assert_eq!(traces.spans.len() as i64, 1 + 2 * MANY);
}

#[test]
fn an_exhausted_pool_drops_and_counts_whole_traces() {
    // 64 blocks.
    let (recorder, _) = recorder(|builder| builder.memory_bytes(2 * 64 * 2048));
    recorder.keep_all_for(Duration::from_secs(1 << 20));
    tracing::subscriber::with_default(recorder.clone(), || {
        let open: Vec<_> = (0..100).map(|number| info_span!("read", number)).collect();
        for read in &open {
            read.in_scope(|| info_span!("inspect").in_scope(|| tracing::info!("checked")));
        }
        drop(open);
    });
    let counts = recorder.counts();
    assert_eq!(counts.traces_without_room, 36, "{counts:?}");
    assert_eq!(counts.lost(), 36 + counts.kept_without_room);
    let kept = recorder.kept();
    // Half of the blocks may wait for the collector.
    assert_eq!(kept.spans.iter().filter(|span| &*span.name == "read").count(), 32);
    assert_eq!(kept.spans.iter().filter(|span| &*span.name == "inspect").count(), 32);
}

#[test]
fn an_oversized_trace_reports_its_dropped_entries() {
    let (recorder, _) = recorder(|builder| builder.max_blocks_per_trace(2));
    recorder.keep_all_for(Duration::from_secs(1 << 20));
    tracing::subscriber::with_default(recorder.clone(), || {
        let _root = info_span!("root").entered();
        (0..100).for_each(|number| drop(info_span!("child", number)));
    });
    let (kept, counts) = (recorder.kept(), recorder.counts());
    let missing = 101 - kept.spans.len() as u64;
    assert!(missing > 0 && counts.spans_in_full_traces == missing, "{counts:?}");
    let dropped = named(&kept, "root").attribute("raftlens.dropped_entries");
    assert_eq!(dropped, Some(&Value::Int(missing as i64)));
}

#[test]
fn a_full_trace_keeps_the_outcome_and_the_end_of_its_root_span() {
    for is_entered in [true, false] {
        let (recorder, time) = recorder(|builder| builder.max_blocks_per_trace(2));
        recorder.keep_all_for(Duration::MAX);

        tracing::subscriber::with_default(recorder.clone(), || {
            let root =
                info_span!("root", attempts = Empty, otel.status_code = Empty, error.type = Empty);
            let _entered = is_entered.then(|| root.enter());

            // Neither the children nor the other fields of the root span may take the room of its error.
            for attempts in 1..=100 {
                drop(info_span!(parent: &root, "attempt"));
                root.record("attempts", attempts);
            }
            time.advance_us(7);
            root.record("otel.status_code", "ERROR").record("error.type", "timeout");
        });

        let (kept, counts) = (recorder.kept(), recorder.counts());
        let root = named(&kept, "root");
        assert_eq!(root.text("error.type"), Some("timeout"));
        assert_eq!((&root.status, root.duration_ns()), (&Status::Error("".into()), 7_000));

        assert_eq!(counts.spans_in_full_traces, 101 - kept.spans.len() as u64);
        let dropped = Value::Int((counts.spans_in_full_traces + counts.entries_lost) as i64);
        assert_eq!(root.attribute("raftlens.dropped_entries"), Some(&dropped));
        assert_eq!(recorder.memory().blocks_in_use, 0);
    }
}

#[test]
fn children_do_not_fill_the_reserve_of_the_root_span() {
    let (recorder, _) = recorder(|builder| builder.max_blocks_per_trace(2));
    recorder.keep_all_for(Duration::MAX);

    tracing::subscriber::with_default(recorder.clone(), || {
        let root = info_span!("root", round = Empty).entered();
        for round in 1..=3 {
            (0..100).for_each(|_| drop(info_span!("child")));
            root.record("round", round);
        }
    });
    assert_eq!(named(&recorder.kept(), "root").attribute("round"), Some(&Value::Int(3)));
}

#[test]
fn a_span_whose_error_has_no_room_still_fails() {
    let (recorder, _) = recorder(|builder| builder.max_blocks_per_trace(2));
    recorder.keep_all_for(Duration::MAX);

    tracing::subscriber::with_default(recorder.clone(), || {
        let _root = info_span!("root").entered();
        let failed = info_span!("failed", error.type = Empty);
        let succeeded = info_span!("succeeded", otel.status_code = Empty);
        (0..100).for_each(|_| drop(info_span!("child")));

        failed.record("error.type", "timeout");
        succeeded.record("otel.status_code", "OK");
        tracing::error!("gave up");
    });

    let kept = recorder.kept();
    let has_failed = |name| matches!(named(&kept, name).status, Status::Error(_));
    assert_eq!(["root", "failed", "succeeded"].map(has_failed), [true, true, false]);
}

/// A lease is used up to its last cell, by spans with and without fields.
#[test]
fn spans_without_fields_take_one_cell_each() {
    let traces = recorded(|_| {
        for number in 0..3 {
            let root = info_span!("root", number).entered();
            let other = root.clone();
            // Another thread's entries lie between those that this one has leased.
            let beside = || other.in_scope(|| (0..5).for_each(|_| drop(info_span!("beside"))));
            for _ in 0..5 {
                (0..30).for_each(|_| drop(info_span!("leaf")));
                let parent = info_span!("parent").entered();
                (0..13).for_each(|number| drop(info_span!("leaf", number)));
                drop(parent);
                let dispatch = tracing::dispatcher::get_default(Clone::clone);
                std::thread::scope(|threads| {
                    let run = || tracing::dispatcher::with_default(&dispatch, beside);
                    threads.spawn(run).join().unwrap();
                });
            }
        }
    });
    let of = |name: &str| traces.spans.iter().filter(|span| &*span.name == name).count();
    let counts = ["root", "parent", "leaf", "beside"].map(of);
    assert_eq!(counts, [3, 15, 3 * 5 * 43, 3 * 5 * 5]);
    assert_eq!(traces.spans.len(), counts.into_iter().sum::<usize>());
    let by_id: HashMap<_, _> = traces.spans.iter().map(|span| (span.span_id, span)).collect();
    assert_eq!(by_id.len(), traces.spans.len());
    for span in traces.spans.iter().filter(|span| &*span.name != "root") {
        let parent = by_id[&span.parent_span_id.unwrap()];
        assert!(["root", "parent"].contains(&&*parent.name), "{span:?}");
    }
}
