//! The example writes its three files, and a short lease sends its reads through all five stages.

use std::fs;
use std::process::Command;

#[test]
fn a_short_lease_gives_a_chart_of_the_five_stages() {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_read_path"));
    let output = command.args(["--lease", "5", "--output"]).arg(out.path()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(String::from_utf8_lossy(&output.stdout).contains("reads by read_index"));

    for file in ["reads.svg", "reads.dot", "spans.otlp.pb"] {
        let bytes = fs::read(out.path().join(file)).unwrap();
        for stage in ["async_snapshot", "RaftRouter", "propose", "inspect", "apply_reads"] {
            assert!(String::from_utf8_lossy(&bytes).contains(stage), "no {stage} in {file}");
        }
    }
}
