//! Executes scripted and random commands, and maps requests back to commands.

use std::time::Duration;

use raftlens_core::{AdminCommand, PeerChange, PeerChangeKind, PeerRole, RegionId};

use crate::clock::whole_ns;
use crate::command::{Burden, ClockChange, Command, Edges, LEADER, Member, Part, ReadHow, SplitAt};
use crate::world::World;
use crate::world::halts::Halt;
use crate::world::requests::{AskRead, OpId, Request, RequestBody};

/// The immediate result of a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Executed {
    /// The request that it submitted.
    pub(crate) op: Option<OpId>,
    /// The number of messages that it released or dropped.
    pub(crate) messages: usize,
}

impl World {
    /// Executes a script command. Its request is submitted one nanosecond after the preceding
    /// event.
    pub(crate) fn execute(&mut self, command: &Command) -> Executed {
        match self.request_for(command) {
            Some(request) => Executed { op: Some(self.ask(request)), messages: 0 },
            None => {
                // A script runs all events before the time that it names.
                self.record_at(self.now_ns() + 1, || command.clone());
                Executed { op: None, messages: self.inject(command) }
            }
        }
    }

    /// Executes and records a random command at the current instant.
    pub(crate) fn execute_random(&mut self, command: Command) {
        match self.request_for(&command) {
            Some(request) => {
                let op = self.new_request(request);
                self.submit(op);
            }
            None => {
                self.record(|| command.clone());
                self.inject(&command);
            }
        }
    }

    /// The request that a command submits, if any.
    pub(crate) fn request_for(&mut self, command: &Command) -> Option<Request> {
        match command {
            Command::Transfer { region, to } => {
                let from = self.leader(*region).unwrap_or(*to);
                let to = self.peer_meta(*region, *to).map(|peer| peer.peer_id());
                let body = RequestBody::Transfer(to.unwrap_or_default());
                Some(Request::new(from, *region, b"", body))
            }
            Command::Write { node, key, value, client } => {
                let body = RequestBody::Write(value.clone());
                let request = self.key_request(*node, key, body);
                Some(Request { reader: *client, ..request })
            }
            Command::Read { node, key, how, options, version, client } => {
                let (ask, batch) = match how {
                    ReadHow::Alone(ask) => (*ask, None),
                    ReadHow::InBatch { name, is_last } => {
                        let id = self.batches.get(name).cloned();
                        (AskRead::Leader, id.map(|id| (id, *is_last)))
                    }
                };
                let request = self.key_request(*node, key, RequestBody::Read(ask));
                let is_plain = batch.is_some() || matches!(ask, AskRead::Index { .. });
                let call = self.calls.request(*options, *node == LEADER).filter(|_| !is_plain);
                let request = Request { reader: *client, batch, call, ..request };
                Some(self.in_version(request, *version))
            }
            Command::Split(split) => Some(self.split_request(split)),
            Command::Merge { source, target } => Some(self.merge_request(*source, *target)),
            Command::Change { region, changes } => {
                let change = |member: &Member| match member.role {
                    Some(role) => Some(self.put_change(*region, member.node, role)),
                    None => self.remove_change(*region, member.node),
                };
                let changes = changes.iter().filter_map(change).collect();
                Some(self.change_request(*region, changes))
            }
            Command::Flashback { region, begins } => {
                self.has_flashbacks = true;
                Some(self.admin_request(*region, AdminCommand::SetFlashback(*begins)))
            }
            _ => None,
        }
    }

    /// A request for the region of `key`, to a node or to its [`LEADER`].
    fn key_request(&self, node: u64, key: &[u8], body: RequestBody) -> Request {
        let region = self.region_for(key);
        let node = if node == LEADER { self.presumed_leader(region) } else { node };
        Request::new(node, region, key, body)
    }

    /// The node that leads a region. While none does, it is the last leader that PD has heard of.
    pub(crate) fn presumed_leader(&self, region: u64) -> u64 {
        let leader = self.leader(region).or_else(|| {
            let (region, last_leader) = self.pd.region(RegionId(region))?;
            Some(last_leader.or(region.peers.first().copied())?.store_id)
        });
        leader.unwrap_or(1)
    }

    /// Executes a command that submits no request. Returns the number of messages released or
    /// dropped.
    fn inject(&mut self, command: &Command) -> usize {
        let each = |nodes: &[u64], act: &mut dyn FnMut(u64)| nodes.iter().copied().for_each(act);
        match command {
            Command::Campaign { node, region } => self.campaign(*node, *region),
            Command::Batch { name, node } => {
                let id = self.begin_batch(*node);
                self.batches.insert(name.clone(), id);
            }
            Command::Pause { part, nodes } => each(nodes, &mut |node| match part {
                Part::Raft => self.pause_raft(node),
                Part::Apply => self.pause_apply(node),
                Part::Reader => {
                    self.begin_halt(node, Halt::Runtime);
                    self.pause_reader(node);
                }
                Part::Reading => self.pause_reading(node),
                Part::All => {
                    self.begin_halt(node, Halt::Process);
                    self.pause_raft(node);
                    self.pause_apply(node);
                    self.pause_reader(node);
                }
            }),
            Command::Resume { part, nodes } => each(nodes, &mut |node| match part {
                Part::Raft => self.resume_raft(node),
                Part::Apply => self.resume_apply(node),
                Part::Reader => {
                    self.end_halt(node, Halt::Runtime);
                    self.resume_reader(node);
                }
                Part::Reading => self.resume_reading(node),
                Part::All => {
                    self.end_halt(node, Halt::Process);
                    self.resume_raft(node);
                    self.resume_apply(node);
                    self.resume_reader(node);
                }
            }),
            Command::Crash { nodes } => each(nodes, &mut |node| self.crash(node)),
            Command::Restart { nodes } => each(nodes, &mut |node| self.restart(node)),
            Command::Downgrade { nodes } => each(nodes, &mut |node| self.downgrade(node)),
            Command::SetRoom { nodes, room } => {
                each(nodes, &mut |node| self.set_disk_room(node, *room))
            }
            Command::StallDisk { nodes, extra } => {
                each(nodes, &mut |node| self.stall_disk(node, *extra))
            }
            Command::StallApply { nodes, extra } => {
                each(nodes, &mut |node| self.node_mut(node).apply_extra_ns = whole_ns(*extra));
            }
            Command::Burden { nodes, burden } => each(nodes, &mut |node| match *burden {
                Burden::Snapshots { each } => self.slow_snapshots(node, each),
                // A duration of zero ends the fault, whatever the count is.
                Burden::Blocks { each: Duration::ZERO, .. } => {
                    self.lose_cache(node, 0, Duration::ZERO)
                }
                Burden::Tombstones { each: Duration::ZERO, .. } => {
                    self.add_tombstones(node, 0, Duration::ZERO);
                }
                Burden::Blocks { count, each } => self.lose_cache(node, count.into(), each),
                Burden::Tombstones { count, each } => self.add_tombstones(node, count.into(), each),
                Burden::Rounds { region, each } => self.burden_raft(node, region, each),
            }),
            Command::SetClock { nodes, change } => each(nodes, &mut |node| {
                let clock = self.clock(node);
                match change {
                    ClockChange::Rate { ppm } => clock.set_rate_ppm(*ppm),
                    ClockChange::Step { by_ns } => clock.step_ns(*by_ns),
                    ClockChange::SetWall { by_ns } => clock.set_wall_ns(*by_ns),
                    ClockChange::Freeze => clock.freeze(),
                    ClockChange::Run => clock.set_rate_ppm(0),
                }
            }),
            Command::Hold { pattern, edges } => {
                edges.pairs().for_each(|(from, to)| self.hold(*pattern, from, to));
            }
            Command::Release { pattern, edges } => {
                return edges.pairs().map(|(from, to)| self.release(*pattern, from, to)).sum();
            }
            Command::Drop { pattern, edges } => {
                return edges.pairs().map(|(from, to)| self.drop_held(*pattern, from, to)).sum();
            }
            Command::Slow { edges, extra } => {
                edges.pairs().for_each(|(from, to)| self.slow(from, to, *extra));
            }
            Command::Spoil { fault, percent } => self.set_network_fault(*fault, *percent),
            Command::Lose { edges, percent } => {
                for (from, to) in edges.pairs() {
                    self.network.edge(from, to).drop_percent = *percent;
                }
            }
            Command::Cut { edges } => edges.pairs().for_each(|(from, to)| self.cut(from, to)),
            Command::Mend { edges } => edges.pairs().for_each(|(from, to)| self.mend(from, to)),
            Command::Isolate { nodes } => {
                let others = (1..=self.nodes()).filter(|node| !nodes.contains(node)).collect();
                let edges = Edges::new(nodes.clone(), others);
                for (node, other) in edges.pairs() {
                    self.cut(node, other);
                    self.cut(other, node);
                }
            }
            Command::Heal => self.heal(),
            Command::Reseed { seed } => self.turn(*seed),
            // These submit a request.
            Command::Transfer { .. }
            | Command::Write { .. }
            | Command::Read { .. }
            | Command::Split(_)
            | Command::Merge { .. }
            | Command::Change { .. }
            | Command::Flashback { .. } => {}
        }
        0
    }

    /// The command for a request; `None` if scripts cannot express it.
    pub(crate) fn command_of(&self, op: OpId) -> Option<Command> {
        let request = self.request(op);
        let (node, region, key) = (request.node, request.region, request.key.clone());
        let client = request.client.or(request.reader);
        Some(match &request.what {
            RequestBody::Write(value) => Command::Write { node, key, value: value.clone(), client },
            RequestBody::Read(ask) => {
                let how = match &request.batch {
                    Some((id, is_last)) => {
                        ReadHow::InBatch { name: self.batch_name(id), is_last: *is_last }
                    }
                    None => ReadHow::Alone(*ask),
                };
                let options = request.call.as_ref().map(|call| call.options).unwrap_or_default();
                Command::Read { node, key, how, options, version: request.old_version, client }
            }
            RequestBody::Transfer(to) => {
                let known = self.known_region(region);
                Command::Transfer { region, to: known?.peer(*to)?.store_id }
            }
            RequestBody::Admin(admin) => return admin_of(region, admin),
        })
    }
}

fn admin_of(region: u64, admin: &AdminCommand) -> Option<Command> {
    Some(match admin {
        AdminCommand::Split(split) => {
            let piece = split.pieces.first()?;
            let (key, new) = (piece.split_key.clone(), Some(piece.region_id));
            Command::Split(SplitAt { region, key, right_derive: split.right_derive, new })
        }
        AdminCommand::PrepareMerge(prepare) => {
            Command::Merge { source: region, target: prepare.target.id }
        }
        AdminCommand::ChangePeers(change) => {
            let changes = change.changes.iter().map(member_of).collect();
            Command::Change { region, changes }
        }
        AdminCommand::SetFlashback(begins) => Command::Flashback { region, begins: *begins },
        AdminCommand::CommitMerge(_)
        | AdminCommand::RollbackMerge(_)
        | AdminCommand::CompactLog(_) => return None,
    })
}

fn member_of(change: &PeerChange) -> Member {
    let role = match (change.kind(), change.peer.role()) {
        (PeerChangeKind::Remove, _) => None,
        (PeerChangeKind::Put, PeerRole::Learner | PeerRole::DemotingVoter) => {
            Some(PeerRole::Learner)
        }
        (PeerChangeKind::Put, PeerRole::Voter | PeerRole::IncomingVoter) => Some(PeerRole::Voter),
    };
    Member { node: change.peer.store_id, role }
}
