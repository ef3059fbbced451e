//! Divides the time of a traced Raft read or write among its wait states.

pub(crate) mod attribution;
pub(crate) mod client_side;
pub(crate) mod engine;
pub(crate) mod errors;
pub(crate) mod facts;
mod hop;
pub(crate) mod logged;
pub(crate) mod quorum;
mod retries;
pub(crate) mod route;
pub(crate) mod sampling;
pub(crate) mod shared_rounds;
pub(crate) mod stages;
mod statement;
