//! Fits text into a number of terminal columns.

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Cuts the middle out of a text, so that it fits `width` columns. It keeps a short first word, which is
/// a service or a method, and the end, where qualified names differ.
pub(crate) fn truncate(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }

    let first_word = text.split_inclusive(' ').next().unwrap_or(text);
    let head_width = if first_word.width() <= width / 2 { first_word.width() } else { width / 3 };
    let head = leading(text.chars(), head_width);
    let tail = leading(text.chars().rev(), width.saturating_sub(head_width + 1));
    head.into_iter().chain(['…']).chain(tail.into_iter().rev()).collect()
}

/// Shortens one of several `names` to `width` columns, and keeps the words that tell it from the others.
pub(crate) fn truncate_among(name: &str, names: &[&str], width: usize) -> String {
    if name.width() <= width {
        return name.to_owned();
    }

    // An end that others have too, such as the name of a thread pool, goes first.
    let others = || names.iter().filter(|other| **other != name);
    let mut ends = name.match_indices(' ').map(|(at, _)| name.split_at(at));
    if let Some((own, _)) = ends.find(|(own, end)| {
        others().any(|other| other.ends_with(end)) && !others().any(|other| other.starts_with(own))
    }) {
        let room = width.saturating_sub(1);
        let kept = if own.width() <= room {
            String::from_iter(leading(name.chars(), room))
        } else {
            truncate(own, room)
        };
        return kept + "…";
    }

    let short = truncate(name, width);
    let Some(twin) = others().find(|other| truncate(other, width) == short) else { return short };

    // The difference is in the middle, so the name starts at that word.
    let same: usize = name
        .split_inclusive(' ')
        .zip(twin.split_inclusive(' '))
        .take_while(|(a, b)| a == b)
        .map(|(word, _)| word.len())
        .sum();
    let rest = leading(name[same..].chars(), width.saturating_sub(2));
    ['…'].into_iter().chain(rest).chain(['…']).collect()
}

/// Returns the first characters that fit `width` columns.
fn leading(characters: impl Iterator<Item = char>, width: usize) -> Vec<char> {
    let mut used = 0;
    let fits = |character: &char| {
        used += character.width().unwrap_or(1);
        used <= width
    };
    characters.take_while(fits).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_name_keeps_the_words_that_tell_it_apart() {
        let shortened = |names: [&str; 2]| names.map(|name| truncate_among(name, &names, 24));

        let verbs =
            ["flushing a table [background-worker-7]", "awaiting a replica [background-worker-7]"];
        assert_eq!(shortened(verbs), ["flushing a table [backg…", "awaiting a replica [bac…"]);

        let tables = [
            "SELECT id, name FROM users WHERE tenant_id = ? LIMIT 1",
            "SELECT id, name FROM teams WHERE tenant_id = ? LIMIT 1",
        ];
        let [users, teams] = shortened(tables);
        assert!(users.contains("users") && teams.contains("teams"), "{users}, {teams}");
    }
}
