//! Makes the nodes and the edges of the map. A stop that no read shows is left out, and the others keep their order.

use std::collections::BTreeMap;

use raftlens_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use raftlens_model::read_stages::StageRole;
use raftlens_render::internal::{MapRow, Mark, RouteMap, Tone, Track, units};
use raftlens_tracer::analysis::WaitState;

use super::stops::{Stop, Stops};
use super::tally::{Exit, OTHERS, Tally, TextCounts, Visits};
use super::way::{Branch, Recording};
use super::{ReadMap, ReadMapRow, View};

/// Maximum number of errors in the node of an exit, and of reasons on the edge to `route`.
const MAX_ERRORS: usize = 3;
const MAX_REASONS: usize = 4;

/// The reads on one edge.
#[derive(Default)]
struct Traffic {
    /// Those of the reference, and of the subject.
    counts: [u64; 2],
    /// The same by the name of their branch, if that begins here.
    names: BTreeMap<Option<&'static str>, [u64; 2]>,
    is_lease: bool,
}

impl Tally {
    /// Returns its reads in a row, if it has any.
    pub(super) fn visits(&self, row: ReadMapRow) -> Option<&Visits> {
        let visits = match row {
            ReadMapRow::Stop(stop) => self.at(stop),
            ReadMapRow::Exit(index) => &self.exits.get(&index)?.visits,
        };
        Some(visits).filter(|visits| visits.times.count() > 0)
    }
}

impl ReadMap<'_> {
    pub(super) fn shown(&self) -> Stops {
        let mut shown = self.reference.shown;
        shown.add_all(self.subject.shown);
        shown
    }

    /// Returns the rows from top to bottom.
    pub(super) fn rows(&self) -> Vec<ReadMapRow> {
        let mut rows = Vec::new();
        for stop in self.shown().iter() {
            rows.push(ReadMapRow::Stop(stop));
            if [&self.reference, &self.subject]
                .iter()
                .any(|it| it.exits.contains_key(&stop.index()))
            {
                rows.push(ReadMapRow::Exit(stop.index()));
            }
        }
        rows
    }

    /// Returns the reads that the nodes and edges count: all, or those of the later run.
    fn counted(&self) -> Vec<&Tally> {
        match self.view() {
            View::Difference => vec![&self.subject],
            View::All | View::Finding => vec![&self.reference, &self.subject],
        }
    }

    /// Adds a node for each row, and the edges between them.
    pub(super) fn draw_line(&self, rows: &[ReadMapRow], graph: &mut FlowGraph) -> RouteMap {
        let mut map = RouteMap::default();
        for row in rows {
            let (mut node, map_row) = match *row {
                ReadMapRow::Stop(stop) => self.stop_node(stop, graph),
                ReadMapRow::Exit(index) => self.exit_node(index),
            };
            for visits in self.counted().iter().filter_map(|tally| tally.visits(*row)) {
                node.calls += visits.times.count();
                node.latency.merge(&visits.times);
            }

            // A stage without a time of its own would otherwise seem to take none.
            if !row.has_time() {
                node.latency = Default::default();
            }
            let id = graph.add_node(node);
            if let ReadMapRow::Exit(index) = row {
                graph.add_failures(id, self.exit(*index).errors.total());
            }
            map.rows.push(map_row);
        }

        self.add_edges(rows, graph, &mut map);
        map
    }

    fn stop_node(&self, stop: Stop, graph: &mut FlowGraph) -> (FlowNode, MapRow) {
        let named = |identity: &str, title: &str, kind| FlowNode {
            identity: identity.to_owned(),
            title: title.to_owned(),
            kind,
            ..FlowNode::default()
        };
        let mut wait = |title: &str| {
            let identity = format!("{title} of a read");
            graph.annotations.marks.insert(identity.clone(), Mark::Wait);
            named(&identity, title, NodeKind::Function)
        };

        let has_pool = self.shown().has(Stop::ReadPool);
        let mut node = match stop {
            // The span of the request also covers the read pool, which TiKV's `async_snapshot` does not.
            Stop::Request if has_pool => named("read of a client", "read", NodeKind::Function),
            Stop::Snapshot => self.nodes.get(&Stop::Request.index()).cloned().unwrap_or_default(),
            Stop::ReadPool => wait("read pool"),
            Stop::FailedAttempts => wait("failed attempts"),
            Stop::RetryBackoff => {
                let has_slept = self.counted().iter().any(|tally| tally.has_slept);
                let title = if has_slept { "backoff" } else { "between attempts" };
                FlowNode { title: title.to_owned(), ..wait("backoff of the client") }
            }
            Stop::SafeTs => named("safe-ts check of a read", "safe-ts check", NodeKind::Case),
            Stop::Request | Stop::Stage(_) | Stop::Call(_) => {
                self.nodes.get(&stop.index()).cloned().unwrap_or_default()
            }
            Stop::Wait(WaitState::LocalReader) => {
                named("LocalReader::inspect", "local reader", NodeKind::Case)
            }
            Stop::Wait(state) => {
                wait(self.wait_titles.get(&stop.index()).unwrap_or(&state.as_str()))
            }
            Stop::LeaderLease => {
                named("lease check of the leader", "leader's lease valid", NodeKind::Case)
            }
            Stop::Engine => wait("engine read"),
            Stop::Statement(row) => super::statement::node(row, graph),
            Stop::Response => named("response of a read", "response", NodeKind::Variable),
        };
        node.owner = self.owner(stop);

        let is_minor = matches!(stop, Stop::Stage(StageRole::ReadIndex | StageRole::ReadLocal));
        let row = MapRow {
            // A log or a write has no branches.
            track: if self.recordings.contains(&Recording::Waits) {
                Track::Main
            } else {
                stop.track()
            },
            is_stage: matches!(stop, Stop::Request | Stop::Snapshot | Stop::Stage(_)) && !is_minor,
            meaning: stop.meaning(),
            count: self.count_text(stop),
            details: Vec::new(),
            cells: Vec::new(),
            notes: match stop {
                Stop::Statement(row) => self.statement_notes(row),
                Stop::FailedAttempts => self.failed_attempts(),
                _ => self.shared_rounds(stop),
            },
        };
        (node, row)
    }

    fn owner(&self, stop: Stop) -> Vec<String> {
        if stop == Stop::Request && self.shown().has(Stop::ReadPool) {
            return Vec::new();
        }

        let has_threads = self.recordings == [Recording::Stages] && !stop.thread().is_empty();
        Vec::from_iter(has_threads.then(|| stop.thread().to_owned()))
    }

    /// Says how many reads shared a ReadIndex round. Two tallies would each count a part of a round.
    fn shared_rounds(&self, stop: Stop) -> Vec<String> {
        let is_wanted = stop == Stop::Wait(WaitState::Quorum) && self.view() == View::All;
        Vec::from_iter(self.reference.shared_rounds.describe().filter(|_| is_wanted))
    }

    /// Lists the first errors of the retried reads, with their stores.
    fn failed_attempts(&self) -> Vec<String> {
        let mut errors = TextCounts::default();
        self.counted().iter().for_each(|tally| errors.merge(&tally.first_errors));
        error_lines(&errors)
    }

    /// Counts the reads at a stop and, if only some of those on its line have that step, all of them.
    fn count_text(&self, stop: Stop) -> String {
        let visits = [&self.reference, &self.subject].map(|tally| tally.at(stop));
        let (counts, passed) = (visits.map(|it| it.times.count()), visits.map(|it| it.passed));
        match counts == passed || self.view() == View::Difference {
            true => self.joined_counts(counts),
            false => format!("{} of {}", self.joined_counts(counts), self.joined_counts(passed)),
        }
    }

    /// Writes the sum of a count in both tallies or, for two runs, each if they differ.
    fn joined_counts(&self, [reference, subject]: [u64; 2]) -> String {
        match self.view() {
            View::Difference if reference != subject => {
                format!("{} → {}", units::count(reference), units::count(subject))
            }
            View::Difference => units::count(subject),
            View::All | View::Finding => units::count(reference + subject),
        }
    }

    /// Returns the counted reads that left the line after a stop.
    fn exit(&self, index: usize) -> Exit {
        let mut sum = Exit::default();
        for exit in self.counted().iter().filter_map(|tally| tally.exits.get(&index)) {
            sum.errors.merge(&exit.errors);
            sum.unfinished += exit.unfinished;
        }
        sum
    }

    fn exit_node(&self, index: usize) -> (FlowNode, MapRow) {
        let exits = [&self.reference, &self.subject].map(|tally| tally.exits.get(&index));
        let failed = exits.map(|exit| exit.map_or(0, |exit| exit.errors.total()));
        let unfinished = exits.map(|exit| exit.map_or(0, |exit| exit.unfinished));

        let mut lines = Vec::new();
        if failed != [0, 0] {
            lines.push(format!("{} failed", self.joined_counts(failed)));

            // If the later of two runs has no failure here, the errors are those of the earlier.
            let errors = match exits {
                [Some(earlier), _] if failed[1] == 0 => earlier.errors.clone(),
                _ => self.exit(index).errors,
            };
            lines.extend(error_lines(&errors));
        }
        if self.view() == View::Finding && failed[0] > 0 {
            lines.push(match failed[1] {
                0 => "outside this finding".to_owned(),
                own => format!("{} in this finding", units::count(own)),
            });
        }
        if unfinished != [0, 0] {
            lines.push(format!("{} unfinished", self.joined_counts(unfinished)));
        }

        let node = FlowNode {
            identity: format!("exit after {}", self.identity_of(Stop::at(index))),
            title: lines.remove(0),
            tone: Tone::Wrong,
            owner: self.owner(Stop::at(index)),
            ..FlowNode::default()
        };
        let (cells, notes) = (Vec::new(), Vec::new());
        (
            node,
            MapRow {
                track: Track::Exit,
                is_stage: false,
                meaning: super::glossary::EXIT,
                count: String::new(),
                details: lines,
                cells,
                notes,
            },
        )
    }

    fn identity_of(&self, stop: Stop) -> String {
        self.stop_node(stop, &mut FlowGraph::default()).0.identity
    }

    fn add_edges(&self, rows: &[ReadMapRow], graph: &mut FlowGraph, map: &mut RouteMap) {
        for ((from, to), traffic) in self.traffic(rows) {
            let has_failed = matches!(rows[to], ReadMapRow::Exit(_));
            let is_call =
                [from, to].iter().all(|at| matches!(rows[*at], ReadMapRow::Stop(Stop::Stage(_))));
            let mut edge = FlowEdge::new(if is_call { EdgeKind::Call } else { EdgeKind::Data });
            edge.tone = if has_failed { Tone::Wrong } else { Tone::Plain };

            // Of two runs, the later one gives a line its width.
            let [reference, subject] = traffic.counts;
            let is_difference = self.view() == View::Difference;
            edge.count = if is_difference { subject } else { reference + subject };

            edge.words = self.branch_names(&traffic);
            if traffic.is_lease && rows[to] == ReadMapRow::Stop(Stop::Wait(WaitState::ApplyLag)) {
                // It starts together with the line of the lease reads that need not wait.
                edge.words
                    .iter_mut()
                    .for_each(|word| *word = word.replace("valid", "valid, apply lag"));
            }
            if rows[to] == ReadMapRow::Stop(Stop::ROUTE) {
                edge.words = self.reasons();
            }

            let id = graph.add_parallel_edge(NodeId::new(from), NodeId::new(to), edge);
            map.shortcuts.extend(traffic.is_lease.then_some(id));
        }
    }

    /// Names the branches that begin with an edge, if each of its reads has one.
    fn branch_names(&self, traffic: &Traffic) -> Vec<String> {
        let names = traffic.names.iter().map(|(name, counts)| Some(((*name)?, *counts)));
        match &names.collect::<Option<Vec<_>>>().unwrap_or_default()[..] {
            [(only, [reference, subject])]
                if self.view() != View::Difference || reference == subject =>
            {
                vec![(*only).to_owned()]
            }
            all => all
                .iter()
                .map(|(name, counts)| format!("{name}: {}", self.joined_counts(*counts)))
                .collect(),
        }
    }

    /// Counts the reads between each two rows.
    fn traffic(&self, rows: &[ReadMapRow]) -> BTreeMap<(usize, usize), Traffic> {
        let position = |row: ReadMapRow| rows.iter().position(|own| *own == row);

        let mut edges: BTreeMap<(usize, usize), Traffic> = BTreeMap::new();
        for (side, tally) in [&self.reference, &self.subject].into_iter().enumerate() {
            for ((passed, branch), count) in &tally.ways {
                let mut way =
                    Vec::from_iter(passed.among(self.shown()).iter().map(ReadMapRow::Stop));
                if let Some(ReadMapRow::Stop(last)) =
                    way.last().filter(|_| !passed.has(Stop::Response))
                {
                    way.push(ReadMapRow::Exit(last.index()));
                }

                let fork = way.iter().rposition(|row| branch.can_begin_at(*row));
                for (at, ends) in way.windows(2).enumerate() {
                    // An exit is no branch.
                    let is_exit = matches!(ends[1], ReadMapRow::Exit(_));
                    let name = branch.name().filter(|_| fork == Some(at) && !is_exit);
                    let Some(ends) = position(ends[0]).zip(position(ends[1])) else { continue };

                    let traffic = edges.entry(ends).or_default();
                    traffic.counts[side] += count;
                    traffic.names.entry(name).or_default()[side] += count;
                    traffic.is_lease =
                        traffic.names.keys().all(|name| *name == Branch::LocalLease.name());
                }
            }
        }
        edges
    }

    fn reasons(&self) -> Vec<String> {
        let mut reasons = TextCounts::default();
        self.counted().iter().for_each(|tally| reasons.merge(&tally.reasons));

        let reasons = reasons.most_frequent(MAX_REASONS);
        let with_count =
            |(reason, count): &(&str, u64)| format!("{reason}: {}", units::count(*count));
        match reasons[..] {
            [("no recorded reason", _)] => Vec::new(),
            [(only, _)] => vec![only.to_owned()],
            _ => reasons.iter().map(with_count).collect(),
        }
    }
}

impl Branch {
    fn name(self) -> Option<&'static str> {
        match self {
            Branch::LocalLease | Branch::PeerLease => Some("lease valid"),
            Branch::StaleLocalLease | Branch::Stale => Some("missed a write"),
            Branch::Leader => Some("on the leader"),
            Branch::Follower => Some("on a follower"),
            Branch::Direct => Some("no ReadIndex"),
            Branch::Unknown => None,
        }
    }

    /// Whether a row may be the last before this branch.
    fn can_begin_at(self, row: ReadMapRow) -> bool {
        use StageRole::{Attempt, Inspect, Propose, ReadIndex};

        match (self, row) {
            (Branch::LocalLease | Branch::StaleLocalLease, ReadMapRow::Stop(stop)) => {
                stop == Stop::Wait(WaitState::LocalReader)
            }
            (Branch::Direct, ReadMapRow::Stop(stop)) => stop == Stop::Request,
            (_, ReadMapRow::Stop(Stop::Stage(role))) => {
                matches!(role, Propose | Inspect | ReadIndex | Attempt)
            }
            _ => false,
        }
    }
}

impl ReadMapRow {
    pub(super) fn is_wait(self) -> bool {
        match self {
            ReadMapRow::Stop(Stop::Wait(state)) => state != WaitState::LocalReader,
            ReadMapRow::Stop(stop) => matches!(
                stop,
                Stop::Engine
                    | Stop::ReadPool
                    | Stop::FailedAttempts
                    | Stop::RetryBackoff
                    | Stop::Statement(_)
            ),
            ReadMapRow::Exit(_) => true,
        }
    }

    /// Whether reads spend time in it. The time of the other stages is part of a row nearby.
    pub(super) fn has_time(self) -> bool {
        match self {
            ReadMapRow::Stop(Stop::Stage(role)) => {
                matches!(role, StageRole::Propose | StageRole::ApplyReads)
            }
            ReadMapRow::Stop(Stop::Response | Stop::Snapshot | Stop::SafeTs) => false,
            ReadMapRow::Stop(_) | ReadMapRow::Exit(_) => true,
        }
    }
}

/// Lists the errors of an exit. A single one needs no count.
fn error_lines(errors: &TextCounts) -> Vec<String> {
    let line = |(error, count): &(&str, u64)| match *error {
        OTHERS => format!("{} with other errors", units::count(*count)),
        error => format!("{} {error}", units::count(*count)),
    };
    match errors.most_frequent(MAX_ERRORS)[..] {
        [(only, _)] => vec![only.to_owned()],
        ref all => all.iter().map(line).collect(),
    }
}
