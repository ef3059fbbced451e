//! Writes the two files of a chart, and says on stderr what went wrong.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raftlens_formats::export::write_otlp_protobuf;
use raftlens_record::recorder::FlightRecorder;

use crate::file::{self, Kind};
use crate::tree::{self, NoTree};

/// The files of one chart.
pub(crate) struct Writer {
    recorder: FlightRecorder,
    path: PathBuf,
    /// The memory for the spans to save, in bytes.
    saved_bytes: usize,
    /// The name of the span filter, for advice.
    selector: &'static str,
    process_id: u32,
    /// Each is held while its file is written.
    chart: Mutex<FileState>,
    spans: Mutex<FileState>,
}

#[derive(Default)]
struct FileState {
    /// `None` if the file is not wanted, or has its final content.
    path: Option<PathBuf>,
    warnings: BTreeSet<String>,
}

/// Whether a file will be written again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Interim,
    Final,
}

impl Writer {
    pub(crate) fn new(
        recorder: FlightRecorder,
        path: &Path,
        saved_bytes: usize,
        selector: &'static str,
    ) -> Writer {
        let path = absolute(path);
        let mut chart = FileState { path: Some(path.clone()), ..FileState::default() };
        if let Err(error) = Kind::of(&path) {
            chart.warn(format!("{} is not written: {error}", path.display()));
        }

        let process_id = std::process::id();
        let (chart, spans) = (chart.into(), Mutex::default());
        Writer { recorder, path, saved_bytes, selector, process_id, chart, spans }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn is_forked(&self) -> bool {
        std::process::id() != self.process_id
    }

    /// Sets the file for the spans, and returns whether it is the first.
    pub(crate) fn start_saving(&self, path: &Path) -> bool {
        self.recorder.keep_spans(self.saved_bytes);
        self.with_file(&self.spans, None, |state| state.path.replace(absolute(path)).is_none())
    }

    /// Writes the chart as it is now, and returns whether there was any span.
    pub(crate) fn write_chart(&self) -> bool {
        self.with_file(&self.chart, None, |state| self.draw(state, Version::Interim))
    }

    /// Says why there is no file yet. A signal may end the program before its guard can.
    pub(crate) fn warn_of_no_span(&self) {
        warn(&format!(
            "{} is not written yet, because no span was recorded; if there should be some, enable their level \
             in {}",
            self.path.display(),
            self.selector
        ));
    }

    /// Writes the spans as they are now, and returns whether there was any.
    pub(crate) fn write_spans(&self) -> bool {
        self.with_file(&self.spans, None, |state| self.save(state, Version::Interim))
    }

    /// Writes both files for the last time.
    pub(crate) fn end(&self) {
        self.with_file(&self.chart, Some(&self.path), |state| {
            if !self.draw(state, Version::Final) {
                state.warn(self.advice_without_spans());
            }
            state.path.take().is_some()
        });
        self.with_file(&self.spans, None, |state| {
            self.save(state, Version::Final);
            state.path.take().is_some()
        });

        // The subscriber stays, but nobody would read its spans.
        self.recorder.keep_all_for(Duration::ZERO);
    }

    /// Runs `act` with the state of a file. A defect in drawing must not unwind into the program.
    fn with_file(
        &self,
        file: &Mutex<FileState>,
        fallback: Option<&Path>,
        act: impl FnOnce(&mut FileState) -> bool,
    ) -> bool {
        let act =
            |state: &mut FileState| catch_unwind(AssertUnwindSafe(|| act(state))).unwrap_or(true);
        if !self.is_forked() {
            return act(&mut file.lock().unwrap_or_else(PoisonError::into_inner));
        }

        // In a forked child, the thread that held the lock is gone.
        match file.try_lock() {
            Ok(mut state) => act(&mut state),
            Err(_) => {
                act(&mut FileState { path: fallback.map(Path::to_owned), ..FileState::default() })
            }
        }
    }

    /// Writes the chart. Returns `false` only if it is wanted and has no span.
    fn draw(&self, state: &mut FileState, version: Version) -> bool {
        let Some(path) = state.path.clone() else { return true };
        let tree = match tree::snapshot(&self.recorder) {
            Ok(tree) => tree,
            Err(NoTree::NoSpan) => return false,
            Err(NoTree::Stuck) => {
                state.warn(format!(
                    "{} is outdated: a thread has stopped while it added spans",
                    path.display()
                ));
                return true;
            }
        };
        let Ok(mut graph) = tree.default_chart(&Default::default()) else { return false };

        // After a signal, this version is the one that stays.
        if version == Version::Interim {
            graph.title.push_str(" (so far)");
        }

        let written = file::render(&graph, &path).and_then(|bytes| file::write(&path, &bytes));
        if let Err(error) = written {
            state.warn(format!("{} is not written: {error}", path.display()));
        }

        // The counts of a loss grow with each drawing, and the chart has them.
        if !graph.warnings().is_empty() {
            state.warn(format!(
                "{} is incomplete: spans were dropped, as too many were open; raise `Options::memory_bytes`",
                path.display()
            ));
        }

        if tree.root_count() > 1 {
            self.warn_of_filtered_root(state);
        }
        true
    }

    /// Writes the spans. Returns `false` only if they are wanted and there is none.
    fn save(&self, state: &mut FileState, version: Version) -> bool {
        let Some(path) = state.path.clone() else { return true };
        let Some(traces) = self.recorder.snapshot() else { return true };
        if traces.spans.is_empty() && version == Version::Interim {
            return false;
        }

        let _ = file::create_directory(&path);
        if let Err(error) = write_otlp_protobuf(&traces, &path) {
            state.warn(error.to_string());
        }
        if self.recorder.counts().evicted > 0 {
            state.warn(format!(
                "{} is incomplete: the oldest spans were dropped; call `save_spans` at the start, and raise \
                 `Options::memory_bytes`",
                path.display()
            ));
        }
        true
    }

    fn advice_without_spans(&self) -> String {
        format!(
            "{} is not written, because no span was recorded before its guard was dropped. Bind that with \
             `let _chart =`, since `let _ =` drops it at once; add `#[instrument]` to some functions, or \
             enable their level in {}",
            self.path.display(),
            self.selector
        )
    }

    /// Names a span that may be the missing parent of several root operations.
    fn warn_of_filtered_root(&self, state: &mut FileState) {
        // Libraries have many TRACE spans of their own, around no code of the program.
        let filtered = self.recorder.filtered_roots();
        if let Some(root) = filtered.iter().find(|root| *root.level() != tracing::Level::TRACE) {
            state.warn(format!(
                "the {} span `{}` of {} is filtered out, so any spans in it have no parent in {}; enable \
                 it in {}",
                root.level(),
                root.name(),
                root.target(),
                self.path.display(),
                self.selector
            ));
        }
    }
}

impl FileState {
    /// Prints a line once.
    fn warn(&mut self, text: String) {
        if !self.warnings.contains(&text) {
            warn(&text);
            self.warnings.insert(text);
        }
    }
}

/// Prints a line. It bypasses `tracing`, so that it never enters the program's logs.
pub(crate) fn warn(text: &str) {
    let _ = writeln!(std::io::stderr(), "raftlens-chart: {text}");
}

/// The program may change its directory later.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
