//! Compares the chart of a test with a file.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_graph::FlowGraph;
use raftlens_record::recorder::FlightRecorder;
use tracing::Level;
use tracing::subscriber::DefaultGuard;

use crate::file;
use crate::options::{Options, keeping_all};

/// The environment variable that lets a test write its file.
const UPDATE: &str = "RAFTLENS_UPDATE";
/// The time by which each reading advances the logical clock, in nanoseconds. A prime keeps the times from
/// looking rounded.
const TICK_NS: u64 = 101;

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
    _default: DefaultGuard,
}

impl Options {
    /// Starts the chart of a test as [`TestChart::start`] does.
    pub fn test_chart(self) -> TestChart {
        // A logical clock keeps the order of all calls, and nothing of the machine's load.
        let readings = AtomicU64::new(1);
        let clock = move || readings.fetch_add(1, Ordering::Relaxed) * TICK_NS;

        let recorder = keeping_all(self.builder(Level::INFO).time(clock).seed(0).poll_every(None));
        TestChart { _default: tracing::subscriber::set_default(recorder.clone()), recorder }
    }
}

impl TestChart {
    /// Starts to record this thread's spans at the level INFO.
    pub fn start() -> TestChart {
        Options::default().test_chart()
    }

    /// Compares the chart with the file at `path`. If `RAFTLENS_UPDATE` is `1`, writes that file instead.
    ///
    /// # Panics
    /// If the file differs or cannot be read, or no span was recorded. The message says how to update it.
    #[track_caller]
    pub fn assert_matches(self, path: impl AsRef<Path>) {
        let is_update = std::env::var_os(UPDATE).is_some_and(|value| value == "1");
        if let Err(reason) = self.compare(path.as_ref(), is_update) {
            panic!("{}: {reason}", path.as_ref().display());
        }
    }

    fn compare(&self, path: &Path, is_update: bool) -> Result<(), String> {
        let graph =
            FlowGraph::call_flow_without_times(&self.recorder.snapshot(), &Default::default());
        let graph =
            graph.map_err(|_| "the test's thread has recorded no span at the chart's level")?;
        let new = file::render(&graph, path).map_err(|error| error.to_string())?;
        if is_update {
            return file::write(path, &new).map_err(|error| error.to_string());
        }

        let advice = format!("run this test with {UPDATE}=1 to write it");
        let old = std::fs::read(path).map_err(|error| format!("{error}; {advice}"))?;
        match first_difference(&old, &new) {
            Some(difference) => Err(format!("the chart has changed; {advice}\n{difference}")),
            None => Ok(()),
        }
    }
}

/// Describes the first line in which two files differ. Git may have changed the line endings.
fn first_difference(old: &[u8], new: &[u8]) -> Option<String> {
    /// The length from which a line is cut, in characters.
    const MAX_SHOWN: usize = 200;

    let (Ok(old), Ok(new)) = (str::from_utf8(old), str::from_utf8(new)) else {
        return (old != new).then(String::new);
    };
    let (mut old, mut new) = (old.lines(), new.lines());
    let pairs =
        std::iter::from_fn(|| Some((old.next(), new.next())).filter(|it| *it != (None, None)));
    let (number, (old, new)) = (1..).zip(pairs).find(|(_, (old, new))| old != new)?;

    let [old, new] =
        [old, new].map(|line| String::from_iter(line.unwrap_or("").chars().take(MAX_SHOWN)));
    Some(format!("line {number} was: {old}\nand is now: {new}"))
}
