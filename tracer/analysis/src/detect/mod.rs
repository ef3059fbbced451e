//! Stage 3: decides which requests were slow, and proposes causes.
//!
//! It gets the accounted requests, and judges each one once.
//!
//! | directory | job |
//! |---|---|
//! | `store/` | classifies and adds up the reads and writes of a store |
//! | `raft/` | follows the dominant wait of one of them to what blocked it |
//! | `paths/` | adds up the critical paths of all other requests |
//!
//! `store/` also asks the detector for logs, and `paths/` that for services; see `plugins/`. No detector
//! replaces the result of another: all findings go to the ranking of the next stage.

pub(crate) mod extensions;
pub(crate) mod paths;
pub(crate) mod raft;
pub(crate) mod retention;
pub(crate) mod store;
pub(crate) mod totals;
