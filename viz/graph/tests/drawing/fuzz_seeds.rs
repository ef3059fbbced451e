//! Runs the fuzz targets for charts on their seeds and on seeded mutations, without a fuzzer. The parser
//! must not panic, report a position outside the input, or write DOT that it cannot read.

#[path = "../../../../tests/fuzz/src/dot.rs"]
#[allow(unreachable_pub, reason = "it is a crate of its own for the fuzzer")]
mod targets;

#[cfg(feature = "source")]
#[path = "../../../../tests/fuzz/src/chart.rs"]
#[allow(unreachable_pub, reason = "it is a crate of its own for the fuzzer")]
pub(crate) mod chart;

use crate::mutated;

/// Mutations per target.
const ROUNDS: usize = 4_000;
/// Tokens that the mutator inserts.
const DICTIONARY: [&str; 28] = [
    "{",
    "}",
    "[",
    "]",
    "->",
    "--",
    "\"",
    "<",
    ">",
    "|",
    ";",
    ",",
    ":",
    "=",
    "\\",
    "\\\n",
    "\n",
    "#",
    "subgraph cluster_x {",
    "strict ",
    "node [shape=record label=\"",
    "#define a ",
    "#if 1\n",
    "#endif\n",
    "label=<<table><tr><td port='p'>",
    "rank=same ",
    "/*",
    "读",
];

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn any_dot_is_parsed_or_rejected_long_test() {
    mutated::replay(targets::TARGETS[0], &DICTIONARY, ROUNDS, targets::read);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn any_macros_are_expanded_or_rejected_medium_test() {
    mutated::replay(targets::TARGETS[1], &DICTIONARY, ROUNDS, targets::read);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
#[cfg(feature = "source")]
fn any_written_chart_keeps_its_text_or_is_rejected_long_test() {
    let mermaid = [
        "-->",
        "-.->",
        "---",
        "&",
        "(",
        ")",
        "@{",
        "%%",
        "`",
        "end\n",
        "subgraph ",
        "\r\n",
        "> ",
        "```\n",
    ];
    let dictionary = [&DICTIONARY[..], &mermaid].concat();
    mutated::replay(chart::TARGET, &dictionary, ROUNDS, chart::read);
}
