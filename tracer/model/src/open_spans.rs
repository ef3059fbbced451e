//! The queries of a running chart to the recorder that feeds it with finished spans.

use std::collections::HashSet;

use foldhash::fast::RandomState;

use crate::{Resource, Span, SpanId};

/// The attribute of a span that had not ended when it was copied.
pub const OPEN: &str = "raftlens.open";

/// A set of span IDs of one recorder.
pub type SpanIds = HashSet<SpanId, RandomState>;

/// The state of a span ID in a recorder.
#[derive(Debug)]
#[doc(hidden)]
pub enum SpanState {
    /// It has not been delivered yet. These are the spans that will come with it, as they are now.
    Open(Vec<Span>),
    /// It has been delivered, is on its way, or is lost.
    Finished,
    /// Another process has made it.
    Foreign,
}

/// The spans that a recorder has not delivered yet.
pub trait OpenSpans {
    /// Returns the resource of all spans.
    fn resource(&self) -> &Resource;

    /// Looks a span up.
    fn find(&self, id: SpanId) -> SpanState;

    /// Returns at least the IDs that undelivered spans name as their parent or link, outside their own batch.
    fn referenced(&self) -> SpanIds;
}
