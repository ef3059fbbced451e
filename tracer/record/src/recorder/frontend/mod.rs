//! How spans come in: as a `tracing` subscriber, beside another one, as a layer, or by direct calls.

pub(crate) mod direct;
pub(crate) mod layer;
pub(crate) mod subscriber;
pub(crate) mod tee;
pub(crate) mod tee_event;
pub(crate) mod tee_inner;
