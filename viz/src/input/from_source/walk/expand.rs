//! Approximate expansion of `macro_rules!` macros, so that an outline has the calls in their bodies.
//!
//! A rule whose matcher is a plain list of fragments gets the arguments that contain no call; the
//! walker has already seen the others. Repetitions are expanded once. If no such rule fits, all rules
//! are walked. The call graph itself is not changed.

use std::collections::HashMap;

use proc_macro2::{Delimiter, Group, Ident, TokenStream, TokenTree};
use syn::parse::Parser as _;

use super::Walker;
use crate::input::from_source::parse;

/// Maximum expansions per function. It bounds the work for macros that invoke each other.
const MAX_EXPANSIONS: usize = 64;

type Arguments = HashMap<String, Vec<TokenTree>>;

impl Walker<'_, '_> {
    /// Adds the steps of the macro with this index, invoked with `tokens` on `line`.
    pub(super) fn expand(&mut self, index: usize, tokens: &TokenStream, line: u32) {
        if self.expansions >= MAX_EXPANSIONS || self.expanding.contains(&index) {
            return;
        }
        self.expansions += 1;
        self.expanding.push(index);
        let collected = &self.collected;
        let before = (
            collected.calls.len(),
            collected.mentions.len(),
            collected.external.len(),
            collected.record_unresolved.len(),
        );
        let outer = (self.recorder.macro_line, self.recorder.context.is_expanded);
        (self.recorder.macro_line, self.recorder.context.is_expanded) =
            (outer.0.or(Some(line)), true);
        for body in bodies(&self.tables.macros[index].rules, tokens) {
            if parse::too_deep(&body).is_some() {
                continue;
            }
            match syn::Block::parse_within.parse2(body.clone()) {
                Ok(statements) => drop(self.scoped(|walker| walker.statements(&statements))),
                Err(_) => self.walk_arguments(&body, "", line),
            }
        }
        (self.recorder.macro_line, self.recorder.context.is_expanded) = outer;
        self.collected.calls.truncate(before.0);
        self.collected.mentions.truncate(before.1);
        self.collected.external.truncate(before.2);
        self.collected.record_unresolved.truncate(before.3);
        self.expanding.pop();
    }
}

/// Returns the body of the first rule that fits `tokens`, or else the bodies of all rules.
fn bodies(rules: &[(TokenStream, TokenStream)], tokens: &TokenStream) -> Vec<TokenStream> {
    let actual = super::macros::split(tokens.clone());
    let actual: Vec<Vec<TokenTree>> =
        actual.into_iter().filter(|fragment| !fragment.is_empty()).collect();
    for (matcher, body) in rules {
        if let Some(names) = fragment_names(matcher).filter(|names| names.len() == actual.len()) {
            let has_no_call = |(_, fragment): &(String, Vec<TokenTree>)| {
                !fragment.iter().any(|token| matches!(token, TokenTree::Group(_)))
            };
            let arguments = names.into_iter().zip(actual).filter(has_no_call).collect();
            return vec![substitute(body.clone(), &arguments)];
        }
    }
    rules.iter().map(|(_, body)| substitute(body.clone(), &Arguments::new())).collect()
}

/// Returns the names in a matcher of the form `$a:expr, $b:ident`.
fn fragment_names(matcher: &TokenStream) -> Option<Vec<String>> {
    let arguments = super::macros::split(matcher.clone());
    let name = |fragment: &Vec<TokenTree>| match &fragment[..] {
        [TokenTree::Punct(_), TokenTree::Ident(name), TokenTree::Punct(_), TokenTree::Ident(_)] => {
            Some(name.to_string())
        }
        _ => None,
    };
    arguments.iter().filter(|fragment| !fragment.is_empty()).map(name).collect()
}

/// Replaces the metavariables in `body`; one without an argument becomes a placeholder name.
fn substitute(body: TokenStream, arguments: &Arguments) -> TokenStream {
    let is_punct = |token: &TokenTree, puncts: &str| matches!(token, TokenTree::Punct(punct) if puncts.contains(punct.as_char()));
    let mut result: Vec<TokenTree> = Vec::new();
    let mut tokens = body.into_iter().peekable();
    while let Some(token) = tokens.next() {
        if let TokenTree::Group(group) = &token {
            result
                .push(Group::new(group.delimiter(), substitute(group.stream(), arguments)).into());
            continue;
        }
        if !is_punct(&token, "$") {
            result.push(token);
            continue;
        }
        match tokens.next() {
            Some(TokenTree::Ident(name)) if name == "crate" => result.push(name.into()),
            Some(TokenTree::Ident(name)) => match arguments.get(&name.to_string()) {
                Some(argument) => result.extend(argument.iter().cloned()),
                None => result.push(Ident::new(PLACEHOLDER, name.span()).into()),
            },
            Some(TokenTree::Group(repeated)) if repeated.delimiter() == Delimiter::Parenthesis => {
                result.extend(substitute(repeated.stream(), arguments));
                tokens.next_if(|separator| !is_punct(separator, "*+?"));
                tokens.next_if(|operator| is_punct(operator, "*+?"));
            }
            other => result.extend(other),
        }
    }
    result.into_iter().collect()
}

/// Stands for a metavariable whose value is unknown. Charts draw no call of a name with a leading
/// double underscore.
const PLACEHOLDER: &str = "__argument";
