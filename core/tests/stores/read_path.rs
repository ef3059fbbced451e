//! `core/READ_PATH.md` matches the code: it defines every rule that a comment cites, and its call
//! chain is the real one.
//!
//! A new rule needs a table row there: `| L1 | its statement |`.

#![allow(clippy::unwrap_used, reason = "a test stops")]

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use raftlens_core::Rule;

use crate::folder::crate_folder;
use crate::walk::{cells, walk, walk_faults};

fn page() -> String {
    fs::read_to_string(crate_folder().join("READ_PATH.md")).unwrap()
}

// --- Rules ---

/// Whether a word is a rule ID such as `L1`, `T3a` or `Hb2`.
fn is_rule_id(word: &str) -> bool {
    let letters = word.trim_start_matches("Hb").len() < word.len();
    let rest = match letters {
        true => &word[2..],
        false => word
            .strip_prefix(['L', 'T', 'X', 'B', 'R', 'P', 'S', 'M', 'F', 'N', 'H', 'W'])
            .unwrap_or(""),
    };
    let number = rest.strip_suffix(['a', 'b']).unwrap_or(rest);
    (1..=2).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// The rules that the page defines. A switch may cover part of a rule, as `L5a` does for L5.
fn defined(page: &str) -> BTreeSet<&str> {
    let rows = page.lines().filter_map(cells);
    let mut found: BTreeSet<&str> = rows
        .filter(|cells| cells.len() == 2)
        .map(|cells| cells[0])
        .filter(|id| is_rule_id(id))
        .collect();
    let halves =
        page.split(['(', ')']).filter(|word| is_rule_id(word) && word.ends_with(['a', 'b']));
    found.extend(halves);
    found
}

fn rust_files(folder: PathBuf) -> Vec<(PathBuf, String)> {
    let mut folders = vec![folder];
    let mut found = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                found.push((path, text));
            }
        }
    }
    found
}

/// The rules that the comments of a file cite.
fn cited(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let comments =
        (1..).zip(text.lines()).filter_map(|(at, line)| Some((at, line.split_once("//")?.1)));
    comments.flat_map(|(at, comment)| {
        let words = comment.split(|c: char| !c.is_alphanumeric());
        words.filter(|word| is_rule_id(word)).map(move |word| (at, word))
    })
}

#[test]
fn every_cited_rule_is_documented() {
    let page = page();
    let defined = defined(&page);
    let mut faults: Vec<String> = Rule::ALL
        .iter()
        .filter(|rule| !defined.contains(rule.id()))
        .map(|rule| format!("src/rules.rs: {}", rule.id()))
        .collect();
    for folder in ["src", "tests", "benches", "sim"] {
        for (path, text) in rust_files(crate_folder().join(folder)) {
            let unknown = cited(&text).filter(|(_, id)| !defined.contains(id));
            faults.extend(unknown.map(|(line, id)| format!("{}:{line}: {id}", path.display())));
        }
    }
    assert!(faults.is_empty(), "no line in core/READ_PATH.md says:\n{}", faults.join("\n"));
}

#[test]
fn an_unknown_rule_is_noticed() {
    let known = defined("| id | rule |\n|---|---|\n| L1 | A lease (L1b) starts early. |\n");
    assert_eq!(known.into_iter().collect::<Vec<_>>(), ["L1", "L1b"]);
    let text = "let s3 = L2; // as rules L1, Hb2 say\n/// n1 writes `k2` (T16).\n";
    assert_eq!(cited(text).collect::<Vec<_>>(), [(1, "L1"), (1, "Hb2"), (2, "T16")]);
}

// --- The walk ---

#[test]
fn documented_call_chain_matches_the_code() {
    let page = page();
    let steps = walk(&page);
    assert!(steps.len() > 15, "the walk has {} lines: was its table changed?", steps.len());
    assert_eq!(steps[0].functions[0], "async_snapshot");
    let source = crate_folder().join("src");
    let faults = walk_faults(&steps, |file| fs::read_to_string(source.join(file)).ok());
    assert!(faults.is_empty(), "the walk in core/READ_PATH.md is wrong:\n{}", faults.join("\n"));
}
