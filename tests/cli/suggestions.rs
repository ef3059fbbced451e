//! An error suggests the command that was probably meant.

use crate::sandbox::Sandbox;

#[test]
#[ignore = "medium: slow without optimization"]
fn errors_suggest_the_likely_command_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write_text("app.rs", "fn main() {}\n");
    sandbox.write_text("a.sim", include_str!("../../examples/lease.sim"));
    sandbox.write_text("my chart.dot", "digraph { a -> b }");
    sandbox.write_text("metrics.txt", include_str!("logs/tikv-metrics.txt"));
    let cases: [(&[&str], i32, &str); 16] = [
        (&["draw", "metrics.txt", "flow.svg"], 1, "use `-o flow.svg`"),
        (&["draw", "--source", ".", "flow.png"], 1, "use `-o flow.png`"),
        (&["draw", "metrics.txt", "--show", "a", "b"], 1, "use `--show a,b`"),
        (&["draw", "metrics.txt", "--hide", "a", "b"], 1, "use `--hide b`"),
        (&["sim", "a.sim"], 2, "`raftlens sim --script a.sim`"),
        (&["slow", "a.sim"], 1, "`raftlens sim --script a.sim`"),
        (&["a.sim"], 2, "`raftlens sim --script a.sim`"),
        (&["draw", "app.rs"], 1, "`raftlens draw --source app.rs`"),
        (&["convert", "app.rs"], 1, "`raftlens draw --source app.rs`"),
        (&["slow", "my chart.dot"], 1, "`raftlens draw 'my chart.dot'`"),
        (&["draw", "metrics.txt"], 1, "`raftlens slow metrics.txt`"),
        (&["metrics.txt"], 2, "`raftlens slow metrics.txt`"),
        (&["app.rs"], 2, "`raftlens draw --source app.rs`"),
        (&["diff", "metrics.txt", "my chart.dot"], 2, "--chart 'my chart.dot' --trace metrics.txt"),
        (&["slow", "metrics.txt", "--trace-id", "1"], 2, "option of: convert, draw, explain"),
        (&["slow", "metrics.txt", "--trace-id=1"], 2, "option of: convert, draw, explain"),
    ];
    for (arguments, expected_status, suggestion) in cases {
        let (status, error) = sandbox.stderr(arguments);
        assert!(
            status == Some(expected_status) && error.contains(suggestion),
            "{arguments:?}: {error}"
        );
    }
}

#[test]
fn only_a_directory_of_rust_source_gets_that_suggestion() {
    let sandbox = Sandbox::new();
    sandbox.write_text("notes.txt", "buy milk\n");
    assert_eq!(
        sandbox.stderr(&["draw", "."]).1,
        "raftlens: .: no traces or logs found in 1 file\n"
    );
    sandbox.write_text("lib.rs", "pub fn one() {}\n");
    let (_, error) = sandbox.stderr(&["draw", "."]);
    assert!(error.contains("`raftlens draw --source .`"), "{error}");
}
