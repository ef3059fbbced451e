//! A group of slow reads: its counts, its verdicts and its slowest reads.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use raftlens_model::TraceId;

use super::{JudgedRead, MAX_KINDS};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::requests::explanation::Explanation;
use crate::results::stores::TIDB;

/// Maximum number of trace ids retained per group, for its slowest reads.
const MAX_IDS: usize = 2_000;

/// Slow or failed reads that share a grouping key.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The number of reads.
    pub count: usize,
    /// Their total latency, in nanoseconds.
    pub total_ns: u64,
    /// The slowest reads, in descending order.
    pub slowest: Vec<JudgedRead>,
    /// The number of reads per verdict sentence.
    pub(super) sentences: BTreeMap<String, usize>,
    /// The number of reads per region and store.
    pub(super) places: BTreeMap<String, usize>,
    pub(super) ids: BinaryHeap<Reverse<(u64, Reverse<usize>, TraceId)>>,
    pub(super) is_tail: bool,
    /// Whether it has SQL statements.
    pub(super) has_statements: bool,
}

impl Group {
    /// Whether its reads are more than the ordinary latency tail that CPU scheduling produces
    /// (`tail.rs` has the tests). Always true with an explicit threshold or another grouping
    /// than by cause.
    pub fn stands_out(&self) -> bool {
        !self.is_tail
    }

    /// Returns the verdict sentences with their read counts, most frequent first.
    pub fn sentences(&self) -> Vec<(&str, usize)> {
        by_count(&self.sentences)
    }

    /// Returns the locations that served the reads, such as "region 4 on store 2", with their read
    /// counts, most frequent first.
    pub fn places(&self) -> Vec<(&str, usize)> {
        by_count(&self.places)
    }

    pub(super) fn count_kinds(&mut self, read: &Attribution, explanation: &Explanation) {
        let Facts { region, store, .. } = &read.facts;
        let word = |name: &str, value: &Option<i64>| value.map(|value| format!("{name} {value}"));
        let words = word("region", region).into_iter().chain(word("store", store));
        let node = read.facts.logged.as_ref().map(|logged| logged.node.name.to_string());
        let place = node.unwrap_or_else(|| words.collect::<Vec<_>>().join(" on "));
        for (counts, key) in
            [(&mut self.sentences, &explanation.headline), (&mut self.places, &place)]
        {
            if let Some(count) = counts.get_mut(key) {
                *count += 1;
            } else if counts.len() < MAX_KINDS && !key.is_empty() {
                counts.insert(key.clone(), 1);
            }
        }
    }

    pub(super) fn add(
        &mut self,
        number: usize,
        read: &Attribution,
        explanation: &Explanation,
        keep: usize,
    ) {
        let ns = read.duration_ns;
        self.count += 1;
        self.total_ns = self.total_ns.saturating_add(ns);
        self.has_statements |= read.facts.logged.as_ref().is_some_and(|log| *log.store == *TIDB);
        self.ids.push(Reverse((ns, Reverse(number), read.trace_id)));
        if self.ids.len() > MAX_IDS {
            self.ids.pop();
        }
        let at = self.slowest.partition_point(|slower| slower.read.duration_ns >= ns);
        if at < keep {
            self.slowest
                .insert(at, JudgedRead { read: read.clone(), verdict: explanation.clone() });
            self.slowest.truncate(keep);
        }
    }

    /// Adds the requests of another group, and retains the `keep` slowest of both.
    pub(super) fn merge(&mut self, mut other: Group, keep: usize) {
        self.count += other.count;
        self.total_ns = self.total_ns.saturating_add(other.total_ns);
        for (own, counts) in
            [(&mut self.sentences, other.sentences), (&mut self.places, other.places)]
        {
            for (key, count) in counts {
                *own.entry(key).or_default() += count;
            }
        }

        self.ids.append(&mut other.ids);
        while self.ids.len() > MAX_IDS {
            self.ids.pop();
        }

        for judged in other.slowest {
            let ns = judged.read.duration_ns;
            let at = self.slowest.partition_point(|slower| slower.read.duration_ns >= ns);
            self.slowest.insert(at, judged);
        }
        self.slowest.truncate(keep);
    }

    /// Returns up to `most` traces of its slowest reads, slowest first; 2,000 are retained.
    pub fn slowest_traces(&self, most: usize) -> Vec<TraceId> {
        let mut ids: Vec<_> = self.ids.iter().map(|Reverse(entry)| *entry).collect();
        ids.sort_by(|a, b| b.cmp(a));
        ids.into_iter().take(most).map(|(_, _, trace)| trace).collect()
    }
}

/// Sorts by descending count.
fn by_count(counts: &BTreeMap<String, usize>) -> Vec<(&str, usize)> {
    let mut all: Vec<_> = counts.iter().map(|(what, count)| (&**what, *count)).collect();
    all.sort_by_key(|(_, count)| Reverse(*count));
    all
}
