//! Questions to the database, in its own language, and whoever answers them.

use std::cell::RefCell;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ClickHouseError;

/// A query, with what it is for.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    /// What it finds out, in a few words.
    pub(crate) what: &'static str,
    pub(crate) sql: String,
    /// An answer as it may come, a JSON list for each row: what follows from it can then be told without
    /// asking anybody.
    pub(crate) example: String,
}

impl Question {
    pub(crate) fn new(what: &'static str, sql: String, example: impl Into<String>) -> Question {
        Question { what, sql, example: example.into() }
    }
}

/// Takes a row of an answer.
pub(crate) type TakeRow<'a> = &'a mut dyn FnMut(&str) -> Result<(), ClickHouseError>;

/// Who answers questions: a server, or nobody.
pub(crate) trait Database {
    /// Gives each row of the answer to `take`, as a JSON list.
    fn ask(&self, question: &Question, take: TakeRow<'_>) -> Result<(), ClickHouseError>;
}

/// The rows of an answer.
pub(crate) fn rows<T: DeserializeOwned>(
    database: &dyn Database,
    question: &Question,
) -> Result<Vec<T>, ClickHouseError> {
    let mut rows = Vec::new();
    database.ask(question, &mut |row| {
        rows.push(read_row(row)?);
        Ok(())
    })?;
    Ok(rows)
}

/// A row as what it is meant to be.
pub(crate) fn read_row<'a, T: Deserialize<'a>>(row: &'a str) -> Result<T, ClickHouseError> {
    serde_json::from_str(row).map_err(|error| {
        let begin: String = row.chars().take(100).collect();
        ClickHouseError::Answer(format!("{error}, in the row {begin}"))
    })
}

/// Asks nobody: keeps the questions, and answers with their examples.
#[derive(Default)]
pub(crate) struct DryRun {
    asked: RefCell<Vec<Question>>,
}

impl DryRun {
    pub(crate) fn asked(self) -> Vec<Question> {
        self.asked.into_inner()
    }
}

impl Database for DryRun {
    fn ask(&self, question: &Question, take: TakeRow<'_>) -> Result<(), ClickHouseError> {
        self.asked.borrow_mut().push(question.clone());
        question.example.lines().try_for_each(take)
    }
}
