//! Finds the fields of a span object under any of their common names and spellings.

pub(crate) mod names;
pub(crate) mod record;
pub(crate) mod values;
