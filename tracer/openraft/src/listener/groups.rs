//! The state of each Raft group in the process: its leader, its followers and its log appends.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raftlens_record::internal::Timestamp;

use super::convention::{Election, Outcome, Place};
use super::fields::{VoteChange, trailing_number};
use super::followers::Followers;

/// Maximum number of unflushed appends that are followed per group. Further ones count as part of the last.
const MAX_UNFLUSHED: usize = 4096;

/// Identifies one Raft node of the process. A node that restarts gets a new key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GroupKey(u64);

/// One Raft group, as one node sees it.
#[derive(Debug, Default)]
pub(super) struct Group {
    pub(super) place: Place,
    /// `None` during an election, and until the first change of the node's vote.
    leader: Option<i64>,
    /// During an election: the previous leader, and the last contact with it.
    lost_leader: Option<(i64, Timestamp)>,
    /// The arrivals of the last two `AppendEntries` requests, the later one first.
    contacts: [Option<Timestamp>; 2],
    /// When the node last lost its leadership, or entries that it had proposed.
    pub(super) deposed: Option<Timestamp>,
    pub(super) followers: Followers,
    /// 0.10: the appends whose flush callback has not run, oldest first.
    unflushed: VecDeque<Append>,
    /// 0.9: whether its state machine worker is known.
    has_worker: bool,
    /// 0.9: the number of committed batches that have not been applied.
    pub(super) unapplied: u64,
}

#[derive(Debug)]
struct Append {
    started: Timestamp,
    /// The id that its flush callback will report.
    io_id: Option<String>,
}

impl Group {
    pub(super) fn on_leader_contact(&mut self, now: Timestamp) {
        self.contacts = [Some(now), self.contacts[0]];
    }

    /// Returns the election that this change of the vote ends, if any.
    pub(super) fn on_vote_change(&mut self, vote: VoteChange, now: Timestamp) -> Option<Election> {
        self.leader = vote.to;

        if let Some(previous) = vote.from {
            let last_contact = if vote.from == self.place.store_id {
                self.deposed = Some(now);
                std::mem::take(&mut self.followers).last_response().map(|(_, at)| at)
            } else {
                // A node that missed the election is just handling the next leader's first request.
                self.contacts[usize::from(vote.to.is_some())]
            };
            self.lost_leader = Some((previous, last_contact.unwrap_or(now)));
        }

        let leader = vote.to?;
        let (previous_leader, since) = self.lost_leader.take()?;
        Some(Election { previous_leader, leader, period: since..now })
    }

    /// Returns the outcome of a request that this node refused at `dequeued`.
    pub(super) fn refusal(&self, dequeued: Timestamp) -> Outcome {
        // A leader refuses requests when its lease has expired.
        let is_leaderless = self.lost_leader.is_some() || self.leader == self.place.store_id;
        let error_type = Some(if is_leaderless { "no_leader" } else { "not_leader" });
        Outcome { place: self.place, dequeued: Some(dequeued), error_type, ..Outcome::default() }
    }

    pub(super) fn on_append(&mut self, now: Timestamp) {
        if self.unflushed.len() < MAX_UNFLUSHED {
            self.unflushed.push_back(Append { started: now, io_id: None });
        }
    }

    /// Whether the next I/O operation is the append that has just started.
    pub(super) fn needs_io_id(&self) -> bool {
        self.unflushed.back().is_some_and(|append| append.io_id.is_none())
    }

    pub(super) fn set_io_id(&mut self, io_id: &str) {
        if let Some(append) = self.unflushed.back_mut() {
            append.io_id = Some(io_id.to_owned());
        }
    }

    /// Removes the oldest `count` appends, and returns the start of each.
    pub(super) fn flush(&mut self, count: usize) -> impl Iterator<Item = Timestamp> {
        self.unflushed.drain(..count.min(self.unflushed.len())).map(|append| append.started)
    }
}

/// The Raft groups that are running.
#[derive(Debug, Default)]
pub(super) struct Groups {
    by_key: BTreeMap<GroupKey, Group>,
    next_key: u64,
}

impl Groups {
    /// Adds a node. Its `raft.region_id` must be the same on all stores without any communication: it is
    /// the number that ends the cluster's name, or else the lowest that is free on this store.
    pub(super) fn add(&mut self, store_id: i64, cluster_name: &str) -> GroupKey {
        let places = self.by_key.values().map(|group| group.place);
        let on_store = places.filter(|place| place.store_id == Some(store_id));
        let taken: BTreeSet<i64> = on_store.filter_map(|place| place.region_id).collect();

        let named = trailing_number(cluster_name).and_then(|number| number.try_into().ok());
        let region_id = named.into_iter().chain(1..).find(|number| !taken.contains(number));

        let key = GroupKey(self.next_key);
        self.next_key += 1;
        let place = Place { store_id: Some(store_id), region_id };
        self.by_key.insert(key, Group { place, ..Group::default() });
        key
    }

    pub(super) fn remove(&mut self, key: GroupKey) {
        self.by_key.remove(&key);
    }

    pub(super) fn get(&self, key: GroupKey) -> Option<&Group> {
        self.by_key.get(&key)
    }

    pub(super) fn get_mut(&mut self, key: GroupKey) -> Option<&mut Group> {
        self.by_key.get_mut(&key)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (GroupKey, &Group)> {
        self.by_key.iter().map(|(key, group)| (*key, group))
    }

    pub(super) fn store_ids(&self) -> BTreeSet<i64> {
        self.by_key.values().filter_map(|group| group.place.store_id).collect()
    }

    /// Returns what all groups have in common, for a request that matches none.
    pub(super) fn common_place(&self) -> Place {
        let places = self.by_key.values().map(|group| group.place);
        let common = places.reduce(|one, other| Place {
            store_id: one.store_id.filter(|_| one.store_id == other.store_id),
            region_id: one.region_id.filter(|_| one.region_id == other.region_id),
        });
        common.unwrap_or_default()
    }

    /// Finds the group of a 0.9 worker that starts to apply, by elimination. That fails while several
    /// groups with unknown workers have entries to apply.
    pub(super) fn adopt_worker(&mut self) -> Option<GroupKey> {
        let mut candidates =
            self.by_key.iter_mut().filter(|(_, group)| !group.has_worker && group.unapplied > 0);
        let (key, group) = candidates.next()?;
        if candidates.next().is_some() {
            return None;
        }

        group.has_worker = true;
        Some(*key)
    }

    /// Finds the group of a flush callback, and the number of its appends that the flush covers.
    ///
    /// Ids are read only after the first callback on another thread, so that one matches by age.
    pub(super) fn find_flushed(&mut self, io_id: &str) -> Option<(&mut Group, usize)> {
        let matches = self.by_key.values_mut().filter_map(|group| {
            let is_same = |append: &Append| append.io_id.as_deref() == Some(io_id);
            let exact = group.unflushed.iter().position(is_same);
            let oldest = group.unflushed.front()?;

            let at = exact.or(oldest.io_id.is_none().then_some(0))?;
            Some(((exact.is_none(), oldest.started), group, at + 1))
        });
        matches.min_by_key(|(rank, ..)| *rank).map(|(_, group, count)| (group, count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_numbered_by_its_name_or_else_by_its_order_on_its_store() {
        let mut groups = Groups::default();
        let nodes = [(1, "db"), (2, "db"), (1, "db"), (1, "shard-7"), (1, "cache-7")];
        let keys = nodes.map(|(store_id, name)| groups.add(store_id, name));

        let region_ids = keys.map(|key| groups.get(key).and_then(|group| group.place.region_id));
        assert_eq!(region_ids, [1, 1, 2, 7, 3].map(Some));

        // A node that restarts gets its number back.
        groups.remove(keys[0]);
        let restarted = groups.add(1, "db");
        assert_eq!(groups.get(restarted).and_then(|group| group.place.region_id), Some(1));
    }
}
