//! Lists all that decides whether a place in a function is reached, and puts it into words.
//!
//! This is the path condition of symbolic execution (King, CACM 1976), read off the syntax: the blocks around
//! the place, and the early exits before it. A test that has no words is listed too, so that a chart knows
//! when its label would not be whole.

use std::collections::HashSet;

use raftlens_render::internal::{Term, TermKind};
use raftlens_source::internal::outline::{
    Block, BlockKind, EarlyExit, ExitKind, MacroCall, Outline, StepKind,
};

use super::places::Place;
use super::{ChartOfSpans, Program};
use crate::call_flow::branches::blocks_around;
use crate::call_flow::comments::tokens;
use crate::call_flow::wording::{Wording, abridged};

/// The functions of `tracing`, tokio, rayon and `std` that call their closure exactly once.
const RUNS_ONCE: [&str; 5] = ["in_scope", "block_in_place", "scope", "install", "catch_unwind"];

/// A test in a function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Test {
    /// The block with this index is chosen.
    Branch(usize),
    /// The body of the loop with this block runs.
    Loop(usize),
    /// That loop is reached. The place is in its header, or it has none.
    Repetition(usize),
    /// The left operands let this step run.
    Operand(usize),
    /// An early exit is not taken. `blocks` lie around it, and not around the place.
    Exit { index: usize, blocks: Vec<usize> },
    /// The block with this index runs, and the source does not say when.
    Opaque(usize),
    /// Anything else, which no other callee shares.
    Unknown,
}

/// A test on the call path from a span to its child.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    /// The steps that lead to its function, innermost first. Two calls of a helper test twice.
    pub(super) calls: Vec<usize>,
    pub(super) function: usize,
    pub(super) test: Test,
}

impl Condition {
    pub(super) fn new(function: usize, test: Test) -> Condition {
        Condition { calls: Vec::new(), function, test }
    }
}

/// Returns the tests before a step.
pub(super) fn before_step(outline: &Outline, index: usize) -> Vec<Test> {
    let step = &outline.steps[index];
    let exits = outline.early_exits.partition_point(|exit| exit.next_step <= index);
    let mut tests = before(outline, step.block, &outline.early_exits[..exits]);

    // The condition of a `while` runs at least once.
    if let BlockKind::Loop(header) = outline.blocks[step.block].kind
        && step.context.decides
        && step.line <= header.end.0
        && let Some(test) = tests.iter_mut().find(|test| **test == Test::Loop(step.block))
    {
        *test = Test::Repetition(step.block);
    }

    if outline.short_circuits.iter().any(|own| own.steps.contains(&index)) {
        tests.push(Test::Operand(index));
    }

    // The type of the receiver chooses among several implementations.
    let call = step.context.dispatch.unwrap_or(index);
    let mut later = outline.steps.iter().skip(call + 1);
    if later.any(|other| other.context.dispatch == Some(call)) {
        tests.push(Test::Unknown);
    }
    tests
}

/// Returns the tests before the invocation of a macro.
pub(super) fn before_macro(outline: &Outline, call: &MacroCall) -> Vec<Test> {
    before(outline, call.block, &outline.early_exits[..call.next_exit])
}

/// Returns the tests before a place in `block` that follows `exits`, in the order in which they are made.
fn before(outline: &Outline, block: usize, exits: &[EarlyExit]) -> Vec<Test> {
    let path = blocks_around(outline, 0, block);
    let mut by_depth = vec![Vec::new(); path.len() + 1];

    for (index, exit) in exits.iter().enumerate() {
        let around = blocks_around(outline, 0, exit.block);
        let depth = around.iter().zip(&path).take_while(|(one, other)| one == other).count();

        // An exit in one branch does not skip the others, unless it is part of their test.
        let is_alternative = around.get(depth).zip(path.get(depth)).is_some_and(|(other, own)| {
            let (other, own) = (&outline.blocks[*other], &outline.blocks[*own]);
            let is_test = matches!(other.kind, BlockKind::ElseIfTest(_) | BlockKind::ArmTest(_));
            other.choice.is_some() && other.choice == own.choice && !is_test
        });
        if !is_alternative && (exit.target == 0 || path.contains(&exit.target)) {
            by_depth[depth].push(Test::Exit { index, blocks: around[depth..].to_vec() });
        }
    }

    for (tests, block) in by_depth.iter_mut().zip(path) {
        tests.extend(test_of_block(outline, block));
    }
    by_depth.concat()
}

/// Whether a block is a branch of `if` or `match`. An arm of `select!` is none.
fn is_branch(block: &Block) -> bool {
    match block.kind {
        BlockKind::If(_) | BlockKind::ElseIf(_) | BlockKind::Else(_) | BlockKind::ElseIfTest(_) => {
            true
        }
        BlockKind::Arm(_) => block.subject.is_some(),
        _ => false,
    }
}

/// Returns what decides on a block, unless it runs whenever it is reached.
fn test_of_block(outline: &Outline, index: usize) -> Option<Test> {
    let block = &outline.blocks[index];
    let receiver = block.receiving_step.and_then(|step| outline.steps.get(step));
    let runs_once = outline.blocks[block.parent].kind == BlockKind::Spawn
        || receiver.is_some_and(|step| matches!(&step.kind, StepKind::Boundary(call) if RUNS_ONCE.contains(&&*call.name)));

    match block.kind {
        _ if is_branch(block) => Some(Test::Branch(index)),
        BlockKind::Loop(_) => Some(Test::Loop(index)),
        BlockKind::Inline if !block.has_hidden_condition => None,
        BlockKind::Spawn | BlockKind::Join => None,
        BlockKind::Closure | BlockKind::FunctionArgument if runs_once => None,
        _ => Some(Test::Opaque(index)),
    }
}

/// Returns the names of a source's switches: functions that are a constant in one build and not in another.
pub(super) fn switches<'a>(program: &Program<'a>) -> HashSet<&'a str> {
    let mut names = HashSet::new();
    for (index, function) in program.model.graph.functions.iter().enumerate() {
        let outline = program.outline(index);
        if outline.condition.is_some()
            && outline.steps.is_empty()
            && matches!(&*program.code_in(index, outline.body), "true" | "false")
        {
            names.insert(function.short_name());
        }
    }
    names
}

impl ChartOfSpans<'_> {
    /// Puts a test on the call path between two spans into words.
    pub(super) fn term(&self, from: Place, to: Place, condition: &Condition) -> Term {
        let Condition { calls, function, test } = condition;
        let outline = self.program.outline(*function);

        let (kind, name, alternative) = match test {
            // The test of an `else if` is no alternative to the branches after it.
            Test::Branch(block) => match &outline.blocks[*block] {
                Block { kind: BlockKind::ElseIfTest(_), .. } | Block { choice: None, .. } => {
                    (TermKind::Branch, format!("block {block}"), 0)
                }
                Block { choice: Some(first), .. } => {
                    (TermKind::Branch, format!("choice {first}"), *block)
                }
            },
            Test::Operand(step) => (TermKind::Branch, format!("operand {step}"), 0),
            Test::Loop(block) => (TermKind::Loop, format!("block {block}"), 0),
            Test::Repetition(block) => (TermKind::Loop, format!("header {block}"), 0),
            Test::Exit { index, .. } => match outline.early_exits[*index].kind {
                ExitKind::QuestionMark => (TermKind::QuestionMark, format!("exit {index}"), 0),
                _ => (TermKind::EarlyExit, format!("exit {index}"), 0),
            },
            Test::Opaque(block) => (TermKind::Unknown, format!("block {block}"), 0),
            Test::Unknown => (TermKind::Unknown, format!("way to {}:{}", to.host, to.line), 0),
        };
        let term = Term { kind, test: format!("{calls:?} {name}"), alternative, ..Term::default() };

        let Some(code) = self.words_of(&Wording::plain(&self.program), condition) else {
            return term;
        };
        if self.names_switch(*function, &code) {
            return Term {
                kind: if kind == TermKind::Loop { TermKind::Unknown } else { kind },
                ..term
            };
        }

        let (labels, mut used) = (&self.source.options.conditions, self.used_labels.borrow_mut());
        let wording = Wording::of_function(&self.program, *function, labels, &mut used);
        let mut label = abridged(&self.words_of(&wording, condition).unwrap_or_default());

        // A reader would take `self` for that of the drawn caller.
        let host = &self.program.model.graph.functions[*function].name;
        if outline.self_type != self.program.outline(from.host).self_type && label.contains("self.")
        {
            label = format!("{label} (in {host})");
        }
        Term { label: Some(label), full_text: format!("{code} (in {host})"), ..term }
    }

    fn words_of(&self, wording: &Wording<'_, '_>, condition: &Condition) -> Option<String> {
        let (function, outline) = (condition.function, self.program.outline(condition.function));
        match &condition.test {
            Test::Branch(block) => Some(wording.branch_label((function, *block))),
            Test::Operand(step) => Some(wording.operand_label(function, *step)),
            Test::Loop(block) => {
                Some(wording.code((function, *block))).filter(|code| code != "loop")
            }

            // No condition says whether an earlier loop or a macro has left the function.
            Test::Exit { index, blocks } => {
                let is_plain = outline.early_exits[*index].kind == ExitKind::Jump
                    && blocks.iter().all(|block| is_branch(&outline.blocks[*block]));
                if is_plain { wording.guard_label(function, blocks) } else { None }
            }
            Test::Repetition(_) | Test::Opaque(_) | Test::Unknown => None,
        }
    }

    /// Whether code tests a switch, a fail point, or a variable that a fail point of its file sets.
    fn names_switch(&self, function: usize, code: &str) -> bool {
        let model = self.program.model;
        let file = model.outlines.texts.get(&model.graph.functions[function].file);
        let file = file.map_or("", String::as_str);

        let assignments = file.match_indices(" = fail_point!");
        let variables =
            Vec::from_iter(assignments.filter_map(|(at, _)| file[..at].rsplit(' ').next()));
        tokens(code).any(|token| {
            token == "fail_point" || self.switches.contains(token) || variables.contains(&token)
        })
    }
}
