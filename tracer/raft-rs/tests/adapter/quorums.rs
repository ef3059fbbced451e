//! The recorded quorums and silences of groups with five voters, learners and joint configurations.

use std::time::Duration;

use raft::eraftpb::{ConfChange, ConfChangeType, ConfState, Message};
use raft::storage::MemStorage;
use raft::{Config, Ready};
use raftlens_raft_rs::{ReadAttempt, TracedNode, WriteAttempt};
use raftlens_record::model::{Span, Value};
use raftlens_record::recorder::FlightRecorder;
use tracing::dispatcher::DefaultGuard;

/// A group whose leader is node 1. A node receives its messages only when the test says so.
struct Group {
    nodes: Vec<TracedNode<MemStorage>>,
    in_transit: Vec<Message>,
    recorder: FlightRecorder,
    _subscriber: DefaultGuard,
}

impl Group {
    fn new(voters: &[u64], outgoing: &[u64], learners: &[u64]) -> Group {
        let recorder = FlightRecorder::builder().poll_every(None).build();
        recorder.keep_all_for(Duration::from_secs(600));
        let _subscriber = tracing::subscriber::set_default(recorder.clone());

        let mut members = ConfState::from((voters.to_vec(), learners.to_vec()));
        members.voters_outgoing = outgoing.to_vec();
        let ids = Vec::from_iter(1..=*[voters, outgoing, learners].concat().iter().max().unwrap());
        let node = |id: &u64| {
            let config = Config { heartbeat_tick: 1, ..Config::new(*id) };
            let storage = MemStorage::new_with_conf_state(members.clone());
            TracedNode::new(crate::raw_node(&config, storage))
        };

        let nodes = ids.iter().map(node).collect();
        let mut group = Group { nodes, in_transit: Vec::new(), recorder, _subscriber };
        group.nodes[0].campaign().unwrap();
        group.exchange_with(&ids.repeat(4));
        group
    }

    fn read(&mut self, id: usize, context: u8) {
        let attempt = tracing::info_span!("raft.read").in_scope(ReadAttempt::start);
        self.nodes[id - 1].read_index(vec![context], attempt);
    }

    fn write(&mut self) {
        let attempt = tracing::info_span!("raft.write").in_scope(WriteAttempt::start);
        self.nodes[0].propose_traced(Vec::new(), vec![1], attempt).unwrap();
    }

    /// Lets each of these nodes in turn receive its messages, and the leader the responses.
    fn exchange_with(&mut self, ids: &[u64]) {
        for id in ids {
            for id in [1, *id, 1] {
                self.receive(id);
                self.handle_readies(id);
            }
        }
    }

    fn receive(&mut self, id: u64) {
        for message in self.in_transit.extract_if(.., |message| message.to == id) {
            self.nodes[id as usize - 1].step(message).unwrap();
        }
    }

    fn handle_readies(&mut self, id: u64) {
        while self.nodes[id as usize - 1].has_ready() {
            let ready = self.send_and_append(id);
            let node = &mut self.nodes[id as usize - 1];
            let messages = node.advance(ready).take_messages();
            self.in_transit.extend(messages.into_iter().map(|message| node.outgoing(message)));
        }
    }

    fn send_and_append(&mut self, id: u64) -> Ready {
        let node = &mut self.nodes[id as usize - 1];
        let mut ready = node.ready();
        node.store().wl().append(ready.entries()).unwrap();
        let messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
        self.in_transit.extend(messages.into_iter().map(|message| node.outgoing(message)));
        ready
    }

    /// Returns each recorded quorum, as in `raft.commit: 2 of 1,2,3 without 3`, in alphabetical order.
    fn quorums(&self) -> Vec<String> {
        let describe = |span: &Span| {
            let completed_by = span.attribute("quorum.completed_by").and_then(Value::as_int)?;
            let voters = span.text("quorum.voters").unwrap();
            let missing = span.text("quorum.missing").unwrap_or("none");
            Some(format!("{}: {completed_by} of {voters} without {missing}", span.name))
        };
        let mut quorums = Vec::from_iter(self.recorder.kept().spans.iter().filter_map(describe));
        quorums.sort_unstable();
        quorums
    }
}

#[test]
fn a_read_and_a_write_name_the_ack_that_completed_their_quorum() {
    for (voters, outgoing, learners, acks, quorum) in [
        (&[1, 2, 3, 4, 5][..], &[][..], &[][..], &[2, 5, 3][..], "5 of 1,2,3,4,5 without 3,4"),
        (&[1, 2, 3], &[], &[4], &[4, 3], "3 of 1,2,3 without 2"),
        (&[1, 4, 5], &[1, 2, 3], &[], &[2, 3, 5], "5 of 1,2,3,4,5 without 4"),
        (&[1, 2], &[], &[], &[2], "2 of 1,2 without none"),
    ] {
        let mut group = Group::new(voters, outgoing, learners);
        group.read(1, 1);
        group.write();
        group.exchange_with(acks);
        let expected = ["raft.commit", "raft.read_index"].map(|name| format!("{name}: {quorum}"));
        assert_eq!(group.quorums(), expected);
    }
}

#[test]
fn a_single_voter_records_no_quorum() {
    let mut group = Group::new(&[1], &[], &[2]);
    group.read(1, 1);
    group.write();
    group.exchange_with(&[2]);

    let spans = group.recorder.kept().spans;
    assert!(spans.iter().any(|span| &*span.name == "raft.commit"));
    assert_eq!(group.quorums(), [""; 0]);
}

#[test]
fn a_read_that_a_later_round_confirms_does_not_miss_its_own_acks() {
    let mut group = Group::new(&[1, 2, 3, 4, 5], &[], &[]);
    group.read(1, 1);
    group.exchange_with(&[2]);
    group.in_transit.clear();
    group.read(1, 2);
    group.exchange_with(&[3, 4]);

    let expected = ["2,5", "5"].map(|it| format!("raft.read_index: 4 of 1,2,3,4,5 without {it}"));
    assert_eq!(group.quorums(), expected);
}

#[test]
fn the_quorum_of_a_follower_read_is_on_the_step_of_its_last_ack() {
    let mut group = Group::new(&[1, 2, 3, 4, 5], &[], &[]);
    group.read(2, 1);
    group.exchange_with(&[2, 4, 3, 2]);
    assert_eq!(group.quorums(), ["raft.step: 3 of 1,2,3,4,5 without 2,5"]);
}

#[test]
fn an_asynchronous_fsync_of_the_leader_can_complete_the_quorum() {
    let mut group = Group::new(&[1, 2, 3], &[], &[]);
    group.write();
    let ready = group.send_and_append(1);
    let number = ready.number();
    group.nodes[0].advance_append_async(ready);
    group.exchange_with(&[2]);
    assert_eq!(group.quorums(), [""; 0]);

    group.nodes[0].on_persist_ready(number);
    assert_eq!(group.quorums(), ["raft.commit: 1 of 1,2,3 without 3"]);
}

#[test]
fn no_ack_completes_a_quorum_that_a_membership_change_has_made() {
    let mut group = Group::new(&[1, 2, 3, 4], &[], &[]);
    group.read(1, 1);
    group.write();
    group.exchange_with(&[2]);

    let mut change = ConfChange { node_id: 4, ..ConfChange::default() };
    change.set_change_type(ConfChangeType::RemoveNode);
    group.nodes[0].apply_conf_change(&change).unwrap();
    group.exchange_with(&[3]);

    let spans = group.recorder.kept().spans;
    assert!(spans.iter().any(|span| &*span.name == "raft.commit"));
    assert_eq!(group.quorums(), [""; 0]);
}

#[test]
fn a_silence_says_whether_its_peer_votes() {
    let mut group = Group::new(&[1, 2, 3], &[], &[4]);
    for _ in 0..5 {
        group.nodes[0].tick();
        group.exchange_with(&[2]);
    }
    group.exchange_with(&[3, 4]);

    let spans = group.recorder.kept().spans;
    let silences = spans.iter().filter(|span| &*span.name == "raft.silence");
    let mut roles = Vec::from_iter(silences.map(|span| {
        (span.attribute("message.from_store").and_then(Value::as_int), span.text("raft.peer_role"))
    }));
    roles.sort_unstable();
    assert_eq!(roles, [(Some(3), Some("voter")), (Some(4), Some("learner"))]);
}
