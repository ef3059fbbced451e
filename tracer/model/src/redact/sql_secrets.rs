//! Finds the secrets in SQL statements that do not directly follow their name.
//!
//! Those are the passwords of accounts, as in `IDENTIFIED WITH plugin BY '...'`, and the values that
//! `INSERT` gives to a column with the name of a secret.

use std::ops::Range;

use super::names;
use super::sql::{self, Tokens};

/// The most tokens between `INTO` and its columns: `catalog.schema.table AS alias`.
const MAX_TABLE_TOKENS: usize = 7;

/// Returns the secrets of all statements in `text`, in order and without their quotes.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let mut secrets = Vec::new();
    let (mut previous, mut is_definition, mut read) = ("", false, 0);

    // A statement may be part of a message, whose apostrophes start no string.
    for (start, word) in sql::words(text) {
        if start < read {
            continue;
        }

        let mut tokens = Tokens::new(text, start + word.len());
        if is(word, &["into"]) {
            inserted_secrets(&mut tokens, &mut secrets);
        } else if is(word, &["identified"]) && is_next(&tokens, &["by", "with", "via"]) {
            account_passwords(&mut tokens, is_definition, &mut secrets);
        } else if is(word, &["password"]) && is(previous, &["set"]) && is_next(&tokens, &["for"]) {
            account_passwords(&mut tokens, false, &mut secrets);
        }

        is_definition |= is(word, &["user"]) && is(previous, &["create", "alter"]);
        (previous, read) = (word, tokens.position());
    }
    secrets
}

/// Whether a statement has a column or keyword with the name of a secret.
pub(super) fn names_secret(statement: &str) -> bool {
    sql::words(statement)
        .any(|(_, word)| is(word, &["identified"]) || names::classify_field(word).is_some())
}

fn is(token: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| token.eq_ignore_ascii_case(keyword))
}

fn is_next(tokens: &Tokens<'_>, keywords: &[&str]) -> bool {
    sql::words(tokens.rest()).next().is_some_and(|(_, word)| is(word, keywords))
}

/// Reads the rest of a statement on an account. Oracle's passwords need no quotes, but outside a definition
/// `identified by name` is prose.
fn account_passwords(tokens: &mut Tokens<'_>, is_definition: bool, found: &mut Vec<Range<usize>>) {
    let mut previous = "";
    for token in tokens.take_while(|token| token.text != ";") {
        // The password may be an argument, or have escaped quotes.
        if matches!(token.text, "(" | "\\") {
            continue;
        }

        let is_bare = is_definition
            && is(previous, &["by"])
            && token.text.starts_with(char::is_alphanumeric)
            && !is(token.text, &["random", "password", "values"]);
        if is_bare {
            found.push(token.start..token.start + token.text.len());
        } else if is(previous, &["by", "as", "replace", "using", "password", "values", "="]) {
            found.extend(token.string_content());
        }
        previous = token.text;
    }
}

/// Reads `table (columns) VALUES (row), ...`, or stops at the first token that does not fit.
fn inserted_secrets(tokens: &mut Tokens<'_>, found: &mut Vec<Range<usize>>) {
    if !skip_table(tokens) {
        return;
    }

    let columns = tokens.take_while(|token| token.text != ")").filter(|token| token.text != ",");
    let is_secret =
        Vec::from_iter(columns.map(|column| names::classify_field(column.text).is_some()));
    if !tokens.next().is_some_and(|token| is(token.text, &["values", "value"])) {
        return;
    }

    let (mut depth, mut column) = (0_usize, 0);
    for token in tokens {
        match (token.text, depth) {
            ("(", 0) => (depth, column) = (1, 0),
            (",", 0) => {}
            (_, 0) => return,
            ("(", _) => depth += 1,
            (")", _) => depth -= 1,
            (",", 1) => column += 1,
            _ if is_secret.get(column) == Some(&true) => found.extend(token.string_content()),
            _ => {}
        }
    }
}

/// Reads the name of a table, and returns whether a parenthesis has ended it.
fn skip_table(tokens: &mut Tokens<'_>) -> bool {
    for _ in 0..=MAX_TABLE_TOKENS {
        // This is prose, and its apostrophe would hide a statement that follows.
        if tokens.rest().trim_start().starts_with('\'') {
            return false;
        }
        if tokens.next().is_some_and(|token| token.text == "(") {
            return true;
        }
    }
    false
}
