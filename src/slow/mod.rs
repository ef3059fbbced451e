//! Output of `raftlens slow`: text (`text`), JSON (`json`), charts (`charts`) and exit status
//! (`gate`).

pub(crate) mod budget;
pub(crate) mod charts;
pub(crate) mod database;
pub(crate) mod findings;
pub(crate) mod gate;
pub(crate) mod json;
pub(crate) mod logs;
pub(crate) mod period;
pub(crate) mod picture;
pub(crate) mod text;
pub(crate) mod warnings;
