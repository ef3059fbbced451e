//! Compares the chart of a test with a file.

use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_graph::internal::ContextTree;
use raftlens_record::recorder::FlightRecorder;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

use crate::file::{self, Kind};
use crate::options::{Options, Use, keeping_all};
use crate::stored::{self, CallList, Counts, embedded};
use crate::tree;

/// The environment variable that lets a test write its file.
const UPDATE: &str = "RAFTLENS_UPDATE";
/// The time by which each reading advances the logical clock, in nanoseconds. A prime keeps the times from
/// looking rounded.
const TICK_NS: u64 = 101;
/// The number of changes that a message lists, which fit a terminal.
const MAX_CHANGES: usize = 16;
const NO_SPAN: &str = "the test's thread has recorded no span at the chart's level";

/// With only one subscriber in a process, `tracing` asks the first thread at a callsite whether that is enabled,
/// and caches the answer for all. With this second one, it asks every subscriber.
static SECOND_SUBSCRIBER: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

/// Records the spans of a test on its own thread, for a chart without times.
///
/// A test that makes the same calls in the same order gives the same file in every run. `#[tokio::test]`
/// runs all its tasks on that thread; the spans of other threads are not recorded.
///
/// ```no_run
/// # fn checkout() {}
/// let chart = raftlens_chart::TestChart::start();
/// checkout();
/// chart.assert_matches("docs/checkout.svg");
/// ```
#[derive(Debug)]
#[must_use = "it records until `assert_matches`"]
pub struct TestChart {
    recorder: FlightRecorder,
    counts: Counts,
    _default: DefaultGuard,
}

impl Options {
    /// Starts the chart of a test as [`TestChart::start`] does.
    pub fn test_chart(self) -> TestChart {
        LazyLock::force(&SECOND_SUBSCRIBER);

        // A logical clock keeps the order of all calls, and nothing of the machine's load.
        let readings = AtomicU64::new(1);
        let clock = move || readings.fetch_add(1, Ordering::Relaxed) * TICK_NS;

        let recorder = keeping_all(self.builder(Use::Test).time(clock).seed(0));
        TestChart {
            _default: tracing::subscriber::set_default(recorder.clone()),
            recorder,
            counts: Counts::Compared,
        }
    }
}

impl TestChart {
    /// Starts to record this thread's spans at the level INFO.
    pub fn start() -> TestChart {
        Options::default().test_chart()
    }

    /// Lets the number of calls differ from that in the file, as where a race decides how often a step is retried.
    /// A call that is new or gone still fails the test.
    pub fn ignore_counts(mut self) -> TestChart {
        self.counts = Counts::Ignored;
        self
    }

    /// Compares the calls, their counts and their order with the chart at `path`, which an earlier version may
    /// have written. A file from version 0.1.6 on also has the undrawn calls, and those that were cancelled.
    /// If `RAFTLENS_UPDATE` is `1`, writes that file instead.
    ///
    /// A cancellation that directly follows a poll looks like a completion. In a `select!` whose winner has no
    /// span, that depends on the random order of its branches; `biased;` fixes the order.
    ///
    /// # Panics
    /// If the file has other calls or cannot be read, or no span was recorded. The message says how to update it.
    #[track_caller]
    pub fn assert_matches(self, path: impl AsRef<Path>) {
        let is_update = std::env::var_os(UPDATE).is_some_and(|value| value == "1");
        if let Err(reason) = self.compare(path.as_ref(), is_update) {
            panic!("{}: {reason}", path.as_ref().display());
        }
    }

    fn compare(&self, path: &Path, is_update: bool) -> Result<(), String> {
        let recording = self.recorder.sink_snapshot().map(tree::finish).unwrap_or_default();
        let tree = without_times(recording.current)?;
        let new = render(&tree, &CallList::of_spans(&recording.spans), path)?;
        if is_update {
            return file::write(path, &new).map_err(|error| error.to_string());
        }

        let advice = format!("run this test with {UPDATE}=1 to write it");
        let old = std::fs::read(path).map_err(|error| format!("{error}; {advice}"))?;
        if old == new {
            return Ok(());
        }

        let text = match Kind::of(path) {
            Ok(Kind::Text(_)) => Some(String::from_utf8_lossy(&old).into_owned()),
            _ => embedded::read(&old),
        };

        let Some(text) = text else {
            return Err(format!(
                "the picture has only pixels, and no list of calls; {advice} again"
            ));
        };

        let mut changes = stored::changes(&text, &recording.spans, self.counts);
        if changes.is_empty() {
            return Ok(());
        }
        changes.truncate(MAX_CHANGES);
        Err(format!("the calls have changed; {advice}\n{}", changes.join("\n")))
    }
}

fn without_times(tree: Option<ContextTree>) -> Result<ContextTree, String> {
    let mut tree = tree.ok_or(NO_SPAN)?;
    tree.forget_times();
    Ok(tree)
}

/// Returns the content of a test's file.
fn render(tree: &ContextTree, calls: &CallList, path: &Path) -> Result<Vec<u8>, String> {
    let graph = tree.default_chart(&Default::default()).map_err(|_| NO_SPAN)?;
    file::render_with_calls(&graph, calls, path).map_err(|error| error.to_string())
}
