//! Records each call of a drawn step, and compares those calls with the source.

use std::collections::BTreeSet;
use std::path::Path;

use raftlens_source::internal::outline::Jump;
use serde::{Deserialize, Serialize};

use super::renames::{normalized, normalized_condition};
use super::{CurrentStep, Rename, SnapshotChangeKind};
use crate::call_flow::branches::{blocks_around, final_jump, guards};
use crate::call_flow::program::Program;
use crate::call_flow::wording::{Wording, jump_suffix};

/// One call of a drawn step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct DrawnCall {
    pub(super) name: String,
    /// The branches and loops around it, and the operator that may skip it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    conditions: String,
    /// The guards that may skip it, without those of an earlier call.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    guards: Vec<String>,
}

/// A difference, with its sentence and its line.
pub(super) type Difference = (SnapshotChangeKind, String, Option<u32>);

/// Returns the part of a path that is the same in every checkout: from `src` on, or else the file name.
pub(super) fn stable_path(file: &str) -> String {
    let parts: Vec<_> = Path::new(file).iter().map(|part| part.to_string_lossy()).collect();
    let start =
        parts.iter().rposition(|part| part == "src").unwrap_or(parts.len().saturating_sub(1));
    parts[start..].join("/")
}

/// Returns the calls of `steps` in the order of execution, each with its line.
pub(super) fn calls<'a>(
    program: &Program<'_>,
    function: usize,
    steps: impl IntoIterator<Item = &'a CurrentStep>,
) -> Vec<(DrawnCall, u32)> {
    let (outline, ranks) = (program.outline(function), program.ranks(function));
    let mut order: Vec<(usize, &str)> = Vec::new();
    for step in steps {
        order.extend(step.calls.iter().map(|index| (*index, step.step.name.as_str())));
    }
    order.sort_by_key(|(index, _)| ranks[*index]);

    let mut listed = BTreeSet::new();
    let mut calls = Vec::new();
    for (index, name) in order {
        let step = &outline.steps[index];
        let mut conditions =
            Vec::from_iter(step.context.condition.map(|id| program.condition_label(id)));
        conditions.extend(describe_blocks(program, function, step.block));
        conditions.extend(step.context.short_circuit.map(str::to_owned));

        let mut own = guards(outline, 0, index, &blocks_around(outline, 0, step.block));
        own.retain(|guard| listed.insert(guard.index));
        let guards = own.iter().map(|guard| describe(program, function, guard.jump)).collect();
        calls.push((
            DrawnCall { name: name.to_owned(), conditions: conditions.join(" / "), guards },
            step.line,
        ));
    }
    calls
}

/// Returns the whole condition of a jump, with its keyword: `if closed · returns`.
fn describe(program: &Program<'_>, function: usize, jump: &Jump) -> String {
    let mut parts = Vec::from_iter(jump.condition.map(|id| program.condition_label(id)));
    parts.extend(describe_blocks(program, function, jump.block));
    if jump.block == 0 {
        parts.push(format!("always{}", jump_suffix(&[(jump, "")])));
    }
    parts.join(" / ")
}

/// Returns the condition of `block` and of each branch around it, with the jump that it ends with.
fn describe_blocks(program: &Program<'_>, function: usize, block: usize) -> Vec<String> {
    let (outline, wording) = (program.outline(function), Wording::plain(program));
    let describe = |block: usize| {
        let suffix = final_jump(outline, block).map(|jump| jump_suffix(&[(jump, "")]));
        wording.full_condition((function, block)) + &suffix.unwrap_or_default()
    };
    blocks_around(outline, 0, block)
        .into_iter()
        .filter(|block| outline.is_framed(*block))
        .map(describe)
        .collect()
}

/// Returns a difference for each step that is called more or less often than it was.
pub(super) fn compare_counts(
    old: &[DrawnCall],
    new: &[(DrawnCall, u32)],
    renames: &[Rename],
) -> Vec<Difference> {
    let mut seen = BTreeSet::new();
    let mut differences = Vec::new();
    for (call, _) in new.iter().filter(|(call, _)| seen.insert(&call.name)) {
        let name = normalized(&call.name, renames);
        let before = old.iter().filter(|own| normalized(&own.name, &[]) == name).count();
        let lines: Vec<u32> =
            new.iter().filter(|(own, _)| own.name == call.name).map(|(_, line)| *line).collect();

        if lines.len() != before {
            let kind = if lines.len() > before {
                SnapshotChangeKind::New
            } else {
                SnapshotChangeKind::Gone
            };
            let text = format!(
                "{} is called {}; it was called {}",
                call.name,
                times(lines.len()),
                times(before)
            );
            differences.push((kind, text, lines.last().copied()));
        }
    }
    differences
}

fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

/// Compares two lists with equally many calls of each step: their order, conditions and guards.
pub(super) fn compare_calls(
    old: &[DrawnCall],
    new: &[(DrawnCall, u32)],
    renames: &[Rename],
) -> Vec<Difference> {
    let is_same = |old: &str, new: &str| {
        old == new || normalized_condition(old, &[]) == normalized_condition(new, renames)
    };

    let mut differences = Vec::new();
    for (before, (now, line)) in old.iter().zip(new) {
        let (name, line) = (&now.name, Some(*line));
        if !is_same(&before.name, name) {
            // All later calls are shifted, and would only repeat this.
            let text = format!("{name} now comes before {}", before.name);
            differences.push((SnapshotChangeKind::Reordered, text, line));
            break;
        }

        if !is_same(&before.conditions, &now.conditions) {
            let text = format!(
                "{name} now runs {}; it ran {}",
                when(&now.conditions),
                when(&before.conditions)
            );
            differences.push((SnapshotChangeKind::Condition, text, line));
        }
        for guard in
            now.guards.iter().filter(|new| !before.guards.iter().any(|old| is_same(old, new)))
        {
            differences.push((
                SnapshotChangeKind::Condition,
                format!("{name} has a new guard before it: `{guard}`"),
                line,
            ));
        }
        for guard in
            before.guards.iter().filter(|old| !now.guards.iter().any(|new| is_same(old, new)))
        {
            differences.push((
                SnapshotChangeKind::Condition,
                format!("{name} has lost the guard `{guard}`"),
                line,
            ));
        }
    }
    differences
}

/// Describes the conditions of a call.
pub(super) fn when(conditions: &str) -> String {
    if conditions.is_empty() {
        "unconditionally".to_owned()
    } else {
        format!("under `{conditions}`")
    }
}
