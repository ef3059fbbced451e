//! Compares a snapshot with the source, step by step.

use std::collections::BTreeSet;

use raftlens_source::internal::outline::StepKind;

use super::renames::{normalized, normalized_condition};
use super::sites::{self, Difference};
use super::{
    CurrentStep, DrawnFunction, Rename, Snapshot, SnapshotStep, VERSION, current_steps, version_1,
};
use crate::call_flow::program::Program;
use crate::call_flow::relevance::Noise;
use crate::call_flow::{CallFlowOptions, SourceModel};

/// The first version whose steps include `.await`, joins and notifications.
const FIRST_WITH_WAITS: u32 = 6;

/// A difference between a picture and the source.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// What happened.
    pub kind: SnapshotChangeKind,
    /// One sentence, with the place in the source.
    pub text: String,
}

/// The kind of a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum SnapshotChangeKind {
    /// A drawn function has another step.
    New,
    /// A drawn step no longer exists.
    Gone,
    /// A drawn function has another name.
    Renamed,
    /// A drawn function is in another file.
    Moved,
    /// Drawn steps run in another order.
    Reordered,
    /// A drawn step runs under another condition.
    Condition,
    /// The picture is missing, or differs in another way.
    Outdated,
    /// The recipe cannot be drawn.
    Invalid,
}

impl SnapshotChangeKind {
    /// Returns its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            SnapshotChangeKind::New => "new",
            SnapshotChangeKind::Gone => "gone",
            SnapshotChangeKind::Renamed => "renamed",
            SnapshotChangeKind::Moved => "moved",
            SnapshotChangeKind::Reordered => "reordered",
            SnapshotChangeKind::Condition => "condition",
            SnapshotChangeKind::Outdated => "outdated",
            SnapshotChangeKind::Invalid => "invalid",
        }
    }
}

impl Snapshot {
    /// Returns what has changed in `model` since the snapshot of a chart with `options`, and the renames
    /// among that.
    pub fn changes(
        &self,
        model: &SourceModel,
        options: &CallFlowOptions,
    ) -> (Vec<Change>, Vec<Rename>) {
        let defaults = CallFlowOptions::default();
        let program = Program::with_every_call(model, &defaults);
        let renames = self.renames(&program);

        let mut changes = Vec::new();
        for Rename { old, new, function, .. } in &renames {
            let function = &model.graph.functions[*function];
            changes.push(Change {
                kind: SnapshotChangeKind::Renamed,
                text: format!("{old} is now {new} ({}:{})", function.file, function.line),
            });
        }

        let mut moves = BTreeSet::new();
        for old in &self.functions {
            let Some(index) = old.locate(&program, &renames) else { continue };
            let function = &model.graph.functions[index];

            let file = sites::stable_path(&function.file);
            if !old.file.is_empty() && old.file != file && moves.insert((&old.file, file)) {
                let text = format!(
                    "{} has moved from {} ({}:{})",
                    function.name, old.file, function.file, function.line
                );
                changes.push(Change { kind: SnapshotChangeKind::Moved, text });
            }

            for (kind, text, line) in self.compare(&program, old, index, &renames, options) {
                let line = line.unwrap_or(function.line);
                let text = format!("in {}, {text} ({}:{line})", function.name, function.file);
                changes.push(Change { kind, text });
            }
        }
        (changes, renames)
    }

    /// Compares one function: first its steps, and if those agree, each of their calls.
    fn compare(
        &self,
        program: &Program<'_>,
        old: &DrawnFunction,
        function: usize,
        renames: &[Rename],
        options: &CallFlowOptions,
    ) -> Vec<Difference> {
        if old.steps.is_empty() {
            return Vec::new();
        }

        let mut current = current_steps(program, function);

        // A wait is no new step for a picture that could not have it.
        for now in current.iter_mut().filter(|_| self.version < FIRST_WITH_WAITS) {
            let step = &program.outline(function).steps[now.calls[0]];
            if matches!(&step.kind, StepKind::Boundary(call) if call.is_wait()) {
                now.noise = Some(Noise::Plumbing);
            }
        }
        let is_drawn = |now: &&CurrentStep| {
            old.steps.iter().any(|step| is_same_code(&step.name, &now.step.name, renames))
        };
        let drawn: Vec<&CurrentStep> = current.iter().filter(is_drawn).collect();
        let mut differences = compare_steps(old, &current, renames);
        if self.version < 2 {
            differences.extend(version_1::misstatements(program, old, function, &drawn, options));
            return differences;
        }

        // The calls say more exactly how the order and the conditions have changed.
        differences.retain(|(kind, ..)| {
            matches!(kind, SnapshotChangeKind::New | SnapshotChangeKind::Gone)
        });

        // A map says nothing about either. Its numbers and branches are part of its digest.
        // That of an earlier version cannot be computed again.
        let has_order =
            !options.emphasis.number.is_empty() || !options.emphasis.branches.is_empty();
        if options.is_map() && (self.version == VERSION || !has_order) {
            return differences;
        }
        let mut old_calls = old.calls.clone();
        old_calls.retain(|call| {
            drawn.iter().any(|now| is_same_code(&call.name, &now.step.name, renames))
        });
        let calls = sites::calls(program, function, drawn);

        // With another number of calls, they cannot be paired.
        let counts = sites::compare_counts(&old_calls, &calls, renames);
        if counts.is_empty() {
            differences.extend(sites::compare_calls(&old_calls, &calls, renames));
        }
        differences.extend(counts);
        differences
    }
}

/// Compares the steps of a function, each with the conditions of all its calls.
fn compare_steps(
    old: &DrawnFunction,
    current: &[CurrentStep],
    renames: &[Rename],
) -> Vec<Difference> {
    let mut differences = Vec::new();
    let mut report = |kind, text: String, line: Option<u32>| differences.push((kind, text, line));

    // The steps in both, in their current order, each with its old position.
    let mut kept: Vec<(usize, &CurrentStep)> = Vec::new();
    for now in current {
        let name = &now.step.name;
        let is_same = |old: &String| is_same_code(old, name, renames);
        if let Some(position) = old.steps.iter().position(|step| is_same(&step.name)) {
            kept.push((position, now));
        } else if now.noise.is_none() && !old.others.iter().any(is_same) {
            let after = kept
                .last()
                .map(|(_, before)| format!(" after {}", before.step.name))
                .unwrap_or_default();
            report(SnapshotChangeKind::New, format!("{name} is a new step{after}"), Some(now.line));
        }
    }

    for (position, before) in old.steps.iter().enumerate() {
        let Some((_, now)) = kept.iter().find(|(known, _)| *known == position) else {
            report(SnapshotChangeKind::Gone, format!("{} is no longer a step", before.name), None);
            continue;
        };
        let conditions = |step: &SnapshotStep, renames| {
            step.conditions
                .iter()
                .map(|code| normalized_condition(code, renames))
                .collect::<BTreeSet<_>>()
        };
        if before.conditions != now.step.conditions
            && conditions(before, &[]) != conditions(&now.step, renames)
        {
            report(
                SnapshotChangeKind::Condition,
                format!("{} now runs {}; it ran {}", now.step.name, when(&now.step), when(before)),
                Some(now.line),
            );
        }
    }

    for pair in kept.windows(2).filter(|pair| pair[0].0 > pair[1].0) {
        let (first, second) = (pair[0].1, pair[1].1);
        report(
            SnapshotChangeKind::Reordered,
            format!("{} now comes before {}", first.step.name, second.step.name),
            Some(first.line),
        );
    }
    differences
}

fn is_same_code(old: &str, new: &str, renames: &[Rename]) -> bool {
    old == new || !renames.is_empty() && normalized(old, &[]) == normalized(new, renames)
}

fn when(step: &SnapshotStep) -> String {
    step.conditions.iter().map(|code| sites::when(code)).collect::<Vec<_>>().join(" and ")
}
