//! Prints each warning once, on a thread of its own: stderr may be a pipe that nobody reads.
//!
//! The lines bypass `tracing`, so that they never enter the program's logs.

use std::collections::BTreeSet;
use std::thread::JoinHandle;
use std::time::Duration;

use raftlens_record::internal::background;

/// The longest wait for stderr at the end of a program. A write that is not blocked takes microseconds.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(1);

/// The warnings of one process.
#[derive(Default)]
pub(crate) struct Warnings {
    known: BTreeSet<String>,
    pending: Vec<String>,
    printer: Option<JoinHandle<()>>,
}

impl Warnings {
    pub(crate) fn add(&mut self, text: String) {
        if self.known.insert(text.clone()) {
            self.pending.push(text);
        }
    }

    /// Prints the new warnings, unless earlier ones are still being printed. Returns whether all are on stderr.
    pub(crate) fn flush(&mut self) -> bool {
        if self.printer.as_ref().is_some_and(|printer| !printer.is_finished()) {
            return false;
        }

        let lines = std::mem::take(&mut self.pending);
        self.printer = if lines.is_empty() { None } else { print(&lines) };
        self.printer.is_none()
    }
}

/// Starts to print some lines. If no thread can start, it prints them itself.
pub(crate) fn print(lines: &[String]) -> Option<JoinHandle<()>> {
    let text = String::from_iter(lines.iter().map(|line| format!("raftlens-chart: {line}\n")));

    let copy = text.clone();
    let printer = background::spawn("raftlens-stderr", move || background::write_to_stderr(&copy));
    printer.inspect_err(|_| background::write_to_stderr(&text)).ok()
}
