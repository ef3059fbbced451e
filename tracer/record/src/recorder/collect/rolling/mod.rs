//! Writes the kept traces to rotating files every second, so that a recording survives its process.
//!
//! ```text
//! collector -> unwritten.rs -> rounds.rs -> the directory of this run (directory.rs)
//! ```
//!
//! It needs no signal handler or panic hook, and never calls fsync: the page cache outlives a process,
//! though not its machine.
//!
//! Each round adds files of OTLP protobuf, and appends to none. SIGKILL can end a `write` between two pages,
//! which would leave a truncated file.

mod directory;
mod earlier_runs;
mod rounds;

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

pub use self::earlier_runs::Runs;
use self::rounds::{Last, Rounds};
use crate::recorder::FlightRecorder;
use crate::recorder::collect::collector::overdue_traces;
use crate::recorder::collect::unwritten::Unwritten;
use crate::warn::warn;
use crate::{background, fork};

/// The time between two writes. A process that dies may lose 3 s, which leaves 2 s for a busy host.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// The longest wait for the last write, which only a hung disk or a full queue reaches.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The place and the limits of a rolling recording.
#[derive(Clone, Debug)]
pub struct RollingOptions {
    /// The directory of the run. It is created with the first file.
    pub directory: PathBuf,
    /// The limit on its files together, in bytes.
    pub max_bytes: u64,
    /// The free space that it leaves on its file system, in bytes.
    pub reserve_bytes: u64,
    /// Returns the free space of the file system of a directory in bytes, if that is known.
    pub free_bytes: fn(&Path) -> Option<u64>,
}

/// The thread that writes the traces of one recorder. Dropping it writes the rest.
#[derive(Debug)]
pub struct RollingWriter {
    recorder: FlightRecorder,
    /// The [salt](fork::salt) of the process that has the thread.
    process: u64,
    /// Gives the thread its last traces.
    last: Sender<Last>,
    /// Disconnects when the thread has ended. The mutex only makes it `Sync`.
    ended: Mutex<Receiver<()>>,
}

impl RollingWriter {
    /// Starts to write the traces that `recorder` keeps from now on. A recorder can have one writer at a time.
    ///
    /// No error reaches the caller: the first one is reported on stderr, and the write is tried again.
    pub fn start(recorder: &FlightRecorder, mut options: RollingOptions) -> RollingWriter {
        // The program may change its working directory.
        if let Ok(directory) = std::path::absolute(&options.directory) {
            options.directory = directory;
        }

        let rounds = Rounds::new(recorder.clone(), &options);
        recorder.0.collector().unwritten = Some(Unwritten::default());

        let ((last, last_traces), (running, ended)) = (channel(), channel());
        let spawned = background::spawn("raftlens-writer", move || {
            write_until_last(rounds, &last_traces);
            drop(running);
        });
        if let Err(error) = spawned {
            recorder.0.collector().unwritten = None;
            let directory = options.directory.display();
            warn(&format!("nothing is written to {directory}, as no thread can start: {error}"));
        }

        let (recorder, ended) = (recorder.clone(), Mutex::new(ended));
        RollingWriter { recorder, process: fork::salt(), last, ended }
    }
}

impl Drop for RollingWriter {
    fn drop(&mut self) {
        // Taken here, because the recorder may begin another run while the thread waits for its disk.
        let recording = &self.recorder.0.recording;
        let mut collector = self.recorder.0.collector();
        collector.poll(recording, false);
        let finished = collector.unwritten.take().unwrap_or_default();
        let last = Last { finished, open: overdue_traces(recording, Duration::ZERO) };
        drop(collector);

        // A forked child has no such thread.
        if self.process == fork::salt() && self.last.send(last).is_ok() {
            let ended = self.ended.get_mut().unwrap_or_else(PoisonError::into_inner);
            let _ = ended.recv_timeout(LAST_WRITE_TIMEOUT);
        }
    }
}

fn write_until_last(mut rounds: Rounds, last_traces: &Receiver<Last>) {
    rounds.move_earlier_run();

    loop {
        match last_traces.recv_timeout(WRITE_INTERVAL) {
            Err(RecvTimeoutError::Timeout) => rounds.write_new(),
            last => return rounds.write_last(last.unwrap_or_default()),
        }
    }
}
