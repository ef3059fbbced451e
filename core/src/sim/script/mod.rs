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
//! use raftlens_core::sim::script::play;
//!
//! let played = play("world\nelect n1\nwrite n1 k v1\nread n1 k\n", &[])?;
//! assert!(played.text.contains("-> v1, by lease_local"));
//! assert!(played.violations.is_empty());
//! # Ok::<(), raftlens_core::sim::script::PlayError>(())
//! ```

mod commands;
mod requests;
mod setup;
mod show;
mod shrink;
mod stage;
mod time;

use std::panic::{AssertUnwindSafe, catch_unwind};

pub use self::shrink::shrink;
use self::stage::Stage;
use crate::rules::Rule;
pub use crate::sim::command::mistake::{Mistake, PlayError};
use crate::sim::command::words::{Line, Words};
use crate::sim::config::SimConfig;
use crate::sim::oracle::{Invariant, Violation};
use crate::sim::world::World;
use crate::sim::world::run::panic_message;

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
    let change = |config: &mut SimConfig| {
        config.rules = rules_off.iter().fold(config.rules, |rules, rule| rules.without(*rule));
        change(config);
    };
    let make = |config: &mut SimConfig| {
        change(config);
        true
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
        false
    };
    let Played { violations, world, .. } = play_lines(script, &make, ends)?;
    Ok(Replay { violations, events: world.map_or(0, |world| world.events()) })
}

/// Plays lines until `ends` returns true. `change` adjusts the configuration and decides whether
/// the log is kept.
fn play_lines(
    script: &str,
    change: &dyn Fn(&mut SimConfig) -> bool,
    ends: &dyn Fn(&World) -> bool,
) -> Result<Played, PlayError> {
    let (mut text, mut stage) = (String::new(), None);
    for (number, raw) in (1..).zip(script.lines()) {
        let line = Line::parse(raw);
        if line == Line::Arrow {
            continue;
        }
        text.push_str(raw.trim_end());
        text.push('\n');
        let Line::Command { label, words } = line else { continue };
        let came = match command(&mut stage, label, words, change) {
            Ok(came) => came,
            Err(why) => {
                return Err(PlayError {
                    line: number,
                    text: raw.trim().to_owned(),
                    why: Box::new(why),
                });
            }
        };
        came.iter().for_each(|line| text.push_str(&format!("  -> {line}\n")));
        if stage.as_ref().is_some_and(|stage| stage.has_panicked || ends(&stage.world)) {
            break;
        }
    }
    let world = stage.map(|stage| stage.world);
    let violations = world.as_ref().map(|world| world.violations().to_vec()).unwrap_or_default();
    Ok(Played { text, violations, world })
}

/// Runs one command and returns its output lines.
fn command(
    stage: &mut Option<Stage>,
    label: Option<&str>,
    mut words: Words<'_>,
    change: &dyn Fn(&mut SimConfig) -> bool,
) -> Result<Vec<String>, Mistake> {
    let name = words.word("a command")?;
    if name == "world" {
        if stage.is_some() {
            return Err(Mistake::SecondWorld);
        }
        let mut config = setup::config(&mut words)?;
        let keeps_log = change(&mut config);
        let world = match words.flag("unchecked") {
            true => World::new_unchecked(config),
            false => World::new(config),
        };
        words.end()?;
        *stage = Some(Stage::new(world.map_err(Mistake::World)?, keeps_log));
        return Ok(Vec::new());
    }
    let stage = stage.as_mut().ok_or(Mistake::NoWorld)?;
    let (known, seen) = (stage.world.violations().len(), stage.world.events());
    let ended = catch_unwind(AssertUnwindSafe(|| stage.command(name, label, &mut words)));
    let mut came = match ended {
        Ok(came) => came?,
        // A store panicked. As in `run`, the interrupted step is lost.
        Err(panic) => {
            let words = panic_message(panic.as_ref());
            stage.world.violate(Invariant::StoreStopped, words, Vec::new());
            stage.has_panicked = true;
            Vec::new()
        }
    };
    debug_assert!(stage.world.events() >= seen, "a log only grows");
    words.end()?;
    // Print only the first violation of each kind.
    for violation in stage.world.violations().iter().skip(known) {
        if stage.reported.insert(violation.kind()) {
            came.extend(show::violation(violation));
        }
    }
    Ok(came)
}

/// The list of commands, for the error message.
const COMMANDS: &str = "world, elect, campaign, transfer, write, read, go-on, repeat, batch, wait, result, \
                        split, merge, flashback, remember, put, remove, change, run, at, \
                        mark, hold, release, drop, cut, mend, isolate, heal, slow, network, pause, resume, crash, \
                        restart, downgrade, stall, disk, clock, burden, reseed, settle, show, count, check, begin, say";

impl Stage {
    fn command(
        &mut self,
        name: &str,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let has_answer =
            ["write", "read", "transfer", "split", "merge", "flashback", "put", "remove", "change"];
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
            "repeat" => self.repeat(words),
            "remember" => self.remember(words),
            "run" => self.run(words),
            "at" => self.run_to_moment(words),
            "settle" => Ok(vec![self.settle(words)]),
            "show" | "count" | "mark" | "check" | "begin" | "say" => self.show_command(name, words),
            _ => self.execute(name, label, words),
        }
    }
}
