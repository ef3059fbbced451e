//! One run of `raftlens demo`, shared by the tests that only need its output.

use std::fs;
use std::path::Path;
use std::process::Output;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use crate::program;

/// A finished run. Its files are in `out` below `folder`, and its temporary directory is `tmp`.
pub(crate) struct Demo {
    pub(crate) folder: tempfile::TempDir,
    pub(crate) output: Output,
}

/// Waits until no other test measures the latencies of a real cluster.
pub(crate) fn real_time_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the demo on the first call.
pub(crate) fn demo() -> &'static Demo {
    static DEMO: OnceLock<Demo> = OnceLock::new();
    DEMO.get_or_init(|| {
        let _turn = real_time_turn();
        let folder = tempfile::tempdir().unwrap();
        let temporary = folder.path().join("tmp");
        fs::create_dir(&temporary).unwrap();

        let output = program::command(".")
            .env("TMPDIR", temporary)
            .env_remove("OTEL_EXPORTER_OTLP_ENDPOINT")
            .args(["demo", "-v", "--output"])
            .arg(folder.path().join("out"))
            .output()
            .unwrap();
        Demo { folder, output }
    })
}

/// Copies the demo's files into `directory`, where a test may add its own.
pub(crate) fn copy_demo_output(directory: &Path) {
    let Demo { folder, output } = demo();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    fs::create_dir_all(directory).unwrap();
    for entry in fs::read_dir(folder.path().join("out")).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), directory.join(entry.file_name())).unwrap();
    }
}
