//! Normalizes database statements, so that calls which differ only in their literals are one
//! operation. This is the fingerprint of `pt-query-digest` and `pg_stat_statements`, without a parser.

use raftlens_model::internal::text::truncated;

/// The attributes that hold a statement: the semantic conventions, new and old, and OpenCensus.
pub(super) const KEYS: [&str; 3] = ["db.query.text", "db.statement", "sql.query"];
/// The first words of SQL statements.
const VERBS: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "REPLACE", "WITH"];
/// A longer list of columns is elided in an operation's name, which is cut at four times this.
const COLUMNS_BYTES_MAX: usize = 24;

/// Whether a text has a SQL verb as its first or second word, as `SQL SELECT` does.
pub(crate) fn is_sql(text: &str) -> bool {
    let mut words = text.split_whitespace().take(2);
    words.any(|word| VERBS.iter().any(|verb| word.eq_ignore_ascii_case(verb)))
}

/// Returns a SQL statement with `?` for each literal, parameter and list of them, and without
/// comments and identifier quotes; `None` for other text.
pub(super) fn fingerprint(statement: &str) -> Option<String> {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut plain = String::with_capacity(statement.len());
    let mut rest = statement;
    while let Some(first) = rest.chars().next() {
        let behind = &rest[first.len_utf8()..];
        let after = |end: &str| behind.split_once(end).map_or("", |(_, after)| after);
        let is_parameter = matches!(first, '$' | '%' | '@' | ':')
            && behind.starts_with(is_word)
            && !plain.ends_with(':');
        let (token, next) = match first {
            '/' if behind.starts_with('*') => (" ", after("*/")),
            '-' if behind.starts_with('-') => (" ", after("\n")),
            '\'' => ("?", after("'")),
            '%' if behind.starts_with('(') => ("?", after(")s")),
            '"' | '`' => ("", behind),
            _ if first.is_whitespace() => (" ", behind),
            _ if is_parameter => ("?", behind.trim_start_matches(is_word)),
            '0'..='9' => ("?", behind.trim_start_matches(|next| is_word(next) || next == '.')),
            _ if is_word(first) => {
                rest.split_at(rest.find(|next| !is_word(next)).unwrap_or(rest.len()))
            }
            _ => (&rest[..first.len_utf8()], behind),
        };
        rest = next;
        if token == "?" {
            // A sign belongs to its number, and `''` continues a string.
            plain.truncate(plain.strip_suffix(" -").map_or(plain.len(), |kept| kept.len() + 1));
        }
        if !(matches!(token, " " | "?") && plain.ends_with(token)) {
            plain.push_str(token);
        }
        for (list, one) in [("?, ?", "?"), ("?,?", "?"), ("(?), (?)", "(?)"), ("(?),(?)", "(?)")] {
            if plain.ends_with(list) {
                plain.truncate(plain.len() - list.len() + one.len());
            }
        }
    }
    is_sql(&plain).then(|| plain.trim().to_owned())
}

/// Shortens a fingerprint to a name, without the tables of its columns and without its joins:
/// `SELECT ... FROM orders WHERE id = ?`.
pub(super) fn abbreviate(fingerprint: &str) -> String {
    let words = fingerprint.split_inclusive(|next: char| !next.is_alphanumeric() && next != '_');
    let mut short: String = words.filter(|word| word.len() == 1 || !word.ends_with('.')).collect();
    let find = |text: &str, word: &str| text.to_ascii_uppercase().find(word);
    let joins =
        [" INNER JOIN ", " LEFT ", " JOIN "].iter().filter_map(|word| find(&short, word)).min();
    if let Some((from, to)) = joins.zip(find(&short, " WHERE ")).filter(|(from, to)| from < to) {
        short.replace_range(from..to, " JOIN ...");
    }
    let columns = short.find(' ').zip(find(&short, " FROM "));
    if let Some((from, to)) = columns.filter(|(from, to)| to - from > COLUMNS_BYTES_MAX) {
        short.replace_range(from..to, " ...");
    }
    truncated(&short, 4 * COLUMNS_BYTES_MAX, "...")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_lists_and_comments_do_not_change_a_fingerprint() {
        for (statement, expected) in [
            ("SELECT a FROM t1 WHERE id=731", "SELECT a FROM t1 WHERE id=?"),
            ("SELECT \"t\".\"a\"\n  FROM `t` WHERE b = %s", "SELECT t.a FROM t WHERE b = ?"),
            ("/* trace 7 */ select 1.5, 'it''s' -- why", "select ?"),
            ("DELETE FROM t WHERE id IN ($1, $2, $3)", "DELETE FROM t WHERE id IN (?)"),
            ("INSERT INTO t VALUES (1,'é'), (2,'b')", "INSERT INTO t VALUES (?)"),
            ("UPDATE t SET a = -4, b = :b::text", "UPDATE t SET a = ?, b = ?::text"),
            ("SELECT a FROM t WHERE b = 'cut", "SELECT a FROM t WHERE b = ?"),
        ] {
            assert_eq!(fingerprint(statement).as_deref(), Some(expected));
        }
        assert_eq!(fingerprint("GET cart:7"), None);
    }

    #[test]
    fn a_long_list_of_columns_is_elided() {
        assert_eq!(abbreviate("SELECT SUM(total) FROM orders"), "SELECT SUM(total) FROM orders");
        let join = "SELECT a.x FROM a JOIN b ON a.id = b.id WHERE b.y = ?";
        assert_eq!(abbreviate(join), "SELECT x FROM a JOIN ... WHERE y = ?");
        let long = "SELECT id, customer, product, total, created FROM orders WHERE id = ?";
        assert_eq!(abbreviate(long), "SELECT ... FROM orders WHERE id = ?");
    }
}
