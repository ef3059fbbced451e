//! [`Plan`], the builder for the steps of a cause. Times are relative to the first request.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftlens_core::Region;
use rand::RngExt;
use rand::rngs::SmallRng;

use crate::command::{Command, Edges};
use crate::known_causes::clients::{Ask, Behaviour, Kind};
use crate::world::network::MessagePattern;

/// A scheduled action.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) at: Duration,
    pub(super) what: StepKind,
}

/// The kinds of action.
#[derive(Clone, Debug)]
pub(super) enum StepKind {
    /// Runs a command on the cluster.
    Cluster(Command),
    /// Sends requests in addition to the workload.
    Ask(Ask),
    /// Starts a client behaviour.
    Begin(Behaviour),
    /// Ends it.
    End(Behaviour),
}

/// The time scales of a cluster.
#[derive(Clone, Debug)]
pub(super) struct Pace {
    /// The minimum election timeout.
    pub(super) election: Duration,
    /// The lease duration.
    pub(super) lease: Duration,
    /// The minimum one-way latency.
    pub(super) hop: Duration,
    /// The mean time between requests.
    pub(super) gap: Range<Duration>,
}

/// The steps of a cause.
pub(super) struct Plan<'a> {
    /// The interval of the cause.
    pub(super) span: Range<Duration>,
    /// The region that is read, and its leader.
    pub(super) region: Arc<Region>,
    pub(super) leader: u64,
    /// All regions, and the number of nodes.
    pub(super) regions: Vec<Arc<Region>>,
    pub(super) nodes: u64,
    pub(super) pace: Pace,
    pub(super) rng: &'a mut SmallRng,
    /// The affected node; the leader by default.
    pub(super) node: u64,
    /// The injected delay; zero if the cause is not a delay.
    pub(super) strength: Duration,
    pub(super) steps: Vec<Step>,
}

impl Plan<'_> {
    pub(super) fn at(&mut self, at: Duration, command: Command) {
        self.steps.push(Step { at, what: StepKind::Cluster(command) });
    }

    /// Runs a command at the start of `span` and undoes it at the end.
    pub(super) fn during(&mut self, span: &Range<Duration>, command: Command) {
        if let Some(end) = command.end() {
            self.at(span.end, end);
        }
        self.at(span.start, command);
    }

    pub(super) fn throughout(&mut self, command: Command) {
        self.during(&self.span.clone(), command);
    }

    /// Changes client behaviour during `span`.
    pub(super) fn behaviour(&mut self, span: &Range<Duration>, behaviour: Behaviour) {
        self.steps.push(Step { at: span.start, what: StepKind::Begin(behaviour.clone()) });
        self.steps.push(Step { at: span.end, what: StepKind::End(behaviour) });
    }

    fn add_requests(&mut self, at: Duration, ask: Ask) {
        self.steps.push(Step { at, what: StepKind::Ask(ask) });
    }

    /// Sends `count` concurrent requests to the region.
    pub(super) fn ask(&mut self, at: Duration, kind: Kind, count: usize) {
        self.add_requests(at, Ask { count, ..Ask::new(kind, &self.region) });
    }

    /// Sends one request to a node, whether or not it is the leader.
    pub(super) fn ask_node(&mut self, at: Duration, kind: Kind, node: u64) {
        self.add_requests(at, Ask { node: Some(node), ..Ask::new(kind, &self.region) });
    }

    /// Writes `bytes` bytes under a new key.
    pub(super) fn write_large(&mut self, at: Duration, bytes: usize) {
        self.add_requests(at, Ask { bytes: Some(bytes), ..Ask::new(Kind::Write, &self.region) });
    }

    pub(super) fn random_ms(&mut self, span: Range<u64>) -> Duration {
        Duration::from_micros(self.rng.random_range(span.start * 1000..span.end * 1000))
    }

    /// `span` multiplied by a random factor.
    pub(super) fn random_times(&mut self, span: Duration, times: Range<f64>) -> Duration {
        span.mul_f64(self.rng.random_range(times))
    }

    /// Fills the interval with episodes and gaps of random lengths, in milliseconds.
    pub(super) fn episodes(
        &mut self,
        lengths_ms: Range<u64>,
        gaps_ms: Range<u64>,
    ) -> Vec<Range<Duration>> {
        let (mut found, mut at) = (Vec::new(), self.span.start);
        loop {
            let until = at + self.random_ms(lengths_ms.clone());
            if until > self.span.end {
                return found;
            }
            found.push(at..until);
            at = until + self.random_ms(gaps_ms.clone());
        }
    }

    /// Instants in `span` at random distances, in milliseconds.
    pub(super) fn moments(&mut self, span: Range<Duration>, apart_ms: Range<u64>) -> Vec<Duration> {
        let (mut found, mut at) = (Vec::new(), span.start);
        while at < span.end {
            found.push(at);
            at += self.random_ms(apart_ms.clone());
        }
        found
    }

    pub(super) fn others(&self, node: u64) -> Vec<u64> {
        (1..=self.nodes).filter(|other| *other != node).collect()
    }

    /// A random follower.
    pub(super) fn follower(&mut self) -> u64 {
        let others = self.others(self.leader);
        others[self.rng.random_range(0..others.len())]
    }

    /// The links from a node to all others.
    pub(super) fn from(&self, node: u64) -> Edges {
        Edges::new(vec![node], self.others(node))
    }

    /// The links from all others to a node.
    pub(super) fn to(&self, node: u64) -> Edges {
        Edges::new(self.others(node), vec![node])
    }

    /// Partitions a node in both directions during `span`.
    pub(super) fn cut_off(&mut self, span: &Range<Duration>, node: u64) {
        for edges in [self.from(node), self.to(node)] {
            self.during(span, Command::Cut { edges });
        }
    }
}

/// The pattern for one message type in a region.
pub(super) fn messages(kind: &str, region: &Region) -> MessagePattern {
    MessagePattern::parse(kind).unwrap_or(MessagePattern::ANY).in_region(region.id)
}
