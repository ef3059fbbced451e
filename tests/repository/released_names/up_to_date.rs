//! The API pins are those of the last release, and cover every published library.

use std::fs;
use std::path::Path;

use crate::tidy::{assert_none, rust_files};

/// The start of the first line of a file of pins.
const HEADER: &str = "//! The public API of ";

/// Returns the first word of the newest section of a changelog that is a release.
fn last_release(changelog: &str) -> &str {
    let headings = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let mut releases = headings.filter_map(|heading| heading.split(' ').next());
    releases.find(|release| *release != "Unreleased").unwrap()
}

/// Returns the name of a manifest's library, if it is published.
fn published_library(manifest: &str) -> Option<String> {
    if manifest.contains("\npublish = false") {
        return None;
    }

    let table = manifest.split_once("\n[lib]\nname").or(manifest.split_once("[package]\nname"))?.1;
    Some(table.split('"').nth(1)?.replace('-', "_"))
}

/// Reports the `headers` of another release, and the `libraries` that none of them names.
fn faults(headers: &[&str], release: &str, libraries: &[String]) -> Vec<String> {
    let mut faults = Vec::new();
    for header in headers {
        if !header.contains(&format!(" in release {release} (")) {
            faults.push(format!("run tests/api-pins/generate on {release}, to replace: {header}"));
        }
    }

    for library in libraries {
        if !headers.iter().any(|header| header.contains(&format!("`{library}`"))) {
            faults.push(format!("add {library} to tests/api-pins/generate"));
        }
    }
    faults
}

#[test]
fn every_published_library_has_the_pins_of_the_last_release() {
    let files = rust_files();
    let first_lines = files.iter().filter_map(|(_, text)| text.lines().next());
    let headers: Vec<&str> = first_lines.filter(|line| line.starts_with(HEADER)).collect();

    // A crate that is newer than the last release has nothing to pin yet, and says so in its manifest.
    let roots = files.iter().filter_map(|(file, _)| file.strip_suffix("/src/lib.rs"));
    let manifests =
        roots.filter_map(|root| fs::read_to_string(Path::new(root).join("Cargo.toml")).ok());
    let released = manifests.filter(|manifest| !manifest.contains("\n# Not released yet."));
    let libraries: Vec<String> = released.filter_map(|text| published_library(&text)).collect();
    assert!(libraries.contains(&"raftlens_graph".to_owned()), "{libraries:?}");

    let changelog = fs::read_to_string("CHANGELOG.md").unwrap();
    assert_none(&faults(&headers, last_release(&changelog), &libraries));
}

#[test]
fn old_pins_and_a_library_without_pins_are_noticed() {
    let release = last_release("# Changelog\n\n## Unreleased\n\n## 0.1.9\n\n## 0.1.8\n");
    let library = published_library("[package]\nname = \"a-b\"\n").unwrap();
    let count = |header| faults(&[header], release, std::slice::from_ref(&library)).len();

    assert_eq!(count("`a_b` in release 0.1.9 (0123abcd)."), 0);
    assert_eq!(count("`a_b` in release 0.1.8 (0123abcd)."), 1);
    assert_eq!(count("`a` in release 0.1.9 (0123abcd)."), 1);
}
