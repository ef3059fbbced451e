//! A medium or long test is ignored with a reason that starts with its size, such as `long: `, and its
//! name ends in that size, such as `_long_test`. The suffix selects it, so one without it would never run.

use super::{assert_none, rust_files};

const SIZES: [&str; 2] = ["medium", "long"];

/// Reports each function that has only one of the reason and the suffix of a size.
fn size_faults(name: &str, text: &str, size: &str) -> Vec<String> {
    let (reason, suffix) = (format!("#[ignore = \"{size}: "), format!("_{size}_test("));

    let mut faults = Vec::new();
    let mut has_reason = false;
    for (number, line) in (1..).zip(text.lines().map(str::trim_start)) {
        has_reason |= line.starts_with(&reason);
        let Some(signature) = line.trim_start_matches("async ").strip_prefix("fn ") else {
            continue;
        };

        if has_reason != signature.contains(&suffix) {
            faults.push(format!("{name}:{number}: needs both the reason and the suffix"));
        }
        has_reason = false;
    }
    faults
}

#[test]
fn the_reason_and_the_suffix_go_together() {
    let mut faults = Vec::new();
    for (name, text) in rust_files() {
        faults.extend(SIZES.iter().flat_map(|size| size_faults(&name, &text, size)));
    }
    assert_none(&faults);
}

#[test]
fn a_missing_reason_or_suffix_is_noticed() {
    let count = |text| size_faults("a.rs", text, "long").len();

    assert_eq!(count("#[ignore = \"long: big\"]\nfn a_long_test() {}\nfn b() {}"), 0);
    assert_eq!(count("#[ignore = \"long: big\"]\nasync fn a() {}"), 1);
    assert_eq!(count("#[ignore = \"needs Go\"]\nfn a_long_test() {}"), 1);
    assert_eq!(count("#[ignore = \"medium: big\"]\nfn a_long_test() {}"), 1);
}
