//! Writes the titles of frames: the conditions of branches and guards, with an author's short labels.

use std::collections::{BTreeSet, HashMap};

use raftlens_source::outline::{BlockKind, Exit, Jump};

use super::comments::{contains_code, is_same_code, negation};
use super::hand_offs::Site;
use super::program::Program;
use super::{CallFlowError, CallFlowOptions};

/// Most characters of the condition of a guard: about two lines of a chart. `check` compares all of it.
const MAX_GUARD_CHARS: usize = 120;

pub(super) struct Wording<'a, 'm> {
    program: &'a Program<'m>,
    /// The author's labels, by the code that they replace.
    labels: HashMap<String, &'a str>,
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
        let mut labels = HashMap::new();
        for (piece, label) in &options.conditions {
            let sites = functions.iter().flat_map(|function| {
                (1..program.outline(*function).blocks.len()).map(|block| (*function, block))
            });
            let mut found: BTreeSet<String> = sites.filter_map(|site| program.code(site)).collect();
            found.retain(|code| contains_code(code, piece));
            if found.iter().any(|code| is_same_code(code, piece)) {
                found.retain(|code| is_same_code(code, piece));
            }

            let name = piece.clone();
            match found.len() {
                0 => errors.push(CallFlowError::NoCondition { name }),
                1 => labels.extend(found.into_iter().map(|code| (code, label.as_str()))),
                _ => errors
                    .push(CallFlowError::Ambiguous { name, candidates: Vec::from_iter(found) }),
            }
        }
        Wording { program, labels }
    }

    /// Returns the code of a block's condition, or its label.
    fn code(&self, site: Site) -> String {
        let code = self.program.code(site).unwrap_or_default();
        self.labels.get(&code).map_or(code, |label| (*label).to_owned())
    }

    /// Returns the branches of an `if` before this one, in source order.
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
        let earlier = self.earlier_branches(site);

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
            BlockKind::Arm(_) => format!("{} =>", self.code(site)),
            BlockKind::Loop(_) => self.code(site),
            _ => self.program.condition(site),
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
        let (mut terms, mut loops) = (Vec::new(), Vec::new());
        for block in blocks {
            let site = (function, *block);
            match self.program.outline(function).blocks[*block].kind {
                BlockKind::Loop(_) => loops.push(self.code(site)),
                _ => terms.extend(self.terms(site)),
            }
        }

        // A single negative term reads better as what must hold.
        let action = format!("{}{}", keyword(jump), destination(jump, from));
        if let ([only], []) = (&terms[..], &loops[..])
            && let Some(positive) = positive_form(only)
        {
            return format!("only if {} (else {action})", shortened(&positive));
        }

        let mut parts = Vec::from_iter((!terms.is_empty()).then(|| conjunction(&terms)));
        parts.extend(loops.iter().rev().map(|header| format!("in {header}")));
        format!("unless {} ({action})", shortened(&parts.join(", ")))
    }

    /// Returns what holds in a branch, as the terms of a conjunction.
    fn terms(&self, site: Site) -> Vec<String> {
        let (function, block) = site;
        let block = &self.program.outline(function).blocks[block];
        let earlier = self.earlier_branches(site).into_iter();
        let mut terms: Vec<String> =
            earlier.map(|branch| negation(&self.code((function, branch)))).collect();

        match (block.kind, block.subject) {
            (BlockKind::Else(_), _) if terms.is_empty() => terms.push(negation(&self.code(site))),
            (BlockKind::Arm(_), Some(subject)) => {
                let subject = self.program.code_in(function, subject);
                terms.push(format!("{subject} is {}", self.code(site)));
            }
            (BlockKind::If(_) | BlockKind::ElseIf(_) | BlockKind::Arm(_), _) => {
                terms.push(self.code(site));
            }
            _ => {}
        }
        terms
    }
}

/// Returns what follows the title of a branch that ends with `jump`: ` · returns`.
pub(super) fn jump_suffix(jump: &Jump, from: &str) -> String {
    format!(" · {}s{}", keyword(jump), destination(jump, from))
}

/// As [`jump_suffix`], for a branch that may leave in another way before it: ` · may return`.
pub(super) fn possible_jump_suffix(jump: &Jump, from: &str) -> String {
    format!(" · may {}{}", keyword(jump), destination(jump, from))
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

/// Returns the opposite of a term that [`negation`] could have written.
fn positive_form(term: &str) -> Option<String> {
    if let Some(binding) = term.strip_prefix("no match: ") {
        return Some(format!("let {binding}"));
    }
    term.strip_prefix('!').filter(|rest| !rest.contains(' ')).map(str::to_owned)
}

fn conjunction(terms: &[String]) -> String {
    if let [only] = terms {
        return only.clone();
    }

    let enclosed = terms.iter().map(|term| match term.contains("||") && !term.starts_with("!(") {
        true => format!("({term})"),
        false => term.clone(),
    });
    enclosed.collect::<Vec<_>>().join(" && ")
}

fn shortened(code: &str) -> String {
    match code.char_indices().nth(MAX_GUARD_CHARS) {
        Some((end, _)) => format!("{}…", &code[..end]),
        None => code.to_owned(),
    }
}
