//! A new public type can grow: an enum, or a struct with a public field, is `#[non_exhaustive]`.
//!
//! Adding that attribute to a released type breaks programs, so the types in [`CLOSED`] stay as they are.
//! That list never grows. A type that only serves sibling crates is `#[doc(hidden)]` instead.

use std::fs;

use crate::tidy::{assert_none, rust_files};

/// One line per crate: its directory, and the types that were released without the attribute.
const CLOSED: &str = "tests/repository/released_names/closed_types.txt";

/// Returns the names of the public types in a formatted source file that cannot grow.
fn closed_types(text: &str) -> Vec<&str> {
    let lines: Vec<&str> = text.lines().collect();
    let mut names = Vec::new();

    for (at, line) in lines.iter().enumerate() {
        let item = line.trim_start();
        let rest = match (item.strip_prefix("pub enum "), item.strip_prefix("pub struct ")) {
            (Some(rest), _) => rest,
            (_, Some(rest)) if has_public_field(&lines[at..]) => rest,
            _ => continue,
        };

        // Attributes stand between the item and its doc comment, or the previous item.
        let above = lines[..at].iter().rev().map(|line| line.trim());
        let mut attributes = above.take_while(|line| !line.is_empty() && !line.starts_with("///"));
        if !attributes.any(|line| ["#[non_exhaustive]", "#[doc(hidden)]"].contains(&line)) {
            names.extend(rest.split([' ', '<', '(', ';']).next());
        }
    }
    names
}

/// Whether the struct that begins with the first of `lines` has a public field.
fn has_public_field(lines: &[&str]) -> bool {
    let first = lines[0];
    if first.ends_with([';', '}']) {
        return first.contains("(pub ") || first.contains(", pub ");
    }

    let mut body = lines[1..].iter().map(|line| line.trim());
    let end = body.find(|line| line.starts_with("pub ") || ["}", ");"].contains(line));
    end.is_some_and(|line| line.starts_with("pub "))
}

#[test]
fn new_public_types_are_non_exhaustive() {
    let list = fs::read_to_string(CLOSED).unwrap();
    let mut released = Vec::new();
    for (krate, names) in list.lines().map(|line| line.split_once(": ").unwrap()) {
        released.extend(names.split(' ').map(|name| (krate, name)));
    }

    let mut faults = Vec::new();
    for (file, text) in rust_files().iter().filter(|(file, _)| !file.contains("tests")) {
        let Some((krate, _)) = file.split_once("/src/") else { continue };
        for name in closed_types(text) {
            match released.iter().position(|known| *known == (krate, name)) {
                Some(at) => _ = released.swap_remove(at),
                None => faults.push(format!("{file}: mark `{name}` as #[non_exhaustive]")),
            }
        }
    }

    // A name that stayed in the list would excuse a later type.
    for (krate, name) in released {
        faults.push(format!("{CLOSED}: remove `{name}`, which {krate} has no more"));
    }
    assert_none(&faults);
}

#[test]
fn a_type_that_cannot_grow_is_noticed() {
    for closed in [
        "/// A.\n#[derive(Clone)]\npub enum A {\n    B,\n}\n",
        "pub struct A<'a> {\n    /// B.\n    pub b: &'a u8,\n}\n",
        "pub struct A(pub u8);\n",
        "#[non_exhaustive]\npub struct B;\n\npub enum A {}\n",
    ] {
        assert_eq!(closed_types(closed), ["A"], "{closed}");
    }

    for open in [
        "/// A.\n#[non_exhaustive]\n#[derive(Clone)]\npub enum A {\n    B,\n}\n",
        "#[doc(hidden)]\npub struct A(pub u8);\n",
        "pub struct A {\n    pub(crate) b: u8,\n}\n\npub fn c() {}\n",
        "pub(crate) enum A {}\n",
    ] {
        assert_eq!(closed_types(open), [""; 0], "{open}");
    }
}
