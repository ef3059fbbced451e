//! Tells from their text whether two patterns of a `match` can match the same value.

/// Depth of constructors beyond which patterns are assumed to overlap; it bounds the recursion.
const MAX_DEPTH: usize = 8;

/// Whether a pattern matches every value: `_`, or a binding.
pub(super) fn is_catch_all(pattern: &str) -> bool {
    let is_name = pattern.chars().all(|character| character.is_lowercase() || character == '_');
    is_name && !matches!(pattern, "true" | "false")
}

/// Whether some value may match both patterns. Any doubt counts as an overlap.
pub(super) fn may_overlap(a: &str, b: &str) -> bool {
    overlap_within(a, b, MAX_DEPTH)
}

fn overlap_within(a: &str, b: &str, depth: usize) -> bool {
    let overlap = |a: &str, b: &str| match (constructor(a), constructor(b)) {
        (Some((a_name, _)), Some((b_name, _))) if a_name != b_name => false,
        (Some((_, Some(a_field))), Some((_, Some(b_field)))) if depth > 0 => {
            overlap_within(a_field, b_field, depth - 1)
        }
        _ => true,
    };
    alternatives(a).iter().any(|a| alternatives(b).iter().any(|b| overlap(a, b)))
}

/// Splits a pattern at each `|` outside brackets, without its guard.
fn alternatives(pattern: &str) -> Vec<&str> {
    let mut depth = 0;
    let is_bar = |character: char| {
        depth += i32::from("([{".contains(character)) - i32::from(")]}".contains(character));
        character == '|' && depth == 0
    };
    pattern.split(" if ").next().unwrap_or(pattern).split(is_bar).map(str::trim).collect()
}

/// Returns the variant or literal that a pattern starts with, and its field if it has exactly one.
fn constructor(pattern: &str) -> Option<(&str, Option<&str>)> {
    let path = pattern.split(['(', '{']).next()?.trim();
    let name = path.rsplit("::").next()?;
    let is_literal = name
        .starts_with(|first: char| first.is_ascii_digit() || "\"'".contains(first))
        || matches!(name, "true" | "false");
    if !(is_literal || name.starts_with(char::is_uppercase))
        || path.contains("..")
        || path.contains('@')
    {
        return None;
    }

    let fields = pattern[path.len()..].strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    Some((name, fields.filter(|fields| !fields.contains(','))))
}
