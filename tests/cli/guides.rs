//! Runs the `raftlens` commands in the `sh` blocks of the guides, on inputs with the names that they use.

use std::fs;
use std::path::Path;
use std::process::Command;

use raftlens_test_support::http::{Server, response};
use raftlens_tracer::format::{self, Format};

use crate::program;
use crate::span_charts::{ORDER, requests};

/// The inputs that this test lacks. `make test-jaeger` queries a Jaeger, and `tests/demo/readme.rs` has the demo's
/// traces. Cargo's source is not in the repository.
const OTHER_INPUTS: [&str; 3] = ["localhost:16686", "out/traces", "../cargo"];

const CRATE: &str = "pub struct Db { wal: std::fs::File }
    impl Db { pub fn put(&self) { self.append(); } fn append(&self) { self.wal.sync_data().ok(); } }";

/// Returns the `raftlens` commands in the `sh` blocks of a page.
fn commands(page: &str) -> Vec<&str> {
    let blocks = page.split("\n```sh\n").skip(1).filter_map(|rest| rest.split_once("\n```"));
    blocks
        .flat_map(|(block, _)| block.lines())
        .filter(|line| line.starts_with("raftlens "))
        .collect()
}

/// Writes what a reader of the guides has: spans, a crate, the examples, and the recording of a store.
fn write_inputs(directory: &Path) {
    let spans = fs::File::create(directory.join("spans.json")).unwrap();
    format::write(&requests(&ORDER, 1), spans, Format::JaegerJson).unwrap();
    fs::write(directory.join("lib.rs"), CRATE).unwrap();

    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    std::os::unix::fs::symlink(examples, directory.join("examples")).unwrap();

    let script = ["sim", "--script", "examples/slow_disk.sim", "-o", "store"];
    program::succeed(program::command(directory).args(script));
    fs::create_dir(directory.join("traces")).unwrap();
    fs::rename(directory.join("store/script.otlp.jsonl"), directory.join("traces/1.otlp.jsonl"))
        .unwrap();
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_commands_of_the_guides_succeed_long_test() {
    let jaeger = Server::start(|_, _| response(200, "{}"));

    for guide in ["docs/draw.md", "docs/jaeger.md", "docs/report.md", "docs/own-store.md"] {
        let directory = tempfile::tempdir().unwrap();
        write_inputs(directory.path());

        let page = fs::read_to_string(guide).unwrap();
        let mut commands = commands(&page);
        commands.retain(|command| !OTHER_INPUTS.iter().any(|input| command.contains(input)));
        assert!(commands.len() >= 2, "{guide}");

        for command in commands {
            let command = command.replace("http://localhost:4318", &jaeger.url);
            let mut shell = Command::new("sh");
            shell.arg("-c").arg(format!("raftlens() {{ \"$0\" \"$@\"; }}; {command}"));
            shell.arg(env!("CARGO_BIN_EXE_raftlens")).current_dir(directory.path());
            program::succeed(&mut shell);
        }
    }
    assert!(jaeger.requests().iter().any(|request| request.target == "/v1/traces"));
}
