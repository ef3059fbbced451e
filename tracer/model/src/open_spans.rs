//! The queries of a running chart to the recorder that feeds it with finished spans.

use std::collections::HashSet;

use foldhash::fast::RandomState;

use crate::{Resource, Span, SpanId};

/// The attribute of a span that had not ended when it was copied.
pub const OPEN: &str = "raftlens.open";

/// The attribute of a span that looks cancelled, before later calls have proven or refuted that. Its value is the
/// number of its callsite. No file has it.
pub const UNPROVEN_CANCELLATION: &str = "raftlens.unproven_cancellation";

/// What a running chart has not recorded.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unrecorded {
    /// The number of root spans.
    pub requests: u64,
    /// The number of spans with a recorded parent.
    pub subtrees: u64,
    /// The number of both, and of all spans below them.
    pub spans: u64,
}

/// A set of span IDs of one recorder.
pub type SpanIds = HashSet<SpanId, RandomState>;

/// The state of a span ID in a recorder.
#[derive(Debug)]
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

    /// Whether the spans of a callsite that look cancelled are so.
    fn proves_cancellations(&self, _callsite: u32) -> bool {
        false
    }
}
