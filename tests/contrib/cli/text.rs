//! Selects the parts of a text report for inline snapshots, whatever its wrapping and alignment.

use raftlens_test_support::snapshot::lines_with;

/// Returns a text with single spaces in place of line breaks and padding.
pub(crate) fn flat(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Returns the table rows that have `key`, without their padding.
#[track_caller]
pub(crate) fn rows_with(output: &str, key: &str) -> String {
    Vec::from_iter(lines_with(output, key).lines().map(flat)).join("\n")
}

/// Returns the first line that has `key`, joined with the more deeply indented lines that continue it.
#[track_caller]
pub(crate) fn passage_with(output: &str, key: &str) -> String {
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut lines = output.lines().skip_while(|line| !line.contains(key));
    let Some(first) = lines.next() else { panic!("no line has `{key}`:\n{output}") };

    let rest = lines.take_while(|line| indentation(line) > indentation(first));
    Vec::from_iter([first].into_iter().chain(rest).map(flat)).join(" ")
}
