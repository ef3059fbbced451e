//! The recorder with other components: tees and layers, OpenTelemetry sinks, dumps, and other processes.

use std::io::BufReader;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use opentelemetry_sdk::trace::{InMemorySpanExporter, SimpleSpanProcessor};
use raftlens_formats::{Format, read};
use raftlens_model::{SpanId, TraceId, TraceSet};
use raftlens_record::recorder::{Builder, DumpTo, FlightRecorder, KeptCursor, Reason};
use raftlens_record::{ToExporter, ToProcessor, TraceContext};
use tracing::level_filters::LevelFilter;
use tracing::{Subscriber, info_span};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;

fn recorder() -> FlightRecorder {
    let builder = FlightRecorder::builder().service_name("test").poll_every(None);
    // Miri is about 1,000 times slower, also at allocating the pool.
    let recorder = if cfg!(miri) { builder.memory_bytes(1 << 18) } else { builder }.build();
    recorder.keep_all_for(Duration::from_secs(3600));
    recorder
}

#[derive(Clone, Default)]
struct Names(Arc<Mutex<Vec<String>>>);

impl<S: Subscriber> Layer<S> for Names {
    fn on_new_span(
        &self,
        attributes: &tracing::span::Attributes<'_>,
        _: &tracing::span::Id,
        _: Context<'_, S>,
    ) {
        self.0.lock().unwrap().push(attributes.metadata().name().to_owned());
    }
}

#[test]
fn the_stage_names_of_tikv_are_recorded_without_a_logger() {
    let recorder = recorder();
    let subscriber = recorder.beside(tracing::subscriber::NoSubscriber::new());
    tracing::subscriber::with_default(subscriber, || {
        let _read = info_span!("async_snapshot").entered();
        drop(info_span!("route"));
        info_span!("propose").in_scope(|| drop((info_span!("inspect"), info_span!("other"))));
        drop(info_span!("apply_reads"));
    });

    let names = Vec::from_iter(recorder.kept().spans.iter().map(|span| span.name.to_string()));
    assert_eq!(names, ["async_snapshot", "route", "propose", "inspect", "apply_reads"]);
}

#[test]
fn in_a_tee_each_side_has_its_own_level() {
    let (recorder, names) = (recorder(), Names::default());
    let other = tracing_subscriber::registry().with(names.clone()).with(LevelFilter::WARN);
    tracing::subscriber::with_default(recorder.tee(other), || {
        let _info = info_span!("info").entered();
        let _warn = tracing::warn_span!("warn").entered();
        drop(tracing::debug_span!("nobody's"));
        drop(info_span!("inner"));
    });
    assert_eq!(*names.0.lock().unwrap(), ["warn"]);
    let kept = recorder.kept();
    let parents: Vec<_> = kept
        .spans
        .iter()
        .map(|span| {
            let parent = kept.spans.iter().find(|other| Some(other.span_id) == span.parent_span_id);
            (&*span.name, parent.map(|parent| &*parent.name))
        })
        .collect();
    assert_eq!(parents, [("info", None), ("warn", Some("info")), ("inner", Some("warn"))]);

    // The reverse: the other subscriber has the more verbose level.
    let (recorder, names) = (self::recorder(), Names::default());
    let other = tracing_subscriber::registry().with(names.clone()).with(LevelFilter::TRACE);
    tracing::subscriber::with_default(recorder.tee(other), || {
        let _root = info_span!("root").entered();
        let debug = tracing::debug_span!("debug").entered();
        drop(info_span!("inner"));
        drop(info_span!(parent: &*debug, "named"));
    });
    assert_eq!(*names.0.lock().unwrap(), ["root", "debug", "inner", "named"]);
    let kept = recorder.kept();
    let mut spans: Vec<_> =
        kept.spans.iter().map(|span| (&*span.name, span.parent_span_id.is_some())).collect();
    spans.sort_unstable();
    assert_eq!(spans, [("inner", true), ("named", false), ("root", false)]);
    assert_eq!(recorder.counts().lost(), 0, "{:?}", recorder.counts());
}

/// Collects the names of closed spans.
#[derive(Clone, Default)]
struct Closed(Arc<Mutex<Vec<String>>>);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Closed {
    fn on_close(&self, id: tracing::span::Id, context: Context<'_, S>) {
        let name = context.span(&id).unwrap().name().to_owned();
        self.0.lock().unwrap().push(name);
    }
}

const TIMES: usize = if cfg!(miri) { 20 } else { 1000 };

/// The registry releases a parent by passing its own id to the thread's default subscriber. If the tee
/// took that for a recorder id, the parent would stay open and an unrelated span could close early.
#[test]
fn in_a_tee_the_other_subscriber_closes_its_spans() {
    let (recorder, closed) = (recorder(), Closed::default());
    let other = tracing_subscriber::registry().with(closed.clone());
    tracing::subscriber::with_default(recorder.tee(other), || {
        for _ in 0..TIMES {
            let child = info_span!("parent").in_scope(|| info_span!("child"));
            child.in_scope(|| tracing::info!("inside"));
        }
    });
    let closed = closed.0.lock().unwrap();
    assert_eq!(closed.len(), 2 * TIMES);
    assert!(closed.chunks(2).all(|pair| pair == ["child", "parent"]));
    assert_eq!(recorder.kept().spans.len(), 2 * TIMES);
    assert_eq!(recorder.counts().lost(), 0, "{:?}", recorder.counts());
    assert_eq!(recorder.memory().blocks_in_use, 0);
}

#[test]
fn contexts_come_from_every_front_end() {
    let check = |dispatch: tracing::Dispatch, recorder: &FlightRecorder| {
        tracing::dispatcher::with_default(&dispatch, || {
            let read = info_span!("read");
            let context = TraceContext::of(&read).unwrap();
            let late = info_span!(parent: None, "late");
            assert!(TraceContext::follow(&late, context, "callback"));
            drop((read, late));
        });
        let kept = recorder.kept();
        assert_eq!((kept.spans.len(), kept.spans[0].trace_id), (2, kept.spans[1].trace_id));
        let linked = kept.spans.iter().find(|span| &*span.name == "late").unwrap();
        let read = kept.spans.iter().find(|span| &*span.name == "read").unwrap();
        assert_eq!(linked.links[0].span_id, read.span_id);
    };
    let one = recorder();
    check(tracing::Dispatch::new(one.clone()), &one);
    let two = recorder();
    check(tracing::Dispatch::new(two.tee(tracing_subscriber::registry())), &two);
    let three = recorder();
    check(tracing::Dispatch::new(tracing_subscriber::registry().with(three.layer())), &three);
}

#[test]
fn kept_traces_reach_opentelemetry_sinks() {
    let (by_processor, by_exporter) =
        (InMemorySpanExporter::default(), InMemorySpanExporter::default());
    let recorder = recorder();
    recorder.add_sink(ToProcessor::new(SimpleSpanProcessor::new(by_processor.clone())));
    recorder.add_sink(ToExporter::new(by_exporter.clone()));
    tracing::subscriber::with_default(recorder.clone(), || {
        let read = info_span!("read", region = 7_u64, share = 0.25, key = "k", local = true);
        read.in_scope(|| tracing::info!(title = "Expired", "case"));
        let context = TraceContext::of(&read).unwrap();
        let answer = info_span!(parent: None, "answer", otel.status_code = "ERROR");
        TraceContext::follow(&answer, context, "callback");
        drop((read, answer));
    });
    recorder.flush();
    let kept = recorder.kept();
    for exporter in [by_processor, by_exporter] {
        let exported = exporter.get_finished_spans().unwrap();
        assert_eq!(exported.len(), kept.spans.len());
        for (data, span) in exported.iter().zip(&kept.spans) {
            assert_eq!(data.name, &*span.name);
            assert_eq!(data.span_context.span_id().to_bytes(), span.span_id.0.to_be_bytes());
            assert_eq!(data.span_context.trace_id().to_bytes(), span.trace_id.0.to_be_bytes());
            let start = data.start_time.duration_since(std::time::UNIX_EPOCH).unwrap().as_nanos();
            let end = data.end_time.duration_since(std::time::UNIX_EPOCH).unwrap().as_nanos();
            assert_eq!((start, end), (u128::from(span.start_ns), u128::from(span.end_ns)));
            assert_eq!(data.attributes.len(), span.attributes.len());
            assert_eq!(
                (data.events.len(), data.links.len()),
                (span.events.len(), span.links.len())
            );
        }
        let region =
            exported[0].attributes.iter().find(|pair| pair.key.as_str() == "region").unwrap();
        assert_eq!(region.value, opentelemetry::Value::I64(7));
    }
}

#[test]
fn dumps_contain_kept_and_open_traces() {
    let directory = tempfile::tempdir().unwrap();
    let to =
        DumpTo { path: directory.path().join("dump.otlp.jsonl"), format: Format::OtlpJsonLines };
    let names = || {
        let traces = read(BufReader::new(std::fs::File::open(&to.path).unwrap())).unwrap().traces;
        let mut names: Vec<_> = traces.spans.iter().map(|span| span.name.to_string()).collect();
        names.sort();
        names
    };
    let recorder = recorder();
    tracing::subscriber::with_default(recorder.clone(), || {
        info_span!("over").in_scope(|| {});
        let waits = info_span!("waits").entered();
        recorder.dump(&to).unwrap();
        assert_eq!(names(), ["over", "waits"]);
        drop(waits);

        recorder.dump_on_panic(to.clone());
        let dispatch = tracing::dispatcher::get_default(Clone::clone);
        let panicked = std::thread::spawn(move || {
            tracing::dispatcher::with_default(&dispatch, || {
                let _doomed = info_span!("doomed").entered();
                panic!("as planned");
            });
        });
        assert!(panicked.join().is_err());
        assert_eq!(names(), ["doomed", "over", "waits"]);
        let _ = std::panic::take_hook();
    });
    #[cfg(unix)]
    {
        std::fs::remove_file(&to.path).unwrap();
        recorder.dump_on_signal(signal_hook::consts::SIGUSR1, to.clone()).unwrap();
        recorder.poll();
        assert!(!to.path.exists());
        signal_hook::low_level::raise(signal_hook::consts::SIGUSR1).unwrap();
        recorder.poll();
        assert_eq!(names(), ["doomed", "over", "waits"]);
    }
}

#[test]
fn init_configures_the_recorder_and_its_destinations() {
    let rules = FlightRecorder::builder().flag_on("retry").baseline_per_second(0).poll_every(None);
    let init = raftlens_record::init().service_name("shop").level(LevelFilter::DEBUG).memory();
    let (recorder, guard) = init.recorder(rules).build().unwrap();
    tracing::subscriber::with_default(recorder.clone(), || {
        tracing::debug_span!("kept", retry = true).in_scope(|| drop(info_span!("inside")));
        drop(info_span!("normal").entered());
        guard.set_level(LevelFilter::INFO);
        drop(tracing::debug_span!("too detailed", retry = true).entered());
    });
    guard.flush().unwrap();
    let traces = guard.memory().snapshot();
    let names: Vec<_> = traces.spans.iter().map(|span| &*span.name).collect();
    assert_eq!(names, ["kept", "inside"]);
    assert_eq!(traces.resources[0].service_name(), Some("shop"));
    assert_eq!((guard.level(), recorder.counts().traces), (LevelFilter::INFO, 2));
    let counts = guard.shutdown().unwrap();
    assert_eq!((counts.started, counts.ended, counts.dropped), (2, 2, 0));
}

fn names(traces: &TraceSet) -> Vec<&str> {
    let mut names: Vec<_> = traces.spans.iter().map(|span| &*span.name).collect();
    names.sort_unstable();
    names
}

/// Returns a builder without percentile or baseline sampling.
fn selective() -> Builder {
    let builder = FlightRecorder::builder().no_percentile().baseline_per_second(0);
    builder.memory_bytes(1 << 20).poll_every(None)
}

#[test]
fn every_process_keeps_its_fragments_of_a_kept_trace() {
    let (leader, voter) = (selective().build(), selective().build());
    let step = |recorder: &FlightRecorder, span: fn() -> tracing::Span, cause| {
        tracing::subscriber::with_default(recorder.clone(), || {
            let span = span();
            TraceContext::follow(&span, cause, "message");
            TraceContext::of(&span).unwrap()
        })
    };
    let mut contexts = Vec::new();
    for is_kept in [false, true, false] {
        let read = tracing::subscriber::with_default(leader.clone(), || info_span!("read"));
        let context = TraceContext::of(&read).unwrap();
        let heartbeat = step(&voter, || info_span!("heartbeat"), context);
        step(&leader, || info_span!("ack"), heartbeat);
        assert!(!is_kept || leader.keep(&read));
        contexts.push(context);
    }
    assert_eq!(names(&leader.kept()), ["ack", "read"]);
    assert_eq!(names(&voter.kept()), [""; 0]);

    let ids = leader.kept_ids_since(&mut KeptCursor::default(), 10);
    assert_eq!(ids, [contexts[1].trace_id]);
    voter.keep_traces(&ids);
    step(&voter, || info_span!("late heartbeat"), contexts[1]);
    let kept = voter.kept();
    assert_eq!(names(&kept), ["heartbeat", "late heartbeat"]);
    assert!(kept.spans.iter().all(|span| span.trace_id == ids[0]));
}

#[test]
fn the_fragments_of_a_linked_trace_are_kept_everywhere() {
    let (leader, voter) = (selective().build(), selective().build());
    let round = tracing::subscriber::with_default(leader.clone(), || {
        let round = TraceContext::of(&info_span!("round")).unwrap();
        let read = info_span!("read");
        TraceContext::link(&read, round, "batch");
        leader.keep(&read);
        round
    });
    tracing::subscriber::with_default(voter.clone(), || {
        TraceContext::follow(&info_span!("heartbeat"), round, "message");
    });
    assert_eq!(names(&leader.kept()), ["read", "round"]);
    voter.keep_traces(&leader.kept_ids_since(&mut KeptCursor::default(), 10));
    assert_eq!(names(&voter.kept()), ["heartbeat"]);
}

/// Returns the context of a caller in another process.
fn remote(trace: u128) -> TraceContext {
    TraceContext { trace_id: TraceId(trace), span_id: SpanId(1), flags: 1 }
}

#[test]
fn one_trace_id_keeps_a_bounded_number_of_fragments() {
    let recorder = selective().build();
    recorder.keep_traces(&[TraceId(7)]);
    tracing::subscriber::with_default(recorder.clone(), || {
        for _ in 0..400 {
            TraceContext::continue_from(&info_span!("request"), remote(7));
            recorder.poll();
        }
    });
    assert_eq!(recorder.counts().kept_for(Reason::Linked), 256);
}

#[test]
fn large_parked_fragments_leave_half_of_the_pool_free() {
    let recorder = selective().build();
    tracing::subscriber::with_default(recorder.clone(), || {
        for trace in 1..=50 {
            let request = info_span!("request").entered();
            TraceContext::continue_from(&request, remote(trace));
            (0..500).for_each(|_| drop(info_span!("query")));
        }
    });
    let memory = recorder.memory();
    assert!(memory.blocks_in_use <= memory.blocks / 2, "{memory:?}");
    assert_eq!(recorder.counts().lost(), 0, "{:?}", recorder.counts());
    recorder.keep_traces(&[TraceId(50)]);
    assert_eq!(recorder.kept().spans.len(), 501);
}

#[test]
fn handoffs_from_a_long_lived_span_do_not_exhaust_the_pool() {
    let recorder = selective().memory_bytes(4 << 20).build();
    tracing::subscriber::with_default(recorder.clone(), || {
        let worker = info_span!("worker");
        let context = TraceContext::of(&worker).unwrap();
        for _ in 0..2 * recorder.memory().blocks {
            TraceContext::follow(&info_span!("job"), context, "mailbox");
        }
    });
    assert_eq!(recorder.counts().lost(), 0, "{:?}", recorder.counts());
}

#[test]
fn requests_under_an_accept_loop_are_kept() {
    let hour = Duration::from_secs(3600);
    // With a threshold alone, the first requests fill the loop's own trace.
    for (builder, first) in [
        (selective().request_span("request"), 0),
        (selective().keep_slower_than("request", hour), 100),
    ] {
        let recorder = builder.max_blocks_per_trace(2).build();
        tracing::subscriber::with_default(recorder.clone(), || {
            let _accept = info_span!("accept").entered();
            for number in 0..first + 50 {
                let _request = info_span!("request").entered();
                let _query = info_span!("query").entered();
                if number >= first && number % 10 == 0 {
                    tracing::error!("failed");
                }
            }
            let kept =
                recorder.kept_traces().into_iter().filter(|trace| trace.reasons.has(Reason::Error));
            assert_eq!(kept.map(|trace| trace.spans.len()).collect::<Vec<_>>(), [2; 5]);
        });
    }
}

#[test]
#[cfg_attr(miri, ignore = "OpenTelemetry starts threads and reads the environment")]
fn another_layer_keeps_its_own_level() {
    let emit =
        || drop((tracing::debug_span!("debug"), info_span!("info"), tracing::warn_span!("warn")));
    for (level, expected) in
        [(LevelFilter::DEBUG, &["debug", "info", "warn"][..]), (LevelFilter::WARN, &["warn"])]
    {
        let logs: [Names; 3] = Default::default();
        let (layer, guard) = raftlens_record::init().memory().layer().unwrap();
        let subscriber = tracing_subscriber::registry().with(layer);
        tracing::subscriber::with_default(
            subscriber.with(logs[0].clone().with_filter(level)),
            emit,
        );
        assert_eq!(names(&guard.memory().snapshot()), ["info", "warn"]);

        let (layered, teed) = (recorder(), recorder());
        let logger =
            |log: &Names| tracing_subscriber::registry().with(log.clone().with_filter(level));
        tracing::subscriber::with_default(logger(&logs[1]).with(layered.layer()), emit);
        tracing::subscriber::with_default(teed.tee(logger(&logs[2])), emit);
        assert_eq!(names(&layered.kept()), ["info", "warn"]);
        assert_eq!(names(&teed.kept()), ["info", "warn"]);
        for log in logs {
            assert_eq!(*log.0.lock().unwrap(), expected);
        }
    }
}

#[test]
fn a_span_that_only_the_logger_has_stands_for_its_recorded_ancestor() {
    let logger = || tracing_subscriber::registry().with(Names::default());
    let front_ends: [&dyn Fn(&FlightRecorder) -> tracing::Dispatch; 2] =
        [&|recorder| logger().with(recorder.layer()).into(), &|recorder| {
            recorder.tee(logger()).into()
        }];
    for front_end in front_ends {
        let builder = FlightRecorder::builder().no_percentile().baseline_per_second(0);
        let recorder = builder.memory_bytes(1 << 18).poll_every(None).build();
        tracing::dispatcher::with_default(&front_end(&recorder), || {
            assert!(!recorder.keep(&tracing::debug_span!("outside")));
            let request = info_span!("request").entered();
            let query = tracing::debug_span!("query");
            for span in [query.in_scope(tracing::Span::current), query] {
                assert!(recorder.keep(&span));
                assert_eq!(TraceContext::of(&span), Some(TraceContext::of(&request).unwrap()));
            }
        });
        assert_eq!(recorder.counts().kept, [(Reason::Manual, 1)]);
    }
}
