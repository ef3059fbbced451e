//! Tells the SQL statements that read from those that write, by their verb.

/// The verbs that change rows, or commit the changes.
const DML_VERBS: [&str; 8] =
    ["INSERT", "UPDATE", "DELETE", "REPLACE", "COMMIT", "LOAD", "IMPORT", "BATCH"];
/// The verbs that change the schema.
const DDL_VERBS: [&str; 5] = ["CREATE", "ALTER", "DROP", "TRUNCATE", "RENAME"];
/// The verbs of queries.
const READ_VERBS: [&str; 4] = ["SELECT", "WITH", "TABLE", "SHOW"];

/// Returns whether the statement with this span name writes. Its `written_keys` decide where the verb
/// does not, as for `EXECUTE` and `WITH`.
pub(super) fn is_write(name: &str, written_keys: i64) -> bool {
    written_keys > 0 || DML_VERBS.contains(&verb(name)) || DDL_VERBS.contains(&verb(name))
}

/// Returns whether the statement with this span name is a query, given that it does not write.
pub(crate) fn is_query(name: &str) -> bool {
    READ_VERBS.contains(&verb(name))
}

fn verb(name: &str) -> &str {
    name.split_once(' ').map_or(name, |(verb, _table)| verb)
}
