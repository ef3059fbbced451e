//! The records of the Kubernetes API server that are more than one message.

pub(crate) mod audit;
mod storage_traces;
pub(crate) mod traces;
