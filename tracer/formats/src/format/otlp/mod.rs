//! OTLP, as JSON and as protobuf.

pub(super) mod groups;
pub(super) mod json_any_value;
pub(crate) mod json_read;
pub(super) mod json_scalars;
pub(super) mod json_span;
pub(super) mod json_write;
pub(super) mod proto_read;
pub(super) mod proto_request;
mod proto_span;
pub(super) mod text_read;
