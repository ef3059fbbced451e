//! Records a random run as an equivalent script.
//!
//! Clients, faults and the initial elections each record a command with its time. A script with the
//! same seed draws the same latencies and reproduces the failure;
//! [`shrink`](crate::script::shrink::shrink) then minimizes it.

use std::fmt::Write as _;
use std::time::Duration;

use raftlens_core::{Consistency, Rule, ThreadReadId};

use crate::command::Command;
use crate::command::words::{escaped, format_duration};
use crate::config::SimConfig;
use crate::world::World;
use crate::world::requests::OpId;

/// A recorded command.
#[derive(Clone, Debug)]
struct Recorded {
    at_ns: u64,
    /// The request that it submitted.
    op: Option<OpId>,
    command: Command,
}

/// The commands recorded so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recording {
    commands: Vec<Recorded>,
    /// The final lines of the script, if set.
    end: Option<String>,
    /// The batches of reads, and their names.
    batches: Vec<(ThreadReadId, String)>,
}

impl World {
    /// Starts recording. Call it on a new world to record the whole run.
    pub fn record_script(&mut self) {
        self.recording = Some(Recording::default());
    }

    /// The script recorded so far, if recording is enabled.
    pub fn recorded_script(&self) -> Option<String> {
        let recording = self.recording.as_ref()?;
        let (mut text, mut last_ns) = (format!("{}\n", world_line(&self.config)), None);
        for Recorded { at_ns, op, command } in &recording.commands {
            if last_ns.replace(*at_ns) != Some(*at_ns) {
                let _ = writeln!(text, "at {}", format_duration(Duration::from_nanos(*at_ns)));
            }
            let _ = match op {
                Some(op) => writeln!(text, "{op}: {command}"),
                None => writeln!(text, "{command}"),
            };
        }
        text.push_str(recording.end.as_deref().unwrap_or("settle"));
        text.push_str("\ncheck\n");
        Some(text)
    }

    /// Records a command at the current time.
    pub(crate) fn record(&mut self, command: impl FnOnce() -> Command) {
        self.record_at(self.now_ns(), command);
    }

    /// Records a command at a given time.
    pub(crate) fn record_at(&mut self, at_ns: u64, command: impl FnOnce() -> Command) {
        if let Some(recording) = &mut self.recording {
            recording.commands.push(Recorded { at_ns, op: None, command: command() });
        }
    }

    /// Records the final `settle`, with its time limit.
    pub(crate) fn record_end(&mut self, limit: Duration) {
        let at = Duration::from_nanos(self.now_ns() + 1);
        if let Some(recording) = &mut self.recording {
            recording.end =
                Some(format!("at {}\nsettle {}", format_duration(at), format_duration(limit)));
        }
    }

    /// Records a request that is being submitted.
    pub(crate) fn record_request(&mut self, op: OpId) {
        if self.recording.is_none() {
            return;
        }
        let (at_ns, command) = (self.now_ns(), self.command_of(op));
        if let (Some(recording), Some(command)) = (&mut self.recording, command) {
            recording.commands.push(Recorded { at_ns, op: Some(op), command });
        }
    }

    /// Records the start of a batch.
    pub(crate) fn record_batch(&mut self, node: u64, id: &ThreadReadId) {
        let Some(recording) = &mut self.recording else { return };
        let name = format!("b{}", self.requests.len());
        recording.batches.push((id.clone(), name.clone()));
        self.record(|| Command::Batch { name, node });
    }

    pub(crate) fn batch_name(&self, id: &ThreadReadId) -> String {
        let recorded = self.recording.iter().flat_map(|recording| recording.batches.iter().rev());
        let found = recorded.into_iter().find(|(known, _)| known == id);
        found.map_or_else(String::new, |(_, name)| name.clone())
    }
}

/// The `world` line of the script: this configuration without clients.
fn world_line(config: &SimConfig) -> String {
    let default = SimConfig::new(config.seed);
    let mut line = format!("world random seed={}", config.seed);
    for (name, value, default) in [
        ("voters", config.voters, default.voters),
        ("learners", config.learners, default.learners),
        ("spares", config.spares, default.spares),
        ("clients", config.clients as u64, default.clients as u64),
        ("log-gc", config.core.raft_log_gc_entries, default.core.raft_log_gc_entries),
        ("log-max", config.core.raft_log_max_entries, default.core.raft_log_max_entries),
        ("store-io-pool-size", config.core.store_io_pool_size as u64, 0),
    ] {
        if value != default {
            let _ = write!(line, " {name}={value}");
        }
    }
    if config.split_keys != default.split_keys {
        let keys = config.split_keys.iter().map(|key| escaped(key));
        let _ = write!(line, " split={}", keys.collect::<Vec<_>>().join(","));
    }
    if config.core.consistency == Consistency::Tikv {
        line.push_str(" consistency=tikv");
    }
    let is_off = |rule: &&Rule| !config.rules.holds(**rule);
    let off: Vec<&str> = Rule::ALL.iter().filter(is_off).map(|rule| rule.id()).collect();
    if !off.is_empty() {
        let _ = write!(line, " rules-off={}", off.join(","));
    }
    line
}
