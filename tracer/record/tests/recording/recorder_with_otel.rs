//! The flight recorder beside `tracing-opentelemetry` and the real SDK: shared ids and propagation.

use std::time::Duration;

use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{TraceContextExt as _, TracerProvider as _};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{InMemorySpanExporter, SdkTracerProvider, SpanData};
use raftlens_model::Span;
use raftlens_record::TraceContext;
use raftlens_record::recorder::{Builder, FlightRecorder};
use tracing::level_filters::LevelFilter;
use tracing::{Dispatch, debug_span, info_span, warn_span};
use tracing_opentelemetry::OpenTelemetrySpanExt as _;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry;

const TRACEPARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

/// The ways to combine the recorder with the OpenTelemetry layer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Setup {
    /// A tee whose other subscriber has this level.
    Tee(LevelFilter),
    LayerFirst,
    LayerLast,
}

const SETUPS: [Setup; 3] = [Setup::Tee(LevelFilter::INFO), Setup::LayerFirst, Setup::LayerLast];

/// The spans that each side has recorded.
struct Recorded {
    setup: Setup,
    kept: Vec<Span>,
    exported: Vec<SpanData>,
}

fn record_with(setup: Setup, builder: Builder, program: impl FnOnce(&FlightRecorder)) -> Recorded {
    let builder = builder.no_percentile().baseline_per_second(0).memory_bytes(1 << 20);
    let (recorder, exporter) = (builder.poll_every(None).build(), InMemorySpanExporter::default());
    let provider = SdkTracerProvider::builder().with_simple_exporter(exporter.clone()).build();
    let tracer = provider.tracer("test");
    let dispatch = match setup {
        Setup::Tee(level) => {
            let otel = tracing_opentelemetry::layer().with_tracer(tracer);
            Dispatch::new(recorder.tee(registry().with(level).with(otel)))
        }
        Setup::LayerFirst => {
            let otel = tracing_opentelemetry::layer().with_tracer(tracer);
            Dispatch::new(registry().with(recorder.layer()).with(otel))
        }
        Setup::LayerLast => {
            let otel = tracing_opentelemetry::layer().with_tracer(tracer);
            Dispatch::new(registry().with(otel).with(recorder.layer()))
        }
    };
    tracing::dispatcher::with_default(&dispatch, || program(&recorder));
    assert_eq!(recorder.counts().lost(), 0, "{setup:?} {:?}", recorder.counts());
    Recorded {
        setup,
        kept: recorder.kept().spans,
        exported: exporter.get_finished_spans().unwrap(),
    }
}

/// Runs `program` and keeps every trace.
fn record(setup: Setup, program: impl FnOnce()) -> Recorded {
    record_with(setup, FlightRecorder::builder(), |recorder| {
        recorder.keep_all_for(Duration::from_secs(3600));
        program();
    })
}

impl Recorded {
    fn kept(&self, name: &str) -> &Span {
        self.kept.iter().find(|span| &*span.name == name).unwrap()
    }

    fn exported(&self, name: &str) -> &SpanData {
        self.exported.iter().find(|span| span.name == name).unwrap()
    }

    /// Asserts that exactly these spans were kept, each with OpenTelemetry's trace and span id.
    #[track_caller]
    fn assert_same_ids(&self, names: &[&str]) {
        assert_eq!(self.kept.len(), names.len(), "{:?} {:#?}", self.setup, self.kept);
        for name in names {
            let (kept, exported) = (self.kept(name), &self.exported(name).span_context);
            assert_eq!(
                (kept.trace_id.to_string(), kept.span_id.to_string()),
                (exported.trace_id().to_string(), exported.span_id().to_string()),
                "{:?} {name}",
                self.setup
            );
        }
    }

    #[track_caller]
    fn assert_same_parent(&self, name: &str) {
        let parent = self.kept(name).parent_span_id.unwrap().to_string();
        assert_eq!(parent, self.exported(name).parent_span_id.to_string(), "{:?}", self.setup);
    }
}

/// Extracts the caller's context as a server does.
fn extracted() -> opentelemetry::Context {
    let headers = [("traceparent".to_owned(), TRACEPARENT.to_owned())];
    TraceContextPropagator::new().extract(&std::collections::HashMap::from(headers))
}

fn remote() -> TraceContext {
    TRACEPARENT.parse().unwrap()
}

#[test]
fn both_sides_use_the_same_ids_after_continue_from() {
    for setup in SETUPS {
        let mut sent = None;
        let recorded = record(setup, || {
            let request = info_span!("request");
            assert!(TraceContext::continue_from(&request, remote()));
            let call = request.in_scope(|| info_span!("call"));
            let job = info_span!("job");
            job.set_parent(call.context()).unwrap();
            job.in_scope(|| {});
            sent = call.in_scope(|| TraceContext::of(&call));
        });
        recorded.assert_same_ids(&["call", "job", "request"]);
        recorded.assert_same_parent("request");
        recorded.assert_same_parent("call");
        for span in &recorded.kept {
            assert_eq!((span.trace_id, span.links.len()), (remote().trace_id, 0));
        }
        assert_eq!(sent.unwrap().span_id, recorded.kept("call").span_id);
    }
}

#[test]
fn set_parent_moves_a_request_into_the_trace_of_its_caller() {
    for setup in SETUPS {
        let recorded = record(setup, || {
            let _accept = info_span!("accept").entered();
            let request = info_span!("request");
            request.set_parent(extracted()).unwrap();
            request.in_scope(|| info_span!("query").in_scope(|| tracing::info!("done")));
        });
        recorded.assert_same_ids(&["accept", "request", "query"]);
        recorded.assert_same_parent("query");
        assert_eq!(recorded.kept("request").trace_id, remote().trace_id);
        assert_ne!(recorded.kept("accept").trace_id, remote().trace_id);
        assert_eq!(recorded.kept("request").parent_span_id, None);
        assert_eq!(recorded.kept("query").events.len(), 1);
        assert_eq!(recorded.exported("query").events.len(), 1);
    }
}

#[test]
fn spans_that_are_never_entered_have_the_same_ids() {
    for setup in SETUPS {
        let recorded = record(setup, || {
            let parent = info_span!("parent");
            parent.set_parent(extracted()).unwrap();
            let sender = info_span!(parent: &parent, "sender");
            TraceContext::of(&sender).unwrap();
            if setup != Setup::LayerLast {
                drop(info_span!("wait"));
            }
        });
        let names = ["parent", "sender", "wait"];
        recorded.assert_same_ids(if setup == Setup::LayerLast { &names[..2] } else { &names });
        recorded.assert_same_parent("sender");
    }
}

#[test]
fn a_kept_trace_keeps_its_handoffs_and_the_traces_that_it_links_to() {
    for setup in SETUPS {
        let recorded = record_with(setup, FlightRecorder::builder(), |recorder| {
            let (round, read) = (info_span!("round"), info_span!("read"));
            read.follows_from(&round);
            drop((round, info_span!("unrelated").entered()));
            let callback = info_span!("callback");
            assert!(TraceContext::follow(&callback, TraceContext::of(&read).unwrap(), "callback"));
            drop(callback.entered());
            assert!(recorder.keep(&read));
        });
        recorded.assert_same_ids(&["read", "round", "callback"]);
        assert_eq!(recorded.kept("read").links[0].span_id, recorded.kept("round").span_id);
        assert_eq!(recorded.kept("callback").trace_id, recorded.kept("read").trace_id);
    }
}

#[test]
fn in_a_tee_spans_that_only_the_recorder_enables_are_safe_for_opentelemetry() {
    let recorded = record(Setup::Tee(LevelFilter::WARN), || {
        // Twice, so that the placeholder ids are reused.
        for _ in 0..2 {
            let outer = info_span!("outer", step = tracing::field::Empty);
            outer.set_parent(extracted()).unwrap();
            assert!(!outer.context().has_active_span());
            let _outer = outer.enter();
            tracing::Span::current().record("step", 1);
            let request = warn_span!("request").entered();
            let inner = info_span!("inner").entered();
            let propagated = tracing::Span::current().context();
            assert_eq!(propagated.span().span_context(), request.context().span().span_context());
            tracing::warn!(parent: &*inner, "explicit parent");
            drop(debug_span!("disabled on both sides"));
        }
    });
    let exported: Vec<_> = recorded.exported.iter().map(|span| &*span.name).collect();
    assert_eq!(exported, ["request"; 2]);
    let kept: Vec<_> = recorded.kept.iter().map(|span| &*span.name).collect();
    assert_eq!(kept, ["outer", "request", "inner"].repeat(2));
    let [outer, request, inner] = ["outer", "request", "inner"].map(|name| recorded.kept(name));
    assert_eq!(request.parent_span_id, Some(outer.span_id));
    assert_eq!(inner.parent_span_id, Some(request.span_id));
    assert_eq!(
        request.span_id.to_string(),
        recorded.exported[0].span_context.span_id().to_string()
    );
    assert!(outer.attribute("step").is_some() && inner.events.len() == 1);
}

#[test]
fn keep_reaches_the_trace_from_spans_that_only_opentelemetry_has() {
    for setup in [Setup::Tee(LevelFilter::DEBUG), Setup::LayerFirst, Setup::LayerLast] {
        let recorded = record_with(setup, FlightRecorder::builder(), |recorder| {
            drop(info_span!("ordinary"));
            let _request = info_span!("request").entered();
            let query = debug_span!("query");
            let _fetch = debug_span!(parent: &query, "fetch").entered();
            assert!(recorder.keep(&tracing::Span::current()), "{setup:?}");
        });
        let names: Vec<&str> = recorded.kept.iter().map(|span| &*span.name).collect();
        assert_eq!(names, ["request"], "{setup:?}");
    }
}
