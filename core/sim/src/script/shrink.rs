//! Shrinks a failing script by delta debugging.
//!
//! It removes old requests and ever smaller runs of lines while the same invariant is still
//! violated, then rounds the times. The budget is counted in simulated events, as a multiple of one full replay, so it is
//! deterministic and scales with the script.

use std::time::Duration;

use raftlens_core::Rule;

use crate::command::words::{Line, format_duration, span};
use crate::oracle::{Invariant, Violation};
use crate::script::play_until;
use crate::world::World;

/// How long before a violation requests are kept, in nanoseconds: not at all, for about an election
/// timeout, or for as long as a fault.
const KEPT_NS: [u64; 3] = [0, 100_000_000, 400_000_000];

/// Number of other seeds with which a much shorter script is tried.
const RESEEDS: u64 = 4;

/// A command and its time.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ShrinkStep {
    at_ns: Option<u64>,
    command: String,
}

impl ShrinkStep {
    /// Whether the command has one of these names.
    fn is_one_of(&self, names: &[&str]) -> bool {
        let Line::Command { mut words, .. } = Line::parse(&self.command) else { return false };
        words.word("a command").is_ok_and(|name| names.contains(&name))
    }
}

/// The state and remaining budget of a shrink.
struct Search<'a> {
    rules_off: &'a [Rule],
    world: String,
    invariant: Invariant,
    /// Remaining budget, in events.
    events_left: u64,
    goes_on: &'a dyn Fn() -> bool,
}

impl Search<'_> {
    fn is_over(&self) -> bool {
        self.events_left == 0 || !(self.goes_on)()
    }

    /// Whether these steps still violate the same invariant.
    fn reproduces(&mut self, steps: &[ShrinkStep]) -> bool {
        if self.is_over() {
            return false;
        }
        let text = script(&self.world, steps);
        let is_it = |found: &Violation| found.invariant == self.invariant;
        let ends = |world: &World| world.violations().iter().any(is_it) || !(self.goes_on)();
        let Ok(played) = play_until(&text, self.rules_off, &ends) else { return false };
        self.events_left = self.events_left.saturating_sub(played.events);
        played.violations.iter().any(is_it)
    }

    /// Removes the reads, and then the writes, from before the last moments. They are most of a
    /// recorded script, and few matter. `until_ns` is the time of the violation.
    fn remove_old_requests(
        &mut self,
        mut steps: Vec<ShrinkStep>,
        until_ns: u64,
    ) -> Vec<ShrinkStep> {
        for names in [&["read", "batch"][..], &["write"]] {
            for kept_ns in KEPT_NS {
                let since_ns = until_ns.saturating_sub(kept_ns);
                if let Some(fewer) = self.without_requests_before(&steps, names, since_ns) {
                    steps = fewer;
                    break;
                }
            }
        }
        steps
    }

    /// The steps without the commands of these names up to `since_ns`, if the violation remains.
    fn without_requests_before(
        &mut self,
        steps: &[ShrinkStep],
        names: &[&str],
        since_ns: u64,
    ) -> Option<Vec<ShrinkStep>> {
        let is_old = |step: &ShrinkStep| step.at_ns.is_some_and(|at_ns| at_ns <= since_ns);
        let mut fewer = steps.to_vec();
        fewer.retain(|step| !is_old(step) || !step.is_one_of(names));
        if fewer.len() == steps.len() {
            return None;
        }
        if self.reproduces(&fewer) {
            return Some(fewer);
        }

        // Every removed request shifts all later latencies and election timeouts, so try others.
        fewer.insert(0, ShrinkStep { at_ns: None, command: String::new() });
        for seed in 1..=RESEEDS {
            fewer[0].command = format!("reseed {seed}");
            if self.reproduces(&fewer) {
                return Some(fewer);
            }
        }
        None
    }

    /// Removes ever smaller runs of steps until every step is needed.
    fn shorten(&mut self, mut steps: Vec<ShrinkStep>) -> Vec<ShrinkStep> {
        let mut size = steps.len().div_ceil(2);
        while size > 0 && !self.is_over() {
            let (mut end, mut has_shrunk) = (steps.len(), false);
            // Work backwards, so that steps after the violation go first.
            while end > 0 {
                let from = end.saturating_sub(size);
                let mut fewer = steps.clone();
                fewer.drain(from..end);
                if self.reproduces(&fewer) {
                    (steps, has_shrunk) = (fewer, true);
                }
                end = from;
            }
            size = match (size, has_shrunk) {
                (1, false) => 0,
                (1, true) => 1,
                (_, _) => size.div_ceil(2),
            };
        }
        steps
    }

    /// Rounds each time up to the coarsest unit that keeps the violation.
    fn round(&mut self, mut steps: Vec<ShrinkStep>) -> Vec<ShrinkStep> {
        for unit_ns in [10_000_000, 1_000_000, 100_000, 1_000] {
            let rounded = |at_ns: u64| at_ns.next_multiple_of(unit_ns);
            let mut all = steps.clone();
            all.iter_mut().for_each(|step| step.at_ns = step.at_ns.map(rounded));
            if self.reproduces(&all) {
                return all;
            }
        }
        for end in 0..steps.len() {
            let Some(at_ns) = steps[end].at_ns else { continue };
            for unit_ns in [1_000_000, 100_000, 1_000] {
                let mut one = steps.clone();
                one[end].at_ns = Some(at_ns.next_multiple_of(unit_ns));
                if one != steps && self.reproduces(&one) {
                    steps = one;
                    break;
                }
            }
        }
        steps
    }
}

/// The shortest script found that violates the same invariant with the same rules disabled.
///
/// Returns `None` if the script violates nothing or the search was stopped before seeing it. The
/// search costs at most `replays` replays of the script, and stops when `goes_on` returns false.
pub fn shrink(
    text: &str,
    rules_off: &[Rule],
    replays: u64,
    goes_on: &dyn Fn() -> bool,
) -> Option<String> {
    let (world, mut steps) = steps(text)?;
    let whole = play_until(&script(&world, &steps), rules_off, &|_| !goes_on()).ok()?;
    let violation = whole.violations.first()?;
    let (invariant, events_left) = (violation.invariant, whole.events.saturating_mul(replays));
    let mut search = Search { rules_off, world, invariant, events_left, goes_on };
    // First drop everything after the violation.
    let until_ns = violation.operations.iter().filter_map(|op| op.returned_ns).max();
    let until_ns = until_ns.unwrap_or(violation.at_ns);
    let is_before = |step: &&ShrinkStep| step.at_ns.is_some_and(|at_ns| at_ns <= until_ns);
    let before: Vec<ShrinkStep> = steps.iter().filter(is_before).cloned().collect();
    if before.len() < steps.len() && search.reproduces(&before) {
        steps = before;
    }
    let for_times = search.events_left / 8;
    search.events_left -= for_times;
    let steps = search.remove_old_requests(steps, until_ns);
    let steps = search.shorten(steps);
    search.events_left += for_times;
    let steps = search.round(steps);
    Some(script(&search.world, &steps))
}

/// Splits a script into its `world` line and its commands.
fn steps(text: &str) -> Option<(String, Vec<ShrinkStep>)> {
    let is_command = |line: &&str| matches!(Line::parse(line), Line::Command { .. });
    let mut commands = text.lines().map(str::trim).filter(is_command);
    let world = commands.next()?.to_owned();
    let (mut at_ns, mut steps) = (None, Vec::new());
    for command in commands {
        match command.strip_prefix("at ").map(span) {
            Some(Ok(at)) => at_ns = u64::try_from(at.as_nanos()).ok(),
            _ if command == "check" => {}
            _ => steps.push(ShrinkStep { at_ns, command: command.to_owned() }),
        }
    }
    Some((world, steps))
}

fn script(world: &str, steps: &[ShrinkStep]) -> String {
    let (mut text, mut last) = (format!("{world}\n"), None);
    for ShrinkStep { at_ns, command } in steps {
        if let Some(at) = at_ns.filter(|at_ns| last != Some(*at_ns)) {
            text.push_str(&format!("at {}\n", format_duration(Duration::from_nanos(at))));
            last = Some(at);
        }
        text.push_str(command);
        text.push('\n');
    }
    text.push_str("check\n");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unneeded_lines_are_removed() {
        let script = "# Prose.\nworld\nelect n1\nwrite n1 a v0\nwrite n1 k v1\nrun 25ms\nread n2 a\n\
                      pause apply n3\nclock n2 ahead 1ms\nwrite n1 k v2\nread n3 k replica\nread n1 a\n\
                      check\n";
        let small = shrink(script, &[Rule::T6], 200, &|| true).expect("it is violated");
        let lines: Vec<&str> = small.lines().collect();
        assert!(lines.len() <= 7, "{small}");
        assert!(lines.contains(&"read n3 k replica") && !small.contains("clock"), "{small}");
        assert_eq!(shrink(script, &[], 200, &|| true), None, "nothing is violated");
        assert_eq!(shrink(script, &[Rule::T6], 200, &|| false), None, "nothing is tried");
    }
}
