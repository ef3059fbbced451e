//! Decides when the files of a chart are written: early, from time to time, at exit, and when its guard is dropped.

use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use raftlens_record::background;
use raftlens_record::recorder::FlightRecorder;

use crate::writer::{self, Writer};

/// The time until the first drawing, and between the first two: less than it takes to press Ctrl-C.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
/// The time to which that doubles: about that of a change to the terminal to press Ctrl-C.
const INTERVAL: Duration = Duration::from_secs(2);
/// The number of drawings without a span until stderr says so: ten seconds, in which a first request can be sent.
const MAX_ATTEMPTS_WITHOUT_SPAN: u32 = 100;
/// Writing each file takes at most 1/N of one core.
const LOAD_DIVISOR: u32 = 20;

/// The chart of this process, for its exit. It is the global subscriber's, so there is only one.
static RUNNING: OnceLock<Weak<Writer>> = OnceLock::new();

/// Writes the chart when it is dropped. Bind it to a name such as `_chart`: `let _ =` drops it at once.
#[must_use = "the chart is written, and ends, when this is dropped"]
pub struct Guard(Option<Arc<Writer>>);

impl Guard {
    /// `selector` is what selects the spans, for advice.
    pub(crate) fn start(
        recorder: FlightRecorder,
        path: &Path,
        saved_bytes: usize,
        selector: &'static str,
    ) -> Guard {
        let writer = Arc::new(Writer::new(recorder, path, saved_bytes, selector));
        if RUNNING.set(Arc::downgrade(&writer)).is_ok() {
            background::at_exit(end_at_exit);
        }

        // Without the thread, the files are still written at the end.
        let weak = Arc::downgrade(&writer);
        let _ = background::spawn("raftlens-chart", move || {
            repeat(&weak, Writer::write_chart, Writer::warn_of_no_span)
        });
        Guard(Some(writer))
    }

    pub(crate) fn without_chart(path: &Path) -> Guard {
        writer::warn(&format!(
            "{} is not written, because the program already has a subscriber; pass that to \
             `chart_beside` in place of its `init()`",
            path.display()
        ));
        Guard(None)
    }

    /// Also keeps the spans, and writes them to `path` as OTLP protobuf, whose conventional extension is
    /// `.otlp.pb`. Call it at the start.
    ///
    /// `raftlens slow` and `raftlens draw` read that file, and `raftlens convert` prepares it for Jaeger.
    /// Of their fields, the spans have only numbers, booleans and those that name them. Beyond
    /// [their memory](crate::Options::memory_bytes) the oldest are dropped, and slow or failed requests last.
    pub fn save_spans(self, path: impl AsRef<Path>) -> Guard {
        // The spans may take seconds to write, which must not hold up the chart.
        if let Some(writer) = &self.0
            && writer.start_saving(path.as_ref())
        {
            let weak = Arc::downgrade(writer);
            let _ = background::spawn("raftlens-spans", move || {
                repeat(&weak, Writer::write_spans, |_| {})
            });
        }
        self
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(writer) = &self.0 {
            writer.end();
        }
    }
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Guard").field(&self.0.as_ref().map(|writer| writer.path())).finish()
    }
}

/// Ends the chart of a program that exits without dropping the guard. A forked child leaves it to its parent.
extern "C" fn end_at_exit() {
    if let Some(writer) = RUNNING.get().and_then(Weak::upgrade).filter(|writer| !writer.is_forked())
    {
        writer.end();
    }
}

/// Writes a file until the guard is dropped, since a signal ends a program without that. `write` returns whether
/// there was any span, and `warn` is called once if there is long none.
fn repeat(writer: &Weak<Writer>, write: fn(&Writer) -> bool, warn: fn(&Writer)) {
    let (mut interval, mut pause) = (FIRST_INTERVAL, FIRST_INTERVAL);
    let mut attempts_without_span: u32 = 0;
    loop {
        std::thread::sleep(pause);
        let Some(writer) = writer.upgrade() else { return };

        let start = Instant::now();
        if write(&writer) {
            pause = interval.max(start.elapsed() * LOAD_DIVISOR);
            interval = INTERVAL.min(interval * 2);
            continue;
        }

        attempts_without_span = attempts_without_span.saturating_add(1);
        if attempts_without_span == MAX_ATTEMPTS_WITHOUT_SPAN {
            warn(&writer);
        }
    }
}
