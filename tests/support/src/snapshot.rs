//! Compares an output with its snapshot file. `UPDATE_EXPECT=1 cargo test` accepts the new outputs.

use std::path::{self, Path};
use std::{env, fs};

use expect_test::expect_file;

/// Asserts that a file has this text. A relative path starts at the package under test.
pub fn assert_snapshot(path: impl AsRef<Path>, actual: &str) {
    expect_file![path::absolute(path).unwrap()].assert_eq(actual);
}

/// As [`assert_snapshot`], but compares only the `part` of both texts. The whole text is accepted.
pub fn assert_snapshot_part<T: PartialEq>(
    path: impl AsRef<Path>,
    actual: &str,
    part: impl Fn(&str) -> T,
) {
    let is_accepting = env::var_os("UPDATE_EXPECT").is_some();
    if is_accepting || part(&fs::read_to_string(&path).unwrap()) != part(actual) {
        assert_snapshot(path, actual);
    }
}

/// Returns the lines of an output that have `key`, without their indentation, for an inline snapshot.
#[track_caller]
pub fn lines_with(output: &str, key: &str) -> String {
    let lines = Vec::from_iter(output.lines().filter(|line| line.contains(key)).map(str::trim));
    assert!(!lines.is_empty(), "no line has `{key}`:\n{output}");
    lines.join("\n")
}
