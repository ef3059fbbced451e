//! `raftlens check`: the built-in charts match the source, and code changes are reported and fixed.

use std::fs;
use std::path::Path;
use std::process::Output;

use crate::program;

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
fn built_in_charts_match_the_source() {
    let output = check(root(), &["dot/", "--source", "core/src"]);
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    assert_eq!(text(&output.stdout).matches("no mismatches").count(), 13);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn renamed_functions_and_changed_calls_are_reported_and_fixed_long_test() {
    let directory = copy_workspace();
    let source = directory.path().join("core/src/peer");
    for file in ["read/read_index.rs", "hibernate.rs", "read/forwarded_reads.rs"] {
        let path = source.join(file);
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, text.replace("bcast_wake_up_message", "broadcast_wake_up_message"))
            .unwrap();
    }
    let file = source.join("read/read_index.rs");
    replace_in_file(&file, "pending.push_command(read);", "drop(read);");
    replace_in_file(
        &file,
        "let region = self.region_id();\n        if self.is_splitting()",
        "let region = self.region_id();\n        let _ = self.is_leader();\n        if self.is_splitting()",
    );

    let args = ["dot/", "--source", "core/src"];
    let output = check(directory.path(), &args);
    let (found, errors) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(1), "{found}{errors}");
    let faults: Vec<&str> =
        found.lines().filter(|line| !line.contains(" match the code")).collect();
    assert_eq!(faults.len(), 3, "{found}");
    assert!(faults[0].contains("node Peer::bcast_wake_up_message is not in the code"), "{found}");
    assert!(
        faults[0].contains("Peer::broadcast_wake_up_message in core/src/peer/read/read_index.rs")
    );
    assert!(faults[1].contains("Peer::read_index -> ReadIndexRequest::push_command has no call"));
    let added = "call Peer::pre_read_index -> Peer::is_leader (core/src/peer/read/read_index.rs:";
    assert!(faults[2].contains(added), "{found}");

    let json = check(directory.path(), &["dot/", "--source", "core/src", "--json"]);
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    let kinds: Vec<&str> = json["charts"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|chart| chart["faults"].as_array().unwrap())
        .map(|fault| fault["kind"].as_str().unwrap())
        .collect();
    assert_eq!(kinds, ["no-code", "no-call", "not-drawn"]);

    let chart = directory.path().join("dot/5_read_index.dot");
    let before = fs::read_to_string(&chart).unwrap();
    let output = check(directory.path(), &["dot/", "--source", "core/src", "--fix"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let after = fs::read_to_string(&chart).unwrap();
    // One line is changed, one removed and one added; the rest is untouched.
    let gone: Vec<&str> = before.lines().filter(|line| !after.contains(*line)).collect();
    let new: Vec<&str> = after.lines().filter(|line| !before.contains(*line)).collect();
    assert_eq!((gone.len(), new.len()), (2, 2), "{gone:#?} {new:#?}");
    assert_eq!(before.lines().count(), after.lines().count());
    assert!(new[0].contains("id=\"Peer::broadcast_wake_up_message\""), "{new:?}");
    assert!(new[0].contains("label=\"broadcast_wake_up_message\""), "{new:?}");
    assert_eq!(new[1].trim(), "pre_read_index -> is_leader [class=\"call\"];");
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
