//! Finds the routes that a literal `true` or `false` rules out: `settle(false)` never reaches a step under `if durable`.

use std::collections::BTreeSet;

use raftlens_source::internal::outline::BlockKind;

use super::branches::{blocks_around, guards};
use super::program::{Program, ProgramNode};

/// A function, and the index of one of its steps.
type StepOf = (usize, usize);
/// A caller and its callee.
pub(super) type Link = (ProgramNode, ProgramNode);

/// Whether a call passes a literal with which its callee does not reach a step.
pub(super) fn rules_out(
    program: &Program<'_>,
    (caller, call): StepOf,
    (callee, step): StepOf,
) -> bool {
    let mut flags = program.outline(caller).flags.iter().filter(|flag| flag.call.contains(&call));
    flags.any(|flag| {
        let mut parameters = program.outline(callee).flag_parameters.iter();
        let name = parameters.find(|(position, _)| *position == flag.argument);
        name.is_some_and(|(_, name)| is_skipped(program, (callee, step), name, flag.value))
    })
}

/// Whether a step cannot run if the parameter `name` has `value`.
fn is_skipped(program: &Program<'_>, (function, step): StepOf, name: &str, value: bool) -> bool {
    let outline = program.outline(function);
    let is_entered = |block: usize| match outline.blocks[block].kind {
        BlockKind::If(code) => evaluate(&program.code_in(function, code), name, value),
        BlockKind::Else(code) => {
            evaluate(&program.code_in(function, code), name, value).map(|it| !it)
        }
        // The earlier branches decide too.
        BlockKind::ElseIf(code) => {
            evaluate(&program.code_in(function, code), name, value).filter(|it| !it)
        }
        _ => None,
    };

    let path = blocks_around(outline, 0, outline.steps[step].block);
    let is_left_before = guards(outline, 0, step, &path).into_iter().any(|guard| {
        let [block] = guard.blocks[..] else { return false };
        let is_if = matches!(outline.blocks[block].kind, BlockKind::If(_));
        is_if && guard.jump.condition.is_none() && is_entered(block) == Some(true)
    });
    is_left_before || path.into_iter().any(|block| is_entered(block) == Some(false))
}

/// Returns the value of a condition, if that of one variable decides it. It knows `!`, and a chain of `&&` or of `||`.
fn evaluate(condition: &str, name: &str, value: bool) -> Option<bool> {
    let term = |code: &str| match code.trim().strip_prefix('!') {
        Some(operand) => (operand == name).then_some(!value),
        None => (code.trim() == name).then_some(value),
    };
    let has_term = |operator, wanted| {
        let mut depth = 0;
        condition.split(operator).any(|code: &str| {
            let is_outermost = depth == 0;
            depth += code.matches(['(', '{']).count() as isize
                - code.matches([')', '}']).count() as isize;
            is_outermost && term(code) == Some(wanted)
        })
    };

    match (condition.contains("&&"), condition.contains("||")) {
        (false, false) => term(condition),
        (true, false) => has_term("&&", false).then_some(false),
        (false, true) => has_term("||", true).then_some(true),
        (true, true) => None,
    }
}

/// Returns the first link of a path whose every call rules out every call of the next one.
pub(super) fn dead_link(program: &Program<'_>, path: &[&ProgramNode]) -> Option<Link> {
    let steps = |from: &ProgramNode, to: &ProgramNode| {
        let edges = program.edges(from);
        let calls = edges.iter().filter(|edge| edge.to == *to && edge.via.is_empty());
        Vec::from_iter(calls.filter_map(|edge| Some((from.body()?.0, edge.step?))))
    };

    let [caller, callee, _] = path.array_windows().find(|[caller, callee, next]| {
        let (calls, inner) = (steps(caller, callee), steps(callee, next));
        let is_dead = |call: &StepOf| inner.iter().all(|step| rules_out(program, *call, *step));
        !calls.is_empty() && !inner.is_empty() && calls.iter().all(is_dead)
    })?;
    Some(((*caller).clone(), (*callee).clone()))
}

/// Repeats a search without each dead link that it has taken. If that leaves no result, the first one stands: its
/// chart has the literal argument as a label.
pub(super) fn avoiding_dead_links<T>(
    search: &dyn Fn(&BTreeSet<Link>) -> Option<T>,
    dead_link_of: &dyn Fn(&T) -> Option<Link>,
) -> Option<T> {
    let mut banned = BTreeSet::new();
    let first = search(&banned)?;

    let mut link = dead_link_of(&first);
    while link.is_some_and(|link| banned.insert(link)) {
        let Some(other) = search(&banned) else { break };
        link = dead_link_of(&other);
        if link.is_none() {
            return Some(other);
        }
    }
    Some(first)
}

#[cfg(test)]
mod tests {
    use super::evaluate;

    #[test]
    fn a_condition_has_a_value_only_if_the_variable_decides_it() {
        let cases = [
            ("sync", Some(false)),
            ("!sync", Some(true)),
            ("ready && sync", Some(false)),
            ("ready && !sync", None),
            ("ready || !sync", Some(true)),
            ("ready || sync", None),
            ("!(ready && sync && full)", None),
            ("ready && sync || full", None),
            ("resync", None),
        ];
        for (condition, expected) in cases {
            assert_eq!(evaluate(condition, "sync", false), expected, "{condition}");
        }
    }
}
