//! Step 1: the syntax of one line, whatever it says: JSON, and the formats of loggers.

pub(crate) mod brackets;
pub(crate) mod hclog;
pub(crate) mod json;
pub(crate) mod klog;
pub(crate) mod line;
pub(crate) mod pairs;
