//! C-style preprocessor for DOT, with a source map back to the original files.
//!
//! Implements the subset of GNU cpp that charts rely on: `#include`, object-like and function-like
//! `#define`, conditionals, and macros in the continuation lines of a multi-line label. Unlike cpp,
//! it preserves non-ASCII characters and `//` inside quotes. A file without directives is
//! unchanged.

mod condition;
mod expand;
mod lines;
mod macros;
mod source;

use std::path::{Path, PathBuf};

use raftlens_model::internal::text::with_line_feeds;

use super::parse::{DotError, DotErrorKind};
use lines::{LineState, Lines, PreprocessLine};
pub use macros::Macros;
pub use source::Source;
use source::Writer;

/// Maximum include depth.
const MAX_DEPTH: usize = 40;
/// Maximum total number of included files.
const MAX_INCLUDES: usize = 2_000;
/// Maximum output size, in bytes.
pub(crate) const MAX_LENGTH: usize = 512 << 20;

/// The directives that enable preprocessing for a file.
const DIRECTIVES: [&str; 10] =
    ["include", "define", "undef", "if", "ifdef", "ifndef", "elif", "else", "endif", "error"];

/// Preprocesses a file if it has any directive. `file` is its path, and `include` lists additional
/// include directories. The result may have `max_length` bytes.
pub fn run(
    text: String,
    file: Option<&Path>,
    include: &[PathBuf],
    max_length: usize,
) -> Result<Source, DotError> {
    let text = with_line_feeds(text);
    let name = file.map(|path| path.to_string_lossy().into_owned());
    if !text.lines().any(|line| directive(line).is_some()) {
        return Ok(Source::plain(text, name.as_deref()));
    }
    let mut preprocessor = Preprocessor {
        include,
        max_length,
        macros: Macros::default(),
        out: Writer::default(),
        includes: 0,
    };
    preprocessor.file(&text, file, 0)?;
    Ok(preprocessor.out.finish(text.ends_with('\n'), preprocessor.macros))
}

/// The directive of a line and what follows it.
fn directive(line: &str) -> Option<(&str, &str)> {
    // Any file, including an included one, may start with a byte order mark.
    let line = line.trim_start_matches('\u{feff}').trim_start();
    let rest = line.strip_prefix('#')?.trim_start();
    let end = rest.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(rest.len());
    let (directive_name, rest) = rest.split_at(end);
    DIRECTIVES.contains(&directive_name).then(|| (directive_name, rest.trim()))
}

struct Preprocessor<'a> {
    include: &'a [PathBuf],
    max_length: usize,
    macros: Macros,
    out: Writer,
    includes: usize,
}

/// One `#if` with its branches.
struct Branch {
    line: usize,
    /// Whether the current branch is active.
    is_active: bool,
    /// Whether any branch has been active.
    was_taken: bool,
    had_else: bool,
    /// Whether all enclosing branches are active.
    is_outer_active: bool,
}

impl Preprocessor<'_> {
    /// One file, from its first line to its last.
    fn file(&mut self, text: &str, path: Option<&Path>, depth: usize) -> Result<(), DotError> {
        let name = path.map(|path| path.to_string_lossy().into_owned());
        let at = |line: usize, error: DotErrorKind| DotError {
            file: name.clone(),
            line,
            column: 1,
            fault: error,
        };
        let index = self.out.file(name.clone());
        let mut branches: Vec<Branch> = Vec::new();
        let mut state = LineState::Code;
        let mut lines = Lines::new(text);
        while let Some(line) = lines.next() {
            let is_active = branches.last().is_none_or(|branch| branch.is_active);
            // In a string or a comment of several lines a `#` is text.
            let is_text = matches!(state, LineState::String | LineState::Comment);
            let found = if is_text { None } else { directive(&line.text) };
            match found {
                Some(("include", text)) if is_active => {
                    self.out.blank(index, line.number);
                    let (path, text) = self
                        .resolve_include(text, path, depth)
                        .map_err(|error| at(line.number, error))?;
                    self.file(&text, Some(&path), depth + 1)?;
                }
                Some(("define", text)) if is_active => {
                    self.macros.define(text).map_err(|error| at(line.number, error))?;
                }
                Some(("undef", text)) if is_active => self.macros.undefine(text),
                Some(("error", text)) if is_active => {
                    return Err(at(line.number, directive_error(format!("#error: {text}"))));
                }
                Some(("include" | "define" | "undef" | "error", _)) => {}
                Some((directive_name, text)) => {
                    self.branch(&mut branches, directive_name, text, line.number)
                        .map_err(|error| at(line.number, error))?;
                }
                None if is_active => {
                    let expanded = self.text(line, &mut lines, &mut state);
                    let (line, expanded) = expanded.map_err(|(number, error)| at(number, error))?;
                    self.out.line(index, &line, expanded);
                    if self.out.len() > self.max_length {
                        return Err(at(line.number, too_long(self.max_length)));
                    }
                }
                None => {}
            }
        }
        match branches.first() {
            Some(open) => {
                Err(at(open.line, directive_error("unterminated #if: close it with #endif".into())))
            }
            None => Ok(()),
        }
    }

    /// Processes a non-directive line, consuming following lines if a macro's arguments continue
    /// there.
    fn text<'t>(
        &self,
        line: PreprocessLine<'t>,
        lines: &mut Lines<'t>,
        state: &mut LineState,
    ) -> Result<(PreprocessLine<'t>, Option<String>), (usize, DotErrorKind)> {
        /// Maximum number of lines that one macro's arguments may span.
        const MAX_LINES: usize = 100;
        let mut line = line;
        let mut next = *state;
        if self.macros.is_empty() {
            *state = lines::state_after(&line.text, next);
            return Ok((line, None));
        }
        let before = lines.clone();
        for _ in 0..MAX_LINES {
            next = *state;
            let number = line.number;
            let expansion = expand::line(&line.text, &mut next, &self.macros);
            match expansion.map_err(|error| (number, error))? {
                expand::Expansion::Unchanged => {
                    *state = next;
                    return Ok((line, None));
                }
                expand::Expansion::Expanded(text) => {
                    // A macro may open or close a string, so the state is that of the text which DOT reads.
                    *state = lines::state_after(&text, *state);
                    return Ok((line, Some(text)));
                }
                expand::Expansion::Incomplete(text) => match lines.next() {
                    Some(more) if directive(&more.text).is_none() => line.join(&more),
                    // Unterminated: leave the name and the following lines unchanged.
                    Some(_) | None => {
                        *lines = before;
                        lines.skip_through(number);
                        *state = next;
                        return Ok((line.without_joined(), Some(text)));
                    }
                },
            }
        }
        let text = "unterminated macro arguments: close them with `)`";
        Err((line.number, directive_error(text.into())))
    }

    /// Resolves an include: in the including file's directory first, then in the include
    /// directories.
    fn resolve_include(
        &mut self,
        text: &str,
        from: Option<&Path>,
        depth: usize,
    ) -> Result<(PathBuf, String), DotErrorKind> {
        let name = text.strip_prefix('"').and_then(|rest| rest.split('"').next());
        let name = name.or_else(|| text.strip_prefix('<').and_then(|rest| rest.split('>').next()));
        let Some(name) = name.filter(|name| !name.is_empty()) else {
            return Err(directive_error(format!("#include {text}: expected a quoted file name")));
        };
        self.includes += 1;
        if depth >= MAX_DEPTH || self.includes > MAX_INCLUDES {
            let text = format!("#include \"{name}\": too many nested includes; is there a cycle?");
            return Err(directive_error(text));
        }
        let parent_dir = from.and_then(Path::parent).unwrap_or(Path::new(""));
        let dirs = std::iter::once(parent_dir).chain(self.include.iter().map(PathBuf::as_path));
        for dir in dirs {
            let path = dir.join(name);
            // Regular files only: skip a device or directory with that name.
            if !path.is_file() {
                continue;
            }
            let bytes = std::fs::read(&path)
                .map_err(|error| directive_error(format!("#include \"{name}\": {error}")))?;
            let text = String::from_utf8(bytes).map_err(|_| {
                directive_error(format!("#include \"{name}\": the file is not UTF-8"))
            })?;
            return Ok((path, with_line_feeds(text)));
        }
        let hint = "put it next to this file, or pass its directory with -I";
        Err(directive_error(format!("#include \"{name}\": file not found; {hint}")))
    }

    /// Handles `#if` and its related directives.
    fn branch(
        &self,
        branches: &mut Vec<Branch>,
        directive_name: &str,
        text: &str,
        line: usize,
    ) -> Result<(), DotErrorKind> {
        let is_outer_active = branches.last().is_none_or(|branch| branch.is_active);
        let mut open = |is_true: bool| {
            let is_active = is_outer_active && is_true;
            branches.push(Branch {
                line,
                is_active,
                was_taken: is_active,
                had_else: false,
                is_outer_active,
            });
        };
        let name = text.split_whitespace().next().unwrap_or("");
        match directive_name {
            "ifdef" => open(self.macros.get(name).is_some()),
            "ifndef" => open(self.macros.get(name).is_none()),
            "if" => open(is_outer_active && condition::evaluate(text, &self.macros)?),
            "endif" => {
                branches
                    .pop()
                    .ok_or_else(|| directive_error("#endif without #if: remove it".into()))?;
            }
            _ => {
                let Some(branch) = branches.last_mut() else {
                    return Err(directive_error(format!(
                        "#{directive_name} without #if: remove it"
                    )));
                };
                if branch.had_else {
                    return Err(directive_error(format!(
                        "#{directive_name} after #else: #else must be the last branch"
                    )));
                }
                branch.had_else = directive_name == "else";
                let is_eligible = branch.is_outer_active && !branch.was_taken;
                branch.is_active = is_eligible
                    && (directive_name == "else" || condition::evaluate(text, &self.macros)?);
                branch.was_taken |= branch.is_active;
            }
        }
        Ok(())
    }
}

fn directive_error(text: String) -> DotErrorKind {
    DotErrorKind::Directive { what: text }
}

fn too_long(max_length: usize) -> DotErrorKind {
    DotErrorKind::TooMany { what: "MB of text from includes and macros", most: max_length >> 20 }
}

#[cfg(test)]
mod tests;
