//! A host with a chart ends with its own status and within the deadline, however it ends, whichever standard stream it
//! holds, and whatever its disk does. This program is the test and, with `HOST_CASE` set, the host.

#[cfg(target_os = "linux")]
fn main() -> std::process::ExitCode {
    linux::main()
}

#[cfg(not(target_os = "linux"))]
fn main() {}

#[cfg(target_os = "linux")]
mod linux {
    use std::io::{Read as _, Write as _};
    use std::path::Path;
    use std::process::{Command, ExitCode, Stdio};
    use std::time::{Duration, Instant};
    use std::{fs, io, thread};

    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};
    use tracing::{debug_span, info_span};

    const CASE: &str = "HOST_CASE";
    /// The deadline of a host whose disk hangs. Any other has a long one, so that a starved machine gets its file.
    const SHORT_TIMEOUT: Duration = Duration::from_secs(2);
    const LONG_TIMEOUT: Duration = Duration::from_secs(60);
    /// The time that a host may take beyond its deadline: for its own work, on a starved machine.
    const SLACK: Duration = Duration::from_secs(7);
    /// The number of hosts at once. Most of their time is a wait.
    const THREADS: usize = 6;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Ending {
        Return,
        Exit,
        ExitFromSmallThread,
        Panic,
        Fork,
    }

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Stream {
        Stdin,
        Stdout,
        Stderr,
        /// Stderr is a full pipe, and a thread is blocked in a write to it.
        BlockedStderr,
    }

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Disk {
        Healthy,
        Full,
        Hanging,
    }

    #[derive(Clone, Copy, Debug)]
    struct Case {
        ending: Ending,
        stream: Stream,
        disk: Disk,
        /// The time until it ends, which falls before, into or after the first versions of the files.
        run_time: Duration,
        is_busy: bool,
    }

    /// Returns every combination, each with a random time and load.
    fn cases() -> Vec<Case> {
        use Ending::{Exit, ExitFromSmallThread, Fork, Panic, Return};

        let seed = std::env::var("RAFTLENS_SEED").map_or(0, |seed| seed.parse().unwrap());
        let mut random = SmallRng::seed_from_u64(seed);
        let mut cases = Vec::new();
        for ending in [Return, Exit, ExitFromSmallThread, Panic, Fork] {
            for stream in [Stream::Stdin, Stream::Stdout, Stream::Stderr, Stream::BlockedStderr] {
                for disk in [Disk::Healthy, Disk::Full, Disk::Hanging] {
                    let run_time = Duration::from_millis(random.random_range(0..350));
                    let is_busy = random.random_ratio(1, 4);
                    cases.push(Case { ending, stream, disk, run_time, is_busy });
                }
            }
        }
        cases
    }

    impl Case {
        fn timeout(self) -> Duration {
            if self.disk == Disk::Hanging { SHORT_TIMEOUT } else { LONG_TIMEOUT }
        }

        /// Lets the files of a process fail or block. Opening a FIFO blocks until it has a reader.
        fn break_disk(self, files: [String; 2]) {
            for file in files {
                match self.disk {
                    Disk::Healthy => {}
                    Disk::Full => std::os::unix::fs::symlink("/dev/full", file).unwrap(),
                    Disk::Hanging => {
                        let path = std::ffi::CString::new(file).unwrap();
                        // SAFETY: the pointer is to a live C string.
                        assert_eq!(unsafe { libc::mkfifo(path.as_ptr(), 0o600) }, 0);
                    }
                }
            }
        }
    }

    /// Makes two roots in a span that is filtered out, which gives the chart a warning to print.
    fn work() {
        let _file = debug_span!("file").entered();
        info_span!("parse").in_scope(|| {});
        info_span!("lint").in_scope(|| {});
    }

    fn host(case: Case) -> ExitCode {
        // The default hook would wait for the blocked stderr, also without a chart.
        std::panic::set_hook(Box::new(|_| {}));
        if case.stream == Stream::BlockedStderr {
            thread::spawn(|| io::stderr().lock().write_all(&vec![b'\n'; 1 << 20]));
            thread::sleep(Duration::from_millis(50));
        }

        case.break_disk(["flow.dot".to_owned(), "spans.otlp.pb".to_owned()]);
        let options = raftlens_chart::Options::default().memory_bytes(4 << 20);
        let _chart =
            options.exit_timeout(case.timeout()).chart("flow.dot").save_spans("spans.otlp.pb");

        // These are never released.
        match case.stream {
            Stream::Stdin => std::mem::forget(io::stdin().lock()),
            Stream::Stdout => std::mem::forget(io::stdout().lock()),
            Stream::Stderr => std::mem::forget(io::stderr().lock()),
            Stream::BlockedStderr => {}
        }

        work();
        if case.is_busy {
            thread::spawn(|| (0..).for_each(|_: u64| work()));
        }
        thread::sleep(case.run_time);

        match case.ending {
            Ending::Return => ExitCode::from(7),
            Ending::Exit => std::process::exit(7),
            Ending::ExitFromSmallThread => {
                let watchdog = thread::Builder::new().stack_size(32 << 10);
                watchdog.spawn(|| std::process::exit(7)).unwrap().join().unwrap()
            }
            Ending::Panic => panic!("the host's own"),
            Ending::Fork => fork_and_pass_on_the_status(case),
        }
    }

    fn fork_and_pass_on_the_status(case: Case) -> ExitCode {
        // SAFETY: glibc keeps its allocator usable in a child, and the child takes no lock of another thread.
        let child = unsafe { libc::fork() };
        if child == 0 {
            let id = std::process::id();
            case.break_disk([format!("flow.{id}.dot"), format!("spans.{id}.otlp.pb")]);
            info_span!("in_child").in_scope(|| {});
            std::process::exit(7);
        }

        let mut status = 0;
        // SAFETY: the pointer is to a live local variable.
        assert_eq!(unsafe { libc::waitpid(child, &raw mut status, 0) }, child);
        ExitCode::from(libc::WEXITSTATUS(status) as u8)
    }

    /// Runs one host, and checks its status, its time, its files and its warnings.
    fn check(number: usize, case: Case) {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("ending-{number}"));
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory).unwrap();

        let mut command = Command::new(std::env::current_exe().unwrap());
        command.env(CASE, number.to_string()).current_dir(&directory);
        let mut host = command.stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();

        // A parent waits for its child, and then for its own chart.
        let processes = if case.ending == Ending::Fork { 2 } else { 1 };
        let deadline = Instant::now() + case.timeout() * processes + SLACK;
        while host.try_wait().unwrap().is_none() && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(10));
        }
        let _ = host.kill();
        let expected = if case.ending == Ending::Panic { 101 } else { 7 };
        assert_eq!(host.wait().unwrap().code(), Some(expected), "{case:?}");

        if case.disk == Disk::Healthy {
            check_files(&directory, case);
        }
        if case.stream != Stream::BlockedStderr {
            let mut stderr = String::new();
            host.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
            let warning = match case.disk {
                Disk::Healthy | Disk::Full if case.ending == Ending::Fork => "a forked process",
                Disk::Healthy => "is filtered out",
                Disk::Full => "No space left on device",
                Disk::Hanging => "flow.dot is outdated or missing",
            };
            assert!(stderr.contains(warning), "{case:?}: {stderr}");
        }
    }

    fn check_files(directory: &Path, case: Case) {
        let chart = fs::read_to_string(directory.join("flow.dot")).unwrap();
        let is_final = chart.contains("lint") && !chart.contains("(so far)");
        assert!(is_final && !chart.contains("in_child"), "{case:?}: {chart}");

        let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        let dots = paths.filter(|path| path.extension().is_some_and(|it| it == "dot"));
        let charts = dots.filter_map(|path| fs::read_to_string(path).ok());
        let of_children = Vec::from_iter(charts.filter(|chart| chart.contains("in_child")));
        assert_eq!(of_children.len(), usize::from(case.ending == Ending::Fork), "{case:?}");
    }

    pub(super) fn main() -> ExitCode {
        let cases = cases();
        if let Ok(number) = std::env::var(CASE) {
            return host(cases[number.parse::<usize>().unwrap()]);
        }

        thread::scope(|scope| {
            for first in 0..THREADS {
                let own = cases.iter().copied().enumerate().skip(first).step_by(THREADS);
                scope.spawn(|| own.for_each(|(number, case)| check(number, case)));
            }
        });
        println!("{} hosts ended with their own status", cases.len());
        ExitCode::SUCCESS
    }
}
