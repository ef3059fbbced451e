//! The script command `repeat`, which runs a load and counts its results.
//!
//! `repeat 5ms for 300ms read n1 k` advances the time to its end. With a label, it returns at once, and
//! the load continues while later lines advance the time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftlens_core::Error;

use crate::clock::whole_ns;
use crate::command::Command;
use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::script::stage::Stage;
use crate::world::load::{Load, Schedule};
use crate::world::requests::OpResult;

/// What the interval `0ms` stands for, in nanoseconds. Stored scripts rely on it.
const ZERO_INTERVAL_NS: u64 = 1_000;
/// The results of a load name at most this many values, which keeps them to a few lines.
const MAX_NAMED_VALUES: usize = 4;

/// Parses `5ms for 300ms`, or `every 5ms for 300ms`.
pub(super) fn schedule(words: &mut Words<'_>) -> Result<Schedule, Mistake> {
    words.flag("every");
    let interval = words.span("an interval, such as 10ms")?;
    let interval_ns = if interval.is_zero() { ZERO_INTERVAL_NS } else { whole_ns(interval) };
    words.one_of("word", &["for"])?;
    let duration_ns = whole_ns(words.span("a duration, such as 1s")?);
    Ok(Schedule { interval_ns, requests: duration_ns.div_ceil(interval_ns).max(1) })
}

impl Stage {
    pub(super) fn repeat(
        &mut self,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let schedule = schedule(words)?;
        let command = self.repeated_command(words)?;
        let region = words.option("as").map(|name| self.remembered(name).cloned()).transpose()?;
        words.end()?;
        self.allow_name(label)?;

        let load =
            Load { schedule, command, as_known: region.map(Arc::new), submitted: Vec::new() };
        let Some(label) = label else {
            let index = self.world.run_load(load);
            return Ok(self.load_results(index));
        };
        self.loads.insert(label.to_owned(), self.world.start_load(load));
        Ok(Vec::new())
    }

    fn repeated_command(&self, words: &mut Words<'_>) -> Result<Command, Mistake> {
        let known = self.known();
        if words.one_of("request", &["read", "write"])? == "read" {
            return Command::parse("read", words, known)?.ok_or(Mistake::Missing("a read"));
        }

        // Each write gets a suffix of its own, so the value is optional.
        let (node, key) = (known.target(words)?, words.key()?);
        let value = if words.peek().is_some() { words.key()? } else { b"v".to_vec() };
        Ok(Command::Write { node, key, value, client: known.client(words)? })
    }

    /// Runs `wait` or `result`. Returns `None` unless the next word is the label of a load.
    pub(super) fn load_command(
        &mut self,
        name: &str,
        words: &mut Words<'_>,
    ) -> Option<Vec<String>> {
        let label = words.peek()?;
        let index = *self.loads.get(label)?;
        words.flag(label);

        if name == "result" {
            return Some(self.load_results(index));
        }

        // The final results are printed beneath the `repeat`.
        let limit_ns = words.maybe_span().map_or(u64::MAX, whole_ns);
        self.world.finish_load(index, self.world.now_ns().saturating_add(limit_ns));
        Some(Vec::new())
    }

    /// Counts the distinct results of a load so far.
    pub(super) fn load_results(&self, index: usize) -> Vec<String> {
        let requests = &self.world.loads[index].submitted;
        let mut values = BTreeSet::new();
        for op in requests {
            if let OpResult::Value { value, .. } = self.world.result(*op) {
                values.insert(value);
            }
        }

        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for op in requests {
            let result = match self.world.result(*op) {
                // Beside a load of writes, most reads have a value of their own.
                OpResult::Value { mode, .. } if values.len() > MAX_NAMED_VALUES => {
                    format!("a value, by {}", self.describe_mode(*op, *mode))
                }
                OpResult::Failed(Error::DeadlineExceeded { region, .. }) => {
                    format!("refused: region {region}: deadline exceeded")
                }
                _ => self.answer(*op),
            };
            *counts.entry(result).or_default() += 1;
        }

        let lines = counts.into_iter().map(|(result, count)| match count {
            1 => format!("once {result}"),
            _ => format!("{count} times {result}"),
        });
        lines.collect()
    }
}
