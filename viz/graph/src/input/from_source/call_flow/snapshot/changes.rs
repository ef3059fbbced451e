//! Compares a snapshot with the source, step by step.

use std::collections::BTreeSet;

use super::renames::normalized;
use super::{CurrentStep, DrawnFunction, Rename, Snapshot, Step, current_steps};
use crate::input::from_source::call_flow::program::Program;
use crate::input::from_source::call_flow::{CallFlowOptions, SourceModel};

/// A difference between a picture and the source.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// What happened.
    pub kind: ChangeKind,
    /// One sentence, with the place in the source.
    pub text: String,
}

/// The kind of a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ChangeKind {
    /// A drawn function has another step.
    New,
    /// A drawn step no longer exists.
    Gone,
    /// A drawn function has another name.
    Renamed,
    /// Drawn steps run in another order.
    Reordered,
    /// A drawn step runs under another condition.
    Condition,
    /// The picture is missing, or differs in another way.
    Outdated,
    /// The recipe cannot be drawn.
    Invalid,
}

impl ChangeKind {
    /// Returns its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            ChangeKind::New => "new",
            ChangeKind::Gone => "gone",
            ChangeKind::Renamed => "renamed",
            ChangeKind::Reordered => "reordered",
            ChangeKind::Condition => "condition",
            ChangeKind::Outdated => "outdated",
            ChangeKind::Invalid => "invalid",
        }
    }
}

impl Snapshot {
    /// Returns what has changed in `model` since the snapshot, and the renames among that.
    pub fn changes(&self, model: &SourceModel) -> (Vec<Change>, Vec<Rename>) {
        let options = CallFlowOptions::default();
        let mut program = Program::new(model, &options);
        program.restored = None;
        let renames = self.renames(&program);

        let mut changes = Vec::new();
        for Rename { old, new, function, .. } in &renames {
            let function = &model.graph.functions[*function];
            changes.push(Change {
                kind: ChangeKind::Renamed,
                text: format!("{old} is now {new} ({}:{})", function.file, function.line),
            });
        }
        for old in self.functions.iter().filter(|old| !old.steps.is_empty()) {
            if let Some(index) = old.locate(&program, &renames) {
                changes.extend(compare(&program, old, index, &renames));
            }
        }
        (changes, renames)
    }
}

fn compare(
    program: &Program<'_>,
    old: &DrawnFunction,
    index: usize,
    renames: &[Rename],
) -> Vec<Change> {
    let function = &program.model.graph.functions[index];
    let mut changes = Vec::new();
    let mut report = |kind, text: String, line: u32| {
        changes.push(Change {
            kind,
            text: format!("in {}, {text} ({}:{line})", function.name, function.file),
        })
    };
    let current = current_steps(program, index);

    // The steps in both, in their current order, each with its old position.
    let mut kept: Vec<(usize, &CurrentStep)> = Vec::new();
    for now in &current {
        let name = &now.step.name;
        let is_same = |old: &String| is_same_code(old, name, renames);
        if let Some(position) = old.steps.iter().position(|step| is_same(&step.name)) {
            kept.push((position, now));
        } else if now.noise.is_none() && !old.others.iter().any(is_same) {
            let after = kept
                .last()
                .map(|(_, before)| format!(" after {}", before.step.name))
                .unwrap_or_default();
            report(ChangeKind::New, format!("{name} is a new step{after}"), now.line);
        }
    }

    for (position, before) in old.steps.iter().enumerate() {
        let Some((_, now)) = kept.iter().find(|(known, _)| *known == position) else {
            report(ChangeKind::Gone, format!("{} is no longer a step", before.name), function.line);
            continue;
        };
        let conditions = |step: &Step, renames| {
            step.conditions.iter().map(|code| normalized(code, renames)).collect::<BTreeSet<_>>()
        };
        if before.conditions != now.step.conditions
            && conditions(before, &[]) != conditions(&now.step, renames)
        {
            report(
                ChangeKind::Condition,
                format!("{} now runs {}; it ran {}", now.step.name, when(&now.step), when(before)),
                now.line,
            );
        }
    }

    for pair in kept.windows(2).filter(|pair| pair[0].0 > pair[1].0) {
        let (first, second) = (pair[0].1, pair[1].1);
        report(
            ChangeKind::Reordered,
            format!("{} now comes before {}", first.step.name, second.step.name),
            first.line,
        );
    }
    changes
}

fn is_same_code(old: &str, new: &str, renames: &[Rename]) -> bool {
    old == new || !renames.is_empty() && normalized(old, &[]) == normalized(new, renames)
}

fn when(step: &Step) -> String {
    let describe = |code: &String| {
        if code.is_empty() { "unconditionally".to_owned() } else { format!("under `{code}`") }
    };
    step.conditions.iter().map(describe).collect::<Vec<_>>().join(" and ")
}
