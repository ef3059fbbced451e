//! Generates a script from a seed: a cluster, a steady load, and up to two faults.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

/// The healthy time before the first fault, in milliseconds.
const HEALTHY_MS: u64 = 300;
/// One key of each region, and the option that makes so many regions.
const KEYS: [&str; 3] = ["a", "k", "t"];
const SPLITS: [&str; 3] = ["", "split=h", "split=h,q"];

/// What is wrong with a store.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Disk,
    Apply,
    Thread,
    Busy,
    SlowFrom,
    SlowTo,
    CutFrom,
    CutTo,
    Isolated,
    Crash,
}

impl Kind {
    pub(crate) const ALL: [Kind; 10] = {
        use Kind::*;
        [Disk, Apply, Thread, Busy, SlowFrom, SlowTo, CutFrom, CutTo, Isolated, Crash]
    };
}

/// One fault. Its size is both its length and the delay that it adds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    pub(crate) kind: Kind,
    pub(crate) store: u64,
    pub(crate) start_ms: u64,
    pub(crate) size_ms: u64,
}

impl Fault {
    fn generate(rng: &mut SmallRng, store: u64, start_ms: u64) -> Fault {
        // Log-uniform, from below a heartbeat interval to above the deadline of a read.
        let size_ms = (12.0 * 100_f64.powf(rng.random())) as u64;
        Fault { kind: *Kind::ALL.choose(rng).unwrap(), store, start_ms, size_ms }
    }

    /// Returns the commands that begin and end it.
    pub(crate) fn commands(&self, stores: u64) -> [String; 2] {
        let node = format!("n{}", self.store);
        let others = (1..=stores).filter(|other| *other != self.store);
        let others = others.map(|other| format!("n{other}")).collect::<Vec<_>>().join(",");
        let sizes = [self.size_ms, 0];

        match self.kind {
            Kind::Disk => sizes.map(|ms| format!("stall disk {node} {ms}ms")),
            Kind::Apply => ["pause", "resume"].map(|verb| format!("{verb} apply {node}")),
            Kind::Thread => ["pause", "resume"].map(|verb| format!("{verb} raft {node}")),
            Kind::Busy => sizes.map(|ms| format!("burden {node} rounds r1 {ms}ms")),
            Kind::SlowFrom => sizes.map(|ms| format!("slow {node}->{others} {ms}ms")),
            Kind::SlowTo => sizes.map(|ms| format!("slow {others}->{node} {ms}ms")),
            Kind::CutFrom => ["cut", "mend"].map(|verb| format!("{verb} {node}->{others}")),
            Kind::CutTo => ["cut", "mend"].map(|verb| format!("{verb} {others}->{node}")),
            Kind::Isolated => ["cut", "mend"]
                .map(|verb| format!("{verb} {node}->{others}\n{verb} {others}->{node}")),
            Kind::Crash => ["crash", "restart"].map(|verb| format!("{verb} {node}")),
        }
    }
}

/// The thread that writes the Raft log.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LogWrites {
    RaftThread,
    Writer,
}

/// One experiment.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) seed: u64,
    pub(crate) faults: Vec<Fault>,
    pub(crate) voters: u64,
    learners: u64,
    log_writes: LogWrites,
    /// The first leader of each region.
    leaders: Vec<u64>,
    /// The read commands, which take turns.
    reads: Vec<String>,
    pub(crate) interval_ms: usize,
    /// The time from the end of the last fault to that of the load; `None` if the script ends first.
    pub(crate) recovery_ms: Option<u64>,
}

impl Scenario {
    pub(crate) fn generate(seed: u64) -> Scenario {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let voters = *[3, 5].choose(rng).unwrap();
        let learners = *[0, 0, 1, 2].choose(rng).unwrap();
        let stores = voters + learners;
        let regions = rng.random_range(1..=KEYS.len());
        let leaders: Vec<u64> = (0..regions).map(|_| rng.random_range(1..=voters)).collect();

        // Most faults are on a store that the reads need, and some on any.
        let mut targets = vec![rng.random_range(1..=stores)];
        let mut reads = Vec::new();
        for _ in 0..rng.random_range(1..=3) {
            let region = rng.random_range(0..regions);
            let (leader, any) = (leaders[region], rng.random_range(1..=stores));
            let (node, option) = match rng.random_range(0..6) {
                0 => (leader, String::new()),
                1 => (leader, "scan".to_owned()),
                2 => (leader, "quorum".to_owned()),
                3 => (any, format!("index=n{any}")),
                _ => (any, "replica".to_owned()),
            };
            reads.push(format!("read n{node} {} {option}", KEYS[region]));
            targets.extend([node, leader]);
        }

        // A second fault begins during the first, or after it.
        let (store, start_ms) = (*targets.choose(rng).unwrap(), rng.random_range(0..100));
        let first = Fault::generate(rng, store, HEALTHY_MS + start_ms);
        let mut faults = vec![first];
        if rng.random_bool(0.4) {
            let start_ms = first.start_ms + rng.random_range(0..first.size_ms + 400);
            let store = *targets.choose(rng).unwrap();
            faults.push(Fault::generate(rng, store, start_ms));
        }

        if rng.random_bool(0.08) {
            faults.clear();
        }

        // Some clients go on for long after the fault, with the store that led before it.
        let interval_ms = rng.random_range(4..=12);
        let longest_ms = *[300, 300, 1500].choose(rng).unwrap();
        let recovery_ms = rng.random_bool(0.85).then(|| rng.random_range(20..longest_ms));
        Scenario {
            seed,
            faults,
            voters,
            learners,
            log_writes: LogWrites::RaftThread,
            leaders,
            reads,
            interval_ms,
            recovery_ms,
        }
    }

    pub(crate) fn with(self, log_writes: LogWrites) -> Scenario {
        Scenario { log_writes, ..self }
    }

    /// Returns it with faults of `factor` times their size.
    pub(crate) fn enlarged(&self, factor: u64) -> Scenario {
        let mut larger = self.clone();
        for fault in &mut larger.faults {
            fault.size_ms *= factor;
        }
        larger
    }

    pub(crate) fn script(&self) -> String {
        self.script_without(None)
    }

    /// Returns the script with the same requests, and without the fault of this index.
    pub(crate) fn script_without(&self, omitted: Option<usize>) -> String {
        let split = SPLITS[self.leaders.len() - 1];
        let Scenario { seed, voters, learners, .. } = self;
        let writer = match self.log_writes {
            LogWrites::RaftThread => "",
            LogWrites::Writer => " store-io-pool-size=1",
        };
        let mut lines =
            vec![format!("world seed={seed} voters={voters} learners={learners} {split}{writer}")];
        for (region, leader) in (1..).zip(&self.leaders) {
            lines.push(format!("elect n{leader} r{region}"));
        }

        let mut now_ms = 0;
        for (at_ms, command) in self.commands(omitted) {
            if at_ms > now_ms {
                lines.push(format!("run {}ms", at_ms - now_ms));
                now_ms = at_ms;
            }
            lines.push(command);
        }
        if self.recovery_ms.is_some() {
            lines.push("run 1s".to_owned());
        }
        lines.join("\n")
    }

    /// Returns the commands of the faults and of the load, with their times in milliseconds.
    fn commands(&self, omitted: Option<usize>) -> Vec<(u64, String)> {
        let last_ms = self.faults.iter().map(|fault| fault.start_ms + fault.size_ms).max();
        let end_ms = last_ms.unwrap_or(HEALTHY_MS) + self.recovery_ms.unwrap_or(0);
        let mut commands = Vec::new();

        for (index, fault) in self.faults.iter().enumerate() {
            if Some(index) != omitted {
                let [begin, end] = fault.commands(self.voters + self.learners);
                commands.extend([(fault.start_ms, begin), (fault.start_ms + fault.size_ms, end)]);
            }

            // Without a write, neither a disk nor an apply worker has anything to do.
            for (key, leader) in KEYS.iter().zip(&self.leaders) {
                let write = format!("w{key}{index}: write n{leader} {key} {key}{index}");
                commands.push((fault.start_ms, write));
            }
        }
        for (at_ms, read) in (0..end_ms).step_by(self.interval_ms).zip(self.reads.iter().cycle()) {
            commands.push((at_ms, format!("read{at_ms}: {read}")));
        }

        commands.retain(|(at_ms, _)| *at_ms < end_ms);
        commands.sort_by_key(|(at_ms, _)| *at_ms);
        commands
    }
}
