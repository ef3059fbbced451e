//! Runs the stages.

pub(crate) mod intake;
pub(crate) mod pipeline;
pub(crate) mod rounds;
