//! Masks the values that the error messages of databases quote without their statement.

/// A message with a value: a phrase that identifies it, and the text before and after the value.
/// All are in lower case.
#[rustfmt::skip]
const MESSAGES: [(&str, &str, &str); 17] = [
    // MySQL, MariaDB and TiDB.
    ("duplicate entry", "'", "' for key"),
    ("incorrect ", " value: '", "'"),
    ("sql syntax", " near '", "' at line"),
    ("sql syntax", " near \"", "\""),
    // PostgreSQL.
    ("key (", ")=(", ")"),
    ("failing row contains", "(", ")"),
    ("invalid input ", ": \"", "\""),
    ("out of range", ": \"", "\""),
    ("error: value ", "\"", "\" is out of range"),
    ("syntax error at or near", "\"", "\""),
    // SQL Server.
    ("duplicate key value is", "(", ")"),
    ("conversion failed", " value '", "' to data type"),
    ("truncated value", "'", "'"),
    // Oracle, DuckDB and MongoDB.
    ("row with column values", "(", ")"),
    ("constraint error: duplicate key", "\"", "\""),
    ("could not convert string", "'", "' to "),
    ("dup key", "{", "}"),
];

/// Returns `text` with `?` for each such value, or `None` if it has none.
pub(super) fn mask(text: &str) -> Option<String> {
    let masked: String = text.split_inclusive('\n').map(mask_line).collect();
    (masked != text).then_some(masked)
}

fn mask_line(line: &str) -> String {
    let (mut line, mut lower) = (line.to_owned(), line.to_ascii_lowercase());
    for (phrase, before, after) in MESSAGES {
        let Some(message) = lower.find(phrase) else { continue };
        let Some(offset) = lower[message..].find(before) else { continue };
        let start = message + offset + before.len();

        // Nothing in the value is escaped, so it reaches to the last possible end. It may be truncated too.
        let rest = lower[start..].trim_end_matches(['\r', '\n']);
        let end = start + rest.rfind(after).unwrap_or(rest.len());

        line.replace_range(start..end, "?");
        lower.replace_range(start..end, "?");
    }
    line
}
