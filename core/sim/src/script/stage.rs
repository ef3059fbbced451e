//! The state of a running script: its world and its labels.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_core::Region;

use crate::command::Known;
use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::oracle::OracleViolationKind;
use crate::script::changes::Change;
use crate::world::World;
use crate::world::control::StoppedRead;
use crate::world::requests::OpId;

/// What a run keeps, besides its violations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Output {
    None,
    /// The counts of messages, which commands print, and the event log of a watched period.
    Results,
    /// Also the whole event log.
    ResultsAndLog,
    /// The counts of messages, and a story with only these types of message.
    ResultsAndDiagram(&'static [&'static str]),
}

#[derive(Debug)]
pub(super) struct Stage {
    pub(super) world: World,
    pub(super) requests: BTreeMap<String, OpId>,
    /// The index of each background load, by its label.
    pub(super) loads: BTreeMap<String, usize>,
    /// The changes that the script has asked for, in the order of their lines.
    pub(super) changes: Vec<Change>,
    /// Reads paused between their checks and their snapshot.
    pub(super) stopped: BTreeMap<String, StoppedRead>,
    /// The values written to each key, which must be unique.
    pub(super) written: BTreeSet<(Vec<u8>, Vec<u8>)>,
    /// Region metadata saved by `remember`.
    pub(super) remembered: BTreeMap<String, Region>,
    /// The last log index of each peer at the last `mark`.
    pub(super) marked: BTreeMap<(u64, u64), u64>,
    /// The kinds of violations that have been printed.
    pub(super) reported: BTreeSet<OracleViolationKind>,
    pub(super) has_panicked: bool,
    /// Whether the world has TiKV's timing, which needs longer default waits.
    pub(super) is_tikv: bool,
}

impl Stage {
    pub(super) fn new(mut world: World, output: Output) -> Self {
        match (output, world.config.watch.clone()) {
            (Output::ResultsAndLog, _) => world.keep_log(),
            (Output::ResultsAndDiagram(messages), _) => world.story.abridge(messages),
            (_, Some(watch)) => world.keep_log_of(watch.story),
            (_, None) => {}
        }
        if output != Output::None {
            world.start_tally();
        }
        Stage {
            world,
            requests: BTreeMap::new(),
            loads: BTreeMap::new(),
            changes: Vec::new(),
            stopped: BTreeMap::new(),
            written: BTreeSet::new(),
            remembered: BTreeMap::new(),
            marked: BTreeMap::new(),
            reported: BTreeSet::new(),
            has_panicked: false,
            is_tikv: false,
        }
    }

    /// The size of the world.
    pub(super) fn known(&self) -> Known {
        let (nodes, regions) = (self.world.nodes(), self.world.regions_made());
        Known { nodes, regions, clients: self.world.clients() }
    }

    /// Parses an existing node, such as `n3`.
    pub(super) fn node(&self, words: &mut Words<'_>) -> Result<u64, Mistake> {
        self.known().node(words)
    }

    /// Parses an optional region such as `r2`. Defaults to the first region.
    pub(super) fn region(&self, words: &mut Words<'_>) -> Result<u64, Mistake> {
        self.known().region(words)
    }

    /// The request with this label.
    pub(super) fn request(&self, name: &str) -> Result<OpId, Mistake> {
        if self.loads.contains_key(name) {
            let what = "a single request; use `wait` or `result` for a `repeat`";
            return Err(Mistake::BadForm { word: name.to_owned(), what });
        }

        self.requests.get(name).copied().ok_or_else(|| {
            let labels = self.requests.keys().chain(self.loads.keys());
            unknown("label", name, &labels.map(|label| (label.clone(), ())).collect())
        })
    }

    /// The saved region with this name.
    pub(super) fn remembered(&self, name: &str) -> Result<&Region, Mistake> {
        self.remembered.get(name).ok_or_else(|| unknown("region", name, &self.remembered))
    }
}

pub(super) fn unknown<T>(what: &'static str, name: &str, known: &BTreeMap<String, T>) -> Mistake {
    let known: Vec<&str> = known.keys().map(String::as_str).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    Mistake::UnknownName { what, name: name.to_owned(), known }
}
