//! Stage 3: decides which requests were slow, and proposes causes.
//!
//! It gets the accounted requests, and judges each one once. There are four detectors, because the
//! evidence differs:
//!
//! | detector | evidence | method |
//! |---|---|---|
//! | `raft/` | the spans of all stores | follows the dominant wait to what blocked it |
//! | `logs/` | slow requests and events of nodes | weighs the events around each request |
//! | `metrics/` | time series and dumps of members and their hosts | finds the most upstream change that passes the tests in `causality.rs` |
//! | `services/` | many requests of any service | compares slow requests with the others |
//!
//! `store/` classifies and adds up the reads and writes for the first two. No detector replaces the
//! result of another: all findings go to the ranking of the next stage.

pub(crate) mod causality;
pub(crate) mod logs;
pub(crate) mod metrics;
pub(crate) mod raft;
pub(crate) mod retention;
pub(crate) mod services;
pub(crate) mod store;
pub(crate) mod totals;
