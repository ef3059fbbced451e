//! Runs a whole program with a chart. It sets the global subscriber, so each is a child process.

use std::fs;
use std::process::Command;

const CHILD: &str = "RAFTLENS_TEST_CHILD";

/// What a program has left.
pub(crate) struct Outcome {
    directory: tempfile::TempDir,
    pub(crate) stderr: String,
}

impl Outcome {
    /// Returns the standard error with `DIR` in place of the program's directory.
    pub(crate) fn messages(&self) -> String {
        let directory = self.directory.path().canonicalize().unwrap();
        self.stderr.trim_end().replace(directory.to_str().unwrap(), "DIR")
    }

    pub(crate) fn read(&self, file: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.directory.path().join(file)).unwrap()).into_owned()
    }
}

/// Runs `program` in a child process, in a new directory.
pub(crate) fn run(program: fn()) -> Outcome {
    if std::env::var_os(CHILD).is_some() {
        program();
        std::process::exit(0);
    }

    let directory = tempfile::tempdir().unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", std::thread::current().name().unwrap(), "--nocapture"]);
    let output = child.env(CHILD, "1").current_dir(&directory).output().unwrap();

    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stderr}");
    Outcome { directory, stderr }
}

/// Returns the number that follows a text.
pub(crate) fn number_after(chart: &str, text: &str) -> u64 {
    let (_, rest) = chart.split_once(text).unwrap_or_else(|| panic!("no {text} in {chart}"));
    let digits = rest.chars().filter(|it| *it != ',').take_while(char::is_ascii_digit);
    String::from_iter(digits).parse().unwrap_or_else(|_| panic!("no number after {text}: {chart}"))
}
