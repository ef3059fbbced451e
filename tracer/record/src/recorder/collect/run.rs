//! Records every trace of one run, such as that of a traced cluster. A global recorder serves several in turn.

use std::time::Duration;

use raftlens_model::TraceSet;

use crate::recorder::FlightRecorder;
use crate::recorder::collect::dump::snapshot;

#[doc(hidden)]
impl FlightRecorder {
    /// Forgets the traces and losses so far, and keeps every trace from now on.
    ///
    /// Timestamps start from the present wall clock and then ignore it, because a step could not correct
    /// those that are already in a file.
    pub fn begin_run(&self) {
        let recording = &self.0.recording;
        self.keep_all_for(Duration::MAX);

        let mut collector = self.0.collector();
        collector.poll(recording, false);
        drop(collector.store.take());
        recording.counters.begin_run();
        recording.timer.pin();
    }

    /// Returns what a dump would hold: the kept and the open traces, and the number of those that were lost.
    pub fn run_traces(&self) -> TraceSet {
        let traces = snapshot(self.0.collector(), &self.0);
        self.0.deliver(false);
        traces
    }
}
