//! Runs the fuzz targets for charts on their seeds and on seeded mutations, without a fuzzer. The parser
//! must not panic, report a position outside the input, or write DOT that it cannot read.

#[path = "../../../../tests/fuzz/src/dot.rs"]
#[allow(unreachable_pub, reason = "it is a crate of its own for the fuzzer")]
mod targets;

use crate::mutated::{self, DOT_TOKENS};

/// Mutations per target.
const ROUNDS: usize = 4_000;

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn any_dot_is_parsed_or_rejected_long_test() {
    mutated::replay(targets::TARGETS[0], &DOT_TOKENS, ROUNDS, targets::read);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn any_macros_are_expanded_or_rejected_medium_test() {
    mutated::replay(targets::TARGETS[1], &DOT_TOKENS, ROUNDS, targets::read);
}
