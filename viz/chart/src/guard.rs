//! The part of a chart that runs on the program's threads: it starts our thread, asks it to finish, and waits.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raftlens_record::internal::background;

use crate::shared::{Chart, Ending};
use crate::{owner, warnings};

/// The pause of a program that waits for our thread. It takes no lock, which a signal handler might hold.
const WAIT_INTERVAL: Duration = Duration::from_millis(1);

/// The chart of this process, for its exit. It is the global subscriber's, so there is only one.
static RUNNING: OnceLock<Arc<Chart>> = OnceLock::new();

/// Ends the chart when it is dropped, and waits for its file, at most for [`Options::exit_timeout`]. Bind it to a name
/// such as `_chart`: `let _ =` drops it at once.
///
/// [`Options::exit_timeout`]: crate::Options::exit_timeout
#[must_use = "the chart is written, and ends, when this is dropped"]
pub struct Guard(State);

enum State {
    Running(Arc<Chart>),
    /// There is no chart, and this thread says why.
    Refused(Option<Printer>),
}

/// The handle of a thread that prints. It has no other state, so a guard stays unwind-safe.
type Printer = std::panic::AssertUnwindSafe<JoinHandle<()>>;

impl Guard {
    pub(crate) fn start(chart: Chart) -> Guard {
        let chart = Arc::new(chart);
        let own = Arc::clone(&chart);
        if let Err(error) = chart.recorder.start_chart(move || owner::run(&own)) {
            chart.recorder.stop_chart();
            let path = chart.path.display();
            return Guard::refused(format!("{path} is not written: no thread can start: {error}"));
        }

        if RUNNING.set(Arc::clone(&chart)).is_ok() {
            background::at_exit(end_at_exit);
        }
        Guard(State::Running(chart))
    }

    pub(crate) fn without_chart(path: &Path) -> Guard {
        Guard::refused(format!(
            "{} is not written, because the program already has a subscriber; pass that to \
             `chart_beside` in place of its `init()`",
            path.display()
        ))
    }

    fn refused(reason: String) -> Guard {
        Guard(State::Refused(warnings::print(&[reason]).map(std::panic::AssertUnwindSafe)))
    }

    /// Also keeps the spans, and writes them to `path` as OTLP protobuf, whose conventional extension is
    /// `.otlp.pb`. Call it at the start.
    ///
    /// `raftlens slow` and `raftlens draw` read that file, and `raftlens convert` prepares it for Jaeger.
    /// Of their fields, the spans have only numbers, booleans and those that name them. Beyond
    /// [their memory](crate::Options::memory_bytes) the oldest are dropped, and slow or failed requests last.
    pub fn save_spans(self, path: impl AsRef<Path>) -> Guard {
        if let State::Running(chart) = &self.0 {
            chart.set_spans_path(path.as_ref());
        }
        self
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        match &self.0 {
            State::Running(chart) => end(chart, Ending::Guard),
            State::Refused(Some(printer)) => {
                wait_until(Instant::now(), warnings::TIMEOUT, || printer.is_finished());
            }
            State::Refused(None) => {}
        }
    }
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let path = match &self.0 {
            State::Running(chart) => Some(&chart.path),
            State::Refused(_) => None,
        };
        f.debug_tuple("Guard").field(&path).finish()
    }
}

/// Ends the chart of a program that exits without dropping the guard.
extern "C" fn end_at_exit() {
    if let Some(chart) = RUNNING.get() {
        end(chart, Ending::Exit);
    }
}

/// Asks our thread to finish. All callers share one deadline, and need hardly any stack.
fn end(chart: &Chart, ending: Ending) {
    // A forked child without a span of its own has no thread, and nothing to draw.
    if !chart.recorder.stop_chart() {
        return;
    }

    let requested = chart.request_end(ending);
    wait_until(requested, chart.exit_timeout, || chart.is_finished());
}

/// Sleeps until a condition holds, or until `timeout` has passed since `start`.
pub(crate) fn wait_until(start: Instant, timeout: Duration, mut is_done: impl FnMut() -> bool) {
    while !is_done() && start.elapsed() < timeout {
        std::thread::sleep(WAIT_INTERVAL);
    }
}
