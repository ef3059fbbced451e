//! The subscriber of the program that hosts a cluster, as the logger of the recorder's tee.
//!
//! A tee owns its logger, and this subscriber is installed already. Besides, only its own `Span` handles can
//! give it the links between the stages, so they are kept here.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::dispatcher::with_default;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Metadata, Span, Subscriber};
use tracing_core::span::Current;

pub(crate) struct Host {
    subscriber: Dispatch,
    spans: Mutex<HashMap<Id, OpenSpan>>,
}

struct OpenSpan {
    span: Arc<Span>,
    handles: usize,
}

impl Host {
    pub(crate) fn new(subscriber: Dispatch) -> Host {
        Host { subscriber, spans: Mutex::default() }
    }

    /// Returns the host's own handle of a span of the cluster, if it has enabled that.
    pub(crate) fn copy_of(span: &Span) -> Option<Arc<Span>> {
        span.with_subscriber(|(id, tee)| {
            Some(Arc::clone(&tee.downcast_ref::<Host>()?.spans().get(id)?.span))
        })?
    }

    fn spans(&self) -> MutexGuard<'_, HashMap<Id, OpenSpan>> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscriber for Host {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.subscriber.enabled(metadata)
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let (metadata, values) = (attributes.metadata(), attributes.values());
        let span = if attributes.is_contextual() {
            Span::new_with(metadata, values, &self.subscriber)
        } else {
            Span::child_of_with(attributes.parent().cloned(), metadata, values, &self.subscriber)
        };

        // A span that was made with a subscriber always has an ID.
        let id = span.id().unwrap_or(Id::from_u64(u64::MAX));

        // A subscriber may give one ID to all the spans that it drops. It closes a spare handle without the lock.
        let span = Arc::new(span);
        let open = || OpenSpan { span: Arc::clone(&span), handles: 0 };
        self.spans().entry(id.clone()).or_insert_with(open).handles += 1;
        id
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        self.subscriber.record(id, values);
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        self.subscriber.record_follows_from(id, follows);
    }

    fn event(&self, event: &Event<'_>) {
        self.subscriber.event(event);
    }

    fn enter(&self, id: &Id) {
        self.subscriber.enter(id);
    }

    fn exit(&self, id: &Id) {
        // A `Registry` releases its spans through the thread's default, which must therefore be itself.
        with_default(&self.subscriber, || self.subscriber.exit(id));
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(open) = self.spans().get_mut(id) {
            open.handles += 1;
        }
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        let mut spans = self.spans();
        let Some(open) = spans.get_mut(&id) else { return false };
        open.handles -= 1;
        if open.handles > 0 {
            return false;
        }

        // The host's layers run without the lock, and under their own default, as in `exit`.
        let closed = spans.remove(&id);
        drop(spans);
        with_default(&self.subscriber, || drop(closed));
        true
    }

    // The program's own spans are not the cluster's.
    fn current_span(&self) -> Current {
        let current = self.subscriber.current_span();
        let is_of_cluster = current.id().is_some_and(|id| self.spans().contains_key(id));
        if is_of_cluster { current } else { Current::none() }
    }
}
