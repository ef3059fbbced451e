//! Runs each `sh` block of the README as a script in a new directory.
//!
//! The input traces are Jaeger exports, as a reader of the README would have them.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Returns the contents of the `sh` blocks of `text`, in order.
fn scripts(text: &str) -> Vec<&str> {
    let blocks = text.split("\n```sh\n").skip(1);
    blocks.filter_map(|block| Some(block.split_once("\n```")?.0)).collect()
}

fn run(script: &str, folder: &Path) {
    let command = Path::new(env!("CARGO_BIN_EXE_raftlens")).parent().unwrap().to_owned();
    let before = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths([command].into_iter().chain(env::split_paths(&before))).unwrap();
    let mut shell = Command::new("sh");
    let output = shell.args(["-eux", "-c", script]).current_dir(folder).env("PATH", path);
    let output = output.output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{script}\n{}\n{said}", output.status);
}

#[test]
fn readme_commands_work() {
    let scripts = scripts(include_str!("../../README.md"));
    let [first, own] = scripts[..] else { panic!("the README has {} scripts", scripts.len()) };
    let folder = tempfile::tempdir().unwrap();
    run(first, folder.path());
    for name in ["trace.json", "now.json", "yesterday.json"] {
        fs::copy(folder.path().join("out/traces.jaeger.json"), folder.path().join(name)).unwrap();
    }
    run(own, folder.path());
    for picture in ["reads.svg", "trace.svg"] {
        let svg = fs::read_to_string(folder.path().join(picture)).unwrap();
        assert!(svg.contains("<svg") && svg.contains("async_snapshot"), "{picture}");
    }
}

#[test]
fn only_sh_blocks_are_scripts() {
    let text = "a\n```sh\none\ntwo\n```\n\n```text\nthree\n```\n\n```sh\nfour\n```\n";
    assert_eq!(scripts(text), ["one\ntwo", "four"]);
}
