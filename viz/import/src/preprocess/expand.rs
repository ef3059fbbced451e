//! Macro expansion, in code and in the continuation lines of a multi-line string.
//!
//! As in C, a macro is not expanded recursively, so expansion terminates. Output size is bounded.

use super::lines::{LineState, spans};
use super::macros::{Macro, Macros, name_length};
use super::too_long;
use crate::parse::DotErrorKind;

/// Maximum macro nesting depth.
const MAX_DEPTH: usize = 64;
/// Maximum length of an expanded line, in bytes.
const MAX_LINE: usize = 16 << 20;

/// The result of expanding a line.
pub(super) enum Expansion {
    /// The line uses no macro.
    Unchanged,
    /// The expanded line.
    Expanded(String),
    /// A macro's arguments may continue on the next line; holds the fallback if they do not.
    Incomplete(String),
}

/// Expands one line, advancing `state` from its start to its end.
pub(super) fn line(
    text: &str,
    state: &mut LineState,
    macros: &Macros,
) -> Result<Expansion, DotErrorKind> {
    let mut expander = Expander {
        macros,
        active: Vec::new(),
        expanded_bytes: 0,
        has_unterminated_call: false,
        used: false,
    };
    let mut out = String::with_capacity(text.len());
    let mut failed = None;
    // cpp treats the continuation of a multi-line string as code to expand, and charts rely on
    // that.
    let mut is_continued = *state == LineState::String;
    spans(text, state, |part, state| {
        let is_expanded = match state {
            LineState::Code | LineState::Html(_) => true,
            LineState::String => is_continued,
            LineState::Comment => false,
        };
        is_continued = false;
        if !is_expanded || failed.is_some() {
            out.push_str(part);
        } else if let Err(error) = expander.expand(part, &mut out) {
            failed = Some(error);
        }
    });
    match failed {
        Some(error) => Err(error),
        None if expander.has_unterminated_call => Ok(Expansion::Incomplete(out)),
        None if expander.used => Ok(Expansion::Expanded(out)),
        None => Ok(Expansion::Unchanged),
    }
}

struct Expander<'a> {
    macros: &'a Macros,
    // Macros that are being expanded.
    active: Vec<&'a str>,
    expanded_bytes: usize,
    // Whether an argument list is unterminated.
    has_unterminated_call: bool,
    used: bool,
}

impl<'a> Expander<'a> {
    /// Expands `text` onto the end of `out`.
    fn expand(&mut self, text: &str, out: &mut String) -> Result<(), DotErrorKind> {
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let length = name_length(rest);
            if length == 0 {
                // A number with a suffix is not an identifier, and an escape such as `\l` stays
                // intact.
                let length = match first {
                    '\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
                    _ if first.is_ascii_digit() => number_length(rest),
                    _ => first.len_utf8(),
                };
                out.push_str(&rest[..length]);
                rest = &rest[length..];
                continue;
            }
            let name = &rest[..length];
            rest = &rest[length..];
            rest = self.name(name, rest, out)?;
        }
        Ok(())
    }

    /// Expands an identifier and any arguments; returns the remaining text.
    fn name<'t>(
        &mut self,
        name: &str,
        rest: &'t str,
        out: &mut String,
    ) -> Result<&'t str, DotErrorKind> {
        let known = self.macros.get_key(name).filter(|(name, _)| !self.active.contains(name));
        let Some((name, found)) = known else {
            out.push_str(name);
            return Ok(rest);
        };
        let Some(parameters) = &found.parameters else {
            let mut body = String::new();
            self.body(name, &found.body, &mut body)?;
            // `#define F field` and then `F(a, b)`.
            if name_length(&body) == body.len() && !body.is_empty() && self.takes_arguments(&body) {
                return self.name(&body, rest, out);
            }
            out.push_str(&body);
            return Ok(rest);
        };
        let Some(inside) = rest.trim_start().strip_prefix('(') else {
            out.push_str(name);
            return Ok(rest);
        };
        let Some((arguments, after)) = arguments(inside) else {
            self.has_unterminated_call |= self.active.is_empty();
            out.push_str(name);
            return Ok(rest);
        };
        let arguments = bind_arguments(arguments, parameters.len(), found.is_variadic);
        let Some(arguments) = arguments else {
            let arity = parameters.len();
            let message = format!("wrong number of arguments for macro {name}: expected {arity}");
            return Err(super::directive_error(message));
        };
        let body = self.substitute(found, parameters, &arguments)?;
        self.body(name, &body, out)?;
        Ok(after)
    }

    fn takes_arguments(&self, name: &str) -> bool {
        self.macros.get(name).is_some_and(|found| found.parameters.is_some())
    }

    /// Expands a macro's body, with that macro itself disabled.
    fn body(&mut self, name: &'a str, body: &str, out: &mut String) -> Result<(), DotErrorKind> {
        self.used = true;
        self.expanded_bytes += body.len();
        if self.expanded_bytes > MAX_LINE {
            return Err(too_long(MAX_LINE));
        }
        if self.active.len() >= MAX_DEPTH {
            let message = format!("macro {name} expands more than {MAX_DEPTH} levels deep");
            return Err(super::directive_error(message));
        }
        self.active.push(name);
        let before = self.has_unterminated_call;
        // Strings in a body stay as they are.
        let mut state = LineState::Code;
        let mut failed = None;
        spans(body, &mut state, |part, state| match state {
            LineState::Code if failed.is_none() => failed = self.expand(part, out).err(),
            _ => out.push_str(part),
        });
        self.active.pop();
        self.has_unterminated_call = before;
        failed.map_or(Ok(()), Err)
    }

    /// Substitutes arguments into a macro body; `#x` stringifies and `##` concatenates.
    fn substitute(
        &mut self,
        found: &Macro,
        parameters: &[String],
        arguments: &[String],
    ) -> Result<String, DotErrorKind> {
        let mut out = String::new();
        let mut rest = found.body.as_str();
        let index = |name: &str| parameters.iter().position(|known| known == name);
        while let Some(first) = rest.chars().next() {
            let length = name_length(rest);
            if length > 0 {
                let name = &rest[..length];
                rest = &rest[length..];
                match index(name) {
                    // An operand of `##` is not expanded.
                    Some(at) if rest.trim_start().starts_with("##") || out.ends_with('\u{0}') => {
                        pop_paste_marker(&mut out);
                        out.push_str(&arguments[at]);
                    }
                    Some(at) => {
                        let mut expanded = String::new();
                        self.expand(&arguments[at], &mut expanded)?;
                        out.push_str(&expanded);
                    }
                    None => {
                        pop_paste_marker(&mut out);
                        out.push_str(name);
                    }
                }
            } else if let Some(after) = rest.strip_prefix("##") {
                out.truncate(out.trim_end().len());
                out.push('\u{0}');
                rest = after.trim_start();
            } else if let Some(after) = rest.strip_prefix('#')
                && let Some(at) = index(&after[..name_length(after)])
            {
                out.push_str(&format!("\"{}\"", arguments[at].replace('"', "\\\"")));
                rest = &after[name_length(after)..];
            } else {
                pop_paste_marker(&mut out);
                // Strings in the body are not scanned.
                let length = match first {
                    '"' => string_length(rest),
                    '\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
                    _ => first.len_utf8(),
                };
                out.push_str(&rest[..length]);
                rest = &rest[length..];
            }
            if out.len() > MAX_LINE {
                return Err(too_long(MAX_LINE));
            }
        }
        pop_paste_marker(&mut out);
        Ok(out)
    }
}

/// Removes the `##` operator.
fn pop_paste_marker(out: &mut String) {
    if out.ends_with('\u{0}') {
        out.pop();
    }
}

fn number_length(text: &str) -> usize {
    text.find(|c: char| !c.is_ascii_alphanumeric() && c != '.').unwrap_or(text.len()).max(1)
}

/// Length of the string that `text` begins with, with both quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = true;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'"' if !is_escaped => return at + 1,
            b'\\' if !is_escaped => is_escaped = true,
            _ => is_escaped = false,
        }
    }
    text.len()
}

/// Parses arguments up to the closing parenthesis; also returns the remaining text.
fn arguments(text: &str) -> Option<(Vec<String>, &str)> {
    let mut arguments = vec![String::new()];
    let mut depth = 0usize;
    let mut at = 0;
    while let Some(character) = text[at..].chars().next() {
        let mut length = character.len_utf8();
        match character {
            ')' if depth == 0 => {
                let trimmed = arguments.iter().map(|argument| argument.trim().to_owned());
                return Some((trimmed.collect(), &text[at + 1..]));
            }
            ',' if depth == 0 => arguments.push(String::new()),
            _ => {
                match character {
                    '(' => depth += 1,
                    ')' => depth -= 1,
                    '"' => length = string_length(&text[at..]),
                    '\\' => length += text[at + 1..].chars().next().map_or(0, char::len_utf8),
                    _ => {}
                }
                if let Some(last) = arguments.last_mut() {
                    last.push_str(&text[at..at + length]);
                }
            }
        }
        at += length;
    }
    None
}

/// Matches arguments to parameters; a variadic macro's last parameter takes the rest.
fn bind_arguments(given: Vec<String>, arity: usize, is_variadic: bool) -> Option<Vec<String>> {
    let mut given = given;
    if arity == 0 {
        return (given.len() == 1 && given[0].is_empty()).then(Vec::new);
    }
    if is_variadic {
        if given.len() + 1 == arity {
            given.push(String::new());
        }
        if given.len() >= arity {
            let rest = given.split_off(arity - 1);
            given.push(rest.join(", "));
        }
    }
    (given.len() == arity).then_some(given)
}
