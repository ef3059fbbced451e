//! Compares the chart of a test with a file.

use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_graph::internal::ContextTree;
use raftlens_record::recorder::FlightRecorder;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

use crate::options::{Options, Use, keeping_all};
use crate::{file, tree};

/// The environment variable that lets a test write its file.
const UPDATE: &str = "RAFTLENS_UPDATE";
/// The time by which each reading advances the logical clock, in nanoseconds. A prime keeps the times from
/// looking rounded.
const TICK_NS: u64 = 101;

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
        let trees = self.recorder.sink_snapshot().map(tree::finish).unwrap_or_default();
        let new = render(trees.current, path)?;
        if is_update {
            return file::write(path, &new).map_err(|error| error.to_string());
        }

        let advice = format!("run this test with {UPDATE}=1 to write it");
        let old = std::fs::read(path).map_err(|error| format!("{error}; {advice}"))?;
        let Some(listed) = difference(&old, &new) else { return Ok(()) };

        // A file of version 0.1.4 has other words for the same calls.
        let mut released = trees.released;
        released.iter_mut().for_each(ContextTree::use_released_words);
        match difference(&old, &render(released, path)?) {
            Some(_) => Err(format!("the chart has changed; {advice}\n{listed}")),
            None => Ok(()),
        }
    }
}

/// Returns the content of a test's file.
fn render(tree: Option<ContextTree>, path: &Path) -> Result<Vec<u8>, String> {
    let no_span = "the test's thread has recorded no span at the chart's level";
    let mut tree = tree.ok_or(no_span)?;
    tree.forget_times();

    let graph = tree.default_chart(&Default::default()).map_err(|_| no_span)?;
    file::render(&graph, path).map_err(|error| error.to_string())
}

/// Lists the lines that only one of two files has. Git may have changed the line endings.
fn difference(old: &[u8], new: &[u8]) -> Option<String> {
    /// The numbers of lines from each file, and of characters from each line, that fit a terminal.
    const MAX_LINES: usize = 8;
    const MAX_CHARACTERS: usize = 120;

    let (Ok(old), Ok(new)) = (str::from_utf8(old), str::from_utf8(new)) else {
        return (old != new).then(String::new);
    };
    if old.lines().eq(new.lines()) {
        return None;
    }

    let (old, new) = (texts(old), texts(new));
    let mut listed = String::new();
    for (sign, own, other) in [('-', &old, &new), ('+', &new, &old)] {
        for line in own.iter().filter(|line| !other.contains(line)).take(MAX_LINES) {
            listed += &format!("{sign} {}\n", String::from_iter(line.chars().take(MAX_CHARACTERS)));
        }
    }
    Some(listed)
}

/// Returns the lines of a chart. Of an SVG, those are its tooltips: any change moves all coordinates.
fn texts(chart: &str) -> Vec<String> {
    if !chart.starts_with("<svg") {
        return chart.lines().map(|line| line.trim().to_owned()).collect();
    }
    let titles = chart.split("<title>").skip(1).filter_map(|rest| rest.split_once("</title>"));
    titles.map(|(title, _)| title.replace("&#10;", ", ").replace('\n', ", ")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_difference_of_two_pictures_names_the_call() {
        let svg = |name| {
            format!("<svg>\n<g x=\"{name}\"><title>pay</title></g><title>{name}</title></svg>")
        };
        let listed = difference(svg("log").as_bytes(), svg("audit").as_bytes());
        assert_eq!(listed.as_deref(), Some("- log\n+ audit\n"));
        assert_eq!(difference(b"a\r\nb\r\n", b"a\nb\n"), None);
    }
}
