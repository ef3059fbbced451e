//! What Multi-Raft stores do: many groups per process, rewritten contexts, and snapshots.

use std::time::Duration;

use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};
use raftlens_record::model::{TraceId, Value};
use raftlens_record::recorder::{FlightRecorder, KeptCursor, Reason};

use crate::group::{Group, Stores, store_of};

fn kept_ids(recorder: &FlightRecorder) -> Vec<TraceId> {
    recorder.kept_ids_since(&mut KeptCursor::default(), usize::MAX)
}

/// Returns the `error.type` of each kept attempt.
fn attempts(recorder: &FlightRecorder) -> Vec<Option<String>> {
    let spans = recorder.kept().spans;
    let attempts = spans.iter().filter(|span| &*span.name == "raft.read_index");
    attempts.map(|span| span.text("error.type").map(str::to_owned)).collect()
}

#[test]
fn kept_ids_cross_each_link_once_however_many_groups_share_it() {
    let stores = Stores::new();
    let mut groups: Vec<_> = (1..=200).map(|id| Group::new(&stores, id)).collect();
    let mut round_bytes = || {
        let mut bytes = 0;
        for group in &mut groups {
            group.tick(&mut |message| {
                bytes += message.compute_size();
                true
            });
        }
        stores.advance_ms(100);
        bytes
    };
    let idle = round_bytes();
    let ids: Vec<_> = (1..=64).map(TraceId).collect();
    stores.recorders[0].keep_traces(&ids);
    // Two links, each in both directions.
    assert_eq!((round_bytes() - idle) / (64 * 16), 4);
    assert_eq!(round_bytes(), idle);
    assert!(stores.recorders.iter().all(|recorder| kept_ids(recorder) == ids));
}

#[test]
fn kept_ids_survive_lost_messages_in_both_directions() {
    for (from, lost) in [(0, MessageType::MsgHeartbeat), (1, MessageType::MsgHeartbeatResponse)] {
        let stores = Stores::new();
        let mut group = Group::new(&stores, 1);
        stores.recorders[from].keep_traces(&[TraceId(7)]);
        for _ in 0..2 {
            group.tick(&mut |message| message.get_msg_type() != lost);
            stores.advance_ms(100);
        }
        assert_eq!(kept_ids(&stores.recorders[1 - from]), []);
        group.tick(&mut |_| true);
        assert_eq!(kept_ids(&stores.recorders[1 - from]), [TraceId(7)]);
    }
}

#[test]
fn a_read_whose_context_the_leader_rewrites_succeeds() {
    let rewrites: [fn(&mut Message); 3] = [
        |request| request.entries[0].data = request.entries[0].data[..16].to_vec().into(),
        |request| request.entries[0].data = request.entries[0].data.iter().rev().copied().collect(),
        // The leader does not pass the trace context on.
        |request| {
            request.context.clear();
            request.entries[0].data = [&request.entries[0].data[..16], b"lock"].concat().into();
        },
    ];
    for rewrite in rewrites {
        let stores = Stores::new();
        stores.recorders[1].keep_all_for(Duration::from_secs(60));
        let mut group = Group::new(&stores, 4);
        for id in 0..5_u128 {
            group.read(1, [&id.to_be_bytes()[..], b"key ranges"].concat(), &mut |message| {
                if message.get_msg_type() == MessageType::MsgReadIndex {
                    rewrite(message);
                }
                true
            });
        }
        assert_eq!(group.confirmed_reads, 5);
        assert_eq!(attempts(&stores.recorders[1]), vec![None; 5]);
        let spans = stores.recorders[1].kept().spans;
        let attempt = spans.iter().find(|span| &*span.name == "raft.read_index").unwrap();
        assert_eq!(attempt.attribute("raft.store_id"), Some(&Value::Int(2)));
        assert_eq!(attempt.attribute("raft.region_id"), Some(&Value::Int(4)));
    }
}

#[test]
fn a_lost_read_is_kept_as_an_error() {
    let stores = Stores::new();
    let mut group = Group::new(&stores, 1);
    group.read(1, b"lost".to_vec(), &mut |_| false);
    (0..25).for_each(|_| group.tick(&mut |_| true));
    assert_eq!(attempts(&stores.recorders[1]), [Some("deadline_exceeded".to_owned())]);
    assert_eq!(stores.recorders[1].counts().kept_for(Reason::Error), 1);
}

#[test]
fn a_snapshot_ends_apply_waits() {
    let stores = Stores::new();
    let mut group = Group::new(&stores, 1);
    let mut without_log = |message: &mut Message| {
        store_of(message.to) != 3 || message.get_msg_type() == MessageType::MsgReadIndexResp
    };
    for _ in 0..4 {
        group.nodes[0].0.propose(Vec::new(), vec![1]).unwrap();
        group.settle(&mut without_log);
    }
    group.nodes[0].0.store().wl().compact(5).unwrap();
    let open_waits = || {
        let spans = stores.recorders[2].open_traces(Duration::ZERO).spans;
        spans.iter().filter(|span| &*span.name == "raft.apply_wait").count()
    };
    group.read(2, b"before".to_vec(), &mut without_log);
    assert_eq!(open_waits(), 1);
    let mut snapshots = 0;
    for _ in 0..3 {
        group.tick(&mut |message| {
            snapshots += usize::from(message.get_msg_type() == MessageType::MsgSnapshot);
            true
        });
    }
    group.read(2, b"after".to_vec(), &mut |_| true);
    assert_eq!((snapshots, group.confirmed_reads, open_waits()), (1, 2, 0));
}
