//! Hides links that would break a viewer during export.
//!
//! A program may link a request to the work that served it, which the Jaeger UI would take for the
//! request's parent (see [`viewer`](raftlens_views::internal::viewer)). Spans are exported as they
//! end, so a link is known to point at a later span only if that span has already ended, as a
//! response has. The start times of recent spans are cached for this check.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use foldhash::fast::RandomState;
use opentelemetry::trace::SpanId;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use raftlens_views::internal::viewer::with_links;

use super::convert::trace_set;
use super::span_data::span_data;

/// Capacity of the start time cache, in spans: about 2 MB.
const MAX_START_TIMES: usize = 65_536;

/// An exporter wrapper that hides links that a viewer would mistake for parents.
#[derive(Debug)]
pub(super) struct LinkFilter<E> {
    inner: E,
    resource: Resource,
    start_times: Mutex<StartTimes>,
}

#[derive(Debug, Default)]
struct StartTimes {
    at: HashMap<SpanId, SystemTime, RandomState>,
    order: VecDeque<SpanId>,
}

impl StartTimes {
    fn insert(&mut self, span: &SpanData) {
        let id = span.span_context.span_id();
        if self.at.insert(id, span.start_time).is_none() {
            self.order.push_back(id);
        }
        if self.order.len() > MAX_START_TIMES
            && let Some(oldest) = self.order.pop_front()
        {
            self.at.remove(&oldest);
        }
    }

    /// Returns the indices of the links to keep, or `None` to keep all.
    fn visible_links(&self, span: &SpanData) -> Option<Vec<usize>> {
        if span.parent_span_id != SpanId::INVALID {
            return None;
        }
        let trace = span.span_context.trace_id();
        let is_later = |link: &opentelemetry::trace::Link| {
            let target_start = self.at.get(&link.span_context.span_id());
            link.span_context.trace_id() == trace
                && target_start.is_some_and(|start| *start > span.start_time)
        };
        // Links after the first one to an earlier span are never taken for the parent.
        let is_origin = |link: &opentelemetry::trace::Link| {
            link.span_context.trace_id() == trace && !is_later(link)
        };
        let links = &span.links;
        let found = links.iter().position(is_origin).unwrap_or(links.len());
        let is_shown =
            |at: &usize| *at >= found || links.get(*at).is_some_and(|link| !is_later(link));
        let visible_links: Vec<usize> = (0..links.len()).filter(is_shown).collect();
        (visible_links.len() < links.len()).then_some(visible_links)
    }
}

impl<E> LinkFilter<E> {
    pub(super) fn new(inner: E, resource: &Resource) -> Self {
        LinkFilter { inner, resource: resource.clone(), start_times: Mutex::default() }
    }

    fn filter_links(&self, batch: &mut [SpanData]) {
        let mut start_times = self.start_times.lock().unwrap_or_else(PoisonError::into_inner);
        batch.iter().for_each(|span| start_times.insert(span));
        for span in batch {
            let Some(visible_links) = start_times.visible_links(span) else { continue };
            let recorded = trace_set(std::iter::once(&*span), &self.resource);
            if let Some(model_span) = recorded.spans.first() {
                *span = span_data(&with_links(&recorded, model_span, &visible_links));
            }
        }
    }
}

impl<E: SpanExporter> SpanExporter for LinkFilter<E> {
    async fn export(&self, mut batch: Vec<SpanData>) -> OTelSdkResult {
        self.filter_links(&mut batch);
        self.inner.export(batch).await
    }

    fn shutdown(&self) -> OTelSdkResult {
        self.inner.shutdown()
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.inner.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.resource = resource.clone();
        self.inner.set_resource(resource);
    }
}
