//! Selects the evidence on services that `slow` and `explain` print without `--verbose`.

use crate::results::finding::Pattern;

/// The first words of such lines. Evidence is released as text, and exports store it so. These words are
/// therefore all that says what kind a line is.
const BRIEF_STARTS: [&str; 16] = [
    "statement: ",
    "error: ",
    "held by ",
    "busy_ns: ",
    "idle_ns: ",
    "first_entry_after_ns: ",
    "response_flags=",
    "inferred: ",
    "as recorded, ",
    "the same holds for ",
    "the same calls have ",
    "also slower: ",
    "in the slowest of ",
    "the longest ",
    "one call: ",
    "uninstrumented gap: ",
];

/// Whether a line of evidence on services is printed by default.
pub fn is_brief_evidence(line: &str) -> bool {
    // The headline of a pattern can stand below that of a regression.
    let label = line.split_once(": ").map_or("", |(label, _)| label);
    let is_headline = Pattern::ALL.iter().any(|pattern| pattern.label() == label);

    is_headline || BRIEF_STARTS.iter().any(|start| line.starts_with(start))
}
