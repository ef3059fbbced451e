//! The nodes that have metrics, indexed so that thousands of dumps take linear time.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::{Evidence, NodeName};
use raftlens_metrics::rules::snapshots::Snapshots;
use raftlens_model::ArcStr;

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
    /// `None` if it has time series.
    pub(super) snapshots: Option<Snapshots>,
    /// The indices of its cluster and of itself among the members; `None` if it is in no cluster.
    pub(super) position: Option<(usize, usize)>,
}

impl Dump {
    pub(super) fn cite(&self, text: String) -> Evidence {
        Evidence::from_metrics(&self.name, text)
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
            .filter(|(_, dump)| dump.snapshots.is_some() && dump.is_same_node(&new))
            .map(|(at, _)| at)
            .min();
        match known.and_then(|at| self.all[at].snapshots.as_mut()) {
            Some(snapshots) => snapshots.add(new.snapshots.unwrap_or_default()),
            None => self.push(new),
        }
    }

    /// Replaces the nodes that have time series.
    pub(super) fn replace_timed(&mut self, timed: Vec<Dump>) {
        let untimed = std::mem::take(self).all.into_iter().filter(|dump| dump.snapshots.is_some());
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

    /// Notes where a dump is among the members of the clusters.
    pub(super) fn place(&mut self, at: usize, position: (usize, usize)) {
        self.all[at].position = Some(position);
    }

    fn add_key(&mut self, by: By, key: &str, at: usize) {
        self.index.entry(by).or_default().entry(key.to_owned()).or_default().insert(at);
    }
}
