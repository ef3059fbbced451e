//! Writes the titles of frames: the conditions of branches and guards, with an author's short labels.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use raftlens_model::internal::text::truncated;
use raftlens_source::internal::outline::{BlockKind, Exit, Jump, ShortCircuit, TextRange};

use super::comments::{is_one_term, negated_group, negation};
use super::hand_offs::Site;
use super::patterns::{is_catch_all, may_overlap};
use super::program::Program;
use super::{CallFlowError, CallFlowOptions, condition_labels};

/// Most characters of the condition of a guard: about two lines of a chart. `check` compares all of it.
const MAX_GUARD_CHARS: usize = 120;

/// Most characters of the value that a `match` tests, which leaves half a line for the pattern.
const MAX_SUBJECT_CHARS: usize = 50;

/// Most characters of the arguments that a long label keeps: one name.
const MAX_ARGUMENT_CHARS: usize = 12;

/// Most earlier patterns that the title of an arm names; with more, `_` reads as "any other".
const MAX_EXCLUDED_PATTERNS: usize = 2;

pub(super) struct Wording<'a, 'm> {
    program: &'a Program<'m>,
    /// The conditions that have an author's labels, by their code.
    labels: HashMap<String, String>,
}

impl<'a, 'm> Wording<'a, 'm> {
    /// Returns a wording without labels.
    pub(super) fn plain(program: &'a Program<'m>) -> Wording<'a, 'm> {
        Wording { program, labels: HashMap::new() }
    }

    /// Finds the condition that each label is for among those of `functions`. Adds a wrong one to `errors`.
    pub(super) fn new(
        program: &'a Program<'m>,
        functions: &BTreeSet<usize>,
        options: &'a CallFlowOptions,
        errors: &mut Vec<CallFlowError>,
    ) -> Wording<'a, 'm> {
        Wording { program, labels: condition_labels::relabel(program, functions, options, errors) }
    }

    /// Gives each of `labels` to every condition of a function that has its piece, and adds it to `used` if
    /// there is one.
    pub(super) fn of_function(
        program: &'a Program<'m>,
        function: usize,
        labels: &BTreeMap<String, String>,
        used: &mut BTreeSet<String>,
    ) -> Wording<'a, 'm> {
        Wording { program, labels: condition_labels::relabel_all(program, function, labels, used) }
    }

    /// Returns the code of a block's condition, or its label.
    pub(super) fn code(&self, site: Site) -> String {
        let code = self.program.code(site).unwrap_or_default();
        self.labels.get(&code).cloned().unwrap_or(code)
    }

    /// Returns the code in a range of a function, or its label.
    fn code_in(&self, function: usize, range: TextRange) -> String {
        let code = self.program.code_in(function, range);
        self.labels.get(&code).cloned().unwrap_or(code)
    }

    /// Says when a step to the right of `&&` or `||` runs.
    pub(super) fn short_circuit(&self, function: usize, step: usize) -> Option<String> {
        let outline = self.program.outline(function);
        let operator = outline.steps[step].context.short_circuit?;

        let terms = self.left_operands(function, step);

        // The operands in the body of a macro have no text.
        Some(match terms.is_empty() {
            true => format!("may be skipped by {operator}"),
            false => format!("only if {}", truncated(&conjunction(&terms), MAX_GUARD_CHARS, "…")),
        })
    }

    /// Says the same as the label of an edge.
    pub(super) fn operand_label(&self, function: usize, step: usize) -> String {
        edge_label(&self.left_operands(function, step), false)
    }

    /// Returns what holds when a step to the right of `&&` or `||` runs.
    fn left_operands(&self, function: usize, step: usize) -> Vec<String> {
        let all = &self.program.outline(function).short_circuits;
        let term = |ShortCircuit { operator, left, .. }: &ShortCircuit| match *operator {
            "||" => negation(&self.code_in(function, *left)),
            _ => self.code_in(function, *left),
        };
        all.iter().rev().filter(|own| own.steps.contains(&step)).map(term).collect()
    }

    /// Returns the branches of an `if` or `match` before this one, in source order.
    fn earlier_branches(&self, (function, block): Site) -> Vec<usize> {
        let blocks = &self.program.outline(function).blocks;
        let mut earlier: Vec<usize> =
            std::iter::successors(blocks[block].previous, |block| blocks[*block].previous)
                .collect();
        earlier.reverse();
        earlier
    }

    /// Returns the title of a block's frame. `drawn` are the blocks of its function that have a frame.
    pub(super) fn branch(&self, site: Site, drawn: &BTreeSet<usize>) -> String {
        let (function, block) = site;
        match self.program.outline(function).blocks[block].kind {
            BlockKind::Arm(_) => return self.arm(site, drawn),
            BlockKind::ArmTest(_) => return format!("testing {}", self.code(site)),
            _ => {}
        }

        // The frame of a drawn `else if` condition is around this one, and states the branches before it.
        let blocks = &self.program.outline(function).blocks;
        let test = drawn.range(..block).rfind(|test| {
            matches!(blocks[**test].kind, BlockKind::ElseIfTest(_))
                && blocks[**test].choice == blocks[block].choice
        });
        let mut earlier = self.earlier_branches(site);
        earlier.retain(|branch| Some(branch) > test);

        // An `else` would seem to belong to whichever `if` is drawn above it, so it names the
        // branches that are not drawn. Without any that is, it is a plain `if`.
        let follows_frame = earlier.iter().any(|branch| drawn.contains(branch));
        let mut terms: Vec<String> = earlier
            .iter()
            .filter(|branch| !drawn.contains(branch))
            .map(|branch| negation(&self.code((function, *branch))))
            .collect();

        match self.program.outline(function).blocks[block].kind {
            BlockKind::If(_) | BlockKind::ElseIf(_) => {
                terms.push(self.code(site));
                format!("{}if {}", if follows_frame { "else " } else { "" }, conjunction(&terms))
            }
            BlockKind::Else(_) | BlockKind::ElseIfTest(_) => {
                if earlier.last().is_none_or(|last| drawn.contains(last)) {
                    terms.push(negation(&self.code(site)));
                }
                let keyword = if follows_frame || earlier.is_empty() { "else," } else { "if" };
                format!("{keyword} {}", conjunction(&terms))
            }
            BlockKind::Loop(_) => self.code(site),
            _ => self.program.condition(site),
        }
    }

    /// Returns the title of an arm. It names the undrawn arms that take some of its values, if they are few.
    fn arm(&self, site: Site, drawn: &BTreeSet<usize>) -> String {
        let excluded = self.excluded_patterns(site, drawn);
        let pattern = match excluded.len() {
            1..=MAX_EXCLUDED_PATTERNS => {
                format!("{}, but not {} =>", self.code(site), excluded.join(" | "))
            }
            _ => format!("{} =>", self.code(site)),
        };

        match self.subject(site, drawn) {
            Some(subject) => format!("match {subject}: {pattern}"),
            None => pattern,
        }
    }

    /// Returns the value that an arm tests, unless its pattern names a type or an earlier frame says it.
    fn subject(&self, site: Site, drawn: &BTreeSet<usize>) -> Option<String> {
        let (function, block) = site;
        let is_vague = |arm: usize| {
            !self.program.code((function, arm)).is_some_and(|code| code.contains("::"))
        };
        let mut earlier = self.earlier_branches(site).into_iter();
        if !is_vague(block) || earlier.any(|arm| drawn.contains(&arm) && is_vague(arm)) {
            return None;
        }

        let subject = self.code_in(function, self.program.outline(function).blocks[block].subject?);
        (!subject.is_empty()).then(|| truncated(&subject, MAX_SUBJECT_CHARS, "…"))
    }

    /// Returns the patterns of the earlier arms that may take a value from this one, without those `drawn`.
    fn excluded_patterns(&self, site: Site, drawn: &BTreeSet<usize>) -> Vec<String> {
        let own = self.program.code(site).unwrap_or_default();
        let earlier = self.earlier_branches(site).into_iter().filter(|arm| !drawn.contains(arm));
        earlier
            .map(|arm| (site.0, arm))
            .filter(|arm| may_overlap(&self.program.code(*arm).unwrap_or_default(), &own))
            .map(|arm| self.code(arm))
            .collect()
    }

    /// Returns the condition of a branch as the label of an edge, which no other branch stands beside.
    pub(super) fn branch_label(&self, site: Site) -> String {
        // A pattern that names its type says enough, and `self` may be that of an undrawn function.
        let (block, pattern) = (&self.program.outline(site.0).blocks[site.1], self.code(site));
        let subject = block.subject.map(|range| self.code_in(site.0, range));
        let is_self =
            subject.as_ref().is_some_and(|it| it.trim_start_matches(['*', '&']) == "self");
        let is_clear =
            subject.is_some() && pattern.contains("::") || is_self && !is_catch_all(&pattern);
        if is_clear && self.excluded_patterns(site, &BTreeSet::new()).is_empty() {
            return format!("case {pattern}");
        }

        let mut terms = self.terms(site);
        if matches!(block.kind, BlockKind::ElseIfTest(_)) && terms.is_empty() {
            terms.push(negation(&pattern));
        }
        edge_label(&terms, false)
    }

    /// Returns the same for the steps after a jump, which lies in `blocks`.
    pub(super) fn guard_label(&self, function: usize, blocks: &[usize]) -> Option<String> {
        let terms = Vec::from_iter(blocks.iter().flat_map(|block| self.terms((function, *block))));
        (!terms.is_empty()).then(|| edge_label(&terms, true))
    }

    /// Returns all that decides whether a block runs, however long that is.
    pub(super) fn full_condition(&self, site: Site) -> String {
        let block = &self.program.outline(site.0).blocks[site.1];
        match block.subject {
            Some(_) => conjunction(&self.terms(site)),
            None => self.branch(site, &BTreeSet::new()),
        }
    }

    /// Returns the title for the steps that a jump skips. `blocks` lie around the jump and not around
    /// those steps; `from` names what a `return` leaves, if that has no node.
    pub(super) fn guard(
        &self,
        function: usize,
        jump: &Jump,
        blocks: &[usize],
        from: &str,
    ) -> String {
        let all = &self.program.outline(function).blocks;
        let is_in_loop = blocks.iter().any(|block| matches!(all[*block].kind, BlockKind::Loop(_)));
        let mut terms = Vec::from_iter(jump.condition.map(|id| self.program.condition_label(id)));
        terms.extend(blocks.iter().flat_map(|block| self.terms((function, *block))));
        let action = format!("{}{}", keyword(jump), destination(jump, from));

        // A single negative term reads better as what must hold.
        if let ([only], false) = (&terms[..], is_in_loop)
            && let Some(positive) = positive_form(only)
        {
            return format!(
                "only if {} (else {action})",
                truncated(&as_statement(&positive), MAX_GUARD_CHARS, "…")
            );
        }

        let terms: Vec<String> = terms.iter().map(|term| as_statement(term)).collect();
        match (truncated(&conjunction(&terms), MAX_GUARD_CHARS, "…"), is_in_loop) {
            (condition, false) if condition.is_empty() => format!("unreachable (after {action})"),
            (condition, true) if condition.is_empty() => {
                format!("unless an earlier loop leaves ({action})")
            }
            (condition, true) => format!("unless {condition}, in a loop ({action})"),
            (condition, false) => format!("unless {condition} ({action})"),
        }
    }

    /// Returns what holds in a branch, as the terms of a conjunction.
    fn terms(&self, site: Site) -> Vec<String> {
        let (function, block) = site;
        let block = &self.program.outline(function).blocks[block];
        if let Some(subject) = block.subject {
            let (subject, pattern) = (self.code_in(function, subject), self.code(site));
            let excluded = self.excluded_patterns(site, &BTreeSet::new()).join(" | ");
            return vec![match (excluded.is_empty(), is_catch_all(&pattern)) {
                (true, _) => format!("{subject} is {pattern}"),
                (false, true) => format!("{subject} is not {excluded}"),
                (false, false) => format!("{subject} is {pattern}, but not {excluded}"),
            }];
        }

        let earlier = self.earlier_branches(site).into_iter();
        let mut terms: Vec<String> =
            earlier.map(|branch| negation(&self.code((function, branch)))).collect();
        match block.kind {
            BlockKind::Else(_) if terms.is_empty() => terms.push(negation(&self.code(site))),
            BlockKind::If(_) | BlockKind::ElseIf(_) | BlockKind::Arm(_) => {
                terms.push(self.code(site))
            }
            _ => {}
        }
        terms
    }
}

/// Returns what follows the title of a branch that ends with one of `jumps`: ` · continues or returns`.
/// Each comes with the name of what a `return` leaves, if that has no node.
pub(super) fn jump_suffix(jumps: &[(&Jump, &str)]) -> String {
    let mut actions: Vec<String> = Vec::new();
    for (jump, from) in jumps {
        let action = format!("{}s{}", keyword(jump), destination(jump, from));
        if !actions.contains(&action) {
            actions.push(action);
        }
    }
    format!(" · {}", actions.join(" or "))
}

fn keyword(jump: &Jump) -> &'static str {
    match jump.exit {
        Exit::Return => "return",
        Exit::Break => "break",
        Exit::Continue => "continue",
    }
}

fn destination(jump: &Jump, from: &str) -> String {
    match &jump.label {
        Some(label) => format!(" '{label}"),
        None if jump.exit != Exit::Return || from.is_empty() => String::new(),
        None => format!(" from {from}"),
    }
}

/// Writes that a call runs if all `terms` hold or, if `is_negated`, unless they do.
fn edge_label(terms: &[String], is_negated: bool) -> String {
    let (is_negated, terms) = match terms {
        [only] if is_negated || only.starts_with("!(") => match positive_form(only) {
            Some(positive) => (!is_negated, vec![positive]),
            None => (is_negated, terms.to_vec()),
        },
        _ => (is_negated, terms.to_vec()),
    };

    let terms = Vec::from_iter(terms.iter().map(|term| as_statement(term)));
    let keyword = if is_negated { "unless" } else { "if" };
    format!("{keyword} {}", conjunction(&terms))
}

/// Returns the label of an edge without the long arguments in it.
pub(super) fn abridged(label: &str) -> String {
    let (keyword, code) = label.split_once(' ').unwrap_or((label, ""));
    format!("{keyword} {}", truncated(&without_arguments(code), MAX_GUARD_CHARS, "…"))
}

/// Replaces the long arguments of calls and patterns by an ellipsis, if the code is long too.
fn without_arguments(code: &str) -> String {
    if code.chars().count() <= MAX_SUBJECT_CHARS {
        return code.to_owned();
    }

    let (mut short, mut arguments, mut depth) = (String::new(), String::new(), 0);
    for character in code.chars() {
        if depth == 0 {
            let follows_name = short.trim_end().ends_with(char::is_alphanumeric);
            let is_call = character == '(' && short.ends_with(char::is_alphanumeric);
            depth = i32::from(is_call || character == '{' && follows_name);
            short.push(character);
            continue;
        }

        depth += i32::from("({".contains(character)) - i32::from(")}".contains(character));
        if depth > 0 {
            arguments.push(character);
            continue;
        }
        let is_short = arguments.chars().count() <= MAX_ARGUMENT_CHARS;
        short += if is_short { &arguments } else { "…" };
        short.push(character);
        arguments.clear();
    }
    short + &arguments
}

/// Returns the opposite of a term that [`negation`] could have written.
fn positive_form(term: &str) -> Option<String> {
    if let Some(binding) = term.strip_prefix("no match: ") {
        return Some(format!("let {binding}"));
    }
    let one_term = || term.strip_prefix('!').filter(|rest| is_one_term(rest));
    negated_group(term).or_else(one_term).map(str::to_owned)
}

/// Rewrites `let Err(e) = check()` as `check() is Err(e)`, which can follow "unless".
fn as_statement(term: &str) -> String {
    let (verb, binding) = match term.strip_prefix("no match: ") {
        Some(binding) => ("is not", Some(binding)),
        None => ("is", term.strip_prefix("let ")),
    };

    // In a chain of conditions, the value would seem to include the later ones.
    match binding
        .filter(|binding| !binding.contains("&&"))
        .and_then(|binding| binding.split_once(" = "))
    {
        Some((pattern, value)) => format!("{value} {verb} {pattern}"),
        None => term.to_owned(),
    }
}

fn conjunction(terms: &[String]) -> String {
    if let [only] = terms {
        return only.clone();
    }

    let enclosed =
        terms.iter().map(|term| match term.contains("||") && negated_group(term).is_none() {
            true => format!("({term})"),
            false => term.clone(),
        });
    enclosed.collect::<Vec<_>>().join(" && ")
}
