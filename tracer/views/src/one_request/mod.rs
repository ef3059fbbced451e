//! Says what to tell first about one request, and where its time went. Every output of one request uses it.

pub(crate) mod extensions;
pub(crate) mod problems;
pub(crate) mod reasons;
pub(crate) mod results;
pub(crate) mod rows;
