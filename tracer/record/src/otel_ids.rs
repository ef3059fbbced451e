//! Reads the ids that a `tracing-opentelemetry` layer has given a span, so that the flight recorder
//! can use the same ones.

use tracing::span::Id;
use tracing::{Dispatch, Subscriber};

use crate::context::TraceContext;

/// Returns the span's OpenTelemetry context, if `dispatch` has such a layer. This fixes its ids.
#[cfg(feature = "otel-context")]
pub(crate) fn otel_context(id: &Id, dispatch: &Dispatch) -> Option<TraceContext> {
    use opentelemetry::trace::TraceContextExt as _;
    use raftlens_model::{SpanId, TraceId};

    let context = tracing_opentelemetry::get_otel_context(id, dispatch)?;
    let span = context.span();
    let ids = span.span_context();
    ids.is_valid().then(|| TraceContext {
        trace_id: TraceId(u128::from_be_bytes(ids.trace_id().to_bytes())),
        span_id: SpanId(u64::from_be_bytes(ids.span_id().to_bytes())),
        flags: ids.trace_flags().to_u8(),
    })
}

/// Whether `subscriber` has a `tracing-opentelemetry` layer.
///
/// The layer's type depends on its subscriber and tracer, and the type that its crate downcasts to is
/// private. So that type's id is taken from the crate's request to a subscriber that has nothing.
#[cfg(feature = "otel-context")]
pub(crate) fn has_otel_layer(subscriber: &dyn Subscriber) -> bool {
    use std::any::TypeId;
    use std::sync::{Arc, LazyLock, OnceLock};

    use tracing::span::{Attributes, Record};
    use tracing::{Event, Metadata};

    /// A subscriber that disables everything and stores the type of the first downcast.
    struct Probe(Arc<OnceLock<TypeId>>);

    impl Subscriber for Probe {
        // SAFETY: no pointer is returned.
        #[allow(unsafe_code)]
        unsafe fn downcast_raw(&self, id: TypeId) -> Option<*const ()> {
            self.0.get_or_init(|| id);
            None
        }
        fn max_level_hint(&self) -> Option<tracing::level_filters::LevelFilter> {
            Some(tracing::level_filters::LevelFilter::OFF)
        }
        fn enabled(&self, _: &Metadata<'_>) -> bool {
            false
        }
        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }
        fn record(&self, _: &Id, _: &Record<'_>) {}
        fn record_follows_from(&self, _: &Id, _: &Id) {}
        fn event(&self, _: &Event<'_>) {}
        fn enter(&self, _: &Id) {}
        fn exit(&self, _: &Id) {}
    }

    static LAYER_TYPE: LazyLock<Option<TypeId>> = LazyLock::new(|| {
        let requested = Arc::new(OnceLock::new());
        let probe = Dispatch::new(Probe(Arc::clone(&requested)));
        tracing_opentelemetry::get_otel_context(&Id::from_u64(1), &probe);
        requested.get().copied()
    });

    // SAFETY: the pointer is not used.
    #[allow(unsafe_code)]
    LAYER_TYPE.is_some_and(|id| unsafe { subscriber.downcast_raw(id) }.is_some())
}

/// Without the feature `otel-context`, no such layer is known.
#[cfg(not(feature = "otel-context"))]
pub(crate) fn has_otel_layer(_: &dyn Subscriber) -> bool {
    false
}

/// Without the feature `otel-context`, no such layer is known.
#[cfg(not(feature = "otel-context"))]
pub(crate) fn otel_context(_: &Id, _: &Dispatch) -> Option<TraceContext> {
    None
}
