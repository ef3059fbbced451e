//! Rules for work on the data: that of the request itself, and that of the node which held it up.

use super::{Case, Found, MOMENT_NS};
use crate::explain::logged::logs::{Event, Window};
use crate::explain::logged::troubles::{DAMAGED, FOREIGN, NO_SPACE, REFUSED, TOO_MANY};
use crate::explain::{Cause, WaitState};
use raftlens_model::Happening;

/// An answer of so many bytes, or so many keys, is large.
const LARGE_BYTES: i64 = 1 << 20;
const LARGE_KEYS: i64 = 1_000;
/// So many entries behind, a replica has more to do than to wait for its leader.
const FAR_BEHIND: i64 = 20;
/// Removing a revision takes microseconds; who needs so long for one waits for the disk.
const SLOW_REVISION_NS: u64 = 2_000_000;
/// The releases that remove old revisions without a pause between the batches.
const WITHOUT_PAUSES: [&str; 3] = ["3.5.16", "3.5.17", "3.5.18"];

impl Case<'_> {
    fn is_large(&self) -> bool {
        self.logged.bytes.is_some_and(|bytes| bytes >= LARGE_BYTES)
            || self.logged.keys.is_some_and(|keys| keys >= LARGE_KEYS)
    }

    /// It was refused for a reason that the answer names.
    pub(super) fn refused(&self) -> Option<Found> {
        let error = self.read.facts.error.as_deref()?;
        let name = self.name(self.node);
        let (cause, sentence) = if error.contains(NO_SPACE) {
            let words = "has reached the size that its data may have, and takes no more writes";
            (Cause::OutOfSpace, format!("{name} {words}"))
        } else if error.contains(FOREIGN) {
            let words = "and its peers are members of different clusters, and do not listen to each other: one of \
                         them was started with other data";
            (Cause::ForeignMember, format!("{name} {words}"))
        } else if error.contains(REFUSED) {
            let words = "and another one do not accept each other's certificates";
            (Cause::Certificate, format!("{name} {words}"))
        } else if error.contains(DAMAGED) {
            let words = "cannot use its data: part of it is damaged or gone, as after a power failure, or where its \
                         folder was emptied";
            (Cause::DamagedData, format!("{name} {words}"))
        } else if error.contains(TOO_MANY) {
            let words =
                "took no more requests, since thousands that were agreed on had yet to be applied";
            (Cause::ApplyLagLeader, format!("{name} {words}"))
        } else {
            return None;
        };
        Some(Found::new(cause, sentence, []))
    }

    /// The time went into reading the data itself.
    pub(super) fn own_work(&self) -> Option<Found> {
        if !self.is_mostly(&[WaitState::EngineRead]) {
            return None;
        }
        let node = self.name(self.node);
        if let Some(found) = self.defragmentation() {
            return Some(found);
        }
        if self.is_large() {
            return Some(self.of_large_answer());
        }
        if let Some(found) = self.compaction().or_else(|| self.passwords()) {
            return Some(found);
        }
        if self.entries_behind() >= FAR_BEHIND {
            return None;
        }
        if let Some(found) = self.woke_up() {
            return Some(found);
        }
        let words = match self.logged.keys {
            _ if self.logged.is_write => "applying a write takes microseconds".to_owned(),
            None | Some(0) => "it gave back little".to_owned(),
            Some(1) => "it gave back one key".to_owned(),
            Some(keys) => format!("it gave back {keys} keys"),
        };
        let why = format!(
            "{words}: so it did not work for so long but waited for the database, which is closed \
             while a commit is written to the disk"
        );
        let near = self.node.longest(Happening::SlowSync, self.node, self.near());
        let near = near.map_or_else(
            || {
                "a processor that it did not get would look the same: no sync of 1 s or more was logged"
                    .to_owned()
            },
            |(event, _)| self.told(self.node, event, "a slow sync of the disk"),
        );
        let sentence = format!("{node} waited for a commit to its disk");
        Some(Found::new(Cause::DiskSync, sentence, [why, near]))
    }

    fn defragmentation(&self) -> Option<Found> {
        let node = self.node;
        let ended = node.longest(Happening::Defragmentation, node, self.window.wider(0, MOMENT_NS));
        let began = node.longest(Happening::DefragmentationBegan, node, self.window);
        let (event, _) = ended.or(began)?;
        let sentence = format!("{} was being defragmented, which serves nobody", self.name(node));
        let line = self.told(node, event, "the defragmentation");
        Some(Found::new(Cause::Defragmentation, sentence, [line]))
    }

    /// Old revisions were being removed for a good part of the request.
    fn compaction(&self) -> Option<Found> {
        let (node, name) = (self.node, self.name(self.node));
        let event = self.weighty(node, Happening::Compaction)?;
        let mut lines = vec![self.told(node, event, "the compaction had ended")];
        if let Some(revisions) = self.revisions(event)
            && event.took_ns? / revisions.max(1) > SLOW_REVISION_NS
        {
            lines.push(format!("it removed no more than {revisions} revisions in that time"));
            let sentence =
                format!("{name} waited for its disk, and so did the removal of old revisions");
            return Some(Found::new(Cause::DiskSync, sentence, lines));
        }
        if let Some(version) = WITHOUT_PAUSES.iter().find(|it| **it == node.version()) {
            lines.push(format!(
                "etcd {version} makes no pauses between the batches, and so holds up all else; 3.5.19 \
                 makes them again"
            ));
        }
        let sentence = format!("{name} removed old revisions meanwhile, which held up all else");
        Some(Found::new(Cause::Compaction, sentence, lines))
    }

    /// How many revisions a compaction had to look at: those since the one before.
    fn revisions(&self, event: &Event) -> Option<u64> {
        let now = event.term_number();
        now.checked_sub(self.node.events(Happening::Compaction).term_before(now)?)
    }

    /// The node could not apply what the request had to see, since it was busy with its own data.
    pub(super) fn applying_held_up(&self) -> Option<Found> {
        // Up to 3.3 the log does not divide the time of a request.
        let waits =
            [WaitState::ApplyLag, WaitState::Agreement, WaitState::Quorum, WaitState::Unattributed];
        if !self.is_mostly(&waits) {
            return None;
        }
        self.defragmentation()
            .or_else(|| self.compaction())
            .or_else(|| self.passwords())
            .or_else(|| self.snapshot(self.window.wider(0, MOMENT_NS)))
    }

    /// It took in a snapshot meanwhile, before which it can apply nothing.
    fn snapshot(&self, window: Window) -> Option<Found> {
        let (event, _) = self.node.longest(Happening::SnapshotApplied, self.node, window)?;
        let name = self.name(self.node);
        let sentence = format!("{name} had fallen so far behind that it needed a snapshot");
        let line = self.told(self.node, event, "it has put in a snapshot");
        Some(Found::new(Cause::SnapshotInstall, sentence, [line]))
    }

    /// Passwords were checked for a good part of the request, one after the other.
    fn passwords(&self) -> Option<Found> {
        let (node, name) = (self.node, self.name(self.node));
        self.weighty(node, Happening::PasswordCheck)?;
        let words = "checking a password";
        let line = self.told_all(node, Happening::PasswordCheck, self.near(), words);
        let sentence = format!("{name} was checking passwords, which takes much processor time");
        Some(Found::new(Cause::Authentication, sentence, line))
    }

    fn of_large_answer(&self) -> Found {
        let (keys, bytes) = (self.logged.keys.unwrap_or(0), self.logged.bytes.unwrap_or(0));
        let size = match bytes {
            0 => String::new(),
            _ => format!(" of {:.1} MB together", bytes as f64 / 1e6),
        };
        let counted = if keys == 1 { "1 key".to_owned() } else { format!("{keys} keys") };
        Found::new(Cause::LargeRange, format!("it read {counted}{size}"), [])
    }

    /// The node had not applied what the request had to see.
    pub(super) fn behind(&self) -> Option<Found> {
        let behind = self.entries_behind();
        if !self.is_mostly(&[WaitState::ApplyLag]) && behind < FAR_BEHIND {
            return None;
        }
        let disk = self.slow_disk();
        if let Some(found) = disk.or_else(|| self.disk_nearby().filter(|_| behind < FAR_BEHIND)) {
            return Some(found);
        }
        let node = self.name(self.node);
        if let Some(found) = self.snapshot(self.near()) {
            return Some(found);
        }
        if let Some(found) = self.few_entries_behind() {
            return Some(found);
        }
        let is_leader = self.is_leader(self.node);
        let cause = if is_leader { Cause::ApplyLagLeader } else { Cause::ApplyLagReplica };
        let line =
            format!("it had to see what was {behind} entries ahead of what {node} had applied");
        let dropped = self.dropped();
        let sentence = format!("{node} was behind, and had to catch up first");
        Some(Found::new(cause, sentence, [line].into_iter().chain(dropped)))
    }

    pub(super) fn large_answer(&self) -> Option<Found> {
        let is_told = self.is_mostly(&[WaitState::Quorum, WaitState::Agreement]);
        (self.is_large() && !is_told).then(|| self.of_large_answer())
    }
}
