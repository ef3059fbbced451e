//! Generates the manual's two pages of causes from the catalog, and tests that they are current.
//!
//! `UPDATE_GOLDENFILES=1 cargo test --bin raftlens cause::page` rewrites them.

use std::path::Path;

use raftlens_tracer::internal::analysis::catalog::{self, Advice, Entry};
use raftlens_tracer::internal::analysis::figures::Cause;

const PAGE: &str = "docs/causes.md";
const RAFT_PAGE: &str = "docs/raft-causes.md";

const INTRODUCTION: &str = "\
# Causes

This page has an entry for each label in a report. `raftlens cause LABEL` prints that entry in a terminal, and searches the entries for any other word. It gives the advice for a particular store only if asked, as with `--store etcd`.
A report can give more specific advice, because it knows the store and its version.
To confirm a fix, run the same command on new data from the same load.
";

const RAFT_INTRODUCTION: &str = "\
# Causes of slow Raft reads

These are the causes that raftlens finds in the spans of Raft reads and writes. Each links to its evidence, and to what to do. `raftlens cause LABEL` prints that in a terminal.
";

/// The analysis of Raft spans. A cause that its code names is one that it can find.
const RAFT_ANALYSIS: [&str; 2] = ["tracer/analysis/src/attribution", "tracer/analysis/src/detect"];

/// Escapes the characters that Markdown would interpret, except in code spans.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if !is_code && "<*[\\".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Returns a step, after the store that it applies to.
fn describe(step: Advice) -> String {
    match step.store {
        Some(store) => format!("{store}: {}", step.text),
        None => step.text.to_owned(),
    }
}

fn section(entry: &'static Entry) -> String {
    let mut text = format!("\n### {}\n\n{}\n", entry.label, escape(&entry.meaning));
    text += &format!("\n**Evidence.** {}\n\n**What to do.**\n\n", escape(&entry.evidence));
    for step in entry.advice() {
        text += &format!("- {}\n", escape(&describe(step)));
    }
    text + &format!("\n**It is fixed when:** {}\n", escape(&entry.confirm))
}

/// Returns the anchor that GitHub and mdBook give to a heading.
fn anchor(label: &str) -> String {
    label.to_lowercase().replace(' ', "-").replace('+', "")
}

fn page() -> String {
    let mut text = INTRODUCTION.to_owned();
    for group in catalog::groups() {
        text += &format!("\n## {}\n\n| label | meaning |\n|---|---|\n", group.title);
        for Entry { label, summary, .. } in &group.entries {
            text += &format!("| [`{label}`](#{}) | {summary} |\n", anchor(label));
        }
        text.extend(group.entries.iter().map(section));
    }
    text
}

/// Appends the code of all files below a directory.
fn append_code(directory: &Path, code: &mut String) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            append_code(&path, code);
        } else {
            *code += &std::fs::read_to_string(path).unwrap();
        }
    }
}

fn raft_page() -> String {
    let mut code = String::new();
    for directory in RAFT_ANALYSIS {
        append_code(Path::new(directory), &mut code);
    }
    let uses = code.split("Cause::").skip(1);
    let named =
        Vec::from_iter(uses.filter_map(|rest| rest.split(|c: char| !c.is_alphabetic()).next()));

    let mut text = RAFT_INTRODUCTION.to_owned();
    for group in catalog::groups() {
        let mut rows = String::new();
        for entry in &group.entries {
            let Some(cause) = Cause::parse(&entry.label) else { continue };
            if !named.contains(&format!("{cause:?}").as_str()) {
                continue;
            }

            let (label, meaning) = (&entry.label, escape(&entry.meaning));
            rows += &format!("| [`{label}`](causes.md#{}) | {meaning} |\n", anchor(label));
        }
        if !rows.is_empty() {
            text += &format!("\n## {}\n\n| label | meaning |\n|---|---|\n{rows}", group.title);
        }
    }
    text
}

#[test]
fn the_pages_match_the_catalog() {
    for (path, text) in [(PAGE, page()), (RAFT_PAGE, raft_page())] {
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            std::fs::write(path, &text).unwrap();
        }
        let is_current = std::fs::read_to_string(path).unwrap() == text;
        assert!(is_current, "{path} is out of date: run this test with UPDATE_GOLDENFILES=1");
    }
}

#[test]
fn code_spans_are_not_escaped() {
    assert_eq!(escape("p99 < 10 ms, `a<b*`"), "p99 \\< 10 ms, `a<b*`");
}
