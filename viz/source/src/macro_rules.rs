//! Matches and transcribes `macro_rules!` macros, after "Macros By Example" in the Rust Reference.
//!
//! Repetitions are greedy and never backtrack, which is enough for macros that rustc accepts. Hygiene
//! is ignored. All work is charged to a budget of tokens, so that recursive macros end.

use std::collections::HashMap;

use proc_macro2::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};
use syn::parse::discouraged::Speculative as _;
use syn::parse::{ParseStream, Parser as _};

use super::parse;

/// The rules of one macro: matcher and transcriber.
#[derive(Debug, Default)]
pub(super) struct Rules(Vec<(Vec<Element>, Vec<Element>)>);

/// A part of a matcher or of a transcriber.
#[derive(Debug)]
enum Element {
    Token(TokenTree),
    Group(Delimiter, Span, Vec<Element>),
    /// `$name`, with its fragment specifier in a matcher.
    Variable(Ident, String),
    /// `$(..) separator operator`.
    Repetition(Vec<Element>, Vec<TokenTree>, char),
}

enum Binding {
    Fragment(Vec<TokenTree>),
    Repeated(Vec<Binding>),
}

type Bindings = HashMap<String, Binding>;

/// The place where a macro is expanded.
pub(super) struct Invocation<'a> {
    /// Replaces the spans of the macro's own tokens, which may belong to another file.
    pub(super) span: Option<Span>,
    /// The first segment of paths that start with `$crate`.
    pub(super) crate_name: &'a str,
    /// Number of tokens that may still be matched or written.
    pub(super) budget: &'a mut usize,
}

impl Rules {
    /// Parses the body of a `macro_rules!`.
    pub(super) fn new(body: TokenStream) -> Rules {
        let mut groups = body.into_iter().filter_map(|token| match token {
            TokenTree::Group(group) => Some(group.stream()),
            _ => None,
        });
        let mut rules = Vec::new();
        while let (Some(matcher), Some(transcriber)) = (groups.next(), groups.next()) {
            rules.push((elements(matcher, true), elements(transcriber, false)));
        }
        Rules(rules)
    }

    /// Expands the first rule that matches `arguments`; `None` if there is none, or if the result
    /// exceeds the budget or is nested too deeply to parse.
    pub(super) fn expand(
        &self,
        arguments: &TokenStream,
        invocation: &mut Invocation<'_>,
    ) -> Option<TokenStream> {
        let (transcriber, bindings) = self.0.iter().find_map(|(matcher, transcriber)| {
            *invocation.budget = invocation.budget.saturating_sub(size(arguments.clone()) + 1);
            let mut bindings = Bindings::new();
            let matches =
                *invocation.budget > 0 && match_all(matcher, arguments, &mut bindings).is_ok();
            matches.then_some((transcriber, bindings))
        })?;
        let tokens = invocation.transcribe(transcriber, &bindings, &mut Vec::new())?;
        let tokens = TokenStream::from_iter(tokens);
        parse::too_deep(&tokens).is_none().then_some(tokens)
    }
}

fn punct(token: &TokenTree) -> Option<char> {
    match token {
        TokenTree::Punct(punct) => Some(punct.as_char()),
        _ => None,
    }
}

/// Returns the number of tokens, including those in groups.
fn size(tokens: impl IntoIterator<Item = TokenTree>) -> usize {
    let inner = |token| match token {
        TokenTree::Group(group) => size(group.stream()),
        _ => 0,
    };
    tokens.into_iter().map(|token| 1 + inner(token)).sum()
}

fn elements(tokens: TokenStream, is_matcher: bool) -> Vec<Element> {
    let mut result = Vec::new();
    let mut tokens = tokens.into_iter().peekable();
    while let Some(token) = tokens.next() {
        let after_dollar =
            tokens.next_if(|next| punct(&token) == Some('$') && punct(next).is_none());
        result.push(match (token, after_dollar) {
            (_, Some(TokenTree::Ident(name))) => {
                let colon = tokens.next_if(|next| is_matcher && punct(next) == Some(':'));
                let specifier = colon.and_then(|_| tokens.next()).map(|kind| kind.to_string());
                Element::Variable(name, specifier.unwrap_or_default())
            }
            (_, Some(TokenTree::Group(group))) => {
                let is_operator = |token: &TokenTree| matches!(punct(token), Some('*' | '+' | '?'));
                let mut separator: Vec<_> =
                    std::iter::from_fn(|| tokens.next_if(|next| !is_operator(next))).collect();
                let mut operator = tokens.next();
                // In `$(..)+*`, the first operator is the separator.
                if let Some(second) =
                    tokens.next_if(|next| separator.is_empty() && is_operator(next))
                {
                    separator.extend(operator.replace(second));
                }
                let operator = operator.as_ref().and_then(punct).unwrap_or('*');
                Element::Repetition(elements(group.stream(), is_matcher), separator, operator)
            }
            (TokenTree::Group(group), _) => Element::Group(
                group.delimiter(),
                group.span(),
                elements(group.stream(), is_matcher),
            ),
            (token, _) => Element::Token(token),
        });
    }
    result
}

/// Returns the names of the variables in `elements`, at any depth.
fn variables(elements: &[Element]) -> Vec<String> {
    let names = |element: &Element| match element {
        Element::Token(_) => Vec::new(),
        Element::Variable(name, _) => vec![name.to_string()],
        Element::Group(_, _, inner) | Element::Repetition(inner, ..) => variables(inner),
    };
    elements.iter().flat_map(names).collect()
}

fn match_all(
    matcher: &[Element],
    tokens: &TokenStream,
    bindings: &mut Bindings,
) -> syn::Result<()> {
    (|input: ParseStream<'_>| match_prefix(matcher, input, bindings)).parse2(tokens.clone())
}

fn match_token(expected: &TokenTree, input: ParseStream<'_>) -> syn::Result<()> {
    let is_equal = match (expected, input.parse::<TokenTree>()?) {
        (TokenTree::Ident(a), TokenTree::Ident(b)) => *a == b,
        (TokenTree::Punct(a), TokenTree::Punct(b)) => a.as_char() == b.as_char(),
        (TokenTree::Literal(a), TokenTree::Literal(b)) => a.to_string() == b.to_string(),
        _ => false,
    };
    if is_equal { Ok(()) } else { Err(input.error("another token")) }
}

fn match_prefix(
    matcher: &[Element],
    input: ParseStream<'_>,
    bindings: &mut Bindings,
) -> syn::Result<()> {
    for element in matcher {
        match element {
            Element::Token(expected) => match_token(expected, input)?,
            Element::Group(delimiter, _, inner) => match input.parse::<TokenTree>()? {
                TokenTree::Group(group) if group.delimiter() == *delimiter => {
                    match_all(inner, &group.stream(), bindings)?;
                }
                _ => return Err(input.error("another delimiter")),
            },
            Element::Variable(name, specifier) => {
                bindings.insert(name.to_string(), Binding::Fragment(fragment(specifier, input)?));
            }
            Element::Repetition(inner, separator, operator) => {
                let mut rounds: Vec<Bindings> = Vec::new();
                while !input.is_empty() && (*operator != '?' || rounds.is_empty()) {
                    let (ahead, mut round) = (input.fork(), Bindings::new());
                    let separator = if rounds.is_empty() { &[][..] } else { separator };
                    let matched = separator.iter().try_for_each(|token| match_token(token, &ahead));
                    if matched.and_then(|()| match_prefix(inner, &ahead, &mut round)).is_err()
                        || ahead.cursor() == input.cursor()
                    {
                        break;
                    }
                    input.advance_to(&ahead);
                    rounds.push(round);
                }
                if *operator == '+' && rounds.is_empty() {
                    return Err(input.error("no repetition"));
                }
                for name in variables(inner) {
                    let each = rounds.iter_mut().filter_map(|round| round.remove(&name)).collect();
                    bindings.insert(name, Binding::Repeated(each));
                }
            }
        }
    }
    Ok(())
}

/// Consumes one fragment of the kind `specifier`.
fn fragment(specifier: &str, input: ParseStream<'_>) -> syn::Result<Vec<TokenTree>> {
    let ahead = input.fork();
    match specifier {
        "stmt" if input.peek(syn::Token![;]) => return Ok(vec![input.parse()?]),
        "stmt" if input.peek(syn::Token![let]) => {
            while !ahead.is_empty() && !ahead.peek(syn::Token![;]) {
                ahead.parse::<TokenTree>()?;
            }
        }
        "stmt" => drop(syn::Expr::parse_with_earlier_boundary_rule(&ahead)?),
        "expr" | "expr_2021" => drop(ahead.parse::<syn::Expr>()?),
        "ty" => drop(ahead.parse::<syn::Type>()?),
        "path" => drop(ahead.parse::<syn::Path>()?),
        "pat" => drop(syn::Pat::parse_multi_with_leading_vert(&ahead)?),
        "pat_param" => drop(syn::Pat::parse_single(&ahead)?),
        "item" => drop(ahead.parse::<syn::Item>()?),
        "block" => drop(ahead.parse::<syn::Block>()?),
        "meta" => drop(ahead.parse::<syn::Meta>()?),
        "vis" => drop(ahead.parse::<syn::Visibility>()?),
        "literal" => drop(ahead.parse::<syn::Lit>()?),
        "ident" => drop(<Ident as syn::ext::IdentExt>::parse_any(&ahead)?),
        _ if ahead.peek(syn::Lifetime) => drop(ahead.parse::<syn::Lifetime>()?),
        "lifetime" => return Err(input.error("no lifetime")),
        _ => return Ok(vec![input.parse()?]),
    }
    let mut tokens: Vec<TokenTree> = Vec::new();
    while input.cursor() < ahead.cursor() {
        tokens.push(input.parse()?);
    }
    // A fragment stays one operand, whatever operators surround it.
    let delimiter = match specifier {
        "expr" | "expr_2021" if tokens.len() > 1 => Delimiter::Parenthesis,
        "ty" if tokens.iter().any(|token| punct(token) == Some('<')) => Delimiter::None,
        _ => return Ok(tokens),
    };
    let span = tokens[0].span();
    let mut group = Group::new(delimiter, tokens.into_iter().collect());
    group.set_span(span);
    Ok(vec![group.into()])
}

/// Returns the binding of `name` in the round `rounds` of the enclosing repetitions.
fn binding<'b>(bindings: &'b Bindings, name: &str, rounds: &[usize]) -> Option<&'b Binding> {
    rounds.iter().try_fold(bindings.get(name)?, |binding, round| match binding {
        Binding::Repeated(each) => each.get(*round),
        Binding::Fragment(_) => Some(binding),
    })
}

impl Invocation<'_> {
    fn charge(&mut self, tokens: usize) -> Option<()> {
        *self.budget = self.budget.saturating_sub(tokens);
        (*self.budget > 0).then_some(())
    }

    fn placed(&self, mut token: TokenTree) -> TokenTree {
        token.set_span(self.span.unwrap_or(token.span()));
        token
    }

    fn transcribe(
        &mut self,
        transcriber: &[Element],
        bindings: &Bindings,
        rounds: &mut Vec<usize>,
    ) -> Option<Vec<TokenTree>> {
        self.charge(transcriber.len())?;
        let mut tokens = Vec::new();
        for element in transcriber {
            match element {
                Element::Token(token) => tokens.push(self.placed(token.clone())),
                Element::Group(delimiter, span, inner) => {
                    let inner = self.transcribe(inner, bindings, rounds)?;
                    let mut group = Group::new(*delimiter, inner.into_iter().collect());
                    group.set_span(self.span.unwrap_or(*span));
                    tokens.push(group.into());
                }
                Element::Variable(name, _) if name == "crate" => {
                    let root = self.crate_name.parse::<TokenStream>().ok()?.into_iter();
                    tokens.extend(root.map(|mut token| {
                        token.set_span(self.span.unwrap_or(name.span()));
                        token
                    }));
                }
                Element::Variable(name, _) => match binding(bindings, &name.to_string(), rounds)? {
                    Binding::Fragment(fragment) => {
                        self.charge(size(fragment.iter().cloned()))?;
                        tokens.extend(fragment.iter().cloned());
                    }
                    Binding::Repeated(_) => return None,
                },
                Element::Repetition(inner, separator, _) => {
                    let count = |name: &String| match binding(bindings, name, rounds)? {
                        Binding::Repeated(each) => Some(each.len()),
                        Binding::Fragment(_) => None,
                    };
                    for round in 0..variables(inner).iter().find_map(count)? {
                        if round > 0 {
                            tokens.extend(separator.iter().map(|token| self.placed(token.clone())));
                        }
                        rounds.push(round);
                        tokens.extend(self.transcribe(inner, bindings, rounds)?);
                        rounds.pop();
                    }
                }
            }
        }
        Some(tokens)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_match_fragments_and_repetitions() {
        let rows = [
            ("($a:expr) => { $a * 2 }", "1 + 1", Some("(1+1)*2")),
            ("(a) => { 1 }; (b $t:ty) => { $t }", "b Vec<u8>", Some("Vec<u8>")),
            ("($($n:ident),* $(,)?) => { $($n())+* }", "a, b,", Some("a()+b()")),
            (
                "($($k:ident: [$($v:tt)*]);+) => { $($($k($v);)*)+ }",
                "f: [1 2]; g: [3]",
                Some("f(1);f(2);g(3);"),
            ),
            (
                "($v:vis $n:ident) => { $v fn $n() { $crate::f() } }",
                "go",
                Some("fngo(){shop::f()}"),
            ),
            ("($($n:ident)+) => { 1 }", "", None),
            ("($($n:tt)*) => { $n }", "a", None),
        ];
        for (rules, arguments, expected) in rows {
            let mut invocation = Invocation { span: None, crate_name: "shop", budget: &mut 1_000 };
            let tokens = Rules::new(rules.parse().unwrap())
                .expand(&arguments.parse().unwrap(), &mut invocation);
            let text = tokens.map(|tokens| tokens.to_string().replace(' ', ""));
            assert_eq!(text.as_deref(), expected, "{rules}");
        }
    }
}
