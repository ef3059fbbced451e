//! The records of the Kubernetes API server that are more than one message.

pub(crate) mod audit;
pub(crate) mod traces;
