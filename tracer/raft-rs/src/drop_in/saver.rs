//! Starts the recording of a process, and saves it: what is new every second, and all of it on a signal, at
//! exit, and after an incident.
//!
//! One thread writes the files. The exit hook only asks it to, and waits with a deadline.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, Once, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use std::{env, fmt, fs, io, process};

use raftlens_record::internal::background;
use raftlens_record::model::Value;
use raftlens_record::recorder::FlightRecorder;

use super::ids::hash;
use super::process::{GLOBAL, Recording, warn};
use super::rolling::Rolling;

/// The interval at which the thread looks for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval at which it writes what is new, and looks for an incident. Both visit every replica.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The time from an incident to its dump: an election timeout, so that the dump has the consequences.
const AFTERMATH: Duration = Duration::from_secs(2);
/// Minimum interval between the dumps of incidents, as between those of panics.
const MIN_DUMP_INTERVAL: Duration = Duration::from_secs(10);
/// The longest that a process waits for its last dump. A full one takes a fraction of a second.
const EXIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The sleep of the recorder's thread. A pause of the process shows from twice this length.
const PAUSE_RESOLUTION: Duration = Duration::from_millis(10);

/// The progress of the last dump.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Exit {
    NotYet,
    Requested,
    Saved,
}

static EXIT: Mutex<Exit> = Mutex::new(Exit::NotYet);
static EXIT_CHANGED: Condvar = Condvar::new();
/// The ID of the process that has the thread. A forked child has none.
static OWNER: AtomicU32 = AtomicU32::new(0);

/// The reason why [`record`] could not start.
#[derive(Debug)]
#[non_exhaustive]
pub enum RecordError {
    /// The directory could not be created.
    Directory {
        /// The directory.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The thread or the signal handler could not be set up.
    System(io::Error),
    /// The process records already.
    AlreadyRecording,
}

impl fmt::Display for RecordError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordError::Directory { path, source } => {
                write!(f, "cannot create {}: {source}; choose a writable directory", path.display())
            }
            RecordError::System(source) => {
                write!(
                    f,
                    "cannot start the thread that saves traces: {source}; check the limits of the process"
                )
            }
            RecordError::AlreadyRecording => {
                f.write_str("this process records already; call `record` once")
            }
        }
    }
}

impl std::error::Error for RecordError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            RecordError::Directory { source, .. } | RecordError::System(source) => Some(source),
            RecordError::AlreadyRecording => None,
        }
    }
}

/// Records every drop-in `RawNode` and marked handler of this process, into `store-ID.otlp.pb` in `directory`.
///
/// It installs no subscriber, so any logger stays as it is. The file is replaced on `SIGUSR1`, when the process
/// exits normally, and two seconds after an incident, at most once in ten seconds. In between, what is new goes to
/// further files `store-ID.*.otlp.pb` every second, so the recording survives any signal. The files of the previous
/// run become `store-ID.previous.*`; two runs before it are kept too, among them the first of a crash loop.
/// A daemon must call this after it has forked.
///
/// # Errors
///
/// [`RecordError`], after which the store can run without a recording.
pub fn record(directory: impl AsRef<Path>) -> Result<(), RecordError> {
    static STARTING: Mutex<()> = Mutex::new(());
    let _starting = lock(&STARTING);
    if GLOBAL.get().is_some() {
        return Err(RecordError::AlreadyRecording);
    }

    // The host may change its working directory later.
    let path = directory.as_ref();
    let directory = fs::create_dir_all(path).and_then(|()| std::path::absolute(path));
    let directory =
        directory.map_err(|source| RecordError::Directory { path: path.to_owned(), source })?;

    let is_signalled = Arc::new(AtomicBool::new(false));
    #[cfg(unix)]
    signal_hook::flag::register(signal_hook::consts::SIGUSR1, Arc::clone(&is_signalled))
        .map_err(RecordError::System)?;

    let recording = Recording::new(new_recorder()).ok_or(RecordError::AlreadyRecording)?;
    let saver = Saver { recording: recording.clone(), directory, is_signalled, rolling: None };
    background::spawn("raftlens-saver", move || saver.run()).map_err(RecordError::System)?;

    GLOBAL.get_or_init(|| recording);
    OWNER.store(process::id(), Ordering::Relaxed);
    background::at_exit(save_at_exit);
    Ok(())
}

/// Returns a recorder that is no subscriber, and so needs no memory for spans of its own.
fn new_recorder() -> FlightRecorder {
    // Processes in containers have the same process ID.
    let started = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let instance = hash([process::id().into(), started.as_secs(), started.subsec_nanos().into()]);

    let mut builder = FlightRecorder::builder()
        .memory_bytes(0)
        .poll_every(Some(PAUSE_RESOLUTION))
        .resource("service.instance.id", Value::Str(format!("{instance:016x}").into()));
    if env::var_os("OTEL_SERVICE_NAME").is_none() {
        builder = builder.service_name("store");
    }
    builder.build()
}

extern "C" fn save_at_exit() {
    if OWNER.load(Ordering::Relaxed) != process::id() {
        return;
    }

    let mut exit = lock(&EXIT);
    *exit = Exit::Requested;
    EXIT_CHANGED.notify_all();
    drop(EXIT_CHANGED.wait_timeout_while(exit, EXIT_TIMEOUT, |exit| *exit != Exit::Saved));
}

/// The state of the thread that writes the files.
struct Saver {
    recording: Recording,
    directory: PathBuf,
    is_signalled: Arc<AtomicBool>,
    /// `None` until a node has run. A process that only prints its usage replaces no file.
    rolling: Option<Rolling>,
}

impl Saver {
    fn run(mut self) {
        let (mut next_round, mut not_before) = (Instant::now(), Instant::now());
        let mut due: Option<Instant> = None;

        while !sleep_unless_exiting() {
            let now = Instant::now();
            let is_due = due.take_if(|due| now >= *due).is_some();
            if is_due {
                not_before = now + MIN_DUMP_INTERVAL;
            }
            if self.is_signalled.swap(false, Ordering::Relaxed) || is_due {
                self.save(Rolling::write_all);
            }

            // The first file follows the first node at once.
            if now < next_round && self.rolling.is_some() {
                continue;
            }
            next_round = now + ROUND_INTERVAL;
            self.save(Rolling::write_new);

            let Recording { process, recorder } = &self.recording;
            if due.is_none() && process.take_incident(recorder.monotonic_ns()) {
                due = Some(not_before.max(now + AFTERMATH));
            }
        }

        self.save(Rolling::write_all);
        *lock(&EXIT) = Exit::Saved;
        EXIT_CHANGED.notify_all();
    }

    fn save(&mut self, write: fn(&mut Rolling, &Recording) -> io::Result<()>) {
        let Some(store) = self.recording.process.first_store() else { return };

        // Nothing is written until the previous run is out of the way.
        let rolling = match self.rolling.take() {
            Some(rolling) => Ok(rolling),
            None => Rolling::start(&self.directory, store),
        };
        let result =
            rolling.and_then(|rolling| write(self.rolling.insert(rolling), &self.recording));

        if let Err(error) = result {
            static WARNED: Once = Once::new();
            let directory = self.directory.display();
            let text = format!(
                "the recording cannot be written to {directory}: {error}. The write is retried silently; \
                 check that the directory is writable and has free space"
            );
            warn(&WARNED, &text);
        }
    }
}

/// Locks a mutex, also after a panic of the host.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sleeps for one interval, and returns whether the process exits.
fn sleep_unless_exiting() -> bool {
    let waited =
        EXIT_CHANGED.wait_timeout_while(lock(&EXIT), POLL_INTERVAL, |exit| *exit == Exit::NotYet);
    *waited.unwrap_or_else(PoisonError::into_inner).0 != Exit::NotYet
}
