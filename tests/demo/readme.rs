//! Runs each `sh` block of the README as a script, in a directory that is like a clone after the demo.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use raftlens_test_support::http::{Server, response};

use crate::shared_run::copy_demo_output;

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

#[cfg(unix)]
#[test]
#[ignore = "medium: slow without optimization"]
fn readme_commands_work_medium_test() {
    // The README links to the guide for an export, whose command also reads the demo's traces.
    let guide = include_str!("../../docs/jaeger.md");
    let (_, export) = guide.split_once("## Export for the Jaeger UI").unwrap();
    let scripts = [scripts(include_str!("../../README.md")), scripts(export)].concat();

    let folder = tempfile::tempdir().unwrap();
    copy_demo_output(&folder.path().join("out"));

    let jaeger = Server::start(|_, _| response(200, "{}"));

    // `make test-examples` runs those that add dependencies, in a package.
    for script in scripts.into_iter().filter(|script| !script.starts_with("cargo add")) {
        run(&script.replace("http://localhost:4318", &jaeger.url), folder.path());
    }
    assert!(jaeger.requests().iter().any(|request| request.target == "/v1/traces"));

    for (file, expected) in [("flow.svg", ">apply_reads<"), ("slow.jaeger.json", "\"cause: ")] {
        let text = fs::read_to_string(folder.path().join(file)).unwrap();
        assert!(text.contains(expected), "{file}");
    }
}

#[test]
fn the_programs_of_the_readme_are_the_examples() {
    let blocks = include_str!("../../README.md").split("```rust\n").skip(1);
    let programs: Vec<&str> = blocks.map(|rest| rest.split_once("```").unwrap().0).collect();
    let [cluster, chart] = programs[..] else { panic!("{programs:?}") };

    // The README shows the body of `main`, without its indentation.
    let example = include_str!("../../examples/cluster_to_cause.rs").replace("\n    ", "\n");
    assert!(example.contains(cluster), "{cluster}");
    assert!(include_str!("../../examples/chart_of_any_service.rs").ends_with(chart));
}

#[test]
fn only_sh_blocks_are_scripts() {
    let text = "a\n```sh\none\ntwo\n```\n\n```text\nthree\n```\n\n```sh\nfour\n```\n";
    assert_eq!(scripts(text), ["one\ntwo", "four"]);
}
