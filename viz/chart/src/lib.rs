//! One line draws the call flow of a program's `tracing` spans.
//!
//! ```
//! # let directory = tempfile::tempdir().unwrap();
//! # std::env::set_current_dir(&directory).unwrap();
//! let _chart = raftlens_chart::chart("flow.svg");
//! ```
//!
#![doc = include_str!("../flow.svg")]
//!
//! Put it first in `main`. The file is written when the guard is dropped or the process exits, and every few
//! seconds until then, for a program that hangs or ends by a signal. Its extension selects the format: `svg`, `dot`
//! or `mmd` (Mermaid), and `png` or `pdf` with the feature of that name. Enable the feature `tokio` to see which
//! calls were spawned or cancelled.
//!
//! | to | use |
//! |---|---|
//! | keep the program's logger | [`chart_beside`] |
//! | save the spans for `raftlens slow` and Jaeger | [`Guard::save_spans`] |
//! | set the level, the memory or the span of a request, or get exact counts under any load | [`Options`] |
//! | keep a chart in the docs current | [`TestChart`] |
//!
//! A chart never ends or blocks the program. A thread of its own does the work, and drops whole requests if it cannot
//! keep up. The end of the program waits for the file for at most ten seconds. Whatever goes wrong is one line on
//! stderr.
//!
//! # Files
//!
//! No signal handler is installed. After Ctrl-C, the last saved chart remains, with `(so far)` in its title. While
//! the program is idle, the file is written ever more rarely, so the time of an open call is a lower bound. A
//! forked child draws to a file with its process ID, such as `flow.4711.svg`. A daemon that drops the guard after
//! its parent has ended also replaces `flow.svg`.
//!
//! Times come from a monotonic clock. All saved spans get the offset that gives the latest ones their wall-clock
//! time, so older ones are off by any step or drift since then.
//!
//! # Under load
//!
//! The chart's thread adds up some hundred thousand spans per second, and a tenth of that in a debug build. It
//! absorbs a burst of about 5,000 requests. If the program is faster for longer, the chart has a sample:
//!
//! - Whole requests are dropped at their start, or whole subtrees below a span that stays open. A rare step or a
//!   hang within them is dropped too.
//! - A callsite with few calls is not dropped, so the phases of a tool remain.
//! - At a busy callsite, each route has a reserve of eight calls. Among hundreds of busy routes, or names that
//!   contain IDs, a rare one may find its reserve used up.
//!
//! With [`Options::exact_counts`] the program waits instead, and that time is part of the enclosing span.
//!
//! # Long runs
//!
//! Memory depends on the shape of the program, and not on its duration. Beyond 10,000 spans, the chart can differ
//! from that of `raftlens draw`:
//!
//! - No task is drawn `during` a step; it stays a root.
//! - Exclusive branches may stand in another order, and `concurrent` compares only calls that end within about
//!   2,000 spans of each other.
//! - The total time of a step is an estimate if its calls overlap, or if it is shared code.
//! - A span keeps the name and the caller that it had when its first callees were added.
//!
//! | limit | beyond it |
//! |---|---|
//! | open spans have a quarter of [`Options::memory_bytes`], at 2 KiB or more per request | new requests are dropped |
//! | saved spans have the rest | the oldest requests are evicted; the chart still has them |
//! | 10,000 names, 30,000 call paths and 500 levels, which take up to 130 MiB more | spans go to `all further spans` |
//! | about 1,000 spans per trace, or 40 if thousands are open | it is unknown whether later tasks were awaited |
//!
//! # Beside a logger of `log`
//!
//! A logger such as `env_logger` gets the same records as before, with two exceptions. At the level TRACE, an
//! `async fn` with `#[instrument]` also logs its polls. With a `max_level_*` feature of `tracing`, events beyond
//! that level no longer reach the logger, unless its feature `log-always` is on.

mod file;
mod guard;
mod jobs;
mod options;
mod output;
mod owner;
mod schedule;
mod shared;
mod stored;
mod test_chart;
mod tree;
mod warnings;

use std::path::Path;

pub use guard::Guard;
pub use options::Options;
pub use test_chart::TestChart;

/// Records the spans of the whole program at the level INFO, and draws them to `path`.
///
/// It becomes the global subscriber. A program that sets one itself needs [`chart_beside`]: its `init()` would
/// panic, and its `try_init()` fail. A logger of `log`, such as `env_logger`, keeps its records.
pub fn chart(path: impl AsRef<Path>) -> Guard {
    Options::default().chart(path)
}

/// Installs `logger`, and draws the spans that it enables to `path`. Call it in place of `logger.init()`.
///
/// The program logs and evaluates what it would with the logger alone.
///
/// ```no_run
/// let logger = tracing_subscriber::registry(); // With your filter and layers.
/// let _chart = raftlens_chart::chart_beside("flow.svg", logger);
/// ```
pub fn chart_beside(
    path: impl AsRef<Path>,
    logger: impl tracing::Subscriber + Send + Sync,
) -> Guard {
    Options::default().chart_beside(path, logger)
}
