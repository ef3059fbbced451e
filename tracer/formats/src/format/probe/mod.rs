//! Inspects the first bytes of an input, for the detection predicates of all readers.

pub mod prefix;
pub(crate) mod protobuf;
