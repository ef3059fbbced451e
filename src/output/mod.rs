//! Prints to stdout and stderr. `file.rs` writes every output file.

pub(crate) mod columns;
pub(crate) mod file;
pub(crate) mod input_names;
pub(crate) mod paths;
pub(crate) mod picture;
pub(crate) mod progress;
pub(crate) mod redaction;
pub(crate) mod repairs;

use std::cell::RefCell;
use std::fmt::{Arguments, Display};
use std::io::{ErrorKind, IsTerminal as _, Write as _};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU8, Ordering};

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::terminal;

/// Maximum size of a standalone page, in bytes: small enough to email.
pub(crate) const MAX_PAGE_BYTES: usize = 5_000_000;

/// Prints one line of a report to standard output, as `println!` does.
///
/// Only the line breaks at the ends of the template are kept; the rest passes [`terminal::line`].
macro_rules! say {
    ($template:literal $($arguments:tt)*) => {
        $crate::output::line($template, format_args!($template $($arguments)*))
    };
}

/// Prints one line to standard error, after `raftlens: `. It is redacted and passes [`terminal::line`].
macro_rules! note {
    ($($words:tt)*) => {
        $crate::output::diagnostic(format_args!($($words)*))
    };
}

pub(crate) use {note, say};

/// The implementation of [`say`].
pub(crate) fn line(template: &str, words: Arguments<'_>) {
    let words = words.to_string();
    let after_breaks = template.trim_start_matches('\n');
    let (before, rest) = words.split_at(template.len() - after_breaks.len());
    let trailing = after_breaks.len() - after_breaks.trim_end_matches('\n').len();
    let (content, after) = rest.split_at(rest.len() - trailing);
    text(&format!("{before}{}{after}\n", terminal::line(content)));
}

/// The implementation of [`note`].
pub(crate) fn diagnostic(words: Arguments<'_>) {
    let line = terminal::line(&redaction::selected().text(&words.to_string())).to_string();
    CAPTURED_NOTES.with_borrow_mut(|captured| match captured {
        Some(notes) => notes.push(line),
        None => stderr(&format!("raftlens: {line}\n")),
    });
}

thread_local! {
    static CAPTURED_NOTES: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Runs `work`, and returns its notes instead of printing them.
#[cfg(all(feature = "net", feature = "source"))]
pub(crate) fn capture_notes<T>(work: impl FnOnce() -> T) -> (T, Vec<String>) {
    let outer = CAPTURED_NOTES.replace(Some(Vec::new()));
    let result = work();
    (result, CAPTURED_NOTES.replace(outer).unwrap_or_default())
}

/// Prints the error that ends the program, redacted and safe for a terminal.
pub(crate) fn error(error: &anyhow::Error) {
    let message = error_chain(error);
    stderr(&format!(
        "raftlens: {}\n",
        terminal::error_message(&redaction::selected().text(&message))
    ));
}

/// Writes a text to standard error, unchanged. Unlike `eprint!`, it does not panic if the reader has
/// gone, as with `2>&1 | head`.
pub(crate) fn stderr(text: &str) {
    let _hidden = progress::hide();
    // There is nowhere left to report a failure.
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Prints a JSON document to standard output, whatever its length.
pub(crate) fn json(document: impl Display) {
    text(&(terminal::json(&document.to_string()) + "\n"));
}

/// Prints an indented JSON document to standard output.
pub(crate) fn pretty_json(document: &serde_json::Value) {
    json(format_args!("{document:#}"));
}

/// Standard output. If its reader has gone, as with `| head`, a write ends the program quietly.
pub(crate) struct Stdout;

impl std::io::Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        // The terminal may now show a partial line, or a pager.
        progress::stop();
        std::io::stdout().write(bytes).inspect_err(exit_if_closed)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        std::io::stdout().flush().inspect_err(exit_if_closed)
    }
}

/// The exit status of the command, once that is known.
static EXIT_STATUS: AtomicU8 = AtomicU8::new(0);

/// Makes the program end with `code` also if the reader of its output goes away.
pub(crate) fn keep_exit_code(code: ExitCode) {
    let status = (0..=u8::MAX).find(|status| ExitCode::from(*status) == code);
    EXIT_STATUS.store(status.unwrap_or(0), Ordering::Relaxed);
}

fn exit_if_closed(error: &std::io::Error) {
    if error.kind() == ErrorKind::BrokenPipe {
        std::process::exit(EXIT_STATUS.load(Ordering::Relaxed).into());
    }
}

/// Writes a text to [`Stdout`], unchanged.
pub(crate) fn text(text: &str) {
    if let Err(error) = Stdout.write_all(text.as_bytes()).and_then(|()| Stdout.flush()) {
        note!("standard output: {error}");
        std::process::exit(1);
    }
}

/// Formats an error chain, omitting causes that an outer message already contains.
pub(crate) fn error_chain(error: &anyhow::Error) -> String {
    let mut words = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !words.contains(&cause) {
            words.push_str(": ");
            words.push_str(&cause);
        }
    }
    words
}

/// Writes `content` to standard output for `-`, or else to `path`, which it then reports.
pub(crate) fn write_and_report(path: &str, content: &[u8]) -> Result<()> {
    if path == "-" {
        // A DOT file or a script is written as it was read, with any control characters that it has.
        let text = str::from_utf8(content).ok().filter(|_| std::io::stdout().is_terminal());
        let escaped = text.map(terminal::document);
        let content = escaped.as_ref().map_or(content, String::as_bytes);
        Stdout.write_all(content).and_then(|()| Stdout.flush()).context("standard output")?;
        return Ok(());
    }
    file::write(Path::new(path), content)?;
    note!("wrote {path}");
    Ok(())
}

/// Prints a report to standard output.
pub(crate) fn document(document: &Document) {
    text(&document.to_string());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_chain_omits_repeated_causes() {
        let full = || std::io::Error::other("no room");
        let named =
            anyhow::Error::new(full()).context("x could not be written: no room; make some");
        assert_eq!(error_chain(&named), "x could not be written: no room; make some");
        assert_eq!(error_chain(&anyhow::Error::new(full()).context("x")), "x: no room");
    }
}
