//! Runs the source fuzz target on its seeds and on seeded mutations, without a fuzzer. The reader
//! must not panic, report a position outside the file, or be nondeterministic.

#[path = "../../../../tests/fuzz/src/source.rs"]
#[allow(unreachable_pub, reason = "it is part of a crate of its own for the fuzzer")]
mod source;

use crate::mutated;

/// Number of mutations.
const ROUNDS: usize = 1_500;
/// Tokens that the mutator inserts.
const DICTIONARY: [&str; 32] = [
    "{",
    "}",
    "(",
    ")",
    "[",
    "<",
    ">",
    "::",
    "->",
    "=>",
    ";",
    ",",
    "&",
    "'a ",
    "!",
    "|x| ",
    "..",
    "self.",
    "Self",
    "fn f() {",
    "impl ",
    "struct S",
    "dyn ",
    "match ",
    "use a::",
    "mod m {",
    "#[cfg(x)]",
    "m!{",
    "\"",
    "/*",
    "读",
    "where T: ",
];

#[test]
#[ignore = "long: a search over many seeds"]
fn any_source_is_read_or_rejected_long_test() {
    let (mut parsed, mut refused) = (0, 0);
    mutated::replay(source::TARGET, &DICTIONARY, ROUNDS, |bytes| {
        let graph = source::read(bytes);
        match graph.lines {
            0 => refused += 1,
            _ => parsed += 1,
        }
    });
    // Guards against mutations that rarely parse.
    assert!(parsed > ROUNDS / 20 && refused > ROUNDS / 20, "{parsed} parsed, {refused} refused");
}
