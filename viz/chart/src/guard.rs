//! Writes the files of a chart: from time to time, and when its guard is dropped.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use raftlens_formats::export::write_otlp_protobuf;
use raftlens_graph::FlowGraph;
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;

use crate::file::{self, Kind};

/// The least time between two drawings of a running program: about that of a change to the terminal to
/// press Ctrl-C.
const INTERVAL: Duration = Duration::from_secs(2);
/// Drawing takes at most 1/N of one core.
const LOAD_DIVISOR: u32 = 20;

/// Writes the chart when it is dropped. Bind it to a name such as `_chart`: `let _ =` drops it at once.
#[must_use = "the chart is written, and ends, when this is dropped"]
pub struct Guard(Option<Arc<Writer>>);

struct Writer {
    recorder: FlightRecorder,
    path: PathBuf,
    /// What selects the spans, for advice.
    selector: &'static str,
    process_id: u32,
    /// Held while the files are written.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    spans_path: Option<PathBuf>,
    warnings: BTreeSet<String>,
    has_ended: bool,
}

impl Guard {
    pub(crate) fn start(recorder: FlightRecorder, path: &Path, selector: &'static str) -> Guard {
        let (path, process_id) = (absolute(path), std::process::id());
        let mut state = State::default();
        if let Err(error) = Kind::of(&path) {
            state.warn(format!("{} is not written: {error}", path.display()));
        }

        let writer = Arc::new(Writer { recorder, path, selector, process_id, state: state.into() });
        let weak = Arc::downgrade(&writer);

        // Without the thread, the files are still written at the end.
        let _ = raftlens_record::background::spawn("raftlens-chart", move || redraw(&weak));
        Guard(Some(writer))
    }

    pub(crate) fn without_chart(path: &Path) -> Guard {
        State::default().warn(format!(
            "{} is not written, because the program already has a subscriber; pass that to \
             `chart_beside` in place of its `init()`",
            path.display()
        ));
        Guard(None)
    }

    /// Also writes the spans to `path` as OTLP protobuf, whose conventional extension is `.otlp.pb`.
    ///
    /// `raftlens slow` and `raftlens draw` read that file, and `raftlens convert` prepares it for Jaeger.
    /// Of their fields, the spans have only numbers, booleans and those that name them.
    pub fn save_spans(self, path: impl AsRef<Path>) -> Guard {
        if let Some(writer) = &self.0 {
            writer.with_state(|state| state.spans_path = Some(absolute(path.as_ref())));
        }
        self
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let Some(writer) = &self.0 else { return };
        writer.with_state(|state| {
            state.has_ended = true;
            writer.write(state);
        });

        // The subscriber stays, but nobody would read its spans.
        writer.recorder.keep_all_for(Duration::ZERO);
    }
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Guard").field(&self.0.as_ref().map(|writer| &writer.path)).finish()
    }
}

/// Writes the files until the guard is dropped. A signal or `process::exit` ends a program without that.
fn redraw(writer: &Weak<Writer>) {
    let mut pause = INTERVAL;
    loop {
        std::thread::sleep(pause);
        let Some(writer) = writer.upgrade() else { return };

        let start = Instant::now();
        writer.with_state(|state| {
            if !state.has_ended {
                writer.write(state);
            }
        });
        pause = INTERVAL.max(start.elapsed() * LOAD_DIVISOR);
    }
}

impl Writer {
    fn with_state(&self, act: impl FnOnce(&mut State)) {
        if std::process::id() == self.process_id {
            return act(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner));
        }

        // In a forked child, the thread that held the lock is gone.
        match self.state.try_lock() {
            Ok(mut state) => act(&mut state),
            Err(_) => act(&mut State::default()),
        }
    }

    /// Writes the files. A defect in drawing must not unwind into the program.
    fn write(&self, state: &mut State) {
        let _ = catch_unwind(AssertUnwindSafe(|| {
            let traces = self.recorder.snapshot();
            if let Some(path) = state.spans_path.clone() {
                let _ = file::create_directory(&path);
                if let Err(error) = write_otlp_protobuf(&traces, &path) {
                    state.warn(error.to_string());
                }
            }
            self.write_chart(&traces, state);
        }));
    }

    fn write_chart(&self, traces: &TraceSet, state: &mut State) {
        let path = self.path.display();
        let Ok(graph) = FlowGraph::call_flow(traces, &Default::default()) else {
            if state.has_ended {
                state.warn(format!(
                    "{path} is not written, because no span was recorded; add `#[instrument]` to some \
                     functions, or enable their level in {}",
                    self.selector
                ));
            }
            return;
        };

        let written =
            file::render(&graph, &self.path).and_then(|bytes| file::write(&self.path, &bytes));
        if let Err(error) = written {
            state.warn(format!("{path} is not written: {error}"));
        }

        // The counts of a loss grow with each drawing, and the chart has them.
        if !graph.warnings().is_empty() {
            state.warn(format!(
                "{path} is incomplete: spans were dropped; raise `Options::memory_bytes`"
            ));
        }
        self.warn_of_filtered_root(traces, state);
    }

    /// Names a span that may be the missing parent of several root operations.
    fn warn_of_filtered_root(&self, traces: &TraceSet, state: &mut State) {
        let roots = traces.spans.iter().filter(|span| span.parent_span_id.is_none());
        if BTreeSet::from_iter(roots.map(|span| &span.name)).len() < 2 {
            return;
        }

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

impl State {
    /// Prints a line once. It bypasses `tracing`, so that it never enters the program's logs.
    fn warn(&mut self, text: String) {
        if !self.warnings.contains(&text) {
            let _ = writeln!(std::io::stderr(), "raftlens-chart: {text}");
            self.warnings.insert(text);
        }
    }
}

/// The program may change its directory later.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
