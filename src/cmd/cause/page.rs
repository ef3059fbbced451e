//! Generates the manual's page of causes from the catalog, and tests that it is current.
//!
//! The page is a snapshot.

use raftlens_analysis::internal::report::catalog;
use raftlens_analysis::internal::report::catalog::{Advice, Entry};

const PAGE: &str = "docs/causes.md";

const INTRODUCTION: &str = "\
# Causes

This page has an entry for each label in a report. `raftlens cause LABEL` prints that entry in a terminal, and searches the entries for any other word. It gives the advice for a particular store only if asked, as with `--store etcd`.
A report can give more specific advice, because it knows the store and its version.
To confirm a fix, run the same command on new data from the same load.
";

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

#[test]
fn the_page_matches_the_catalog() {
    raftlens_test_support::snapshot::assert_snapshot(PAGE, &page());
}

#[test]
fn code_spans_are_not_escaped() {
    assert_eq!(escape("p99 < 10 ms, `a<b*`"), "p99 \\< 10 ms, `a<b*`");
}
