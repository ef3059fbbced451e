//! Removes the build machine's directories from the source path of a span.

/// The directories in which Cargo looks for the sources of a crate.
const SOURCE_DIRECTORIES: [&str; 4] = ["src", "tests", "examples", "benches"];
const SEPARATORS: [char; 2] = ['/', '\\'];

/// Returns `path` relative to its crate, or its file name if it is in no source directory.
///
/// Cargo gives the compiler absolute paths for dependencies. Those of the workspace being built are
/// relative already, and are returned unchanged.
pub(crate) fn relative_to_crate(path: &str) -> &str {
    let has_drive = path.as_bytes().get(1) == Some(&b':');
    if !path.starts_with(SEPARATORS) && !has_drive {
        return path;
    }

    let suffixes = || path.rmatch_indices(SEPARATORS).map(|(at, _)| &path[at + 1..]);
    let is_in = |suffix: &str, directory: &str| {
        suffix.strip_prefix(directory).is_some_and(|rest| rest.starts_with(SEPARATORS))
    };
    let is_in_crate = |suffix: &&str| SOURCE_DIRECTORIES.iter().any(|name| is_in(suffix, name));
    let Some(innermost) = suffixes().find(is_in_crate) else {
        return suffixes().next().unwrap_or(path);
    };

    // `src/tests/a.rs` is a module of the library, and not an integration test.
    let parent = suffixes().find(|suffix| suffix.len() > innermost.len());
    parent.filter(|parent| is_in(parent, "src")).unwrap_or(innermost)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_directories_outside_the_crate_are_removed() {
        for (path, expected) in [
            (
                "/home/a/.cargo/registry/src/index/openraft-0.9.26/src/raft/mod.rs",
                "src/raft/mod.rs",
            ),
            ("/usr/src/store/examples/cluster/node.rs", "examples/cluster/node.rs"),
            ("/build/store/src/tests/log.rs", "src/tests/log.rs"),
            (r"C:\Users\a\store\src\lib.rs", r"src\lib.rs"),
            ("/build/target/out/generated.rs", "generated.rs"),
            ("crates/store/src/lib.rs", "crates/store/src/lib.rs"),
            ("", ""),
        ] {
            assert_eq!(relative_to_crate(path), expected);
        }
    }
}
