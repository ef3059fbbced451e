//! The metrics of each node, indexed so that thousands of dumps take linear time.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::ArcStr;

use super::cluster::Logs;
use super::metrics::Metrics;
use super::{etcd_metrics, hashicorp, kube_metrics, tikv_metrics};
use crate::account::logs::{HASHICORP, KUBERNETES, TIKV};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::{Evidence, NodeName};
use crate::results::logs::Diagnosis;

/// The words in file names that tell two dumps of one node apart.
const DUMP_WORDS: [&str; 10] =
    ["before", "after", "old", "new", "first", "second", "start", "end", "t0", "t1"];

/// The metrics of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Dump {
    pub(super) name: NodeName,
    pub(super) store: ArcStr,
    pub(super) member: ArcStr,
    /// The name that its file or its `instance` label gives to the node.
    pub(super) stem: ArcStr,
    pub(super) metrics: Metrics,
    /// Whether these are the totals of time series in the selected period.
    pub(super) is_timed: bool,
}

impl Dump {
    pub(super) fn cite(&self, text: String) -> Evidence {
        Evidence::from_metrics(&self.name, text)
    }

    /// Returns what the metrics alone show, with the latency in nanoseconds that it causes.
    pub(super) fn diagnose(&self, logs: &Logs) -> Option<(Diagnosis, u64)> {
        let (diagnosis, ns) = match &*self.store {
            TIKV => tikv_metrics::diagnose(self),
            KUBERNETES => kube_metrics::diagnose(self, logs.has_etcd()),
            _ => etcd_metrics::diagnose(self, logs),
        }?;

        // The time series have shown no change, so a slow percentile is weak evidence.
        let limit = if self.is_timed && diagnosis.cause == Cause::DiskSync {
            Confidence::Possible
        } else {
            Confidence::Confirmed
        };
        Some((diagnosis.at_most(limit).on(&self.name.name), ns))
    }

    /// Summarizes the metrics, one part per latency.
    pub(super) fn describe(&self, logs: &Logs) -> Vec<String> {
        match &*self.store {
            TIKV => tikv_metrics::describe(&self.metrics),
            HASHICORP => hashicorp::describe(logs, self),
            KUBERNETES => kube_metrics::describe(&self.metrics),
            _ => etcd_metrics::describe(&self.metrics),
        }
    }

    fn is_same_node(&self, other: &Dump) -> bool {
        match self.member.is_empty() || other.member.is_empty() {
            true => self.store == other.store && self.stem == other.stem,
            false => self.member == other.member,
        }
    }
}

/// Removes the [`DUMP_WORDS`] from the name of a dump: `n1-after` is `n1`.
pub(super) fn dump_stem(name: &str) -> ArcStr {
    const SEPARATORS: [char; 4] = ['-', '_', '.', '/'];
    let words = name.split_inclusive(SEPARATORS);
    let kept: String =
        words.filter(|word| !DUMP_WORDS.contains(&word.trim_end_matches(SEPARATORS))).collect();
    kept.trim_end_matches(SEPARATORS).into()
}

/// Returns the directory in the name of a node or a dump.
pub(super) fn directory(name: &str) -> Option<&str> {
    Some(name.rsplit_once('/')?.0)
}

/// What a dump can be looked up by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum By {
    Member,
    Stem,
    /// The stem, or a word of it.
    Word,
    Directory,
    Name,
    Store,
}

/// The metrics of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Dumps {
    all: Vec<Dump>,
    /// Indices into `all`.
    index: BTreeMap<By, BTreeMap<String, BTreeSet<usize>>>,
}

impl Dumps {
    pub(super) fn all(&self) -> &[Dump] {
        &self.all
    }

    /// Returns the dumps with a key, each after its index, in input order.
    pub(super) fn find(&self, by: By, key: &str) -> impl Iterator<Item = (usize, &Dump)> + use<'_> {
        let found = self.index.get(&by).and_then(|keys| keys.get(key));
        found.into_iter().flatten().map(|at| (*at, &self.all[*at]))
    }

    /// Adds a dump; further ones of the same node leave the increase between them.
    pub(super) fn add(&mut self, new: Dump) {
        let candidates = self.find(By::Member, &new.member).chain(self.find(By::Stem, &new.stem));
        let known = candidates
            .filter(|(_, dump)| !dump.is_timed && dump.is_same_node(&new))
            .map(|(at, _)| at)
            .min();
        if let Some(at) = known {
            let metrics = &mut self.all[at].metrics;
            *metrics = std::mem::take(metrics).between(new.metrics);
            return;
        }
        self.push(new);
    }

    /// Replaces the totals of time series.
    pub(super) fn replace_timed(&mut self, timed: Vec<Dump>) {
        let untimed = std::mem::take(self).all.into_iter().filter(|dump| !dump.is_timed);
        untimed.chain(timed).for_each(|dump| self.push(dump));
    }

    fn push(&mut self, new: Dump) {
        let stem = &*new.stem;
        let mut keys = vec![(By::Stem, stem), (By::Name, &new.name.name), (By::Store, &new.store)];
        keys.extend((!new.member.is_empty()).then_some((By::Member, &*new.member)));
        keys.extend(directory(stem).map(|directory| (By::Directory, directory)));
        keys.push((By::Word, stem.strip_prefix("metrics-").unwrap_or(stem)));
        keys.extend(
            stem.split(|c: char| !c.is_alphanumeric() && c != '-').map(|word| (By::Word, word)),
        );

        for (by, key) in keys {
            self.add_key(by, key, self.all.len());
        }
        self.all.push(new);
    }

    /// Gives a dump the name of its member. It is still found by its earlier names.
    pub(super) fn rename(&mut self, at: usize, name: ArcStr) {
        self.add_key(By::Name, &name, at);
        self.all[at].name.name = name;
    }

    fn add_key(&mut self, by: By, key: &str, at: usize) {
        self.index.entry(by).or_default().entry(key.to_owned()).or_default().insert(at);
    }
}
