//! Preprocessing: front matter, comment lines and HTML attributes. It preserves lines and columns.

use super::cursor::Cursor;

pub(super) fn is_keyword_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '-'
}

/// Returns the YAML front matter, which may be empty, and a cursor after it and any BOM.
pub(super) fn split_front_matter(text: &str) -> (&str, Cursor<'_>) {
    let start = Cursor::new(text.trim_start_matches('\u{feff}'));
    let mut cursor = start;
    cursor.take_while(char::is_whitespace);
    if cursor.take_line().trim() != "---" {
        return ("", start);
    }

    let body = cursor;
    while cursor.eat("\n") {
        let front_matter = cursor.since(body);
        if cursor.take_line().trim() == "---" {
            return (front_matter, cursor);
        }
    }
    ("", start)
}

/// Returns the value of the top-level key `title`.
pub(super) fn title(front_matter: &str) -> Option<String> {
    // The whole chart may be indented, so the first key defines the top level.
    let first = front_matter.lines().find(|line| !line.trim().is_empty())?;
    let key = format!("{}title:", &first[..first.len() - first.trim_start().len()]);
    let value = front_matter.lines().find_map(|line| line.strip_prefix(&key))?.trim();

    let title = match Cursor::new(value).take_yaml_string() {
        Ok(Some(unquoted)) => unquoted,
        _ => value.split(" #").next()?.trim_end().to_owned(),
    };
    (!title.is_empty()).then_some(title)
}

/// Empties the comment lines, which may occur even within a label, and requotes HTML attributes.
pub(super) fn preprocess(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for line in text.lines() {
        let content = line.trim_start();
        if !content.starts_with("%%") || content.starts_with("%%{") {
            out.push_str(line);
        }
        out.push('\n');
    }
    requote_attributes(&out)
}

/// Turns `<a href="x">` into `<a href='x'>` as Mermaid does, so that the quote does not end a label.
fn requote_attributes(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for piece in text.split_inclusive('>') {
        let tag_start = super::label::tag_start(piece).filter(|_| piece.ends_with('>'));
        let (before, mut tag) = piece.split_at(tag_start.unwrap_or(piece.len()));
        out.push_str(before);

        while let Some((name, after)) = tag.split_once("=\"")
            && let Some((value, rest)) = after.split_once('"')
        {
            out.extend([name, "='", value, "'"]);
            tag = rest;
        }
        out.push_str(tag);
    }
    out
}
