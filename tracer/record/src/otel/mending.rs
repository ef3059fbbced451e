//! Sends spans that viewers can show: a program links a request to the work that answered it, and
//! Jaeger's user interface would take that for the request's parent (see [`viewer`](raftlens_analysis::show::viewer)).
//!
//! Spans go out one by one as they end, so a link is known to lead to something later only if that has
//! ended before, as an answer has. When it began is remembered of the last spans.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use foldhash::fast::RandomState;
use opentelemetry::trace::SpanId;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SpanData, SpanExporter};

use super::convert::trace_set;
use super::span_data::span_data;
use raftlens_analysis::show::viewer::with_links;

/// Of so many spans it is remembered when they began; about 2 MB.
const REMEMBERED_MAX: usize = 65_536;

/// An exporter, before which links are hidden that a viewer would take for parents wrongly.
#[derive(Debug)]
pub(super) struct Mending<E> {
    inner: E,
    resource: Resource,
    begun: Mutex<Begun>,
}

#[derive(Debug, Default)]
struct Begun {
    at: HashMap<SpanId, SystemTime, RandomState>,
    order: VecDeque<SpanId>,
}

impl Begun {
    fn remember(&mut self, span: &SpanData) {
        let id = span.span_context.span_id();
        if self.at.insert(id, span.start_time).is_none() {
            self.order.push_back(id);
        }
        if self.order.len() > REMEMBERED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.at.remove(&oldest);
        }
    }

    /// The links that a viewer may see, if those are not all.
    fn shown(&self, span: &SpanData) -> Option<Vec<usize>> {
        if span.parent_span_id != SpanId::INVALID {
            return None;
        }
        let trace = span.span_context.trace_id();
        let is_later = |link: &opentelemetry::trace::Link| {
            let begun = self.at.get(&link.span_context.span_id());
            link.span_context.trace_id() == trace && begun.is_some_and(|it| *it > span.start_time)
        };
        // What stands behind the first link that leads back is taken for no parent.
        let is_origin = |link: &opentelemetry::trace::Link| {
            link.span_context.trace_id() == trace && !is_later(link)
        };
        let links = &span.links;
        let found = links.iter().position(is_origin).unwrap_or(links.len());
        let is_shown =
            |at: &usize| *at >= found || links.get(*at).is_some_and(|link| !is_later(link));
        let shown: Vec<usize> = (0..links.len()).filter(is_shown).collect();
        (shown.len() < links.len()).then_some(shown)
    }
}

impl<E> Mending<E> {
    pub(super) fn new(inner: E, resource: &Resource) -> Self {
        Mending { inner, resource: resource.clone(), begun: Mutex::default() }
    }

    fn mend(&self, batch: &mut [SpanData]) {
        let mut begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        batch.iter().for_each(|span| begun.remember(span));
        for span in batch {
            let Some(shown) = begun.shown(span) else { continue };
            let recorded = trace_set(std::iter::once(&*span), &self.resource);
            if let Some(of_model) = recorded.spans.first() {
                *span = span_data(&with_links(&recorded, of_model, &shown));
            }
        }
    }
}

impl<E: SpanExporter> SpanExporter for Mending<E> {
    async fn export(&self, mut batch: Vec<SpanData>) -> OTelSdkResult {
        self.mend(&mut batch);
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
