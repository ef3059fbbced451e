//! The faults of a script that are in force, so that one `for 15s` ends without ending another.
//!
//! A fault is kept in parts of one node or one link. The command that ends a part identifies what it acts on. Of the
//! parts that act on the same thing, the latest holds; when its time is over, the one before it holds again.

use std::time::Duration;

use crate::clock::whole_ns;
use crate::command::{Command, Edges};
use crate::world::World;
use crate::world::queue::Event;

/// The faults in force, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct ScriptFaults {
    parts: Vec<FaultPart>,
    /// The number of faults that have had a duration.
    timed: u64,
}

/// A fault on one node or link.
#[derive(Debug)]
struct FaultPart {
    begin: Command,
    end: Command,
    /// The number of its fault, if that has a duration.
    number: Option<u64>,
}

impl ScriptFaults {
    /// Forgets all faults, which have been ended.
    pub(crate) fn clear(&mut self) {
        self.parts.clear();
    }

    /// Removes the part at `position`, and returns the command that this takes, if any.
    fn expire(&mut self, position: usize) -> Option<Command> {
        let expired = self.parts.remove(position);

        // Pauses are counted, so each needs its own end.
        if matches!(expired.begin, Command::Pause { .. }) {
            return Some(expired.end);
        }

        let Some(latest) = self.parts.iter().rposition(|part| part.end == expired.end) else {
            return Some(expired.end);
        };
        let (was_overridden, restored) = (latest >= position, &self.parts[latest].begin);
        (!was_overridden && *restored != expired.begin).then(|| restored.clone())
    }
}

impl World {
    /// Notes a command without a duration, which replaces the faults on its nodes or links.
    pub(crate) fn note_script_command(&mut self, command: &Command) {
        let nodes = self.nodes();
        let parts = &mut self.script_faults.parts;
        if *command == Command::Heal {
            use Command::{Lose, Mend, Slow};
            return parts
                .retain(|part| !matches!(part.end, Mend { .. } | Slow { .. } | Lose { .. }));
        }
        if matches!(command, Command::Pause { .. } | Command::Resume { .. }) {
            return;
        }

        for begin in split(command, nodes) {
            let end = begin.end_of_fault().unwrap_or_else(|| begin.clone());
            parts.retain(|part| part.end != end);
            if begin != end {
                parts.push(FaultPart { begin, end, number: None });
            }
        }
    }

    /// Notes a fault that ends after `duration`. Returns false if the command is no lasting fault.
    pub(crate) fn note_timed_fault(&mut self, fault: &Command, duration: Duration) -> bool {
        let number = self.script_faults.timed;
        let part = |begin: Command| {
            Some(FaultPart { end: begin.end_of_fault()?, begin, number: Some(number) })
        };
        let parts = Vec::from_iter(split(fault, self.nodes()).into_iter().filter_map(part));
        if parts.is_empty() {
            return false;
        }

        self.script_faults.parts.extend(parts);
        self.script_faults.timed += 1;
        let at_ns = self.now_ns().saturating_add(whole_ns(duration));
        self.queue.push(at_ns, Event::ScriptFaultEnds { number });
        true
    }

    /// Ends what is left of a fault with a duration.
    pub(crate) fn end_timed_fault(&mut self, number: u64) {
        let is_due = |part: &FaultPart| part.number == Some(number);
        while let Some(position) = self.script_faults.parts.iter().position(is_due) {
            if let Some(command) = self.script_faults.expire(position) {
                self.execute_random(command);
            }
        }
    }
}

/// Returns a fault, or the end of one, as one command for each node or link. Other commands have none.
fn split(command: &Command, world_nodes: u64) -> Vec<Command> {
    if let Command::Isolate { nodes } = command {
        let others = (1..=world_nodes).filter(|node| !nodes.contains(node)).collect();
        let edges = Edges { from: nodes.clone(), to: others, is_two_way: true };
        return split(&Command::Cut { edges }, world_nodes);
    }
    if matches!(command, Command::Spoil { .. }) {
        return vec![command.clone()];
    }

    let (mut part, mut parts) = (command.clone(), Vec::new());
    for node in nodes_of(&mut part).map(std::mem::take).unwrap_or_default() {
        nodes_of(&mut part).into_iter().for_each(|nodes| *nodes = vec![node]);
        parts.push(part.clone());
    }
    for (from, to) in edges_of(&mut part).map(std::mem::take).unwrap_or_default().pairs() {
        edges_of(&mut part).into_iter().for_each(|edges| *edges = Edges::one(from, to));
        parts.push(part.clone());
    }
    parts
}

fn nodes_of(fault: &mut Command) -> Option<&mut Vec<u64>> {
    use Command::*;

    match fault {
        Pause { nodes, .. }
        | Crash { nodes }
        | Restart { nodes }
        | SetRoom { nodes, .. }
        | StallDisk { nodes, .. }
        | StallApply { nodes, .. }
        | Burden { nodes, .. }
        | SetClock { nodes, .. } => Some(nodes),
        _ => None,
    }
}

fn edges_of(fault: &mut Command) -> Option<&mut Edges> {
    use Command::*;

    match fault {
        Hold { edges, .. }
        | Release { edges, .. }
        | Slow { edges, .. }
        | Lose { edges, .. }
        | Cut { edges }
        | Mend { edges } => Some(edges),
        _ => None,
    }
}
