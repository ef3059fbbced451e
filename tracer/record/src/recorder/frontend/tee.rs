//! Combines the recorder with another subscriber, such as a terminal or file logger. Each receives
//! the spans and events that it enables, and the recorder keeps its low overhead.
//!
//! The two use different span ids, which a [table](crate::recorder::frontend::tee_ids) pairs.
//! Normally `tracing` sees the recorder's, and the table is skipped while the other subscriber has no
//! span. But `tracing-opentelemetry` looks the id of a `Span` up in its registry, so beside that layer
//! `tracing` sees the registry's ids, and every span is in the table. During a call into the other
//! subscriber, ids are [its own](crate::recorder::frontend::tee_inner).

use std::any::TypeId;
use std::sync::atomic::{AtomicU64, Ordering};

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_core::span::Current;
use tracing_subscriber::Registry;

use crate::otel_ids::has_otel_layer;
use crate::recorder::FlightRecorder;
use crate::recorder::frontend::direct::ReadContext;
use crate::recorder::frontend::listener::SpanListener;
use crate::recorder::frontend::lookup::Lookup;
use crate::recorder::frontend::tee_event::forward_with_parent;
use crate::recorder::frontend::tee_ids::{Dropped, IdTable, Placeholders, SpanIds};
use crate::recorder::frontend::tee_inner::OtherSubscriber;
use crate::recorder::memory::address::{SpanRef, Unrecorded};
use crate::recorder::memory::thread;
use crate::recorder::recording::Parent;

/// The id that stands for the current spans of both sides where they differ. Cloning it, as
/// `Span::current()` does, creates an alias for that pair.
fn current_pair_id() -> Id {
    SpanRef::unrecorded(0, Unrecorded::Alias).id()
}

/// The recorder and another subscriber; made by [`FlightRecorder::tee`].
pub struct Tee<S> {
    recorder: FlightRecorder,
    other: OtherSubscriber<S>,
    table: IdTable,
    /// Present if the other subscriber has a `tracing-opentelemetry` layer.
    otel: Option<OtelState>,
    /// Counts spans that the recorder does not have, to give each a distinct address.
    unrecorded: AtomicU64,
    listener: Option<Box<dyn SpanListener>>,
}

/// The additional state of a tee whose span ids are those of the other subscriber's registry.
struct OtelState {
    lookup: Lookup,
    placeholders: Placeholders,
}

impl FlightRecorder {
    /// Combines the recorder with `other`. Each has its own level and filter.
    ///
    /// `other` receives what it would receive alone. `Span::current()` is the current span of both
    /// sides, and has the fields of `other`'s where they differ. A span that only the recorder enables
    /// is not disabled, so its `or_current()` does not return `other`'s span.
    ///
    /// If `other` has a layer of `tracing-opentelemetry` 0.34, and with the feature `otel`, the
    /// recorder uses that layer's trace and span ids, `OpenTelemetrySpanExt` reaches the layer, and
    /// [`TraceContext`](crate::TraceContext) acts on both. `Span::current()` then prefers a span that
    /// `other` has enabled. Any other subscriber is hidden from downcasts.
    pub fn tee<S: Subscriber>(&self, other: S) -> Tee<S> {
        let has_registry = (&other as &dyn Subscriber).is::<Registry>();
        let otel = (has_registry && has_otel_layer(&other)).then(|| OtelState {
            lookup: Lookup::new(
                self.clone(),
                |dispatch, id| Some(dispatch.downcast_ref::<Tee<S>>()?.table.get(id)?.address),
                |dispatch, id| dispatch.downcast_ref::<Tee<S>>()?.table.take_unadopted(id),
                |dispatch, id| dispatch.downcast_ref::<Tee<S>>()?.table.enclosing(id),
            ),
            placeholders: Placeholders::default(),
        });
        Tee {
            recorder: self.clone(),
            other: OtherSubscriber::new(other),
            table: IdTable::default(),
            otel,
            unrecorded: AtomicU64::new(1),
            listener: None,
        }
    }
}

impl<S: Subscriber> Tee<S> {
    /// Adds a listener. Neither side receives the spans and events that only it enables.
    #[doc(hidden)]
    #[must_use]
    pub fn with_listener(mut self, listener: impl SpanListener) -> Self {
        self.listener = Some(Box::new(listener));
        self
    }

    /// Whether the recorder or the listener enables a callsite.
    fn is_observed(&self, metadata: &Metadata<'_>) -> bool {
        self.recorder.wants(metadata)
            || self.listener.as_ref().is_some_and(|listener| listener.wants(metadata))
    }

    #[inline(always)]
    fn notify(&self, act: impl FnOnce(&dyn SpanListener)) {
        if let Some(listener) = &self.listener {
            act(&**listener);
        }
    }

    /// Translates an id that `tracing` sees.
    #[inline(always)]
    fn resolve(&self, id: &Id) -> SpanIds {
        self.table.get(id).unwrap_or_else(|| self.unpaired(id))
    }

    /// Translates an id that is not in the table.
    #[inline(always)]
    fn unpaired(&self, id: &Id) -> SpanIds {
        let address = if self.otel.is_some() { SpanRef::NOTHING } else { SpanRef::from_id(id) };
        if address.is_alias() { self.current_pair() } else { SpanIds { address, other: None } }
    }

    /// Returns the current span of each side.
    #[cold]
    fn current_pair(&self) -> SpanIds {
        let recorded = thread::with(|thread| self.recorder.0.recording.current(thread));
        SpanIds {
            address: recorded.unwrap_or(SpanRef::unrecorded(0, Unrecorded::Filtered)),
            other: self.other.call(Subscriber::current_span).id().cloned(),
        }
    }

    /// Returns a new id with a handle to the current span of each side.
    fn new_alias(&self) -> Id {
        let SpanIds { address, other } = self.current_pair();
        self.recorder.clone_span(&address.id());
        let other = other.map(|id| self.other.call(|other| other.clone_span(&id)));
        let id = self.unrecorded_address(Unrecorded::Alias).id();
        self.table.insert(&id, SpanIds { address, other }, None);
        id
    }

    /// Returns the current span where `tracing` sees the recorder's ids.
    fn current_span_by_address(&self) -> Current {
        let in_other = (self.table.len() > 0).then(|| self.other.call(Subscriber::current_span));
        let Some((other, metadata)) = in_other.and_then(Current::into_inner) else {
            return self.recorder.current_span();
        };
        let recorded = thread::with(|thread| self.recorder.0.recording.current(thread));
        let is_same =
            |id: &Id| self.table.get(id).is_some_and(|span| span.other.as_ref() == Some(&other));
        Current::new(
            recorded.map(SpanRef::id).filter(is_same).unwrap_or_else(current_pair_id),
            metadata,
        )
    }

    /// Returns the other subscriber if this thread is executing it and `id` is its own.
    #[inline(always)]
    fn owner_of(&self, id: &Id) -> Option<&S> {
        self.other.called().filter(|_| match &self.otel {
            Some(otel) => !otel.placeholders.is_inert(id),
            None => SpanRef::from_id(id) != SpanRef::NOTHING,
        })
    }

    fn placeholders(&self) -> Option<(&Placeholders, &Registry)> {
        Some((&self.otel.as_ref()?.placeholders, self.other.for_downcast().downcast_ref()?))
    }

    /// Returns the id of a span that neither side has.
    fn inert_id(&self, attributes: &Attributes<'_>) -> Id {
        match self.placeholders() {
            Some((placeholders, registry)) => placeholders.inert(registry, attributes),
            None => SpanRef::NOTHING.id(),
        }
    }

    /// Gives a span its OpenTelemetry ids, if it has any.
    #[inline(always)]
    fn adopt_ids(&self, id: &Id) {
        if let Some(otel) = &self.otel {
            self.other.call(|_| otel.lookup.adopt_ids(id));
        }
    }

    fn new_span_in_recorder(&self, attributes: &Attributes<'_>) -> SpanRef {
        let recording = &self.recorder.0.recording;
        thread::with(|thread| {
            let parent = match attributes.parent() {
                Some(parent) => Some(self.resolve(parent).address),
                None if attributes.is_contextual() => recording.current(thread),
                None => None,
            };
            let parent = parent.filter(|parent| !parent.is_filtered());
            recording.begin_traced(thread, parent.map_or(Parent::None, Parent::Span), attributes)
        })
    }

    /// Returns the nearest ancestor of a new span that the recorder has.
    fn recorded_ancestor(&self, attributes: &Attributes<'_>) -> Option<SpanRef> {
        match attributes.parent() {
            Some(id) => Some(self.table.enclosing(id).unwrap_or_else(|| self.unpaired(id).address)),
            None if attributes.is_contextual() => {
                thread::with(|thread| self.recorder.0.recording.current(thread))
            }
            None => None,
        }
    }

    /// Creates a span in the other subscriber, translating the parent id.
    fn new_span_in_other(&self, attributes: &Attributes<'_>) -> Id {
        let (metadata, values) = (attributes.metadata(), attributes.values());
        let parent = attributes.parent().map(|parent| self.resolve(parent).other);
        self.other.call(|other| match parent {
            None => other.new_span(attributes),
            Some(Some(parent)) => other.new_span(&Attributes::child_of(parent, metadata, values)),
            Some(None) => other.new_span(&Attributes::new_root(metadata, values)),
        })
    }

    /// Adopts the ids of a new span's parent, which the child has fixed. The parent may stay open long.
    fn adopt_parent_ids(&self, attributes: &Attributes<'_>) {
        let current = self.other.call(Subscriber::current_span);
        let contextual = current.id().filter(|_| attributes.is_contextual());
        if let Some(parent) = attributes.parent().or(contextual) {
            self.adopt_ids(parent);
        }
    }

    /// Creates a span in the other subscriber if that enables it, and returns the id that `tracing` sees.
    #[inline(always)]
    fn pair_with_other(&self, attributes: &Attributes<'_>, mut address: SpanRef) -> Id {
        let metadata = attributes.metadata();
        if !self.other.wants(metadata) {
            let Some((placeholders, registry)) = self.placeholders() else { return address.id() };
            if address == SpanRef::NOTHING {
                return self.inert_id(attributes);
            }
            let id = placeholders.acquire(registry, attributes, address);
            self.table.insert(&id, SpanIds { address, other: None }, None);
            return id;
        }
        if address == SpanRef::NOTHING {
            address = self.unrecorded_address(Unrecorded::NoSpace);
        }
        let other = self.new_span_in_other(attributes);
        let mut id = address.id();
        if self.otel.is_some() {
            self.adopt_parent_ids(attributes);
            id = other.clone();
        }
        let ancestor = address.is_filtered().then(|| self.recorded_ancestor(attributes)).flatten();
        self.table.insert(&id, SpanIds { address, other: Some(other) }, ancestor);
        id
    }

    fn unrecorded_address(&self, reason: Unrecorded) -> SpanRef {
        SpanRef::unrecorded(self.unrecorded.fetch_add(1, Ordering::Relaxed), reason)
    }
}

impl<S: Subscriber> Subscriber for Tee<S> {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.recorder.0.level.register(subscriber);
        if let Some(otel) = &self.otel {
            otel.lookup.register(subscriber);
        }
        self.other.call(|other| other.on_register_dispatch(subscriber));
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        let is_observed = self.is_observed(metadata);
        let other = self.other.register_callsite(metadata, is_observed);
        if is_observed { Interest::always() } else { other }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.other.enabled(metadata, self.is_observed(metadata))
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        // Without a hint, the other subscriber may enable any level.
        let other = self.other.call(Subscriber::max_level_hint)?;
        match self.listener {
            Some(_) => Some(LevelFilter::TRACE),
            None => Some(self.recorder.level().max(other)),
        }
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        if self.other.called().is_some() {
            // The other subscriber created this span itself; forwarding it could recurse forever.
            return self.inert_id(attributes);
        }
        let address = match self.recorder.wants(attributes.metadata()) {
            true => self.new_span_in_recorder(attributes),
            false => self.unrecorded_address(Unrecorded::Filtered),
        };
        let id = self.pair_with_other(attributes, address);

        // A span that the recorder had no space for may share its id with others.
        if address != SpanRef::NOTHING {
            let recorded = (!address.is_filtered()).then_some(ReadContext(address));
            self.notify(|listener| listener.new_span(attributes, &id, recorded));
        }
        id
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        if let Some(other) = self.owner_of(id) {
            return other.record(id, values);
        }
        let span = self.resolve(id);
        // The fields of an alias are those of the other subscriber's span.
        if !SpanRef::from_id(id).is_alias() || self.otel.is_some() {
            self.recorder.record(&span.address.id(), values);
        }
        if let Some(id) = span.other {
            self.other.call(|other| other.record(&id, values));
        }
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        if let Some(other) = self.owner_of(id) {
            return other.record_follows_from(id, follows);
        }
        let (span, source) = (self.resolve(id), self.resolve(follows));
        let recording = &self.recorder.0.recording;
        if let Some(own) = recording.context_of(source.address) {
            let adopted = self.otel.as_ref().and_then(|OtelState { lookup, .. }| {
                self.other.call(|_| lookup.adopt(&lookup.dispatch()?, follows))
            });
            recording.link_on_this_thread(span.address, adopted.unwrap_or(own), "follows_from");
        }
        if let (Some(id), Some(follows)) = (span.other, source.other) {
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
        self.notify(|listener| listener.event(event));

        let metadata = event.metadata();
        let parent = event.parent().map(|parent| self.resolve(parent));
        if self.recorder.wants(metadata) {
            let recording = &self.recorder.0.recording;
            match &parent {
                Some(span) => {
                    thread::with(|thread| recording.event_in(thread, span.address, event))
                }
                None => self.recorder.event(event),
            }
        }
        if !self.other.wants(metadata) {
            return;
        }
        self.other.call(|other| match parent {
            // Rebuilding the event would lose the types of its error values.
            Some(parent) if parent.other.as_ref() != event.parent() => {
                forward_with_parent(event, parent.other, other);
            }
            _ if other.event_enabled(event) => other.event(event),
            _ => {}
        });
    }

    fn enter(&self, id: &Id) {
        if let Some(other) = self.owner_of(id) {
            return other.enter(id);
        }
        self.notify(|listener| listener.enter(id));
        let span = self.resolve(id);
        if !span.address.is_filtered() {
            self.recorder.enter(&span.address.id());
        }
        if let Some(id) = span.other {
            self.other.call(|other| other.enter(&id));
        }
    }

    fn exit(&self, id: &Id) {
        if let Some(other) = self.owner_of(id) {
            return other.exit(id);
        }
        self.notify(|listener| listener.exit(id));
        let span = self.resolve(id);
        if !span.address.is_filtered() {
            self.recorder.exit(&span.address.id());
        }
        if let Some(id) = span.other {
            self.other.call(|other| other.exit(&id));
            self.adopt_ids(&id);
        }
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(other) = self.owner_of(id) {
            return other.clone_span(id);
        }
        if self.otel.is_none() && *id == current_pair_id() {
            return self.new_alias();
        }
        self.notify(|listener| listener.clone_span(id));
        let span = self.table.clone_handle(id).unwrap_or_else(|| self.unpaired(id));
        if let Some(id) = span.other {
            self.other.call(|other| other.clone_span(&id));
        }
        self.recorder.clone_span(&span.address.id());
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        if let Some(other) = self.owner_of(&id) {
            return other.try_close(id);
        }
        self.notify(|listener| listener.drop_span(&id));
        let adopt = |span: &SpanIds| span.other.iter().for_each(|id| self.adopt_ids(id));
        let Some(Dropped { ids: span, was_last }) = self.table.drop_handle(&id, adopt) else {
            return self.recorder.try_close(self.unpaired(&id).address.id());
        };
        match (span.other, &self.otel) {
            (Some(id), _) => _ = self.other.call(|other| other.try_close(id)),
            (None, Some(otel)) if was_last => otel.placeholders.release(span.address),
            (None, _) => {}
        }
        self.recorder.try_close(span.address.id())
    }

    fn current_span(&self) -> Current {
        if let Some(other) = self.other.called() {
            return other.current_span();
        }
        let Some(otel) = &self.otel else { return self.current_span_by_address() };
        // `Span::current().context()` must give the context to propagate, even inside a span that
        // only the recorder has.
        let in_other = self.other.call(Subscriber::current_span);
        if in_other.id().is_some() {
            return in_other;
        }
        let in_recorder = self.recorder.current_span().into_inner().and_then(|(id, metadata)| {
            Some(Current::new(otel.placeholders.get(SpanRef::from_id(&id))?, metadata))
        });
        in_recorder.unwrap_or_else(Current::none)
    }

    // SAFETY: the pointers are to `self`, to one of its fields, or come from the same method of the
    // other subscriber, which is a field too. They have the requested types, and the trait requires
    // the caller to use them only while it borrows the subscriber. The other subscriber is exposed
    // only if `tracing` sees its ids.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            return Some(std::ptr::from_ref(self).cast());
        }
        if id == TypeId::of::<FlightRecorder>() {
            return Some(std::ptr::from_ref(&self.recorder).cast());
        }
        if id == TypeId::of::<IdTable>() {
            return Some(std::ptr::from_ref(&self.table).cast());
        }
        let otel = self.otel.as_ref()?;
        if id == TypeId::of::<Lookup>() {
            return Some(std::ptr::from_ref(&otel.lookup).cast());
        }
        unsafe { self.other.for_downcast().downcast_raw(id) }
    }
}

impl<S> std::fmt::Debug for Tee<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Tee({:?})", self.recorder)
    }
}

#[cfg(test)]
mod tests {
    use tracing::info_span;

    use super::*;

    #[test]
    fn the_table_forgets_a_parent_that_its_child_outlives() {
        let recorder = FlightRecorder::builder().memory_bytes(1 << 18).poll_every(None).build();
        let dispatch = Dispatch::new(recorder.tee(Registry::default()));
        let open_spans = || dispatch.downcast_ref::<Tee<Registry>>().unwrap().table.len();
        tracing::dispatcher::with_default(&dispatch, || {
            let child = info_span!("parent").in_scope(|| info_span!("child"));
            drop(child.clone());
            assert_eq!(open_spans(), 1);
        });
        assert_eq!(open_spans(), 0);
    }
}
