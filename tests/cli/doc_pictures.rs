//! Each SVG picture in the README and the manual is what the commands above it draw.
//!
//! Only the visible texts are compared, since links have line numbers.

use std::fs;
use std::path::{Path, PathBuf};

use raftlens_test_support::snapshot::assert_snapshot_part;

use crate::program;
use crate::recipes::texts;

/// The pictures that other tests draw: those of recipes, of scripts, and of the library's example.
const TESTED_ELSEWHERE: [&str; 6] =
    ["dot/", "propose.svg", "put.svg", "tutorial/", "incidents/", "one-line.svg"];
/// The pictures of other programs' recordings, which the repository does not have.
const OF_OTHER_PROGRAMS: [&str; 6] =
    ["cargo-check", "waterfall", "hotrod-", "etcd-incident", "tikv-read-budget", "own-chart"];

/// A picture, with the commands between it and the previous picture or heading.
struct Picture {
    path: PathBuf,
    commands: Vec<String>,
}

fn pictures(page: &Path) -> Vec<Picture> {
    let (mut found, mut commands) = (Vec::new(), Vec::new());
    for line in fs::read_to_string(page).unwrap().lines() {
        if line.starts_with('#') {
            commands.clear();
        }

        // A command stands on its own line or in backticks. One with `INPUT` is only a pattern.
        let codes = line.split('`').map(|code| code.trim_start_matches("$ "));
        let own = codes.filter_map(|code| code.strip_prefix("raftlens "));
        commands.extend(
            own.filter(|it| it.contains(" -o ") && !it.contains("INPUT")).map(str::to_owned),
        );

        if line.starts_with("![") && line.ends_with(".svg)") {
            let link = line.rsplit_once("](").unwrap().1.trim_end_matches(')');
            let commands = std::mem::take(&mut commands);
            if !TESTED_ELSEWHERE.iter().chain(&OF_OTHER_PROGRAMS).any(|name| link.contains(name)) {
                found.push(Picture { path: page.parent().unwrap().join(link), commands });
            }
        }
    }
    found
}

/// Runs commands as in a clone, and returns the file of the last one.
fn drawn(commands: &[String]) -> String {
    let clone = tempfile::tempdir().unwrap();
    for name in ["core", "examples", "tests"] {
        std::os::unix::fs::symlink(fs::canonicalize(name).unwrap(), clone.path().join(name))
            .unwrap();
    }

    for line in commands {
        let output = program::command(clone.path()).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
    let (_, file) = commands[commands.len() - 1].rsplit_once(" -o ").unwrap();
    fs::read_to_string(clone.path().join(file)).unwrap()
}

#[test]
#[ignore = "long: many commands on simulated runs"]
fn each_picture_is_what_its_commands_draw_long_test() {
    let files = fs::read_dir("docs").unwrap().map(|entry| entry.unwrap().path());
    let pages = files.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    let all = Vec::from_iter(pages.chain(["README.md".into()]).flat_map(|page| pictures(&page)));
    assert!(all.len() >= 6);

    for Picture { path, commands } in all {
        assert!(!commands.is_empty(), "{} has no command above it", path.display());
        assert_snapshot_part(&path, &drawn(&commands), texts);
    }
}
