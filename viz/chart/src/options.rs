//! Configures and installs the recorder of a chart.

use std::path::Path;

use raftlens_record::recorder::{Builder, FlightRecorder};
use tracing::level_filters::LevelFilter;
use tracing::{Level, Metadata, Subscriber};

use crate::guard::Guard;
use crate::tree::Tree;

/// The default limit on the memory for spans, in bytes. It is taken only as they come.
const DEFAULT_BYTES: usize = 256 << 20;
/// 1/N of that is for the requests in progress: by default 32,768 of them. The rest is for saved spans.
const POOL_DIVISOR: usize = 4;

/// The settings of a chart.
///
/// ```no_run
/// let _chart = raftlens_chart::Options::default()
///     .level(tracing::Level::DEBUG)
///     .request_span("request")
///     .chart("flow.svg");
/// ```
#[derive(Clone, Debug)]
#[must_use = "nothing is recorded before `chart`, `chart_beside` or `test_chart`"]
pub struct Options {
    level: Option<Level>,
    bytes: usize,
    request_spans: Vec<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options { level: None, bytes: DEFAULT_BYTES, request_spans: Vec::new() }
    }
}

impl Options {
    /// Sets the finest level of the spans to record. By default it is INFO, and beside a logger any level
    /// that the logger enables.
    pub fn level(mut self, level: Level) -> Options {
        self.level = Some(level);
        self
    }

    /// Sets the limit on the memory for spans, in bytes; by default 256 MiB. A quarter is for open spans, and
    /// the rest for [`Guard::save_spans`]. The chart itself keeps no finished span.
    pub fn memory_bytes(mut self, bytes: usize) -> Options {
        self.bytes = bytes;
        self
    }

    /// Makes each span of this name a request, even within a long-lived span such as a connection. The
    /// chart then has no edge to it. Call this once for each name.
    pub fn request_span(mut self, name: impl Into<String>) -> Options {
        self.request_spans.push(name.into());
        self
    }

    /// Starts a chart as [`chart`](crate::chart) does.
    pub fn chart(self, path: impl AsRef<Path>) -> Guard {
        let (saved_bytes, recorder) = (self.saved_bytes(), keeping_all(self.builder(Level::INFO)));
        match recorder.install_alone() {
            Ok(_) => Guard::start(recorder, path.as_ref(), saved_bytes, "`Options::level`"),
            Err(_) => Guard::without_chart(path.as_ref()),
        }
    }

    /// Starts a chart as [`chart_beside`](crate::chart_beside) does.
    pub fn chart_beside(
        self,
        path: impl AsRef<Path>,
        logger: impl Subscriber + Send + Sync,
    ) -> Guard {
        let (saved_bytes, recorder) = (self.saved_bytes(), keeping_all(self.builder(Level::TRACE)));
        match recorder.beside(logger).only_logged().install() {
            Ok(()) => Guard::start(recorder, path.as_ref(), saved_bytes, "the logger's filter"),
            Err(_) => Guard::without_chart(path.as_ref()),
        }
    }

    /// Returns the memory for the spans that are saved, in bytes.
    fn saved_bytes(&self) -> usize {
        self.bytes - self.bytes / POOL_DIVISOR
    }

    /// Returns the settings of a recorder for these options.
    pub(crate) fn builder(self, default_level: Level) -> Builder {
        // Of the events, only an error matters: it marks its span as failed.
        let level = self.level.unwrap_or(default_level);
        let is_needed = move |callsite: &Metadata<'_>| match callsite.is_span() {
            true => *callsite.level() <= level,
            false => *callsite.level() == Level::ERROR,
        };

        // The filter decides in place of the level, so that the recorder learns what it leaves out. The
        // recorder's pool is half of its own budget.
        let pool_bytes = self.bytes / POOL_DIVISOR;
        let builder = FlightRecorder::builder()
            .level(LevelFilter::TRACE)
            .filter(is_needed)
            .memory_bytes(pool_bytes * 2)
            .for_chart(Tree::default());
        self.request_spans.into_iter().fold(builder, Builder::request_span)
    }
}

/// Builds a recorder that keeps every trace.
pub(crate) fn keeping_all(builder: Builder) -> FlightRecorder {
    let recorder = builder.build();
    recorder.keep_all_for(std::time::Duration::MAX);
    recorder
}
