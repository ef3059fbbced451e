//! SQL queries, and the trait that executes them.

use std::cell::RefCell;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ClickHouseError;

/// An SQL query with a description.
#[derive(Clone, Debug)]
pub(crate) struct SqlQuery {
    /// Short description of its purpose.
    pub(crate) purpose: &'static str,
    pub(crate) sql: String,
    /// Example result, one JSON array per row, from which a dry run derives the later queries.
    pub(crate) example: String,
}

impl SqlQuery {
    pub(crate) fn new(purpose: &'static str, sql: String, example: impl Into<String>) -> SqlQuery {
        SqlQuery { purpose, sql, example: example.into() }
    }
}

/// Callback for one result row.
pub(crate) type OnRow<'a> = &'a mut dyn FnMut(&str) -> Result<(), ClickHouseError>;

/// A query executor: a server connection or a dry run.
pub(crate) trait Database {
    /// Runs the query and passes each row to `on_row` as a JSON array.
    fn run(&self, statement: &SqlQuery, on_row: OnRow<'_>) -> Result<(), ClickHouseError>;
}

/// Runs a query and deserializes all rows.
pub(crate) fn rows<T: DeserializeOwned>(
    database: &dyn Database,
    statement: &SqlQuery,
) -> Result<Vec<T>, ClickHouseError> {
    let mut rows = Vec::new();
    database.run(statement, &mut |row| {
        rows.push(read_row(row)?);
        Ok(())
    })?;
    Ok(rows)
}

/// Deserializes one row.
pub(crate) fn read_row<'a, T: Deserialize<'a>>(row: &'a str) -> Result<T, ClickHouseError> {
    serde_json::from_str(row).map_err(|error| {
        let start: String = row.chars().take(100).collect();
        ClickHouseError::Answer(format!("{error}, in the row {start}"))
    })
}

/// Records queries instead of sending them, and returns their example results.
#[derive(Default)]
pub(crate) struct DryRun {
    statements: RefCell<Vec<SqlQuery>>,
}

impl DryRun {
    pub(crate) fn statements(self) -> Vec<SqlQuery> {
        self.statements.into_inner()
    }
}

impl Database for DryRun {
    fn run(&self, statement: &SqlQuery, on_row: OnRow<'_>) -> Result<(), ClickHouseError> {
        self.statements.borrow_mut().push(statement.clone());
        statement.example.lines().try_for_each(on_row)
    }
}
