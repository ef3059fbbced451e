//! Macro invocations. A macro of the source is expanded; of any other, and of one that only logs,
//! the arguments that parse as expressions are walked as such.

use std::collections::HashSet;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::parse::{Parse as _, ParseStream, Parser as _};
use syn::punctuated::Punctuated;
use syn::{Expr, Macro, Pat, Token};

use super::{CallInfo, Walker, path_line};
use crate::lower::segments;
use crate::outline::{Exit, ExitKind, MacroCall};
use crate::tables::{Def, Namespace};
use crate::ty::Ty;
use crate::{CallKind, UnresolvedReason, naming};

impl Walker<'_, '_> {
    pub(super) fn macro_call(&mut self, call: &Macro) -> Ty {
        if self.depth >= super::MAX_DEPTH {
            return Ty::Unknown;
        }
        self.depth += 1;
        let ty = self.walk_macro(call);
        self.depth -= 1;
        ty
    }

    fn walk_macro(&mut self, call: &Macro) -> Ty {
        let names = segments(&call.path);
        let at = path_line(&call.path);
        let name = names.last().map(String::as_str).unwrap_or_default();
        if self.assertion(name, call) {
            self.record_external(&format!("{name}!"), at);
            return Ty::opaque();
        }

        if !call.path.segments.iter().any(|segment| self.is_expanded(segment.ident.span())) {
            let (block, outline) = (self.recorder.block, &mut self.recorder.outline);
            let (next_step, next_exit) = (outline.steps.len(), outline.early_exits.len());
            outline.macro_calls.push(MacroCall { line: at, block, next_step, next_exit });
        }

        let was_logging = self.recorder.context.is_logging;
        self.recorder.context.is_logging |= naming::is_diagnostic_macro(name);
        let expanded = match self.tables.resolve(self.module, &names, Namespace::Macro) {
            Some((Def::Macro(index), [])) if !naming::is_diagnostic_macro(name) => {
                self.expand(index, call)
            }
            _ => None,
        };
        let ty = expanded.unwrap_or_else(|| self.macro_arguments(call, &names, at));
        self.recorder.context.is_logging = was_logging;

        // In anyhow, eyre and failure, this macro is a `return`.
        if name == "bail" {
            self.jump(Exit::Return, None);
        } else if name.split('_').any(|word| matches!(word, "ensure" | "ready" | "try" | "bail")) {
            self.possible_return(ExitKind::Hidden);
        }
        ty
    }

    /// Walks an assertion, whose operands run in every build and whose message is logging. Returns
    /// whether the macro is one.
    fn assertion(&mut self, name: &str, call: &Macro) -> bool {
        let operands = match name {
            "assert_eq" | "assert_ne" => 2,
            _ if name == "assert" || name.starts_with("assert_") => 1,
            _ => return false,
        };
        let parser = Punctuated::<Expr, Token![,]>::parse_terminated;
        let Ok(arguments) = parser.parse2(call.tokens.clone()) else { return false };

        let was_logging = self.recorder.context.is_logging;
        for (position, argument) in arguments.iter().enumerate() {
            self.recorder.context.is_logging |= position >= operands;
            self.expr(argument);
        }
        self.recorder.context.is_logging = was_logging;
        true
    }

    fn macro_arguments(&mut self, call: &Macro, names: &[String], at: u32) -> Ty {
        let name = names.last().map(String::as_str).unwrap_or_default();
        let logging = usize::from(is_logging_macro(name));
        self.logging_depth += logging;
        let is_own = self.record_expansion_calls(self.module, names, at, &mut HashSet::new());
        if !is_own {
            self.record_external(&format!("{name}!"), at);
        }
        if let Some(ty) = self.transparent_macro(name, call, at) {
            return ty;
        }
        match name {
            "matches" | "assert_matches" => self.matches(&call.tokens, name, at),
            "vec" if logging == 0 => {
                let item = self.list(&call.tokens).unwrap_or_else(|| {
                    self.walk_arguments(&call.tokens, name, at);
                    Ty::Unknown
                });
                return Ty::foreign("Vec", [item]);
            }
            _ => self.without_own_jumps(|walker| walker.walk_arguments(&call.tokens, name, at)),
        }
        self.logging_depth -= logging;
        match name {
            // These diverge, so a branch that ends with one has the type of the other branches.
            "panic" | "unreachable" | "unimplemented" | "todo" | "bail" => Ty::Unknown,
            _ if is_own && !naming::is_diagnostic_macro(name) => Ty::Unknown,
            // The macros of std that return text, a flag or `fmt::Result`.
            "format" | "format_args" | "concat" | "stringify" | "env" | "option_env"
            | "include_str" | "include_bytes" | "matches" | "cfg" | "write" | "writeln" => {
                Ty::opaque()
            }
            _ => Ty::guessed(),
        }
    }

    /// Walks a common macro whose value comes from its arguments; `None` for any other.
    fn transparent_macro(&mut self, name: &str, call: &Macro, at: u32) -> Option<Ty> {
        let argument = || syn::parse2::<Expr>(call.tokens.clone()).ok();
        match name {
            "select" | "select_biased" => self.select(&call.tokens, at),
            "ready" => Some(self.expr(&argument()?).argument(0)),
            "pin" | "dbg" => Some(self.expr(&argument()?)),
            "join" | "try_join" => self.join(&call.tokens, name == "try_join", at),
            _ => None,
        }
    }

    /// Records the calls in the expansion of a source macro. Returns whether it is one.
    fn record_expansion_calls(
        &mut self,
        module: usize,
        names: &[String],
        at: u32,
        seen: &mut HashSet<usize>,
    ) -> bool {
        let tables = self.tables;
        let Some((Def::Macro(index), [])) = tables.resolve(module, names, Namespace::Macro) else {
            return false;
        };
        if !seen.insert(index) {
            return true;
        }
        let def = &tables.macros[index];
        for path in &def.calls {
            if let Some((Def::Function(to), [])) =
                tables.resolve(def.module, path, Namespace::Value)
            {
                self.record_call(
                    to,
                    CallInfo { line: at, kind: CallKind::Macro, is_expanded: true },
                    None,
                    false,
                );
            }
        }
        for inner in &def.macros {
            self.record_expansion_calls(def.module, inner, at, seen);
        }
        true
    }

    /// `vec![a, b]` and `vec![a; n]`.
    fn list(&mut self, tokens: &TokenStream) -> Option<Ty> {
        let repeat = |input: ParseStream<'_>| {
            let item = Expr::parse(input)?;
            input.parse::<Token![;]>()?;
            Ok((item, Expr::parse(input)?))
        };
        if let Ok((item, count)) = repeat.parse2(tokens.clone()) {
            let item = self.expr(&item);
            self.expr(&count);
            return Some(item);
        }
        let items = Punctuated::<Expr, Token![,]>::parse_terminated.parse2(tokens.clone()).ok()?;
        let items: Vec<Ty> = items.iter().map(|item| self.expr(item)).collect();
        Some(items.into_iter().find(|item| !item.is_unknown()).unwrap_or(Ty::Unknown))
    }

    /// `matches!(value, pattern if guard)`.
    fn matches(&mut self, tokens: &TokenStream, name: &str, at: u32) {
        let parser = |input: ParseStream<'_>| {
            let value = Expr::parse(input)?;
            input.parse::<Token![,]>()?;
            let pattern = Pat::parse_multi_with_leading_vert(input)?;
            let guard = match input.parse::<Option<Token![if]>>()? {
                Some(_) => Some(Expr::parse(input)?),
                None => None,
            };
            let _rest: TokenStream = input.parse()?;
            Ok((value, pattern, guard))
        };
        match parser.parse2(tokens.clone()) {
            Ok((value, pattern, guard)) => self.scoped(|walker| {
                let ty = walker.expr(&value);
                walker.bind(&pattern, &ty);
                if let Some(guard) = &guard {
                    walker.expr(guard);
                }
            }),
            Err(_) => self.walk_arguments(tokens, name, at),
        }
    }

    /// Walks comma-separated arguments; those that are not expressions are searched for nested
    /// ones.
    pub(super) fn walk_arguments(&mut self, tokens: &TokenStream, name: &str, at: u32) {
        let parser = Punctuated::<Expr, Token![,]>::parse_terminated;
        if let Ok(all) = parser.parse2(tokens.clone()) {
            for expr in &all {
                match expr {
                    // A named argument is not a variable.
                    Expr::Assign(named) => self.expr(&named.right),
                    expr => self.expr(expr),
                };
            }
            return;
        }
        for argument in split(tokens.clone()) {
            self.walk_argument(&argument, name, at);
        }
    }

    fn walk_argument(&mut self, argument: &[TokenTree], name: &str, at: u32) {
        let stream = |tokens: &[TokenTree]| tokens.iter().cloned().collect::<TokenStream>();
        // `%value`, `?value`, `name: value` and `name = %value` of tracing.
        let is_punct = |token: &TokenTree, punct: char| matches!(token, TokenTree::Punct(it) if it.as_char() == punct);
        let mut rest = argument;
        for punct in ['=', ':'] {
            if let Some(position) = rest.iter().position(|token| is_punct(token, punct)) {
                let is_name = rest[..position].iter().all(|token| {
                    matches!(token, TokenTree::Ident(_) | TokenTree::Literal(_))
                        || is_punct(token, '.')
                });
                if is_name
                    && position > 0
                    && !rest.get(position + 1).is_some_and(|token| is_punct(token, punct))
                {
                    rest = &rest[position + 1..];
                    break;
                }
            }
        }
        let rest = match rest {
            [first, after @ ..] if is_punct(first, '%') || is_punct(first, '?') => after,
            rest => rest,
        };
        if rest.is_empty() {
            return;
        }
        if let Ok(expr) = syn::parse2::<Expr>(stream(rest)) {
            self.expr(&expr);
            return;
        }
        if let Ok(statements) = syn::Block::parse_within.parse2(stream(rest)) {
            self.scoped(|walker| walker.statements(&statements));
            return;
        }
        for (position, token) in rest.iter().enumerate() {
            let TokenTree::Group(group) = token else { continue };
            let before = position.checked_sub(1).and_then(|before| rest.get(before));
            let is_call = group.delimiter() == Delimiter::Parenthesis
                && matches!(before, Some(TokenTree::Ident(_)));
            if is_call {
                let text = format!(
                    "{name}!(.. {}(..) ..)",
                    before.map_or(String::new(), |token| token.to_string())
                );
                self.record_unresolved(text, at, UnresolvedReason::Macro);
                self.forget_last_call();
                self.boundary_step(
                    None,
                    &before.map(ToString::to_string).unwrap_or_default(),
                    at,
                    true,
                );
            }
            self.depth += 1;
            if self.depth < super::MAX_DEPTH {
                self.walk_arguments(&group.stream(), name, at);
            }
            self.depth -= 1;
        }
    }
}

/// Whether a macro of this name only logs or records, without other effects.
fn is_logging_macro(name: &str) -> bool {
    name.ends_with("span")
        || matches!(name, "trace" | "debug" | "info" | "warn" | "error" | "event" | "log" | "crit")
}

/// Tokens between commas, semicolons and `=>`.
fn split(tokens: TokenStream) -> Vec<Vec<TokenTree>> {
    let mut arguments = vec![Vec::new()];
    let mut tokens = tokens.into_iter().peekable();
    while let Some(token) = tokens.next() {
        let is_fat_arrow = matches!(&token, TokenTree::Punct(punct) if punct.as_char() == '=')
            && matches!(tokens.peek(), Some(TokenTree::Punct(punct)) if punct.as_char() == '>');
        match &token {
            TokenTree::Punct(punct) if matches!(punct.as_char(), ',' | ';') => {
                arguments.push(Vec::new());
            }
            _ if is_fat_arrow => {
                tokens.next();
                arguments.push(Vec::new());
            }
            _ => {
                if let Some(last) = arguments.last_mut() {
                    last.push(token);
                }
            }
        }
    }
    arguments
}
