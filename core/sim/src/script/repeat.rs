//! The script command `repeat`, which runs a load and counts its results.
//!
//! `repeat 5ms for 300ms read n1 k` advances the time to its end. With a label, it returns at once, and
//! the load continues while later lines advance the time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftlens_core::Error;
use rand::SeedableRng;
use rand::rngs::SmallRng;

use crate::clock::whole_ns;
use crate::command::Command;
use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::script::stage::Stage;
use crate::world::load::{Load, Schedule, Spread};
use crate::world::requests::OpResult;

/// What the interval `0ms` stands for, in nanoseconds. Stored scripts rely on it.
const ZERO_INTERVAL_NS: u64 = 1_000;
/// The results of a load name at most this many values, which keeps them to a few lines.
const MAX_NAMED_VALUES: usize = 4;

/// The position of the key in `read n1 k`. Any word is a valid key.
const KEY_POSITION: usize = 2;
/// The most clients in a closed loop: more connections than one TiDB server usually has.
const MAX_CLIENTS: u64 = 10_000;

/// Parses `5ms for 300ms` or `every 5ms for 300ms`, and `clients=8` anywhere after the request.
pub(super) fn schedule(words: &mut Words<'_>) -> Result<Schedule, Mistake> {
    words.flag("every");
    let interval = words.span("an interval, such as 10ms")?;
    let interval_ns = if interval.is_zero() { ZERO_INTERVAL_NS } else { whole_ns(interval) };
    words.one_of("word", &["for"])?;
    let duration_ns = whole_ns(words.span("a duration, such as 1s")?);
    let clients = words.take_option(KEY_POSITION + 1, "clients").map(clients).transpose()?;
    let requests = duration_ns.div_ceil(interval_ns).max(1);
    Ok(Schedule { interval_ns, requests, clients: clients.unwrap_or(0) })
}

fn clients(word: &str) -> Result<u64, Mistake> {
    let what = "a number of clients from 1 to 10000";
    let count = word.parse().ok().filter(|count| (1..=MAX_CLIENTS).contains(count));
    count.ok_or_else(|| Mistake::BadForm { word: word.to_owned(), what })
}

impl Stage {
    pub(super) fn repeat(
        &mut self,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let schedule = schedule(words)?;
        let spread = self.spread(words)?;
        let command = self.repeated_command(words)?;
        let region = words.option("as").map(|name| self.remembered(name).cloned()).transpose()?;
        let patience = if label.is_none() { words.maybe_span() } else { None };
        words.end()?;
        self.allow_name(label)?;

        let (as_known, start_ns) = (region.map(Arc::new), self.world.now_ns());
        let load = Load { schedule, command, as_known, spread, start_ns, submitted: Vec::new() };
        let Some(label) = label else {
            let index = self.world.run_load(load);
            if let Some(patience) = patience {
                self.world
                    .finish_load(index, self.world.now_ns().saturating_add(whole_ns(patience)));
            }
            return Ok(self.load_results(index));
        };
        self.loads.insert(label.to_owned(), self.world.start_load(load));
        Ok(Vec::new())
    }

    /// Parses `regions=all` or `regions=r7`, anywhere after the key.
    fn spread(&self, words: &mut Words<'_>) -> Result<Spread, Mistake> {
        // Each load has a generator of its own, so that it changes no other.
        let seed = self.world.config.seed.wrapping_add(self.world.loads.len() as u64);
        Ok(match words.take_option(KEY_POSITION + 1, "regions") {
            None => Spread::OneKey,
            Some("all" | "*") => Spread::All(SmallRng::seed_from_u64(seed)),
            Some(word) => Spread::Hot(self.known().region_named(word)?),
        })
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

            // Over many regions, each error would have a line for each of them.
            let result = match self.world.loads[index].spread {
                Spread::All(_) => result
                    .replace(&format!("region {}", self.world.request(*op).region), "its region"),
                Spread::OneKey | Spread::Hot(_) => result,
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
