//! Keeps what spans record about their data: the queue that they came through, and the values that they pass.

use raftlens_model::conventions::{FROM, QUEUE, TO};
use raftlens_model::{Span, SpanEvent, find};

use super::{Context, ContextId, ContextTree};
use crate::from_spans::contexts::attributes::event_text;

/// Maximum number of queue names, and of data edges of one context. A page has fewer nodes.
const MAX_NAMES: usize = 100;
/// The name of all queues beyond that limit.
const FURTHER_QUEUES: &str = "all further queues";

/// The index of a queue name in its tree.
pub(crate) type QueueId = u8;

/// A value that passes between a step and the node with this ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DataEdge {
    From(String),
    To(String),
}

impl Context {
    /// Adds the edges that an event names.
    pub(super) fn add_data_edges(&mut self, event: &SpanEvent) {
        let from = event_text(event, FROM).map(|node| DataEdge::From(node.to_owned()));
        let to = event_text(event, TO).map(|node| DataEdge::To(node.to_owned()));

        for edge in from.into_iter().chain(to) {
            if self.data_edges.len() < MAX_NAMES && !self.data_edges.contains(&edge) {
                self.data_edges.push(edge);
            }
        }
    }
}

impl ContextTree {
    /// Returns the queue that a span names, on its link to its caller or else on itself.
    pub(super) fn queue_between(&mut self, caller: &Span, span: &Span) -> Option<QueueId> {
        let mut links = span.links.iter().filter(|link| link.span_id == caller.span_id);
        let on_link = links.find_map(|link| find(&link.attributes, QUEUE)?.as_str());

        // A span that continues a trace was queued by that trace. A link to another one says who took it out.
        let is_continued = span.parent_span_id.is_some()
            || span.links.iter().any(|it| it.trace_id == span.trace_id);
        let is_sender = caller.trace_id == span.trace_id || !is_continued;
        let name = on_link
            .or_else(|| span.text(QUEUE).filter(|_| is_sender))
            .filter(|name| !name.is_empty())?;

        if let Some(known) = self.queues.iter().position(|known| known == name) {
            return Some(known as QueueId);
        }
        match self.queues.len() {
            ..MAX_NAMES => self.queues.push(name.to_owned()),
            MAX_NAMES => self.queues.push(FURTHER_QUEUES.to_owned()),
            _ => {}
        }
        Some((self.queues.len() - 1) as QueueId)
    }

    /// Returns the name of the queue that the spans of a context record.
    pub(crate) fn queue_name(&self, id: ContextId) -> Option<&str> {
        Some(&self.queues[usize::from(self.contexts[id].queue?)])
    }
}
