//! Starts the process under test, injects faults into it, and runs `raftlens slow` on its recording.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use tempfile::TempDir;

use crate::client_log;
use crate::expected::Expected;
use crate::load::{self, Load};

/// The variable that gives the child the directory of its run.
const DIRECTORY: &str = "RAFTLENS_FAULTS_DIRECTORY";
/// The symbolic link from which `shim.c` reads the fault, in that directory.
const FAULT_LINK: &str = "fault";
/// The duration of the healthy load before and after a fault.
const HEALTHY: Duration = Duration::from_millis(1_500);
/// The longest wait for the child to stop, which only ends a hang.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// A file system in memory, on which the host's disk adds no fault.
const SHARED_MEMORY: &str = "/dev/shm";
/// The free space that it must have, in KiB. RocksDB preallocates its WAL files.
const MIN_FREE_KIB: u64 = 1 << 20;

/// A group of system calls in `shim.c`.
#[derive(Clone, Copy)]
pub(crate) enum Call {
    Sync,
    Read,
    Write,
}

/// A store, and a glob for some of its files.
type Files = (u64, &'static str);

/// A process that is killed when a test ends early.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A running cluster under load.
pub(crate) struct Lab {
    process: Process,
    answers: BufReader<ChildStdout>,
    leader: u64,
    directory: TempDir,
}

/// Says why a case does not run. The test harness would capture `eprintln!`.
pub(crate) fn skip(reason: &str) {
    std::io::stderr().write_all(format!("SKIPPED: {reason}\n").as_bytes()).unwrap();
}

impl Lab {
    /// Returns after a period of healthy load, or `None` if the system lacks something. In the child, this
    /// is the process under test, and does not return.
    pub(crate) fn start(load: Load) -> Option<Lab> {
        if let Some(directory) = env::var_os(DIRECTORY) {
            load::run(load, Path::new(&directory));
            std::process::exit(0);
        }

        let shim = build_shim().inspect_err(|reason| skip(reason)).ok()?;
        let directory = run_directory();
        let mut child = Command::new(env::current_exe().unwrap())
            .args(["--exact", &case_name(), "--ignored", "--nocapture"])
            .env(DIRECTORY, directory.path())
            .env("RAFTLENS_FAULT", directory.path().join(FAULT_LINK))
            .env("LD_PRELOAD", shim)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();

        let mut answers = BufReader::new(child.stdout.take().unwrap());
        let process = Process(child);
        let leader = next_answer(&mut answers);
        thread::sleep(HEALTHY);
        Some(Lab { process, answers, leader, directory })
    }

    /// Returns the store that led at the start.
    pub(crate) fn leader(&self) -> u64 {
        self.leader
    }

    /// Returns another store, from which the mixed load reads.
    pub(crate) fn follower(&self) -> u64 {
        if self.leader == 2 { 3 } else { 2 }
    }

    pub(crate) fn process_id(&self) -> u32 {
        self.process.0.id()
    }

    /// Sends a signal, such as `STOP`.
    pub(crate) fn signal(&self, name: &str) {
        let command = format!("kill -s {name} {}", self.process_id());
        assert!(Command::new("sh").args(["-c", &command]).status().unwrap().success());
    }

    /// Runs a command of the load to its end.
    pub(crate) fn run(&mut self, command: &str, duration: Duration) {
        let input = self.process.0.stdin.as_mut().unwrap();
        writeln!(input, "{command} {}", duration.as_millis()).unwrap();
        next_answer(&mut self.answers);
    }

    /// Delays each such call, until [`heal`](Self::heal).
    pub(crate) fn delay(&self, call: Call, files: Files, delay: Duration) {
        self.inject(call, files, delay, 0);
    }

    /// Fails each such call with an error number, until [`heal`](Self::heal).
    pub(crate) fn fail(&self, call: Call, files: Files, errno: i32) {
        self.inject(call, files, Duration::ZERO, errno);
    }

    fn inject(&self, call: Call, (store, glob): Files, delay: Duration, errno: i32) {
        let call = match call {
            Call::Sync => "sync",
            Call::Read => "read",
            Call::Write => "write",
        };
        let fault = format!("{call} {} {errno} */store-{store}/{glob}", delay.as_millis());
        std::os::unix::fs::symlink(fault, self.directory.path().join(FAULT_LINK)).unwrap();
    }

    pub(crate) fn heal(&self) {
        fs::remove_file(self.directory.path().join(FAULT_LINK)).unwrap();
    }

    /// Stops the cluster after a period of healthy load. The recording is what `TracedCluster::stop` returns.
    pub(crate) fn stop(mut self) -> Run {
        thread::sleep(HEALTHY);
        drop(self.process.0.stdin.take());

        let start = Instant::now();
        while self.process.0.try_wait().unwrap().is_none() {
            assert!(start.elapsed() < STOP_TIMEOUT, "the cluster does not stop");
            thread::sleep(Duration::from_millis(20));
        }
        assert!(self.process.0.wait().unwrap().success(), "the process under test failed");

        let recording = self.directory.path().join(load::SAVED);
        Run { directory: self.directory, recording, max_loss: None }
    }

    /// Sends SIGKILL. The recording is what the cluster has written, and may lack the last `max_loss`.
    pub(crate) fn kill(self, max_loss: Duration) -> Run {
        drop(self.process);

        let recording = self.directory.path().join(load::DATA).join("recording");
        Run { directory: self.directory, recording, max_loss: Some(max_loss) }
    }
}

/// The files of a process that has ended.
pub(crate) struct Run {
    directory: TempDir,
    recording: PathBuf,
    max_loss: Option<Duration>,
}

impl Run {
    /// Returns RocksDB's own log of a store.
    pub(crate) fn rocksdb_log(&self, store: u64) -> String {
        let data = self.directory.path().join(load::DATA);
        fs::read_to_string(data.join(format!("store-{store}/LOG"))).unwrap()
    }

    /// Compares the report with the fault and the client's log. It keeps the recording of a failed case.
    #[track_caller]
    pub(crate) fn check(self, expected: Expected) {
        let report = serde_json::from_str(&self.slow(&["--json"])).unwrap();
        let client_log = self.directory.path().join(load::CLIENT_LOG);
        let mistakes = expected.mistakes(&report, &client_log::read(&client_log), self.max_loss);
        if mistakes.is_empty() {
            return;
        }

        let kept = build_directory().join(case_name());
        let _ = fs::remove_dir_all(&kept);
        fs::create_dir(&kept).unwrap();
        Command::new("cp").arg("-R").args([&self.recording, &client_log, &kept]).status().unwrap();

        let (mistakes, report) = (mistakes.join("\n"), self.slow(&[]));
        panic!("{mistakes}\n\n{report}\nThe recording is in {}", kept.display());
    }

    fn slow(&self, options: &[&str]) -> String {
        let mut command = Command::new(raftlens());
        let output = command.arg("slow").arg(&self.recording).args(options).output().unwrap();

        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }
}

/// Returns the CLI: the one in the variable `RAFTLENS`, or else that of this build.
fn raftlens() -> OsString {
    env::var_os("RAFTLENS").unwrap_or_else(|| env!("CARGO_BIN_EXE_raftlens").into())
}

fn case_name() -> String {
    thread::current().name().unwrap().to_owned()
}

fn next_answer(answers: &mut BufReader<ChildStdout>) -> u64 {
    let mut lines = answers.lines().map(Result::unwrap);
    let answer = lines.find_map(|line| line.strip_prefix(load::ANSWER)?.parse().ok());
    answer.unwrap_or_else(|| panic!("the process under test has ended"))
}

fn build_directory() -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("faults");
    fs::create_dir_all(&directory).unwrap();
    directory
}

/// Compiles `shim.c`, or says what the lab lacks.
fn build_shim() -> Result<PathBuf, String> {
    if !cfg!(all(target_os = "linux", target_env = "gnu")) {
        return Err("the faults need Linux with glibc".to_owned());
    }
    if !cfg!(feature = "rocksdb") {
        return Err("the faults need the feature `rocksdb`".to_owned());
    }

    let library = build_directory().join(format!("{}.so", case_name()));
    let source = library.with_extension("c");
    fs::write(&source, include_str!("shim.c")).unwrap();

    let mut compiler = Command::new("cc");
    compiler.args(["-std=gnu23", "-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl");
    let status = compiler.status().map_err(|error| format!("there is no C compiler: {error}"))?;
    assert!(status.success(), "shim.c does not compile");
    Ok(library)
}

fn run_directory() -> TempDir {
    let has_room = free_kib(SHARED_MEMORY).is_some_and(|free| free >= MIN_FREE_KIB);
    if has_room && let Ok(directory) = tempfile::tempdir_in(SHARED_MEMORY) {
        return directory;
    }
    tempfile::tempdir().unwrap()
}

fn free_kib(directory: &str) -> Option<u64> {
    // In the POSIX format, it is the fourth column of the second line.
    let table = Command::new("df").args(["-Pk", directory]).output().ok()?.stdout;
    String::from_utf8(table).ok()?.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()
}
