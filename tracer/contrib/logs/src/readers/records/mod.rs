//! Step 3: makes requests and node events of known messages, and spans of those.

pub mod details;
pub(crate) mod identity;
pub(crate) mod node;
pub(crate) mod request;
pub(crate) mod spans;
