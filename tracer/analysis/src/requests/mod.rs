//! The result for one request: its class, and what explains it.
//!
//! Detectors fill these values and outputs read them. They hold the accounted waits of a request, so
//! they cannot be in `results/`, which uses no stage.

pub(crate) mod chain;
pub(crate) mod explanation;
pub(crate) mod holdup;
pub(crate) mod missed_write;
pub(crate) mod reasons;
pub(crate) mod request;
