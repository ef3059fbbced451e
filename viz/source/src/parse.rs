//! Parses one file. Input nested deeper than any real program is rejected first, because the parser
//! is recursive.

use std::str::FromStr as _;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// Maximum number of nested or consecutive tokens without a statement boundary. Each may add a
/// level of parser recursion.
const MAX_DEPTH: usize = 6_000;

/// A parse error with its location.
pub(super) struct ParseError {
    pub(super) line: usize,
    pub(super) column: usize,
    pub(super) message: String,
}

/// Returns the text of a file from where its tokens begin.
pub(super) fn code(text: &str) -> &str {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    // A `#!/usr/bin/env` shebang is not an attribute. Its length is preserved, so that line numbers
    // stay correct.
    let has_shebang = text.starts_with("#!") && !text[2..].trim_start().starts_with('[');
    if has_shebang { text.find('\n').map_or("", |end| &text[end..]) } else { text }
}

/// Parses the [`code`] of a file.
pub(super) fn file(text: &str) -> Result<syn::File, ParseError> {
    let tokens = TokenStream::from_str(text).map_err(|error| {
        let location = error.span().start();
        let message = "not valid Rust: unmatched quote or bracket, or invalid character".to_owned();
        ParseError { line: location.line, column: location.column + 1, message }
    })?;
    if let Some((line, column)) = too_deep(&tokens) {
        let message = format!("nested more than {MAX_DEPTH} tokens deep: split it up");
        return Err(ParseError { line, column, message });
    }
    let mut parsed: syn::File = syn::parse2(tokens).map_err(|error| {
        let location = error.span().start();
        ParseError { line: location.line, column: location.column + 1, message: format!("{error}") }
    })?;
    super::item_macros::inline_declarations(&mut parsed.items);
    Ok(parsed)
}

/// Returns the line and column where nesting is too deep to parse.
///
/// The depth at a position is the number of tokens since the last statement boundary, summed over
/// its group and all enclosing groups.
pub(super) fn too_deep(tokens: &TokenStream) -> Option<(usize, usize)> {
    // For each open group: the enclosing depth, the current run length, and the remaining tokens.
    let mut stack = vec![(0usize, 0usize, tokens.clone().into_iter().peekable())];
    while let Some((outside, run, rest)) = stack.last_mut() {
        let Some(token) = rest.next() else {
            stack.pop();
            continue;
        };
        *run += 1;
        let depth = *outside + *run;
        if depth > MAX_DEPTH {
            let location = token.span().start();
            return Some((location.line, location.column + 1));
        }
        match token {
            TokenTree::Punct(punct) if matches!(punct.as_char(), ',' | ';') => *run = 0,
            TokenTree::Group(group) => {
                // A `}` ends a statement unless the next token continues it.
                let continues = match rest.peek() {
                    Some(TokenTree::Ident(word)) => word == "else" || word == "as",
                    Some(TokenTree::Punct(punct)) => punct.as_char() != '#',
                    Some(TokenTree::Group(_) | TokenTree::Literal(_)) | None => false,
                };
                if group.delimiter() == Delimiter::Brace && !continues {
                    *run = 0;
                }
                stack.push((depth, 0, group.stream().into_iter().peekable()));
            }
            TokenTree::Ident(_) | TokenTree::Literal(_) | TokenTree::Punct(_) => {}
        }
    }
    None
}
