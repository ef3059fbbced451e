//! SQL queries, and the trait that executes them.

use std::cell::RefCell;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ClickHouseError;

/// An SQL query with a description.
#[derive(Clone, Debug)]
pub(crate) struct SqlQuery {
    /// Short description of its purpose.
    pub(crate) what: &'static str,
    pub(crate) sql: String,
    /// Example result, one JSON array per row, from which a dry run derives the later queries.
    pub(crate) example: String,
}

impl SqlQuery {
    pub(crate) fn new(what: &'static str, sql: String, example: impl Into<String>) -> SqlQuery {
        SqlQuery { what, sql, example: example.into() }
    }
}

/// Callback for one result row.
pub(crate) type TakeRow<'a> = &'a mut dyn FnMut(&str) -> Result<(), ClickHouseError>;

/// A query executor: a server connection or a dry run.
pub(crate) trait Database {
    /// Runs the query and passes each row to `take` as a JSON array.
    fn ask(&self, question: &SqlQuery, take: TakeRow<'_>) -> Result<(), ClickHouseError>;
}

/// Runs a query and deserializes all rows.
pub(crate) fn rows<T: DeserializeOwned>(
    database: &dyn Database,
    question: &SqlQuery,
) -> Result<Vec<T>, ClickHouseError> {
    let mut rows = Vec::new();
    database.ask(question, &mut |row| {
        rows.push(read_row(row)?);
        Ok(())
    })?;
    Ok(rows)
}

/// Deserializes one row.
pub(crate) fn read_row<'a, T: Deserialize<'a>>(row: &'a str) -> Result<T, ClickHouseError> {
    serde_json::from_str(row).map_err(|error| {
        let begin: String = row.chars().take(100).collect();
        ClickHouseError::Answer(format!("{error}, in the row {begin}"))
    })
}

/// Records queries instead of sending them, and returns their example results.
#[derive(Default)]
pub(crate) struct DryRun {
    asked: RefCell<Vec<SqlQuery>>,
}

impl DryRun {
    pub(crate) fn asked(self) -> Vec<SqlQuery> {
        self.asked.into_inner()
    }
}

impl Database for DryRun {
    fn ask(&self, question: &SqlQuery, take: TakeRow<'_>) -> Result<(), ClickHouseError> {
        self.asked.borrow_mut().push(question.clone());
        question.example.lines().try_for_each(take)
    }
}
