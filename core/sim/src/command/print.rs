//! Prints commands in script syntax.

use std::fmt;
use std::time::Duration;

use raftlens_core::PeerRole;

use crate::command::words::{escaped, format_duration};
use crate::command::{
    Burden, ClockChange, Command, Edges, LEADER, Member, Named, ReadHow, SplitAt,
};
use crate::world::network::MessagePattern;
use crate::world::requests::AskRead;

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Campaign { node, region } => write!(f, "campaign n{node} r{region}"),
            Command::Transfer { region, to } => write!(f, "transfer n{to} r{region}"),
            Command::Write { node, key, value, client } => {
                let (key, value) = (escaped(key), escaped(value));
                write!(f, "write {} {key} {value}{}", target(*node), By(*client))
            }
            Command::Read { node, key, how, options, version, client } => {
                write!(f, "read {} {}{how}", target(*node), escaped(key))?;
                if let Some(staleness) = options.staleness {
                    write!(f, " stale={}", format_duration(staleness))?;
                }
                if options.keys > 0 {
                    write!(f, " keys={}", options.keys)?;
                }
                if let Some(version) = version {
                    write!(f, " version={version}")?;
                }
                write!(f, "{}", By(*client))
            }
            Command::Batch { name, node } => write!(f, "batch {name} n{node}"),
            Command::Split(SplitAt { region, key, right_derive, new }) => {
                write!(f, "split r{region} at {}", escaped(key))?;
                if *right_derive {
                    f.write_str(" right-derive")?;
                }
                new.map_or(Ok(()), |new| write!(f, " as r{new}"))
            }
            Command::Merge { source, target } => write!(f, "merge r{source} into r{target}"),
            Command::Change { region, changes } => match changes[..] {
                [Member { node, role: None }] => write!(f, "remove n{node} r{region}"),
                [Member { node, role: Some(role) }] => {
                    write!(f, "put n{node} {} r{region}", role_name(role))
                }
                _ => {
                    write!(f, "change r{region}")?;
                    changes.iter().try_for_each(|Member { node, role }| {
                        write!(f, " n{node}={}", role.map_or("gone", role_name))
                    })
                }
            },
            Command::Flashback { region, begins } => {
                write!(f, "flashback r{region} {}", if *begins { "begins" } else { "ends" })
            }
            Command::Pause { part, nodes } => write!(f, "pause {} {}", part.name(), Nodes(nodes)),
            Command::Resume { part, nodes } => {
                write!(f, "resume {} {}", part.name(), Nodes(nodes))
            }
            Command::Crash { nodes } => write!(f, "crash {}", Nodes(nodes)),
            Command::Restart { nodes } => write!(f, "restart {}", Nodes(nodes)),
            Command::Downgrade { nodes } => write!(f, "downgrade {}", Nodes(nodes)),
            Command::SetRoom { nodes, room } => write!(f, "disk {} {}", Nodes(nodes), room.name()),
            Command::StallDisk { nodes, extra } => {
                write!(f, "stall disk {} {}", Nodes(nodes), format_duration(*extra))
            }
            Command::StallApply { nodes, extra } => {
                write!(f, "stall apply {} {}", Nodes(nodes), format_duration(*extra))
            }
            Command::Lose { edges, percent } => write!(f, "lose {edges} {percent}%"),
            Command::Burden { nodes, burden } => write!(f, "burden {} {burden}", Nodes(nodes)),
            Command::SetClock { nodes, change } => write!(f, "clock {} {change}", Nodes(nodes)),
            Command::Hold { pattern, edges } => write!(f, "hold {} {edges}", Messages(*pattern)),
            Command::Release { pattern, edges } => {
                write!(f, "release {} {edges}", Messages(*pattern))
            }
            Command::Drop { pattern, edges } => write!(f, "drop {} {edges}", Messages(*pattern)),
            Command::Slow { edges, extra } => write!(f, "slow {edges} {}", format_duration(*extra)),
            Command::Spoil { fault, percent } => write!(f, "network {} {percent}%", fault.name()),
            Command::Cut { edges } => write!(f, "cut {edges}"),
            Command::Mend { edges } => write!(f, "mend {edges}"),
            Command::Isolate { nodes } => write!(f, "isolate {}", Nodes(nodes)),
            Command::Heal => f.write_str("heal"),
            Command::Reseed { seed } => write!(f, "reseed {seed}"),
        }
    }
}

/// The word for the node of a read or write.
fn target(node: u64) -> String {
    if node == LEADER { "leader".to_owned() } else { format!("n{node}") }
}

/// The keyword for a peer's target role. Joint consensus roles map to their final role.
fn role_name(role: PeerRole) -> &'static str {
    match role {
        PeerRole::Learner | PeerRole::DemotingVoter => "learner",
        PeerRole::Voter | PeerRole::IncomingVoter => "voter",
    }
}

impl fmt::Display for ReadHow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadHow::Alone(AskRead::Leader) => Ok(()),
            ReadHow::Alone(AskRead::Scan) => f.write_str(" scan"),
            ReadHow::Alone(AskRead::Quorum) => f.write_str(" quorum"),
            ReadHow::Alone(AskRead::Replica) => f.write_str(" replica"),
            ReadHow::Alone(AskRead::Index { consumer }) => write!(f, " index=n{consumer}"),
            ReadHow::InBatch { name, is_last: false } => write!(f, " batch={name}"),
            ReadHow::InBatch { name, is_last: true } => write!(f, " last-of={name}"),
        }
    }
}

impl fmt::Display for Burden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Burden::Snapshots { each } => write!(f, "snapshots {}", format_duration(*each)),
            Burden::Blocks { count, each } => {
                write!(f, "blocks {count} {}", format_duration(*each))
            }
            Burden::Tombstones { count, each } => {
                write!(f, "tombstones {count} {}", format_duration(*each))
            }
            Burden::Rounds { region, each } => {
                write!(f, "rounds r{region} {}", format_duration(*each))
            }
        }
    }
}

impl fmt::Display for ClockChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let jump = |by_ns: i64| {
            let way = if by_ns < 0 { "back" } else { "ahead" };
            format!("{way} {}", format_duration(Duration::from_nanos(by_ns.unsigned_abs())))
        };
        match self {
            ClockChange::Rate { ppm } => write!(f, "rate {}%", *ppm as f64 / 1e4),
            ClockChange::Step { by_ns } => f.write_str(&jump(*by_ns)),
            ClockChange::SetWall { by_ns } => write!(f, "wall {}", jump(*by_ns)),
            ClockChange::Freeze => f.write_str("freeze"),
            ClockChange::Run => f.write_str("run"),
        }
    }
}

impl fmt::Display for Edges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arrow = if self.is_two_way { "<->" } else { "->" };
        write!(f, "{}{arrow}{}", Nodes(&self.from), Nodes(&self.to))
    }
}

struct Nodes<'a>(&'a [u64]);

impl fmt::Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.0.iter().map(|node| format!("n{node}")).collect();
        f.write_str(&nodes.join(","))
    }
}

struct Messages(MessagePattern);

impl fmt::Display for Messages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name().unwrap_or("*"))?;
        self.0.region().map_or(Ok(()), |region| write!(f, " of=r{region}"))
    }
}

/// The client whose reader threads are used.
struct By(Option<usize>);

impl fmt::Display for By {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |client| write!(f, " client={client}"))
    }
}
