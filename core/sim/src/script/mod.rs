//! Scripts: scenarios written as text and played in a world with fixed latencies.
//!
//! ```text
//! # A comment.
//! world
//! elect n1
//! write n1 k v1
//!   -> written
//! read n1 k
//!   -> v1, by lease_local
//! check
//!   -> sound
//! ```
//!
//! A line is blank, a comment (`#`), a command, or the output of the command above it (`->`).
//! [`play()`] discards existing output lines and writes its own, so a script is also its golden
//! file. A command fails only if the script is invalid, never because of events in the world. The
//! same script therefore shows what a disabled rule does: `play(text, &[Rule::L6])`.
//!
//! ```
//! use raftlens_store_sim::script::play;
//!
//! let played = play("world\nelect n1\nwrite n1 k v1\nread n1 k\n", &[])?;
//! assert!(played.text.contains("-> v1, by lease_local"));
//! assert!(played.violations.is_empty());
//! # Ok::<(), raftlens_store_sim::script::PlayError>(())
//! ```

mod changes;
mod commands;
mod config_file;
mod repeat;
mod requests;
mod setup;
mod show;
mod shrink;
mod size;
mod stage;
mod time;

use std::panic::{AssertUnwindSafe, catch_unwind};

use raftlens_core::Rule;

use self::setup::Setup;
use self::stage::{Output, Stage};
use crate::command::words::{Line, Words, lines};
use crate::config::SimConfig;
use crate::oracle::{Invariant, Violation};
use crate::world::World;
use crate::world::run::panic_message;

pub use self::config_file::{Inlined, inline_config};
pub use self::shrink::shrink;
pub use self::size::{MAX_DETAILED_REQUESTS, MAX_REPEATED, MAX_TIME, count_requests};
pub use crate::command::mistake::{Mistake, PlayError};

/// The result of playing a script.
#[derive(Debug)]
pub struct Played {
    /// The script with the output of each command beneath it.
    pub text: String,
    /// The violations that the oracles found.
    pub violations: Vec<Violation>,
    /// The final state of the world; `None` if the script has no command.
    pub world: Option<World>,
}

/// Plays a script with `rules_off` disabled, in addition to the rules that it disables itself.
///
/// # Errors
/// [`PlayError`] if the script is invalid, for example names an unknown command or node.
pub fn play(script: &str, rules_off: &[Rule]) -> Result<Played, PlayError> {
    play_with(script, rules_off, |_| {})
}

/// Like [`play()`], with a hook that adjusts the world's configuration.
///
/// # Errors
/// [`PlayError`].
pub fn play_with(
    script: &str,
    rules_off: &[Rule],
    change: impl Fn(&mut SimConfig),
) -> Result<Played, PlayError> {
    let is_large = count_requests(script)? > MAX_DETAILED_REQUESTS;
    let make = |config: &mut SimConfig| {
        config.rules = rules_off.iter().fold(config.rules, |rules, rule| rules.without(*rule));
        change(config);
        if is_large { Output::Results } else { Output::ResultsAndLog }
    };
    play_lines(script, &make, &|_| false)
}

/// What [`play_keeping`] keeps of a run, besides its results.
#[derive(Clone, Copy, Debug)]
pub enum Keep {
    /// The story without routine lease renewals, and with only these types of message.
    Diagram(&'static [&'static str]),
    /// The whole story and event log of the watched period.
    WatchedPeriod,
}

/// Like [`play_with`], whose event log grows with the simulated time, but keeps only a part of the run.
///
/// # Errors
/// [`PlayError`].
pub fn play_keeping(
    script: &str,
    keep: Keep,
    change: impl Fn(&mut SimConfig),
) -> Result<Played, PlayError> {
    // This refuses a script with too many requests.
    count_requests(script)?;

    let make = |config: &mut SimConfig| {
        change(config);
        match keep {
            Keep::Diagram(messages) => Output::ResultsAndDiagram(messages),
            Keep::WatchedPeriod => Output::Results,
        }
    };
    play_lines(script, &make, &|_| false)
}

/// The result of a replay without output.
struct Replay {
    violations: Vec<Violation>,
    /// The number of events.
    events: u64,
}

/// Plays a script without keeping a log, until `ends` returns true.
fn play_until(
    script: &str,
    rules_off: &[Rule],
    ends: &dyn Fn(&World) -> bool,
) -> Result<Replay, PlayError> {
    let make = |config: &mut SimConfig| {
        config.rules = rules_off.iter().fold(config.rules, |rules, rule| rules.without(*rule));
        Output::None
    };
    let Played { violations, world, .. } = play_lines(script, &make, ends)?;
    Ok(Replay { violations, events: world.map_or(0, |world| world.events()) })
}

/// A line of a script, and its output.
struct PlayedLine<'a> {
    text: &'a str,
    label: Option<&'a str>,
    /// The index of the change that it has asked for.
    change: Option<usize>,
    output: Vec<String>,
}

/// Plays lines until `ends` returns true. `change` adjusts the configuration and decides what is kept.
fn play_lines(
    script: &str,
    change: &dyn Fn(&mut SimConfig) -> Output,
    ends: &dyn Fn(&World) -> bool,
) -> Result<Played, PlayError> {
    let read = |file: &str| std::fs::read_to_string(file).map_err(|error| error.to_string());
    let Inlined { script, mut not_modelled } = inline_config(script, read)?;
    let (mut played, mut stage) = (Vec::new(), None);

    // Old values must be kept from the start. Doing so in vain, as for a comment, changes no result.
    let has_stale_reads = script.contains("stale=");
    for (number, text) in (1..).zip(lines(&script)) {
        match Line::parse(text) {
            Line::Arrow => {}
            Line::Prose => {
                played.push(PlayedLine { text, label: None, change: None, output: Vec::new() })
            }
            Line::Command { label, words } => {
                let next_change = count_changes(&stage);
                let output = command(&mut stage, label, words, change, has_stale_reads);
                let mut output = output.map_err(|why| why.at(number, text))?;
                output.extend(not_modelled.take());

                let change = (count_changes(&stage) > next_change).then_some(next_change);
                played.push(PlayedLine { text, label, change, output });
            }
        }
        if stage.as_ref().is_some_and(|stage| stage.has_panicked || ends(&stage.world)) {
            break;
        }
    }
    if let Some(stage) = &mut stage {
        finish_loads(stage, &mut played);
        for line in &mut played {
            line.output.extend(line.change.and_then(|index| stage.failure_of_change(index)));
        }
    }

    let mut text = String::new();
    for line in played {
        text += &format!("{}\n", line.text.trim_end());
        text.extend(line.output.iter().map(|output| format!("  -> {output}\n")));
    }
    let world = stage.map(|stage| stage.world);
    let violations = world.as_ref().map(|world| world.violations().to_vec()).unwrap_or_default();
    Ok(Played { text, violations, world })
}

fn count_changes(stage: &Option<Stage>) -> usize {
    stage.as_ref().map_or(0, |stage| stage.changes.len())
}

/// Runs the background loads to their ends, and puts the results of each beneath its line.
fn finish_loads(stage: &mut Stage, played: &mut [PlayedLine<'_>]) {
    let mut of_loads = Vec::new();
    for line in played {
        let Some(&index) = line.label.and_then(|label| stage.loads.get(label)) else { continue };
        if !stage.has_panicked {
            stage.catch_panic(|stage| stage.world.finish_load(index, u64::MAX));
        }
        of_loads.push((line, index));
    }
    if !stage.has_panicked {
        stage.catch_panic(|stage| stage.world.finish_calls());
    }

    for (line, index) in of_loads {
        line.output = stage.load_results(index);
        line.output.extend(stage.new_violations());
    }
}

/// Runs one command and returns its output lines.
fn command(
    stage: &mut Option<Stage>,
    label: Option<&str>,
    mut words: Words<'_>,
    change: &dyn Fn(&mut SimConfig) -> Output,
    has_stale_reads: bool,
) -> Result<Vec<String>, Mistake> {
    let name = words.word("a command")?;
    if name == "world" {
        if stage.is_some() {
            return Err(Mistake::SecondWorld);
        }
        let Setup { sim: mut config, calls, is_tikv, has_tikv_names, elects_leaders, .. } =
            setup::parse(&mut words)?;
        let output = change(&mut config);
        let world = match words.flag("unchecked") {
            true => World::new_unchecked(config),
            false => World::new(config),
        };
        words.end()?;

        let mut world =
            world.map_err(if has_tikv_names { Mistake::TikvWorld } else { Mistake::World })?;
        (world.calls.config, world.keeps_early_votes) = (calls, is_tikv);
        if has_stale_reads {
            world.enable_stale_reads();
        }
        let stage = stage.insert(Stage { is_tikv, ..Stage::new(world, output) });
        if elects_leaders {
            stage.world.elect_balanced();
        }
        return Ok(Vec::new());
    }
    if !COMMANDS.split(", ").any(|known| known == name) {
        return Err(Mistake::UnknownCommand { name: name.to_owned(), known: COMMANDS });
    }

    let stage = stage.as_mut().ok_or(Mistake::NoWorld)?;
    let regions = stage.world.regions.len();
    let output = stage.catch_panic(|stage| stage.command(name, label, &mut words));
    let mut output = output.transpose()?.unwrap_or_default();
    words.end()?;

    // `run until` has its own words for what it has waited for.
    if words.has_default_region && regions > 1 && name != "run" {
        output.push(format!("only r1, of {regions} regions"));
    }
    output.extend(stage.new_violations());
    Ok(output)
}

/// The list of commands.
const COMMANDS: &str = "world, elect, campaign, transfer, write, read, go-on, repeat, batch, wait, result, \
                        split, merge, flashback, remember, put, remove, change, run, at, \
                        mark, hold, release, drop, cut, mend, isolate, heal, slow, lose, network, pause, resume, crash, \
                        restart, downgrade, stall, disk, clock, burden, reseed, settle, show, count, check, begin, say";

impl Stage {
    /// Returns `None` if a store panics, which is a violation. As in `run`, the interrupted step is lost.
    fn catch_panic<T>(&mut self, act: impl FnOnce(&mut Stage) -> T) -> Option<T> {
        let panic = match catch_unwind(AssertUnwindSafe(|| act(self))) {
            Ok(result) => return Some(result),
            Err(panic) => panic,
        };
        self.world.violate(Invariant::StoreStopped, panic_message(panic.as_ref()), Vec::new());
        self.has_panicked = true;
        None
    }

    /// Returns the output for the first violation of each kind, unless it was printed already.
    fn new_violations(&mut self) -> Vec<String> {
        let violations = self.world.violations().iter();
        violations
            .filter(|found| self.reported.insert(found.kind()))
            .flat_map(show::violation)
            .collect()
    }

    fn command(
        &mut self,
        name: &str,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let has_answer = [
            "write",
            "read",
            "repeat",
            "transfer",
            "split",
            "merge",
            "flashback",
            "put",
            "remove",
            "change",
        ];
        if label.is_some() && !has_answer.contains(&name) {
            return Err(Mistake::LabelOfNothing(name.to_owned()));
        }
        match name {
            "elect" => self.elect(words),
            "read" if words.has(2, "stop") => self.stopping_read(label, words),
            "read" if words.has(2, "as") => {
                let op = self.read_as_known(label, words)?;
                self.outcome(op, label, words)
            }
            "go-on" | "wait" | "result" => self.request_command(name, words),
            "repeat" => self.repeat(label, words),
            "remember" => self.remember(words),
            "run" => self.run(words),
            "at" => self.run_to_moment(words),
            "settle" => Ok(vec![self.settle(words)]),
            "show" | "count" | "mark" | "check" | "begin" | "say" => self.show_command(name, words),
            _ => self.execute(name, label, words),
        }
    }
}
