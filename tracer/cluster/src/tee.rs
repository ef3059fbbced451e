//! The subscriber of one cluster, which passes each span to its recorder and to the program's subscriber.
//!
//! Each of the two keeps its own filter, span IDs and stack of entered spans. The recording has only this
//! cluster. The program is offered all events of the stores, and the spans that are recorded.
//!
//! The recorder's own tee must own its logger, to forward its downcasts. The program's subscriber is installed
//! already, and only its own `Span` handles can give it the links between the stages.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::dispatcher::with_default;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Metadata, Span, Subscriber};
use tracing_core::span::Current;

/// The next span ID of any tee, so that they can share [`ENTERED`].
static NEXT_ID: AtomicU64 = AtomicU64::new(1);

thread_local! {
    /// The entered spans, innermost last.
    static ENTERED: RefCell<Vec<Id>> = const { RefCell::new(Vec::new()) };
}

/// One span in both subscribers. A copy is disabled if its subscriber does not want it.
pub(crate) struct Copies {
    pub(crate) recorded: Span,
    pub(crate) of_host: Span,
    metadata: &'static Metadata<'static>,
}

struct OpenSpan {
    copies: Arc<Copies>,
    handles: usize,
}

/// A recorder, beside the subscriber of the program that hosts the cluster.
pub(crate) struct Tee {
    recorder: Dispatch,
    host: Dispatch,
    spans: Mutex<HashMap<Id, OpenSpan>>,
}

impl Tee {
    pub(crate) fn new(recorder: Dispatch, host: Dispatch) -> Tee {
        Tee { recorder, host, spans: Mutex::default() }
    }

    /// Returns the copies of a span, if a tee has it.
    pub(crate) fn copies_of(span: &Span) -> Option<Arc<Copies>> {
        span.with_subscriber(|(id, subscriber)| subscriber.downcast_ref::<Tee>()?.copies(id))?
    }

    fn copies(&self, id: &Id) -> Option<Arc<Copies>> {
        self.spans().get(id).map(|span| Arc::clone(&span.copies))
    }

    fn spans(&self) -> MutexGuard<'_, HashMap<Id, OpenSpan>> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn for_each_copy(&self, id: &Id, act: impl Fn(&Dispatch, &Id)) {
        let Some(copies) = self.copies(id) else { return };
        for copy in [&copies.of_host, &copies.recorded] {
            copy.with_subscriber(|(id, subscriber)| act(subscriber, id));
        }
    }
}

/// Creates a span in one subscriber. `parent` is that subscriber's copy of an explicit parent.
fn copy_into(subscriber: &Dispatch, attributes: &Attributes<'_>, parent: Option<&Span>) -> Span {
    let (metadata, values) = (attributes.metadata(), attributes.values());
    if !subscriber.enabled(metadata) {
        return Span::none();
    }
    if attributes.is_contextual() {
        return Span::new_with(metadata, values, subscriber);
    }
    Span::child_of_with(parent.and_then(Span::id), metadata, values, subscriber)
}

impl Subscriber for Tee {
    // Both subscribers are registered themselves, so a callsite is enabled if either wants it.
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::never()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::OFF)
    }

    // The host is asked later: a per-layer filter must be asked once, directly before it gets the span or event.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() || self.recorder.enabled(metadata)
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let parent = attributes.parent().and_then(|parent| self.copies(parent));
        let copies = Arc::new(Copies {
            of_host: copy_into(&self.host, attributes, parent.as_ref().map(|it| &it.of_host)),
            recorded: copy_into(&self.recorder, attributes, parent.as_ref().map(|it| &it.recorded)),
            metadata: attributes.metadata(),
        });

        let id = Id::from_u64(NEXT_ID.fetch_add(1, Ordering::Relaxed));
        self.spans().insert(id.clone(), OpenSpan { copies, handles: 1 });
        id
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        self.for_each_copy(id, |subscriber, id| subscriber.record(id, values));
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        if let Some((span, follows)) = self.copies(id).zip(self.copies(follows)) {
            span.of_host.follows_from(&follows.of_host);
            span.recorded.follows_from(&follows.recorded);
        }
    }

    // No event of the store has an explicit parent, whose ID would need a translation.
    fn event(&self, event: &Event<'_>) {
        for subscriber in [&self.host, &self.recorder] {
            if subscriber.enabled(event.metadata()) {
                subscriber.event(event);
            }
        }
    }

    fn enter(&self, id: &Id) {
        let _ = ENTERED.try_with(|entered| entered.borrow_mut().push(id.clone()));
        self.for_each_copy(id, Dispatch::enter);
    }

    fn exit(&self, id: &Id) {
        let _ = ENTERED.try_with(|entered| {
            let mut entered = entered.borrow_mut();
            if let Some(index) = entered.iter().rposition(|other| other == id) {
                entered.remove(index);
            }
        });

        // A `Registry` releases its spans through the thread's default, which must therefore be itself.
        with_default(&self.host, || self.for_each_copy(id, Dispatch::exit));
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(span) = self.spans().get_mut(id) {
            span.handles += 1;
        }
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        let mut spans = self.spans();
        let Some(span) = spans.get_mut(&id) else { return false };
        span.handles -= 1;
        if span.handles > 0 {
            return false;
        }

        // The host's layers run without the lock, and under their own default, as in `exit`.
        let closed = spans.remove(&id);
        drop(spans);
        with_default(&self.host, || drop(closed));
        true
    }

    fn current_span(&self) -> Current {
        let current = ENTERED.try_with(|entered| {
            let id = entered.borrow().last()?.clone();
            let metadata = self.copies(&id)?.metadata;
            Some(Current::new(id, metadata))
        });
        current.ok().flatten().unwrap_or_else(Current::none)
    }
}
