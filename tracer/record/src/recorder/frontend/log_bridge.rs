//! The recorder as the only subscriber of a program whose `tracing` events went to a `log` logger.
//!
//! With its feature `log`, which axum enables, `tracing` logs events and spans until a subscriber is set. This
//! subscriber goes on with that. A tee cannot: there `Span::current()` is the logger's, which has none, and a
//! spawned task would lose its parent.

use std::any::TypeId;

use tracing::dispatcher::{Dispatch, SetGlobalDefaultError, set_global_default};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_core::span::Current;

use crate::recorder::FlightRecorder;
use crate::recorder::callsites::{self, Callsite};
use crate::recorder::frontend::lookup::Lookup;
use crate::recorder::frontend::tee_policy::is_enabled_query;
use crate::recorder::frontend::{format_once, log_records};
use crate::recorder::memory::address::{LOCATION_BITS, SpanRef};
use crate::recorder::memory::thread;
use crate::recorder::recording::Parent;

/// Marks a handle from `Span::current()`, which the program alone would not have had, and so logs nothing. It is
/// the highest bit of the block number.
const SILENT: u64 = 1 << (LOCATION_BITS - 1);
/// The number of blocks that leaves that bit free: 1 GiB.
pub(crate) const MAX_BLOCKS: usize = (1 << 19) - 1;

/// What a span ID stands for. One without a span in the recorder has the number of its callsite in place of a
/// generation, and names a cell of a block that does not exist.
#[derive(Clone, Copy)]
enum Handle {
    Recorded {
        span: SpanRef,
        is_silent: bool,
    },
    /// The recorder had no room for it.
    Dropped {
        callsite: u32,
    },
    /// Only the logger wants it.
    Logged {
        callsite: u32,
    },
}

impl Handle {
    fn of(id: &Id) -> Handle {
        let address = SpanRef::from_id(id);
        if address.is_nothing() {
            return Handle::Recorded { span: address, is_silent: true };
        }

        let callsite = address.generation() as u32;
        match (address.block() == SpanRef::NOTHING.block(), address.cell()) {
            (true, 0) => Handle::Dropped { callsite },
            (true, _) => Handle::Logged { callsite },
            (false, _) => Handle::Recorded {
                span: SpanRef(address.0 & !SILENT),
                is_silent: address.0 & SILENT != 0,
            },
        }
    }

    fn id(self) -> Id {
        let unrecorded = |callsite: u32, cell| {
            SpanRef::new(callsite.into(), SpanRef::NOTHING.block(), cell).id()
        };
        match self {
            Handle::Recorded { span, is_silent } => {
                SpanRef(span.0 | if is_silent { SILENT } else { 0 }).id()
            }
            Handle::Dropped { callsite } => unrecorded(callsite, 0),
            Handle::Logged { callsite } => unrecorded(callsite, 1),
        }
    }

    /// Returns its address in the recorder, unless that does not want it.
    fn address(self) -> Option<SpanRef> {
        match self {
            Handle::Recorded { span, .. } => Some(span),
            Handle::Dropped { .. } => Some(SpanRef::NOTHING),
            Handle::Logged { .. } => None,
        }
    }
}

struct LogBridge {
    lookup: Lookup,
}

#[doc(hidden)]
impl FlightRecorder {
    /// Makes the recorder the global subscriber of a program that has none, and returns that. Whatever `tracing`
    /// has sent to a `log` logger still goes there.
    ///
    /// # Errors
    /// If a global subscriber is already installed.
    pub fn install_alone(&self) -> Result<Dispatch, SetGlobalDefaultError> {
        let had_log_records = log_records::tracing_logs();
        let subscriber = if had_log_records && self.0.recording.pool.len() <= MAX_BLOCKS {
            let find = |_: &Dispatch, id: &Id| Handle::of(id).address();
            Dispatch::new(LogBridge { lookup: Lookup::new(self.clone(), find, |_, _| None, find) })
        } else {
            Dispatch::new(self.clone())
        };
        set_global_default(subscriber.clone())?;

        self.0.log_watch.start(had_log_records && !log_records::tracing_logs());
        Ok(subscriber)
    }
}

impl LogBridge {
    fn recorder(&self) -> &FlightRecorder {
        &self.lookup.recorder
    }

    /// Whether anything can be logged here. With `log-always`, `tracing` still does that itself.
    fn is_logging() -> bool {
        log::max_level() != log::LevelFilter::Off && !log_records::tracing_logs()
    }

    /// Returns the callsite of a span, if its handle writes records.
    fn logged_callsite(&self, handle: Handle) -> Option<&'static Metadata<'static>> {
        if !LogBridge::is_logging() {
            return None;
        }

        let callsite = match handle {
            Handle::Recorded { is_silent: true, .. } => return None,
            Handle::Recorded { span, .. } => self.recorder().0.recording.callsite_of(span)?,
            Handle::Dropped { callsite } | Handle::Logged { callsite } => {
                callsites::find(callsite)?
            }
        };
        match callsite {
            Callsite::Tracing(metadata) => Some(metadata),
            Callsite::Kind(_) => None,
        }
    }

    /// Returns the recorded span that an event or a new span lies in. A parent that the recorder does not want
    /// would be disabled without the logger.
    fn parent(&self, is_contextual: bool, explicit: Option<&Id>) -> Option<SpanRef> {
        if is_contextual {
            return thread::with(|thread| self.recorder().0.recording.current(thread));
        }
        Handle::of(explicit?).address()
    }

    fn new_span_in_recorder(&self, attributes: &Attributes<'_>) -> Handle {
        let parent = self
            .parent(attributes.is_contextual(), attributes.parent())
            .map_or(Parent::None, Parent::Span);
        let span = thread::with(|thread| {
            self.recorder().0.recording.begin_traced(thread, parent, attributes)
        });
        if span.is_nothing() {
            return Handle::Dropped { callsite: callsites::number(attributes.metadata()) };
        }
        Handle::Recorded { span, is_silent: false }
    }
}

impl Subscriber for LogBridge {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.lookup.register(subscriber);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        // The logger may be installed later, or change its level.
        let interest = self.recorder().register_callsite(metadata);
        if interest.is_never() && !is_enabled_query(metadata) {
            Interest::sometimes()
        } else {
            interest
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.recorder().wants(metadata)
            || LogBridge::is_logging()
                && log_records::is_enabled(metadata)
                && !is_enabled_query(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        self.recorder().0.log_watch.note_level_query();
        Some(LevelFilter::TRACE)
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        let metadata = attributes.metadata();
        let (is_logged, is_recorded) = (LogBridge::is_logging(), self.recorder().wants(metadata));

        format_once::span(attributes, is_logged && is_recorded, |attributes, texts| {
            if is_logged {
                log_records::span_fields(metadata, attributes.is_empty(), &|visitor| {
                    attributes.record(visitor)
                });
            }
            if !is_recorded {
                return Handle::Logged { callsite: callsites::number(metadata) }.id();
            }
            texts.reuse();
            self.new_span_in_recorder(attributes).id()
        })
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        let handle = Handle::of(id);
        let (logged, recorded) = (self.logged_callsite(handle), handle.address());

        format_once::record(values, logged.is_some() && recorded.is_some(), |values, texts| {
            if let Some(callsite) = logged {
                log_records::span_fields(callsite, values.is_empty(), &|visitor| {
                    values.record(visitor)
                });
            }
            texts.reuse();
            if let Some(span) = recorded {
                self.recorder().record(&span.id(), values);
            }
        });
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        if let Some((span, source)) = Handle::of(id).address().zip(Handle::of(follows).address()) {
            self.recorder().record_follows_from(&span.id(), &source.id());
        }
    }

    fn event(&self, event: &Event<'_>) {
        let is_logged = LogBridge::is_logging();
        let span = self.parent(event.is_contextual(), event.parent());
        let span = span.filter(|_| self.recorder().wants(event.metadata()));

        format_once::event(event, is_logged && span.is_some(), |event, texts| {
            if is_logged {
                log_records::event(event);
            }
            texts.reuse();
            if let Some(span) = span {
                thread::with(|thread| self.recorder().0.recording.event_in(thread, span, event));
            }
        });
    }

    // The records are written outside the span, so that their time is not part of a poll.
    fn enter(&self, id: &Id) {
        let handle = Handle::of(id);
        self.logged_callsite(handle).into_iter().for_each(log_records::enter);
        if let Some(span) = handle.address() {
            thread::with(|thread| self.recorder().0.recording.enter(thread, span, id));
        }
    }

    fn exit(&self, id: &Id) {
        let handle = Handle::of(id);
        if let Some(span) = handle.address() {
            self.recorder().exit(&span.id());
        }
        self.logged_callsite(handle).into_iter().for_each(log_records::exit);
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(span) = Handle::of(id).address() {
            self.recorder().0.recording.hold(span);
        }
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        let handle = Handle::of(&id);
        self.logged_callsite(handle).into_iter().for_each(log_records::drop_handle);
        handle.address().is_some_and(|span| self.recorder().try_close(span.id()))
    }

    fn current_span(&self) -> Current {
        match self.recorder().current_span().into_inner() {
            Some((id, metadata)) => Current::new(
                Handle::Recorded { span: SpanRef::from_id(&id), is_silent: true }.id(),
                metadata,
            ),
            None => Current::none(),
        }
    }

    // SAFETY: the pointers are to `self` or to its fields. They have the requested types, and the trait requires
    // the caller to use them only while it borrows the subscriber.
    #[allow(unsafe_code)]
    unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
        if id == TypeId::of::<Lookup>() {
            return Some(std::ptr::from_ref(&self.lookup).cast());
        }
        if id == TypeId::of::<FlightRecorder>() {
            return Some(std::ptr::from_ref(self.recorder()).cast());
        }
        (id == TypeId::of::<Self>()).then(|| std::ptr::from_ref(self).cast())
    }
}
