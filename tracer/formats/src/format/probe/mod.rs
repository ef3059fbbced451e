//! Inspects the first bytes of an input, for the detection predicates of all readers.

pub(crate) mod prefix;
pub(crate) mod protobuf;
