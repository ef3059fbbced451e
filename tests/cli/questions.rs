//! Checks that every picture of `dot/QUESTIONS.md` matches what `raftlens` draws now.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftlens_test_support::snapshot::assert_snapshot;

use crate::program;

fn kept() -> PathBuf {
    Path::new(".").join("dot/questions")
}

fn files(directory: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let name = |path: &Path| path.file_name().unwrap().to_str().unwrap().to_owned();
    entries.map(|path| (name(&path), fs::read_to_string(&path).unwrap())).collect()
}

fn drawn() -> BTreeMap<String, String> {
    let directory = tempfile::tempdir().unwrap();
    program::succeed(
        program::command(".").args(["sim", "--question", "all", "-o"]).arg(directory.path()),
    );
    files(directory.path())
}

#[test]
fn the_pictures_are_those_of_today() {
    let drawn = drawn();
    for (name, text) in &drawn {
        assert_snapshot(kept().join(name), text);
    }
    assert_eq!(Vec::from_iter(files(&kept()).keys()), Vec::from_iter(drawn.keys()));
}

#[test]
fn every_diagram_is_on_the_page_and_violations_are_red() {
    let page = Path::new(".").join("dot/QUESTIONS.md");
    let page = fs::read_to_string(page).unwrap();
    let pictures = files(&kept());
    let shown: Vec<&str> =
        page.split("](questions/").skip(1).map(|rest| rest.split(')').next().unwrap()).collect();
    for name in pictures.keys().filter(|name| name.ends_with(".svg")) {
        let times = shown.iter().filter(|shown| *shown == name).count();
        assert_eq!(times, 1, "{name} stands {times} times on the page");
    }
    for name in shown {
        let picture = pictures.get(name).unwrap_or_else(|| panic!("there is no {name}"));
        let is_broken = picture.contains(">Without ") || name == "monotonic_raw.svg";
        assert_eq!(picture.contains("arrow data wrong"), is_broken, "{name}");
    }
}

#[test]
fn an_unknown_question_is_refused_with_the_known_ones() {
    let output = program::command(".").args(["sim", "--question", "why"]).output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{message}");
    assert!(message.contains("why") && message.contains("max_drift"), "{message}");
}
