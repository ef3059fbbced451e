//! Combines the recorder with the program's own subscriber, here called the logger.
//!
//! The logger stays in charge. `tracing` sees its span ids and downcasts reach it, so extensions such as
//! `tracing-opentelemetry` work in any version. A [table](crate::recorder::frontend::tee_ids) maps those
//! ids to the recorder's. The tee only adds the callsites that its [`Policy`] names, and
//! [hides](crate::recorder::frontend::tee_logger) them from the logger.
//!
//! A `Layer` in the logger's registry cannot do that. Under a global filter it never sees Raft's spans.
//! Beside per-layer filters, the spans that it enables become `Span::current()` for the whole program.

use std::any::TypeId;
use std::cell::Cell;

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Span, Subscriber};
use tracing_core::span::Current;
use tracing_subscriber::Registry;

use crate::recorder::FlightRecorder;
use crate::recorder::frontend::direct::ReadContext;
use crate::recorder::frontend::listener::SpanListener;
use crate::recorder::frontend::lookup::Lookup;
use crate::recorder::frontend::tee_ids::{
    Dropped, IdTable, Placeholders, Removed, SpanIds, SyntheticIds,
};
use crate::recorder::frontend::tee_logger::{Logger, Route};
use crate::recorder::frontend::tee_policy::{Policy, Scope};
use crate::recorder::frontend::{format_once, log_level, value_set};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::thread;
use crate::recorder::recording::{Parent, Recording};
use crate::recorder::rules::reasons::Reason;

thread_local! {
    /// Whether this thread is inside [`current_span`].
    static WANTS_BOTH_SIDES: Cell<bool> = const { Cell::new(false) };
}

/// Like `Span::current()`, but beside a logger it is the current span of the recorder too. The adapters
/// use it to find a `raft.read` that the logger has disabled.
pub fn current_span() -> Span {
    WANTS_BOTH_SIDES.set(true);
    let span = Span::current();
    WANTS_BOTH_SIDES.set(false);
    span
}

/// The recorder and a logger; made by [`FlightRecorder::beside`] or [`FlightRecorder::tee`].
pub struct Tee<S> {
    pub(super) logger: Logger<S>,
    pub(super) policy: Policy,
    lookup: Lookup,
    table: IdTable,
    placeholders: Placeholders,
    synthetic: SyntheticIds,
}

impl<S: Subscriber> Tee<S> {
    pub(super) fn new(policy: Policy, logger: S) -> Self {
        let synthetic = SyntheticIds::new();

        let lookup = Lookup::new(
            policy.recorder.clone(),
            |dispatch, id| dispatch.downcast_ref::<IdTable>()?.get(id)?.address,
            |dispatch, id| dispatch.downcast_ref::<IdTable>()?.take_unadopted(id),
            |dispatch, id| dispatch.downcast_ref::<IdTable>()?.enclosing(id),
        );
        Tee {
            logger: Logger::new(logger, synthetic.tee_number),
            policy,
            lookup,
            table: IdTable::default(),
            placeholders: Placeholders::default(),
            synthetic,
        }
    }

    #[inline(always)]
    fn recording(&self) -> &Recording {
        &self.policy.recorder.0.recording
    }

    #[inline(always)]
    fn notify(&self, act: impl FnOnce(&dyn SpanListener)) {
        if let Some(listener) = &self.policy.listener {
            act(&**listener);
        }
    }

    /// Translates an id that `tracing` sees.
    #[inline(always)]
    fn resolve(&self, id: &Id) -> SpanIds {
        if self.synthetic.is_inert(id) {
            return SpanIds::default();
        }
        self.table.get(id).unwrap_or_else(|| SpanIds { address: None, logger: Some(id.clone()) })
    }

    /// Returns the nearest recorded ancestor of a new span.
    fn recorded_parent(&self, attributes: &Attributes<'_>) -> Option<SpanRef> {
        if attributes.is_root() || self.table.is_empty() {
            return None;
        }

        let logged_parent = match attributes.parent() {
            Some(parent) => parent.clone(),
            None => match thread::with(|thread| self.recording().current(thread)) {
                Some(current) => return Some(current),
                // A task may have been given a span that only the logger has.
                None => self.logger.subscriber.current_span().id()?.clone(),
            },
        };
        let enclosing = self.table.enclosing(&logged_parent)?;
        (enclosing.is_nothing() || self.recording().span(enclosing).is_some()).then_some(enclosing)
    }

    fn new_span_in_recorder(&self, attributes: &Attributes<'_>) -> SpanRef {
        let parent = match attributes.parent() {
            // For a standalone recorder, a parent that it filters out would be disabled.
            Some(parent) if self.policy.is_independent() => self.resolve(parent).address,
            _ => self.recorded_parent(attributes),
        };
        let parent = parent.map_or(Parent::None, Parent::Span);
        thread::with(|thread| self.recording().begin_traced(thread, parent, attributes))
    }

    /// Creates a span in the logger. A parent that the logger does not have would be disabled alone.
    fn new_span_in_logger(&self, attributes: &Attributes<'_>) -> Id {
        let (logger, metadata) = (&self.logger.subscriber, attributes.metadata());
        match attributes.parent().map(|parent| self.resolve(parent).logger) {
            None => logger.new_span(attributes),
            Some(None) => logger.new_span(&Attributes::new_root(metadata, attributes.values())),
            Some(Some(parent)) => {
                logger.new_span(&Attributes::child_of(parent, metadata, attributes.values()))
            }
        }
    }

    /// Returns a new id for a span that the logger does not know by an id of its own.
    fn new_placeholder(&self, ids: SpanIds) -> Id {
        let registry = (&self.logger.subscriber as &dyn Subscriber).downcast_ref::<Registry>();
        let address = ids.address.unwrap_or(SpanRef::NOTHING);

        let id = self.placeholders.acquire(address, registry, &self.synthetic);
        self.table.insert(&id, ids, None);
        id
    }

    /// Returns a new id with a handle to the current span of each side.
    fn new_alias(&self) -> Id {
        let address = thread::with(|thread| self.recording().current(thread));
        if let Some(address) = address {
            self.recording().hold(address);
        }

        let logger = &self.logger.subscriber;
        let logger = logger.current_span().id().map(|id| logger.clone_span(id));
        self.new_placeholder(SpanIds { address, logger })
    }

    /// Closes a span in the recorder, and frees its id if that is a placeholder.
    fn close(&self, id: &Id, Removed { ids: span, handles }: Removed) {
        if span.logger.as_ref() != Some(id) {
            self.placeholders.release(span.address.unwrap_or(SpanRef::NOTHING), id.clone());
        }
        if let Some(address) = span.address {
            for _ in 0..handles.max(1) {
                thread::with(|thread| self.recording().drop_traced(thread, address));
            }
        }
    }

    /// Gives a span that is still open its OpenTelemetry ids, so that snapshots of its trace have them.
    /// That fixes its parent, which only [`FlightRecorder::tee`] may do.
    fn adopt_ids_early(&self, id: impl FnOnce() -> Option<Id>) {
        if self.policy.is_independent_with_otel()
            && let Some(id) = id()
        {
            self.lookup.adopt_ids(&id);
        }
    }

    /// Registers a callsite that the tee adds, and returns whether it has. While one thread registers a
    /// callsite, `tracing` lets the others ask about it, possibly before it has a route.
    fn register_early(&self, metadata: &Metadata<'_>) -> bool {
        // A `log` record has metadata of its own, and is never registered.
        let registered = metadata.callsite().0.metadata();
        if !std::ptr::eq(registered, metadata)
            || self.policy.route_flags(metadata, &Interest::sometimes()) & Route::ADDED == 0
        {
            return false;
        }

        self.register_callsite(registered);
        self.logger.route(metadata).has(Route::ADDED)
    }

    /// Gives an event to the logger. Returns `false` if a filter rejects it by its fields.
    fn event_in_logger(&self, event: &Event<'_>) -> bool {
        let logger = &self.logger.subscriber;
        let send = |event: &Event<'_>| logger.event_enabled(event).then(|| logger.event(event));

        match event.parent().map(|parent| self.resolve(parent).logger) {
            Some(parent) if parent.as_ref() != event.parent() => {
                value_set::with_parent(event, parent, send).is_some()
            }
            _ => send(event).is_some(),
        }
    }

    /// Records an event, or only keeps its trace if it is an error that the recorder does not record.
    fn event_in_recorder(&self, event: &Event<'_>, is_recorded: bool) {
        let recording = self.recording();
        let is_error = *event.metadata().level() == Level::ERROR && recording.rules.keep_errors;
        if !is_recorded && !is_error {
            return;
        }

        let span = match event.parent() {
            Some(parent) => self.resolve(parent).address,
            None if event.is_root() => None,
            None => thread::with(|thread| recording.current(thread)),
        };
        match span {
            Some(span) if is_recorded => {
                thread::with(|thread| recording.event_in(thread, span, event));
            }
            Some(span) => recording.flag(span, Reason::Error),
            None => {}
        }
    }
}

impl<S: Subscriber> Subscriber for Tee<S> {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.lookup.register(subscriber);
        self.logger.subscriber.on_register_dispatch(subscriber);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        let interest = self.logger.interest(metadata);
        let flags = self.policy.route_flags(metadata, &interest);
        let route = self.logger.set_route(metadata, &interest, flags);
        if !route.has(Route::RECORDED) {
            self.policy.recorder.0.note_filtered(metadata);
        }

        let is_wanted = flags & Route::ADDED != 0 || !interest.is_never();
        if route.has(Route::ADDED) && is_wanted {
            return Interest::always();
        }
        if self.policy.scope == Scope::BesideInstalled { Interest::never() } else { interest }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // `tracing` asks about an added callsite only if another subscriber disagrees, or if another
        // thread is registering it.
        if self.logger.route(metadata).has(Route::ADDED) || self.register_early(metadata) {
            return true;
        }

        if self.policy.scope == Scope::BesideInstalled && metadata.is_span() {
            return false;
        }

        // A `log` record above the logger's level shows that something has raised that of `log`.
        if *metadata.level() > self.logger.level() {
            log_level::restore();
        }
        self.logger.enabled(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let level = self.logger.refresh_level();
        Some(self.policy.max_level(level))
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let metadata = attributes.metadata();
        let route = self.logger.route(metadata);

        let is_recorded = self.policy.records(metadata, route);
        let is_logged = self.logger.takes(metadata, route);

        // The logger goes first: formatting a field for the recorder may log, and disturb its filters.
        let (logger, address) =
            format_once::span(attributes, is_logged && is_recorded, |attributes, texts| {
                let logger = is_logged.then(|| self.new_span_in_logger(attributes));
                texts.reuse();
                (logger, is_recorded.then(|| self.new_span_in_recorder(attributes)))
            });

        let id = match logger {
            None if route.has(Route::INTERNAL) && !is_recorded => self.synthetic.inert(),
            None => self.new_placeholder(SpanIds { address, logger: None }),
            Some(id) => {
                let ancestor = if is_recorded { None } else { self.recorded_parent(attributes) };
                let ids = SpanIds { address, logger: Some(id.clone()) };
                if address.or(ancestor).is_some()
                    && let Some(replaced) = self.table.insert(&id, ids, ancestor)
                {
                    self.close(&id, replaced);
                }

                self.adopt_ids_early(|| match attributes.is_contextual() {
                    true => self.logger.subscriber.current_span().id().cloned(),
                    false => attributes.parent().cloned(),
                });
                id
            }
        };

        self.notify(|listener| listener.new_span(attributes, &id, address.map(ReadContext)));
        id
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        let span = self.resolve(id);

        // The fields of an alias are those of the logger's span.
        let is_alias = span.logger.as_ref().is_some_and(|logger| logger != id);
        let address = span.address.filter(|_| !is_alias);

        format_once::record(values, span.logger.is_some() && address.is_some(), |values, texts| {
            if let Some(id) = &span.logger {
                self.logger.subscriber.record(id, values);
            }
            texts.reuse();
            if let Some(address) = address {
                thread::with(|thread| self.recording().record(thread, address, values));
            }
        });
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        let (span, source) = (self.resolve(id), self.resolve(follows));
        let mut adopted = None;
        if let (Some(id), Some(follows)) = (&span.logger, &source.logger) {
            self.logger.subscriber.record_follows_from(id, follows);
            // OpenTelemetry has just fixed the ids of the source for its own link.
            adopted =
                source.address.and_then(|_| self.lookup.adopt(&self.lookup.dispatch()?, follows));
        }

        let own = source.address.and_then(|source| self.recording().context_of(source));
        if let (Some(span), Some(own)) = (span.address, own) {
            self.recording().link_on_this_thread(span, adopted.unwrap_or(own), "follows_from");
        }
    }

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        let route = self.logger.route(metadata);

        let is_recorded = self.policy.records(metadata, route);
        let is_logged = self.logger.takes(metadata, route);

        format_once::event(event, is_logged && is_recorded, |shared, texts| {
            if is_logged && !self.event_in_logger(shared) && !route.has(Route::ADDED) {
                return;
            }
            texts.reuse();

            // A listener parses the values of its library, and needs them whole.
            self.notify(|listener| listener.event(event));
            self.event_in_recorder(shared, is_recorded);
        });
    }

    fn enter(&self, id: &Id) {
        self.notify(|listener| listener.enter(id));
        let span = self.resolve(id);
        if let Some(address) = span.address {
            thread::with(|thread| self.recording().enter(thread, address, id));
        }
        if let Some(id) = &span.logger {
            self.logger.subscriber.enter(id);
        }
    }

    fn exit(&self, id: &Id) {
        self.notify(|listener| listener.exit(id));
        let span = self.resolve(id);
        if let Some(address) = span.address {
            thread::with(|thread| self.recording().exit(thread, address));
        }
        if let Some(id) = span.logger {
            self.logger.subscriber.exit(&id);
            self.adopt_ids_early(|| Some(id));
        }
    }

    fn clone_span(&self, id: &Id) -> Id {
        if *id == self.synthetic.current_pair() {
            return self.new_alias();
        }
        self.notify(|listener| listener.clone_span(id));
        if self.synthetic.is_inert(id) {
            return id.clone();
        }

        // The recorder counts the handles too, to tell which of them ends the span.
        let span = self.table.clone_handle(id);
        if let Some(address) = span.as_ref().and_then(|span| span.address) {
            self.recording().hold(address);
        }

        match span {
            Some(span) if span.logger.as_ref() != Some(id) => {
                if let Some(aliased) = &span.logger {
                    self.logger.subscriber.clone_span(aliased);
                }
                id.clone()
            }
            _ => self.logger.subscriber.clone_span(id),
        }
    }

    fn try_close(&self, id: Id) -> bool {
        if self.synthetic.is_inert(&id) {
            self.notify(|listener| listener.drop_span(&id));
            return false;
        }

        let mut logger_id = Some(id.clone());
        let mut is_closed = false;
        let is_handle = !self.logger.is_closing() || self.resolve(&id).logger != logger_id;
        if is_handle {
            self.notify(|listener| listener.drop_span(&id));
            if let Some(Dropped { ids, was_last }) = self.table.drop_handle(&id) {
                // Without a handle, the program can no longer set the span's parent.
                if was_last && ids.address.is_some() && ids.logger == logger_id {
                    self.lookup.adopt_ids(&id);
                }
                if let Some(address) = ids.address.filter(|_| !was_last) {
                    thread::with(|thread| self.recording().drop_traced(thread, address));
                }
                (logger_id, is_closed) = (ids.logger, was_last);
            }
        }

        // Remove the entry first, because the logger may give its id to another thread at once.
        if let Some(span) = is_closed.then(|| self.table.remove(&id)).flatten() {
            self.close(&id, span);
        }
        let Some(logger_id) = logger_id else { return is_closed };
        let is_closed = self.logger.try_close(logger_id);

        // A layer has dropped the last handle while it closed another span.
        if let Some(span) = (is_closed && !is_handle).then(|| self.table.remove(&id)).flatten() {
            self.close(&id, span);
        }
        is_closed
    }

    fn current_span(&self) -> Current {
        let in_logger = self.logger.subscriber.current_span();
        let is_for_adapter = WANTS_BOTH_SIDES.get();
        if !is_for_adapter && !self.policy.is_independent() {
            return in_logger;
        }

        let Some((address, recorded)) = self.policy.recorder.0.current_span().into_inner() else {
            return in_logger;
        };
        let address = SpanRef::from_id(&address);
        if self.policy.scope == Scope::BesideInstalled
            && let Some(only_recorded) = self.placeholders.get(address)
        {
            return Current::new(only_recorded, recorded);
        }
        let (Some(id), Some(logged)) = (in_logger.id(), in_logger.metadata()) else {
            let id =
                self.placeholders.get(address).unwrap_or_else(|| self.synthetic.current_pair());
            return Current::new(id, recorded);
        };

        // OpenTelemetry would find no context to propagate in an alias.
        let needs_logger_id = self.policy.is_independent_with_otel() && !is_for_adapter;
        if needs_logger_id || self.resolve(id).address == Some(address) {
            return in_logger;
        }
        Current::new(self.synthetic.current_pair(), logged)
    }

    // SAFETY: the pointers are to `self`, to one of its fields, or come from the same method of the
    // logger, which is a field too. They have the requested types, and the trait requires the caller to
    // use them only while it borrows the subscriber.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Self>() {
            return Some(std::ptr::from_ref(self).cast());
        }
        if id == TypeId::of::<FlightRecorder>() {
            return Some(std::ptr::from_ref(&self.policy.recorder).cast());
        }
        if id == TypeId::of::<IdTable>() {
            return Some(std::ptr::from_ref(&self.table).cast());
        }
        if id == TypeId::of::<Lookup>() {
            return Some(std::ptr::from_ref(&self.lookup).cast());
        }
        unsafe { self.logger.subscriber.downcast_raw(id) }
    }
}

impl<S> std::fmt::Debug for Tee<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Tee({:?})", self.policy.recorder)
    }
}

#[cfg(test)]
mod tests {
    use tracing::info_span;

    use super::*;

    #[test]
    fn a_raft_span_is_enabled_while_another_thread_registers_its_callsite() {
        use tracing_core::callsite::DefaultCallsite;

        static CALLSITE: DefaultCallsite = DefaultCallsite::new(&READ);
        static READ: Metadata<'static> = tracing_core::metadata! {
            name: "raft.read",
            target: "store",
            level: Level::INFO,
            fields: &[],
            callsite: &CALLSITE,
            kind: tracing_core::metadata::Kind::SPAN,
        };

        let recorder = FlightRecorder::builder().memory_bytes(1 << 18).poll_every(None).build();
        assert!(recorder.beside(tracing::subscriber::NoSubscriber::new()).enabled(&READ));
    }

    #[test]
    fn the_table_forgets_a_parent_that_its_child_outlives() {
        let recorder = FlightRecorder::builder().memory_bytes(1 << 18).poll_every(None).build();
        let dispatch = Dispatch::new(recorder.beside(Registry::default()));
        let table = dispatch.downcast_ref::<IdTable>().unwrap();
        tracing::dispatcher::with_default(&dispatch, || {
            let parent = info_span!("parent");
            let parent_id = parent.id().unwrap();
            let child = parent.in_scope(|| info_span!("child"));
            drop((parent, child.clone()));
            assert!(table.get(&parent_id).is_none() && !table.is_empty());
        });
        assert!(table.is_empty());
    }
}
