//! Validates and executes the commands of a script, and prints their results.

use std::time::Duration;

use crate::command::mistake::Mistake;
use crate::command::words::{Words, escaped};
use crate::command::{Command, ReadHow};
use crate::script::COMMANDS;
use crate::script::stage::{Stage, unknown};
use crate::world::control::commands::Executed;
use crate::world::requests::{OpId, OpResult};

/// How long to wait for an unlabelled request.
const WAIT_TIMEOUT: Duration = Duration::from_millis(50);

impl Stage {
    /// Executes a command and registers its label. Waits for an unlabelled read or write.
    pub(super) fn execute(
        &mut self,
        name: &str,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let Some(command) = Command::parse(name, words, self.known())? else {
            return Err(Mistake::UnknownCommand { name: name.to_owned(), known: COMMANDS });
        };
        self.allow(&command, label)?;
        self.schedule_end(&command, words)?;
        let next_region = self.world.regions_made() + 1;
        let absent_peers = self.absent_peers(&command);
        let Executed { op, messages } = self.world.execute(&command);
        if let (Some(label), Some(op)) = (label, op) {
            self.requests.insert(label.to_owned(), op);
        }
        if let Some(op) = op {
            self.watch_change(&command, op);
        }

        match (&command, op) {
            (Command::Write { .. } | Command::Read { .. }, Some(op)) => {
                self.outcome(op, label, words)
            }
            (Command::Split(split), _) => {
                Ok(vec![format!("r{} is asked for", split.new.unwrap_or(next_region))])
            }
            (Command::Release { .. } | Command::Drop { .. }, _) => Ok(vec![counted(messages)]),
            (_, _) => Ok(absent_peers),
        }
    }

    /// Parses `for 15s` after a fault, and ends the fault then. The line itself takes no time.
    fn schedule_end(&mut self, fault: &Command, words: &mut Words<'_>) -> Result<(), Mistake> {
        if !words.flag("for") {
            self.world.note_script_command(fault);
            return Ok(());
        }

        let duration = words.span("the duration of the fault, such as 15s")?;
        if !self.world.note_timed_fault(fault, duration) {
            return Err(Mistake::NoLastingFault);
        }
        Ok(())
    }

    /// The result of a request, after waiting for it if it has no label.
    pub(super) fn outcome(
        &mut self,
        op: OpId,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        if label.is_none() {
            // A call ends by itself, with its timeouts and its backoff budget.
            let is_call = self.world.call_record(op).is_some();
            let limit =
                words.maybe_span().unwrap_or(if is_call { Duration::MAX } else { WAIT_TIMEOUT });
            self.world.wait(op, limit);
        } else if *self.world.result(op) == OpResult::Pending {
            return Ok(Vec::new());
        }
        self.note_printed(op);
        Ok(vec![self.answer(op)])
    }

    /// Rejects a command that is a script error regardless of what happens in the world.
    fn allow(&mut self, command: &Command, label: Option<&str>) -> Result<(), Mistake> {
        self.allow_name(label)?;
        match command {
            Command::Write { key, value, .. }
                if !self.written.insert((key.clone(), value.clone())) =>
            {
                let (key, value) = (escaped(key), escaped(value));
                return Err(Mistake::WrittenTwice { key, value });
            }
            Command::Read { how: ReadHow::InBatch { name, .. }, .. }
                if !self.world.batches.contains_key(name) =>
            {
                return Err(unknown("batch", name, &self.world.batches));
            }
            Command::Downgrade { nodes } => {
                if let Some(node) = nodes.iter().find(|node| self.world.is_running(**node)) {
                    return Err(Mistake::Runs(*node));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Rejects a duplicate label.
    pub(super) fn allow_name(&self, label: Option<&str>) -> Result<(), Mistake> {
        match label
            .filter(|label| self.requests.contains_key(*label) || self.loads.contains_key(*label))
        {
            Some(label) => Err(Mistake::NameTaken(label.to_owned())),
            None => Ok(()),
        }
    }
}

pub(super) fn counted(messages: usize) -> String {
    match messages {
        1 => "1 message".to_owned(),
        _ => format!("{messages} messages"),
    }
}
