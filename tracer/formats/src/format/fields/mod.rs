//! Finds the fields of a span object under any of their common names and spellings.

pub mod names;
pub mod record;
pub mod values;
