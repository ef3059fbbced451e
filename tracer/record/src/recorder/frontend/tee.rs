//! Combines the recorder with another subscriber, such as a terminal or file logger. Each receives
//! the spans and events that it enables, and the recorder keeps its low overhead.
//!
//! The two use different span ids, and `tracing` sees the recorder's. A table maps them for the
//! spans that the other subscriber enabled, and is skipped while it is empty. During a call into
//! the other subscriber, ids are its own ([`beside`](crate::recorder::frontend::tee_inner)).

use std::any::TypeId;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_core::span::Current;

use crate::recorder::FlightRecorder;
use crate::recorder::frontend::tee_event::forward_with_parent;
use crate::recorder::frontend::tee_inner::OtherSubscriber;
use crate::recorder::memory::address::{SpanRef, Unrecorded};
use crate::recorder::memory::thread;
use crate::recorder::recording::Parent;

/// The number of shards of the id table, to reduce lock contention.
const TABLES: usize = 16;

/// The recorder and another subscriber; made by [`FlightRecorder::tee`].
pub struct Tee<S> {
    recorder: FlightRecorder,
    other: OtherSubscriber<S>,
    /// The other subscriber's span ids, by recorder id.
    ids: [Mutex<HashMap<u64, Id>>; TABLES],
    /// The number of spans that the other subscriber has. While it is zero, lookups are skipped.
    known: AtomicU64,
    /// Counts spans that the recorder does not have.
    unrecorded: AtomicU64,
}

impl FlightRecorder {
    /// The recorder together with `other`.
    ///
    /// `other` is hidden from downcasts, so `set_parent` of `tracing-opentelemetry` cannot reach it.
    /// Beside that crate, use [`layer`](Self::layer).
    pub fn tee<S: Subscriber>(&self, other: S) -> Tee<S> {
        Tee {
            recorder: self.clone(),
            other: OtherSubscriber::new(other),
            ids: std::array::from_fn(|_| Mutex::default()),
            known: AtomicU64::new(0),
            unrecorded: AtomicU64::new(0),
        }
    }
}

impl<S: Subscriber> Tee<S> {
    fn table(&self, id: u64) -> MutexGuard<'_, HashMap<u64, Id>> {
        // Shard by the block number, in bits 5 to 24 of an id, which varies between spans.
        let table = (id >> 5) as usize % TABLES;
        // Nothing that can panic happens under the lock.
        self.ids[table].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the other subscriber's id of a span, if it has the span.
    fn other_id(&self, id: &Id) -> Option<Id> {
        // Relaxed suffices: a caller can only have obtained the id after the span was counted.
        if self.known.load(Ordering::Relaxed) == 0 {
            return None;
        }
        self.table(id.into_u64()).get(&id.into_u64()).cloned()
    }

    /// Creates a span in the other subscriber, translating the parent id.
    fn new_span_of_other(&self, attributes: &Attributes<'_>) -> Id {
        let (metadata, values) = (attributes.metadata(), attributes.values());
        let parent = attributes.parent().map(|parent| self.other_id(parent));
        self.other.call(|other| match parent {
            None => other.new_span(attributes),
            Some(Some(parent)) => other.new_span(&Attributes::child_of(parent, metadata, values)),
            Some(None) => other.new_span(&Attributes::new_root(metadata, values)),
        })
    }

    fn number(&self) -> u64 {
        self.unrecorded.fetch_add(1, Ordering::Relaxed)
    }
}

impl<S: Subscriber> Subscriber for Tee<S> {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.recorder.0.level.remember(subscriber);
        self.other.call(|other| other.on_register_dispatch(subscriber));
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        let other = self.other.register_callsite(metadata);
        if self.recorder.wants(metadata) { Interest::always() } else { other }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.recorder.wants(metadata) || self.other.call(|other| other.enabled(metadata))
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        // Without a hint, the other subscriber may enable any level.
        Some(self.recorder.level().max(self.other.call(Subscriber::max_level_hint)?))
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        if self.other.called().is_some() {
            // The other subscriber created this span itself; forwarding it could recurse forever.
            return SpanRef::NOTHING.id();
        }
        let metadata = attributes.metadata();
        let mut address = if self.recorder.wants(metadata) {
            thread::with(|thread| {
                let recording = &self.recorder.0.recording;
                let parent = match recording.parent(thread, attributes) {
                    Parent::Span(parent) if parent.is_unwanted() => Parent::None,
                    parent => parent,
                };
                recording.begin_traced(thread, parent, attributes)
            })
        } else {
            SpanRef::unrecorded(self.number(), Unrecorded::Unwanted)
        };
        if self.other.wants(metadata) {
            if address == SpanRef::NOTHING {
                address = SpanRef::unrecorded(self.number(), Unrecorded::WithoutRoom);
            }
            let other = self.new_span_of_other(attributes);
            self.known.fetch_add(1, Ordering::Relaxed);
            self.table(address.0).insert(address.0, other);
        }
        address.id()
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        if let Some(other) = self.other.owner_of(id) {
            return other.record(id, values);
        }
        self.recorder.record(id, values);
        if let Some(id) = self.other_id(id) {
            self.other.call(|other| other.record(&id, values));
        }
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        if let Some(other) = self.other.owner_of(id) {
            return other.record_follows_from(id, follows);
        }
        self.recorder.record_follows_from(id, follows);
        if let (Some(id), Some(follows)) = (self.other_id(id), self.other_id(follows)) {
            self.other.call(|other| other.record_follows_from(&id, &follows));
        }
    }

    fn event_enabled(&self, _: &Event<'_>) -> bool {
        // `event` asks the other subscriber; the recorder filters by level.
        true
    }

    fn event(&self, event: &Event<'_>) {
        if self.other.called().is_some() {
            // As for spans: logging from within the logger would recurse forever.
            return;
        }
        let metadata = event.metadata();
        if self.recorder.wants(metadata) {
            self.recorder.event(event);
        }
        if !self.other.wants(metadata) {
            return;
        }
        let parent = event.parent().map(|parent| self.other_id(parent));
        self.other.call(|other| match parent {
            Some(parent) => forward_with_parent(event, parent, other),
            None if other.event_enabled(event) => other.event(event),
            None => {}
        });
    }

    fn enter(&self, id: &Id) {
        if let Some(other) = self.other.owner_of(id) {
            return other.enter(id);
        }
        if !SpanRef::of(id).is_unwanted() {
            self.recorder.enter(id);
        }
        if let Some(id) = self.other_id(id) {
            self.other.call(|other| other.enter(&id));
        }
    }

    fn exit(&self, id: &Id) {
        if let Some(other) = self.other.owner_of(id) {
            return other.exit(id);
        }
        if !SpanRef::of(id).is_unwanted() {
            self.recorder.exit(id);
        }
        if let Some(id) = self.other_id(id) {
            self.other.call(|other| other.exit(&id));
        }
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(other) = self.other.owner_of(id) {
            return other.clone_span(id);
        }
        if let Some(id) = self.other_id(id) {
            self.other.call(|other| other.clone_span(&id));
        }
        self.recorder.clone_span(id)
    }

    fn try_close(&self, id: Id) -> bool {
        if let Some(other) = self.other.owner_of(&id) {
            return other.try_close(id);
        }
        if let Some(other_id) = self.other_id(&id)
            && self.other.call(|other| other.try_close(other_id))
            && self.table(id.into_u64()).remove(&id.into_u64()).is_some()
        {
            self.known.fetch_sub(1, Ordering::Relaxed);
        }
        self.recorder.try_close(id)
    }

    fn current_span(&self) -> Current {
        match self.other.called() {
            Some(other) => other.current_span(),
            None => self.recorder.current_span(),
        }
    }

    // SAFETY: the pointers are to `self` and to one of its fields, with the requested types, and
    // the trait requires the caller to use them only while it borrows the subscriber. The other
    // subscriber is not exposed, because a caller would use the recorder's ids with it.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            Some(std::ptr::from_ref(self).cast())
        } else if id == TypeId::of::<FlightRecorder>() {
            Some(std::ptr::from_ref(&self.recorder).cast())
        } else {
            None
        }
    }
}

impl<S> std::fmt::Debug for Tee<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Tee({:?})", self.recorder)
    }
}
