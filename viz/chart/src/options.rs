//! Configures and installs the recorder of a chart.

use std::path::Path;
use std::time::Duration;

use raftlens_record::internal::Overload;
use raftlens_record::recorder::{Builder, FlightRecorder};
use tracing::level_filters::LevelFilter;
use tracing::{Level, Metadata, Subscriber};

use crate::guard::Guard;
use crate::shared::{Chart, Requests, absolute};
use crate::tree::Tree;

/// The default limit on the memory for spans, in bytes. It is taken only as they come.
const DEFAULT_BYTES: usize = 256 << 20;
/// 1/N of that is for the requests in progress: by default 32,768 of them.
const POOL_DIVISOR: usize = 4;
/// So many eighths are for saved spans. The last one is for what their allocations waste, and for writing them.
const SAVED_EIGHTHS: usize = 5;
/// The default wait for the files at the end. An unoptimized build needs half of it for the largest chart.
const DEFAULT_EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// What selects the spans beside a logger. Its usual level leaves out the only span of many web services.
const LOGGER_FILTER: &str =
    "the logger's filter (for tower-http, as in `RUST_LOG=info,tower_http=debug`)";
/// The target of the DEBUG span in which tower-http serves a request.
const TOWER_HTTP_TARGET: &str = "tower_http::trace::make_span";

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
    overload: Overload,
    exit_timeout: Duration,
}

/// What a recorder is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    Alone,
    BesideLogger,
    Test,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            level: None,
            bytes: DEFAULT_BYTES,
            request_spans: Vec::new(),
            overload: Overload::Drop,
            exit_timeout: DEFAULT_EXIT_TIMEOUT,
        }
    }
}

impl Options {
    /// Sets the finest level of the spans to record. By default it is INFO, with the DEBUG span `request` of
    /// tower-http. Beside a logger, it is any level that the logger enables.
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

    /// Makes the program wait whenever it ends spans faster than the chart adds them up. By default it never waits:
    /// whole requests are then dropped, and the title says how many were recorded.
    pub fn exact_counts(mut self) -> Options {
        self.overload = Overload::Wait;
        self
    }

    /// Sets how long the end of the program waits for the files; by default ten seconds.
    pub fn exit_timeout(mut self, timeout: Duration) -> Options {
        self.exit_timeout = timeout;
        self
    }

    /// Starts a chart as [`chart`](crate::chart) does.
    pub fn chart(self, path: impl AsRef<Path>) -> Guard {
        let recorder = keeping_all(self.builder(Use::Alone));
        match recorder.install_alone() {
            Ok(_) => self.start(recorder, path.as_ref(), "`Options::level`"),
            Err(_) => Guard::without_chart(path.as_ref()),
        }
    }

    /// Starts a chart as [`chart_beside`](crate::chart_beside) does.
    pub fn chart_beside(
        self,
        path: impl AsRef<Path>,
        logger: impl Subscriber + Send + Sync,
    ) -> Guard {
        let recorder = keeping_all(self.builder(Use::BesideLogger));
        match recorder.beside(logger).only_logged().install() {
            Ok(()) => self.start(recorder, path.as_ref(), LOGGER_FILTER),
            Err(_) => Guard::without_chart(path.as_ref()),
        }
    }

    /// `selector` is what selects the spans, for advice.
    fn start(self, recorder: FlightRecorder, path: &Path, selector: &'static str) -> Guard {
        Guard::start(Chart {
            recorder,
            path: absolute(path),
            saved_bytes: self.bytes / 8 * SAVED_EIGHTHS,
            selector,
            exit_timeout: self.exit_timeout,
            process_id: std::process::id(),
            requests: Requests::default(),
        })
    }

    /// Returns the settings of a recorder for these options.
    pub(crate) fn builder(&self, kind: Use) -> Builder {
        let (default_level, tree, overload) = match kind {
            Use::Alone => (Level::INFO, Tree::default(), self.overload),
            Use::BesideLogger => (Level::TRACE, Tree::default(), self.overload),
            Use::Test => (Level::INFO, Tree::for_test(), Overload::Collect),
        };

        // Without the span of tower-http, the spans of a request would have no parent.
        let level = self.level.unwrap_or(default_level);
        let adds_request = kind == Use::Alone && self.level.is_none();

        // Of the events, only an error matters: it marks its span as failed.
        let is_needed = move |callsite: &Metadata<'_>| match callsite.is_span() {
            true if adds_request && callsite.target() == TOWER_HTTP_TARGET => true,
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
            .for_chart(tree, overload);
        self.request_spans.iter().fold(builder, Builder::request_span)
    }
}

/// Builds a recorder that keeps every trace.
pub(crate) fn keeping_all(builder: Builder) -> FlightRecorder {
    let recorder = builder.build();
    recorder.keep_all_for(Duration::MAX);
    recorder
}
