//! Generates the spans of three stores whose followers have a slow fsync now and then.

use std::time::UNIX_EPOCH;

use raftlens_tracer::model::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value};

const US: u64 = 1_000;
/// Every 20th write waits for a slow fsync, and so does this one.
pub(crate) const SLOW_WRITE: TraceId = TraceId(200);

fn text(key: &'static str, value: &str) -> Attribute {
    Attribute { key: key.into(), value: Value::Str(value.into()) }
}

fn number(key: &'static str, value: u64) -> Attribute {
    Attribute { key: key.into(), value: Value::Int(value as i64) }
}

/// Returns 20 writes per second, with nine spans each, from `age_s` seconds ago on.
pub(crate) fn slow_follower_disks(writes: u64, age_s: u64) -> TraceSet {
    let first_ns = (UNIX_EPOCH.elapsed().unwrap().as_secs() - age_s) * 1_000_000_000;
    let resource =
        |store| Resource { attributes: vec![text("service.name", &format!("store-{store}"))] };
    TraceSet {
        resources: (1..=3).map(resource).collect(),
        spans: (1..=writes).flat_map(|id| write(id, first_ns + id * 50_000 * US)).collect(),
    }
}

fn write(id: u64, start_ns: u64) -> Vec<Span> {
    let is_slow = id.is_multiple_of(20);
    let fsync_us = if is_slow { 40_000 } else { 500 };

    let mut spans: Vec<Span> = Vec::new();
    let mut add =
        |name: &str, store: u64, parent, [from_us, to_us]: [u64; 2], more: &[Attribute]| {
            let span_id = SpanId(id * 16 + spans.len() as u64);
            let trace = if name == "raft.persist" { span_id.0 << 32 } else { id };
            spans.push(Span {
                trace_id: TraceId(trace.into()),
                span_id,
                parent_span_id: parent,
                name: name.into(),
                start_ns: start_ns + from_us * US,
                end_ns: start_ns + to_us * US,
                resource: store as u32 - 1,
                attributes: [&[number("raft.store_id", store)], more].concat(),
                ..Span::default()
            });
            Some(span_id)
        };
    let message = |kind, from, kept_us| {
        [
            text("message.type", kind),
            number("message.from_store", from),
            number("message.kept_ns", kept_us * US),
            number("wait.mailbox_ns", US),
        ]
    };

    let root =
        add("raft.write", 1, None, [0, fsync_us + 700], &[text("slow", &is_slow.to_string())]);
    let as_leader = [text("raft.role", "leader"), number("wait.mailbox_ns", US)];
    let commit = add("raft.commit", 1, root, [5, fsync_us + 690], &as_leader);
    add("raft.persist", 1, None, [10, 300], &[]);
    for store in [2, 3] {
        let step = add("raft.step", store, commit, [400, 405], &message("append", 1, 0));
        add("raft.persist", store, None, [410, fsync_us + 410], &[]);

        let acked_us = fsync_us + 500 + 20 * store;
        add(
            "raft.step",
            1,
            step,
            [acked_us, acked_us + 5],
            &message("append_response", store, fsync_us + 20),
        );
    }
    spans
}
