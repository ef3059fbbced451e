//! Rules for what the nodes have counted of themselves.

use super::{Case, Found};
use crate::explain::logged::logs::{Counted, NodeLog};
use crate::explain::{Cause, WaitState};
use raftlens_model::duration::write_duration;

/// A request waits for a few syncs, one after the other, and for a few messages.
const A_FEW: u64 = 4;

impl Case<'_> {
    fn line(&self, counted: &Counted, words: &str) -> String {
        let file =
            if counted.name.file.is_empty() { &counted.name.name } else { &counted.name.file };
        format!("{file}: {words}")
    }

    /// The nodes that were needed, with what they have counted; a dump without a log is all that is known
    /// of its node.
    fn counted(&self) -> Vec<(&str, &Counted)> {
        let of = |node| Some((self.name(node), self.logs.counted_of(node)?));
        let mut known: Vec<_> = self.needed().filter_map(of).collect();
        if known.is_empty() {
            known.extend(self.logs.counted().iter().map(|it| (&*it.name.name, it)));
        }
        known
    }

    /// The node had no processor time, its disk took long, or the way to a peer did: as it was measured.
    pub(super) fn measured(&self) -> Option<Found> {
        let is_waiting = !self.is_mostly(&[WaitState::EngineRead])
            || self.logged.keys.is_none_or(|keys| keys < 1_000);
        let counted = self.counted();
        let explains = |ns: u64| ns.saturating_mul(A_FEW) >= self.read.duration_ns;
        if !is_waiting {
            return None;
        }
        let throttled = counted.iter().find_map(|(name, it)| {
            let words =
                format!("no processor time in {} % of its periods", it.measured.throttled()?);
            let sentence = format!("{name} was throttled");
            Some(Found::new(Cause::RuntimeStall, sentence, [self.line(it, &words)]))
        });
        let disk = || {
            counted.iter().find_map(|(name, it)| {
                let (_, words) = it.measured.slow_disk()?;
                if self.logs.has_nodes() && !explains(it.measured.usual_sync_ns()) {
                    return None;
                }
                let sentence = format!("{name} has a slow disk");
                Some(Found::new(Cause::DiskSync, sentence, [self.line(it, &words)]))
            })
        };
        let way = || {
            counted.iter().find_map(|(name, it)| {
                let (ns, peer) = it.measured.longest_way().filter(|(ns, _)| explains(*ns))?;
                let peer = self.logs.member(peer).map_or(peer, |node| self.name(node));
                let words = format!(
                    "99 % of messages to {peer} and back took up to {}",
                    write_duration(ns)
                );
                let sentence = format!("messages between {name} and {peer} took long");
                Some(Found::new(Cause::QuorumNetwork, sentence, [self.line(it, &words)]))
            })
        };
        // Messages to a node that was away took long for that reason.
        throttled.or_else(disk).or_else(|| way().filter(|_| self.was_away().is_none()))
    }

    /// Whether a node's disk was measured, and is fast: then it was something else.
    pub(super) fn has_fast_disk(&self, node: &NodeLog) -> bool {
        self.logs.counted_of(node).is_some_and(|it| it.measured.has_fast_disk())
    }
}
