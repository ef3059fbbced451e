//! Step 2: the messages that each store is known to log, and the search for them.

pub(crate) mod matcher;
pub(crate) mod schema;
pub(crate) mod services;
pub(crate) mod template;
