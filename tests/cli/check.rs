//! `raftlens check`: the built-in charts match the source, and code changes are reported and fixed.

use std::fs;
use std::path::Path;
use std::process::Output;

use crate::program;

/// The hand-written chart of a write.
const CHART: &str = "dot/9_write.dot";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn check(directory: &Path, args: &[&str]) -> Output {
    program::command(directory).arg("check").args(args).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let to = to.join(path.file_name().unwrap());
        match path.is_dir() {
            true => copy(&path, &to),
            false => drop(fs::copy(&path, &to).unwrap()),
        }
    }
}

/// Copies the charts and the source that they document into a temporary directory.
fn copy_workspace() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    copy(&root().join("core/src"), &directory.path().join("core/src"));
    copy(&root().join("dot"), &directory.path().join("dot"));
    directory
}

/// Replaces `old`, which must occur in the file.
fn replace_in_file(file: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(old), "{} has no {old:?}", file.display());
    fs::write(file, text.replace(old, new)).unwrap();
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_hand_written_chart_matches_the_source_medium_test() {
    let output = check(root(), &[CHART, "--source", "core/src"]);
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    assert!(text(&output.stdout).contains("no mismatches"));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn renamed_functions_and_changed_calls_are_reported_and_fixed_long_test() {
    let directory = copy_workspace();
    let source = directory.path().join("core/src/peer");
    for file in ["ready.rs", "step.rs"] {
        let path = source.join(file);
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, text.replace("find_propose_time", "find_proposal_time")).unwrap();
    }
    let file = source.join("ready.rs");
    replace_in_file(&file, "self.progress.set_applied(index);", "");
    replace_in_file(
        &file,
        "self.progress.set_commit(",
        "self.respond_leader_reads(ctx);\nself.progress.set_commit(",
    );

    let args = [CHART, "--source", "core/src"];
    let output = check(directory.path(), &args);
    let (found, errors) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(1), "{found}{errors}");
    let faults: Vec<&str> =
        found.lines().filter(|line| !line.contains(" match the code")).collect();
    assert_eq!(faults.len(), 3, "{found}");
    assert!(faults[0].contains("node Peer::find_propose_time is not in the code"), "{found}");
    assert!(faults[0].contains("Peer::find_proposal_time in core/src/peer/step.rs"), "{found}");
    assert!(faults[1].contains("Peer::post_apply -> ReadProgress::set_applied has no call"));
    let added =
        "call Peer::on_commit_idx_changed -> Peer::respond_leader_reads (core/src/peer/ready.rs:";
    assert!(faults[2].contains(added), "{found}");

    let json = check(directory.path(), &[CHART, "--source", "core/src", "--json"]);
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    let kinds: Vec<&str> = json["charts"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|chart| chart["faults"].as_array().unwrap())
        .map(|fault| fault["kind"].as_str().unwrap())
        .collect();
    assert_eq!(kinds, ["no-code", "no-call", "not-drawn"]);

    let chart = directory.path().join(CHART);
    let before = fs::read_to_string(&chart).unwrap();
    let output = check(directory.path(), &[CHART, "--source", "core/src", "--fix"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let after = fs::read_to_string(&chart).unwrap();
    // One line is changed, one removed and one added; the rest is untouched.
    let gone: Vec<&str> = before.lines().filter(|line| !after.contains(*line)).collect();
    let new: Vec<&str> = after.lines().filter(|line| !before.contains(*line)).collect();
    assert_eq!((gone.len(), new.len()), (2, 2), "{gone:#?} {new:#?}");
    assert_eq!(before.lines().count(), after.lines().count());
    assert!(new[0].contains("id=\"Peer::find_proposal_time\""), "{new:?}");
    assert!(new[0].contains("label=\"find_proposal_time\""), "{new:?}");
    assert_eq!(
        new[1].trim(),
        "Peer_on_commit_idx_changed -> Peer_respond_leader_reads [class=\"call\"];"
    );
    let output = check(directory.path(), &args);
    assert!(output.status.success(), "{}", text(&output.stdout));
}

#[test]
fn invalid_arguments_are_rejected_with_a_reason() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.rs"), "fn one() {}").unwrap();
    fs::write(directory.path().join("bad.dot"), "digraph { a -> ").unwrap();
    fs::create_dir(directory.path().join("empty")).unwrap();
    let rows: [(&[&str], i32, &str); 4] = [
        (&["bad.dot", "--source", "a.rs"], 1, "bad.dot: line 1"),
        (&["empty", "--source", "a.rs"], 2, "no .dot"),
        (&["bad.dot", "--source", "empty"], 2, "no Rust file"),
        (&["bad.dot", "--source", "nothing"], 1, "cannot read nothing"),
    ];
    for (args, code, says) in rows {
        let output = check(directory.path(), args);
        let error = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {error}");
        assert!(error.contains(says), "{args:?}: {error}");
    }
}

/// Two types share a name, and their methods call different functions.
#[test]
fn a_chart_of_same_named_types_passes() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(
        directory.path().join("lib.rs"),
        "pub mod disk { pub struct Log; impl Log { pub fn open() { crate::read() } } }\n\
         pub mod memory { pub struct Log; impl Log { pub fn open() { crate::clear() } } }\n\
         pub fn read() {}\npub fn clear() {}\n",
    )
    .unwrap();
    let drawn = program::command(directory.path())
        .args(["draw", "--source", ".", "-o", "chart.dot"])
        .output()
        .unwrap();
    assert!(drawn.status.success(), "{}", text(&drawn.stderr));
    let output = check(directory.path(), &["chart.dot", "--source", "."]);
    assert!(text(&output.stdout).contains("4 nodes and 2 edges"), "{}", text(&output.stdout));
    assert!(output.status.success());
}

/// The frame `client` of one type is also a module of its namesake.
#[test]
fn a_link_tells_same_named_types_apart() {
    let directory = tempfile::tempdir().unwrap();
    let files = [
        ("lib.rs", "pub mod client; pub mod server; pub fn dial() {}"),
        ("client.rs", "pub struct Builder; impl Builder { pub fn build() {} }"),
        ("server.rs", "pub struct Builder; impl Builder { pub fn build() { crate::dial() } }"),
        (
            "chart.dot",
            r#"digraph { subgraph cluster_client { subgraph cluster_x { b [id="Builder::build", URL="server.rs"] } } b -> dial }"#,
        ),
    ];
    for (name, text) in files {
        fs::write(directory.path().join(name), text).unwrap();
    }

    let output = check(directory.path(), &["chart.dot", "--source", "."]);
    assert!(output.status.success(), "{}", text(&output.stdout));
}
