//! Macro definitions.

use std::collections::HashMap;

use super::directive_error;
use crate::parse::DotErrorKind;

/// A macro definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Macro {
    /// Parameter names; `None` for an object-like macro.
    pub(super) parameters: Option<Vec<String>>,
    /// Whether the last parameter takes all remaining arguments.
    pub(super) is_variadic: bool,
    /// Replacement text.
    pub(super) body: String,
}

/// All macros that are defined at some point of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Macros {
    by_name: HashMap<String, Macro>,
}

impl Macros {
    pub(super) fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    pub(super) fn get(&self, name: &str) -> Option<&Macro> {
        self.by_name.get(name)
    }

    /// Returns a macro with its stored name.
    pub(super) fn get_key(&self, name: &str) -> Option<(&str, &Macro)> {
        self.by_name.get_key_value(name).map(|(name, found)| (name.as_str(), found))
    }

    /// Returns the names to undefine so that `text` is read as it stands, sorted.
    pub fn names_to_undefine(&self, text: &str) -> Vec<&str> {
        use super::expand::{self, Expansion};

        let mut state = super::lines::LineState::Code;
        let mut expansions = text.lines().map(|line| expand::line(line, &mut state, self));
        if expansions.all(|expansion| matches!(expansion, Ok(Expansion::Unchanged))) {
            return Vec::new();
        }

        let mut names = Vec::from_iter(self.by_name.keys().map(String::as_str));
        names.retain(|name| text.contains(name));
        names.sort_unstable();
        names
    }

    pub(super) fn undefine(&mut self, text: &str) {
        self.by_name.remove(text.split_whitespace().next().unwrap_or(""));
    }

    /// Parses and adds `NAME body` or `NAME(a, b) body`.
    pub(super) fn define(&mut self, text: &str) -> Result<(), DotErrorKind> {
        let end = name_length(text);
        if end == 0 {
            return Err(directive_error(format!("#define {text}: expected a macro name")));
        }
        let (name, rest) = text.split_at(end);
        let definition = match rest.strip_prefix('(') {
            Some(rest) => function_like(name, rest)?,
            None => Macro { parameters: None, is_variadic: false, body: body(rest) },
        };
        self.by_name.insert(name.to_owned(), definition);
        Ok(())
    }
}

fn function_like(name: &str, rest: &str) -> Result<Macro, DotErrorKind> {
    let Some((list, rest)) = rest.split_once(')') else {
        return Err(directive_error(format!("#define {name}(: close the parameter list with `)`")));
    };
    let mut parameters = Vec::new();
    let mut is_variadic = false;
    for parameter in list.split(',').map(str::trim) {
        match parameter.strip_suffix("...").map(str::trim) {
            _ if is_variadic => {
                return Err(directive_error(format!(
                    "#define {name}(: `...` must be the last parameter"
                )));
            }
            Some("") => {
                is_variadic = true;
                parameters.push("__VA_ARGS__".to_owned());
            }
            Some(named) => {
                is_variadic = true;
                parameters.push(named.to_owned());
            }
            None if parameter.is_empty() && list.trim().is_empty() => {}
            None if parameter.is_empty() || name_length(parameter) < parameter.len() => {
                return Err(directive_error(format!(
                    "#define {name}({list}): {parameter:?} is not an identifier"
                )));
            }
            None => parameters.push(parameter.to_owned()),
        }
    }
    Ok(Macro { parameters: Some(parameters), is_variadic, body: body(rest) })
}

/// Returns the replacement text without a trailing comment.
fn body(text: &str) -> String {
    let mut state = super::lines::LineState::Code;
    let mut out = String::new();
    super::lines::spans(text, &mut state, |part, state| match state {
        super::lines::LineState::Comment => out.push(' '),
        _ => out.push_str(part),
    });
    out.trim().to_owned()
}

/// Length in bytes of the name that `text` begins with; zero if it begins otherwise.
pub(super) fn name_length(text: &str) -> usize {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '$' || !c.is_ascii();
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return 0;
    }
    text.find(|c: char| !is_name(c)).unwrap_or(text.len())
}
