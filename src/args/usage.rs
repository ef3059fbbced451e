//! The usage error type.

/// An invalid invocation, as opposed to a failed one: exit status 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Usage(pub(crate) String);
