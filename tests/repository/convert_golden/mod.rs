//! `raftlens convert` still writes the same output for every trace fixture in the repository.
//!
//! `convert.txt` has one line per fixture: its file name, its digest, and the digests of
//! [`OUTPUTS`]. A fixture is found by its name and content, so it can move to another directory.
//!
//! The file is a snapshot. To add a fixture, add a line with its name and accept the result. With
//! `RAFTLENS=PATH` the test runs that build of the command instead, such as a released one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use raftlens_test_support::Sweep;
use raftlens_test_support::snapshot::assert_snapshot;

const GOLDEN: &str = "tests/repository/convert_golden/convert.txt";

/// The arguments of each conversion: all spans as read, in each format. The default view of the viewer
/// formats is not pinned, because its span names and verdicts are human-readable text.
const OUTPUTS: [&str; 4] = [
    "-f otlp-jsonl --full-record",
    "-f otlp-proto",
    "-f jaeger --full-record",
    "-f chrome --full-record",
];

/// Fixtures without a year or date, which the readers take from the clock. Only their first
/// conversion is compared, without timestamps and IDs.
const UNDATED: [&str; 9] = [
    "etcd.golden",
    "explain-get.txt",
    "explain-join.txt",
    "explain-network.txt",
    "explain-queue.txt",
    "foreign-member.log",
    "journal-no-prefix.txt",
    "plan-with-tabs.txt",
    "trace-rows.txt",
];

/// The 32-bit FNV-1a hash, in hexadecimal.
fn digest(bytes: &[u8]) -> String {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    format!("{:08x}", bytes.iter().fold(0x811c_9dc5, step))
}

/// All data files of the tests and fuzz seeds, by file name and digest.
fn fixtures() -> BTreeMap<(String, String), PathBuf> {
    let mut directories = ["tracer", "viz", "tests"].map(PathBuf::from).to_vec();
    let mut found = BTreeMap::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            let is_data = path
                .iter()
                .any(|part| ["tests", "fixtures", "seeds"].iter().any(|data| part == *data));
            if path.is_dir() {
                if !["target", "node_modules", "corpus"].contains(&name.as_str()) {
                    directories.push(path);
                }
            } else if is_data && !name.ends_with(".rs") && !name.ends_with(".md") {
                found.insert((name, digest(&fs::read(&path).unwrap())), path);
            }
        }
    }
    found
}

/// The digest of each conversion of a fixture, or `-` where the command fails.
fn convert(fixture: &Path, name: &str) -> Vec<String> {
    let raftlens = env::var_os("RAFTLENS").unwrap_or(env!("CARGO_BIN_EXE_raftlens").into());
    let is_undated = UNDATED.contains(&name);
    let run = |arguments: &&str| {
        let mut command = Command::new(&raftlens);
        command.current_dir(fixture.parent().unwrap()).args(["convert", name]);
        let output = command.args(arguments.split(' ')).output().unwrap();
        match (output.status.success(), is_undated) {
            (false, _) => "-".to_owned(),
            (true, false) => digest(&with_sorted_keys(output.stdout)),
            (true, true) => digest(&without_timestamps_and_ids(&output.stdout)),
        }
    };
    OUTPUTS[..if is_undated { 1 } else { OUTPUTS.len() }].iter().map(run).collect()
}

/// Sorts the keys of a JSON document, whose order depends on the features of `serde_json` in a
/// build. Other output is returned unchanged.
fn with_sorted_keys(output: Vec<u8>) -> Vec<u8> {
    let Ok(mut document) = serde_json::from_slice::<serde_json::Value>(&output) else {
        return output;
    };
    document.sort_all_objects();
    document.to_string().into_bytes()
}

/// Drops the JSON strings that consist of 16 or more hexadecimal digits.
fn without_timestamps_and_ids(json: &[u8]) -> Vec<u8> {
    let is_number = |text: &[u8]| text.len() >= 16 && text.iter().all(u8::is_ascii_hexdigit);
    json.split(|byte| *byte == b'"').filter(|text| !is_number(text)).flatten().copied().collect()
}

/// Returns the current line of the fixture that a line names, by its digest too if the line has one.
fn current_line(line: &str, fixtures: &BTreeMap<(String, String), PathBuf>) -> String {
    let mut columns = line.split(' ');
    let (name, pinned) = (columns.next().unwrap(), columns.next());

    let mut candidates = fixtures.iter().filter(|((file, _), _)| file == name);
    let found = candidates.find(|((_, input), _)| pinned.is_none_or(|pinned| pinned == input));
    let Some(((_, input), path)) = found else {
        panic!("the fixture {name} was changed, renamed or deleted")
    };
    format!("{name} {input} {}", convert(path, name).join(" "))
}

fn check_fixtures(sweep: Sweep) {
    let (fixtures, golden) = (fixtures(), fs::read_to_string(GOLDEN).unwrap());
    let mut lines = Vec::from_iter(golden.lines().map(str::to_owned));
    assert!(lines.len() > 100, "{GOLDEN} has lost its fixtures");

    for line in sweep.of(&mut lines) {
        *line = current_line(line, &fixtures);
    }
    assert_snapshot(GOLDEN, &(lines.join("\n") + "\n"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn fixtures_convert_as_released_medium_test() {
    check_fixtures(Sweep::First(10));
}

#[test]
#[ignore = "long: the whole sweep"]
fn fixtures_convert_as_released_long_test() {
    check_fixtures(Sweep::All);
}
