//! Writes a scenario as a script for `raftlens sim --script`.

use std::fmt::{self, Write as _};

use raftlens_store_sim::SimConfig;

use super::fit::Series;
use super::recording::{Asked, Delay, Id, Outage};
use super::scenario::{Kind, Scenario, Target};

/// A delay that exceeds the simulator's own by fewer nanoseconds gets no line. The value is a choice.
const MIN_DELAY_NS: u64 = 20_000;
/// After its last request, a script runs for this many times as long as its longest read, and a second more.
const DRAIN_FACTOR: u64 = 2;
const SECOND_NS: u64 = 1_000_000_000;

/// A command, and the time at which it runs in nanoseconds since the Unix epoch.
type Line = (u64, String);

impl Scenario {
    /// Returns its script.
    pub fn script(&self) -> String {
        let mut text = self.header();

        // The sort is stable, so a fault precedes the requests of the same moment.
        let mut lines = [self.fault_lines(), self.load_lines()].concat();
        lines.retain(|(at_ns, _)| *at_ns < self.period_ns.end.saturating_add(self.drain_ns()));
        lines.sort_by_key(|(at_ns, _)| *at_ns);

        let mut now_ns = 0;
        for (at_ns, command) in lines {
            let at_ns = at_ns.saturating_sub(self.period_ns.start);
            if at_ns > now_ns {
                let _ = writeln!(text, "at {}", Time(at_ns));
                now_ns = at_ns;
            }
            let _ = writeln!(text, "{command}");
        }

        let length_ns = self.period_ns.end - self.period_ns.start + self.drain_ns();
        let _ = writeln!(text, "at {}", Time(length_ns.next_multiple_of(1_000_000)));
        text
    }

    fn drain_ns(&self) -> u64 {
        // A read that hangs for longer has failed at its deadline.
        self.recorded.times.most_ns().min(30 * SECOND_NS) * DRAIN_FACTOR + SECOND_NS
    }

    fn header(&self) -> String {
        let mut options = vec![format!("voters={}", self.voters)];
        if self.stores.len() > self.voters {
            options.push(format!("learners={}", self.stores.len() - self.voters));
        }
        if self.leaders.len() > 1 {
            let keys = self.leaders.keys().skip(1).map(|region| self.key(*region));
            options.push(format!("split={}", Vec::from_iter(keys).join(",")));
        }
        options.extend_from_slice(&self.settings);

        let names = self.stores.iter().map(|id| format!("{} is store {id}", self.node(*id)));
        let mut text = format!(
            "# The replay of a recording, in which {}.\nworld {}\n",
            Vec::from_iter(names).join(", "),
            options.join(" ")
        );
        for (region, leader) in &self.leaders {
            let _ = writeln!(text, "elect {} r{}", self.node(*leader), self.ordinal(*region));
        }
        text
    }

    fn load_lines(&self) -> Vec<Line> {
        let mut loads = self.loads.clone();
        loads.sort_by_key(|(_, series)| series.start_ns);

        let line = |(number, (kind, series)): (u64, (Kind, Series))| {
            let Series { start_ns, interval_ns, count } = series;
            let noun = if kind.asked == Asked::Write { "write" } else { "read" };
            let repeat = match count {
                1 => String::new(),
                _ => format!("repeat {} for {} ", Time(interval_ns), Time(interval_ns * count)),
            };

            let target = match kind.target {
                Target::Leader => "leader".to_owned(),
                Target::Store(store) => self.node(store),
            };
            let suffix = match kind.asked {
                Asked::Write => format!(" v{number}"),
                Asked::Read => String::new(),
                Asked::QuorumRead => " quorum".to_owned(),
                Asked::ReplicaRead => " replica".to_owned(),
            };
            let key = self.key(kind.region);
            (start_ns, format!("{noun}s{number}: {repeat}{noun} {target} {key}{suffix}"))
        };
        (1..).zip(loads).map(line).collect()
    }

    fn fault_lines(&self) -> Vec<Line> {
        let is_known = |stores: [Id; 2]| stores.iter().all(|id| self.stores.contains(id));

        let mut lines = Vec::new();
        for (delay, levels) in self.delays.iter().filter(|(it, _)| is_known(it.stores())) {
            let (command, own_ns) = self.delay_command(*delay);
            let mut current_ns = 0;
            for level in levels {
                let added_ns = level.duration_ns.saturating_sub(own_ns) / 1_000 * 1_000;
                let added_ns = if added_ns < MIN_DELAY_NS { 0 } else { added_ns };
                if added_ns != current_ns {
                    lines.push((level.from_ns, format!("{command} {}", Time(added_ns))));
                    current_ns = added_ns;
                }
            }
        }

        for (outage, periods) in self.outages.iter().filter(|(it, _)| is_known(it.stores())) {
            let [begin, end] = self.outage_commands(*outage);

            // Stores stop when a recording ends.
            let is_relevant = |it: &&std::ops::Range<u64>| {
                it.start < it.end && it.start < self.period_ns.end && it.end > self.period_ns.start
            };
            for period in periods.iter().filter(is_relevant) {
                lines.extend([(period.start, begin.clone()), (period.end, end.clone())]);
            }
        }

        for transfer in &self.transfers {
            let (node, region) = (self.node(transfer.to), self.ordinal(transfer.region));
            lines.push((transfer.at_ns, format!("transfer {node} r{region}")));
        }
        lines
    }

    /// Returns the command that adds to a delay, and the time that the simulator takes for it anyway in nanoseconds.
    fn delay_command(&self, delay: Delay) -> (String, u64) {
        let ([from, to], own) = (delay.stores().map(|id| self.node(id)), SimConfig::scripted(0));
        match delay {
            Delay::Message { .. } => (format!("slow {from}->{to}"), own.latency_ns.start),
            Delay::Fsync(_) => (format!("stall disk {from}"), own.disk_ns.start),
            Delay::ApplyTask(_) => (format!("stall apply {from}"), own.apply_ns.start),
            Delay::EngineSnapshot(_) => (format!("burden {from} snapshots"), 0),
            Delay::EngineRead(_) => (format!("burden {from} blocks 1"), 0),
        }
    }

    /// Returns the commands that begin and end an outage.
    fn outage_commands(&self, outage: Outage) -> [String; 2] {
        let [from, to] = outage.stores().map(|id| self.node(id));
        let (verbs, object) = match outage {
            Outage::Process(_) => (["pause", "resume"], format!("all {from}")),
            Outage::RaftThread(_) => (["pause", "resume"], format!("raft {from}")),
            Outage::ApplyThread(_) => (["pause", "resume"], format!("apply {from}")),
            Outage::Link { .. } => (["cut", "mend"], format!("{from}->{to}")),
            Outage::Store(_) => (["crash", "restart"], from),
        };
        verbs.map(|verb| format!("{verb} {object}"))
    }

    fn node(&self, store: Id) -> String {
        format!("n{}", self.stores.iter().position(|id| *id == store).unwrap_or(0) + 1)
    }

    /// Returns the number of a region in the script.
    fn ordinal(&self, region: Id) -> usize {
        self.leaders.range(..region).count() + 1
    }

    /// Returns the first key of a region. A script has none of the recorded keys.
    fn key(&self, region: Id) -> String {
        match self.leaders.len() {
            1 => "k".to_owned(),
            count => format!("k{:01$}", self.ordinal(region), count.to_string().len()),
        }
    }
}

impl Outage {
    /// Returns the stores at its ends, which are the same unless it is that of a link.
    fn stores(self) -> [Id; 2] {
        match self {
            Outage::Link { from, to } => [from, to],
            Outage::Process(store)
            | Outage::RaftThread(store)
            | Outage::ApplyThread(store)
            | Outage::Store(store) => [store; 2],
        }
    }
}

/// A duration in nanoseconds, which displays exactly in milliseconds.
struct Time(u64);

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000);
        write!(f, "{}ms", text.trim_end_matches('0').trim_end_matches('.'))
    }
}
