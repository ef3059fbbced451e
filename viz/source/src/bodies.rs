//! Parses and walks the function bodies of one file at a time, and merges the shares of several threads.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proc_macro2::{Span, TokenStream, TokenTree};

use super::cfg::{Condition, ConditionId};
use super::files::{File, Files};
use super::outline::Outline;
use super::parse;
use super::skeleton::{self, Position};
use super::tables::Tables;
use super::walk::{self, Collected};

/// What one thread found in the files that it took.
#[derive(Default)]
pub(super) struct Share {
    collected: Collected,
    /// The outlines, each with the index of its function.
    outlines: Vec<(usize, Outline)>,
    /// The files with a body that is not valid Rust.
    pub(super) invalid: Vec<Arc<str>>,
}

impl Share {
    /// Walks the files whose indices it draws from `next_file`.
    pub(super) fn walk(files: &Files, tables: &Tables<'_>, next_file: &AtomicUsize) -> Share {
        let mut by_file = vec![Vec::new(); files.files.len()];
        for (index, function) in tables.functions.iter().enumerate() {
            by_file[function.file].push(index);
        }

        let mut share = Share::default();
        share.collected.outlines.conditions.clone_from(&tables.conditions);
        loop {
            let index = next_file.fetch_add(1, Ordering::Relaxed);
            let Some((file, functions)) = files.files.get(index).zip(by_file.get(index)) else {
                return share;
            };
            if share.walk_file(file, functions, tables).is_none() {
                share.invalid.push(file.path.clone());
            }
        }
    }

    /// Returns the number of tokens that macros have expanded to.
    pub(super) fn expanded_tokens(&self) -> usize {
        self.collected.expanded_tokens
    }

    /// Walks some functions of a file; `None` if a body is invalid.
    fn walk_file(&mut self, file: &File, functions: &[usize], tables: &Tables<'_>) -> Option<()> {
        let start = |function: &usize| {
            Some(position(tables.functions[*function].body?.brace_token.span.open()))
        };
        let wanted =
            functions.iter().filter_map(|function| file.bodies.get_key_value(&start(function)?));
        let mut tokens = tokenize(file, &wanted.collect())?;

        for function in functions {
            let left_out = start(function).and_then(|start| tokens.remove(&start));
            let parsed = left_out.map(|braces| syn::parse2(braces.into())).transpose().ok()?;
            let body = parsed.as_ref().or(tables.functions[*function].body);
            self.outlines
                .push((*function, walk::function(tables, *function, body, &mut self.collected)));
        }
        Some(())
    }
}

fn position(span: Span) -> Position {
    let start = span.start();
    (start.line, start.column)
}

/// Returns the tokens of some bodies of a file.
fn tokenize(
    file: &File,
    bodies: &BTreeMap<&Position, &Range<usize>>,
) -> Option<BTreeMap<Position, TokenTree>> {
    let text = skeleton::only(parse::code(&file.text), bodies.values().copied());
    let tokens: TokenStream = text.parse().ok()?;
    if parse::too_deep(&tokens).is_some() {
        return None;
    }

    let found: BTreeMap<_, _> =
        tokens.into_iter().map(|braces| (position(braces.span()), braces)).collect();
    found.keys().eq(bodies.keys().copied()).then_some(found)
}

/// Merges shares, whose conditions all begin with `declared`. The result does not depend on which thread
/// took which file, except for the order of its lists.
pub(super) fn merge(shares: Vec<Share>, declared: &[Condition]) -> Collected {
    let mut all = Collected::default();
    let (mut outlines, mut conditions) = (BTreeMap::new(), Vec::new());
    for (number, Share { collected, outlines: own, .. }) in shares.into_iter().enumerate() {
        append(&mut all.calls, collected.calls);
        append(&mut all.mentions, collected.mentions);
        append(&mut all.external, collected.external);
        append(&mut all.unresolved, collected.unresolved);
        all.outlines.sent.extend(collected.outlines.sent);
        conditions.push(collected.outlines.conditions);
        outlines.extend(own.into_iter().map(|(function, outline)| (function, (number, outline))));
    }

    // Each thread has numbered the conditions in its bodies by itself.
    let known = &mut all.outlines.conditions;
    known.extend_from_slice(declared);
    for (number, mut outline) in outlines.into_values() {
        let of_steps = outline.steps.iter_mut().map(|step| &mut step.context.condition);
        for id in of_steps.chain(outline.jumps.iter_mut().map(|jump| &mut jump.condition)).flatten()
        {
            *id = intern(known, &conditions[number][*id]);
        }
        all.outlines.functions.push(outline);
    }
    all
}

/// Appends without copying the first list.
fn append<T>(all: &mut Vec<T>, more: Vec<T>) {
    if all.is_empty() { *all = more } else { all.extend(more) }
}

fn intern(known: &mut Vec<Condition>, condition: &Condition) -> ConditionId {
    known.iter().position(|other| other == condition).unwrap_or_else(|| {
        known.push(condition.clone());
        known.len() - 1
    })
}
