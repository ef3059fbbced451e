//! The recorder and the exporter never end or block their process, and say what they cannot do.
//!
//! Each test runs its scenario in a child process, to read its stderr and exit status.

use std::fs;
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use raftlens_model::{Resource, TraceSet};
use raftlens_record::recorder::{Builder, DumpTo, FlightRecorder, KeptSink};
use raftlens_record::{TraceContext, init};
use raftlens_test_support::http::{Server, response};
use tracing::{debug_span, info_span};

use crate::own_process::in_own_process;

/// Only a hang takes this long.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `scenario` in a forked child, and waits for it.
fn in_forked_child(scenario: impl FnOnce()) {
    // SAFETY: the child ends in `_exit` without returning, and the C library resets the locks of its
    // allocator in a child. `waitpid` writes to a live local.
    unsafe {
        let child = libc::fork();
        if child == 0 {
            libc::alarm(TIMEOUT.as_secs() as u32);
            libc::_exit(catch_unwind(std::panic::AssertUnwindSafe(scenario)).is_err().into());
        }
        let mut status = -1;
        libc::waitpid(child, &raw mut status, 0);
        assert_eq!(status, 0);
    }
}

fn install(builder: Builder) -> FlightRecorder {
    let recorder = builder.baseline_per_second(0).build();
    tracing::subscriber::set_global_default(recorder.clone()).unwrap();
    recorder
}

fn failed_request() -> TraceContext {
    TraceContext::of(&info_span!("request", "error.type" = "no_leader")).unwrap()
}

struct Sink<F>(F);

impl<F: FnMut(&TraceSet) + Send + 'static> KeptSink for Sink<F> {
    fn accept(&mut self, traces: &TraceSet) {
        self.0(traces);
    }
}

/// Adds a sink that blocks while the returned sender lives, and waits until it does.
fn block_the_collector(recorder: &FlightRecorder) -> mpsc::Sender<()> {
    let ((entered, has_entered), (release, released)) = (mpsc::channel(), mpsc::channel());
    recorder.add_sink(Sink(move |_: &TraceSet| _ = (entered.send(()), released.recv())));
    failed_request();
    has_entered.recv_timeout(TIMEOUT).unwrap();
    release
}

/// Starts an OTLP/HTTP receiver that responds with `status`.
fn receiver(status: u16) -> Server {
    Server::start(move |_, _| response(status, ""))
}

#[test]
fn a_sink_that_panics_gets_later_traces() {
    let stderr = in_own_process(&[], || {
        let recorder = install(FlightRecorder::builder());
        let (called, calls) = mpsc::channel();
        recorder.add_sink(Sink(move |_: &TraceSet| panic!("{:?}", called.send(()))));
        for _ in 0..3 {
            failed_request();
            calls.recv_timeout(TIMEOUT).unwrap();
        }
    });
    assert_eq!(stderr.matches("a sink panicked").count(), 1, "{stderr}");
}

#[test]
fn dumps_on_panic_run_no_sink_and_are_rate_limited() {
    static NOW_NS: AtomicU64 = AtomicU64::new(1);
    in_own_process(&[], || {
        let clock = || NOW_NS.load(Ordering::SeqCst);
        let recorder = install(FlightRecorder::builder().time(clock).poll_every(None));
        // A panic inside the panic hook would abort the process.
        recorder.add_sink(Sink(|_: &TraceSet| panic!("a bug in a sink")));
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("dump.otlp.pb");
        recorder.dump_on_panic(DumpTo::otlp_protobuf(&path));
        let is_dumped_after = |action: &dyn Fn()| {
            action();
            fs::remove_file(&path).is_ok()
        };
        let panic = || drop(catch_unwind(|| panic!("caught in {}", failed_request())));
        assert!(is_dumped_after(&panic));
        assert!(!is_dumped_after(&panic) && !is_dumped_after(&|| recorder.poll()));
        NOW_NS.store(11_000_000_000, Ordering::SeqCst);
        assert!(is_dumped_after(&|| recorder.poll()), "the second panic's dump");
        NOW_NS.store(22_000_000_000, Ordering::SeqCst);
        assert!(!is_dumped_after(&|| recorder.poll()));
    });
}

#[test]
fn a_blocked_sink_does_not_prevent_a_dump_on_panic() {
    in_own_process(&[], || {
        let recorder = install(FlightRecorder::builder());
        let _blocked = block_the_collector(&recorder);
        let directory = tempfile::tempdir().unwrap();
        let to = DumpTo::otlp_protobuf(directory.path().join("dump.otlp.pb"));
        recorder.dump_on_panic(to.clone());
        drop(catch_unwind(|| panic!("caught")));
        assert!(to.path.exists());
    });
}

#[test]
fn a_signal_that_cannot_be_handled_is_an_error() {
    let recorder = FlightRecorder::builder().poll_every(None).build();
    assert!(recorder.dump_on_signal(libc::SIGSEGV, DumpTo::otlp_protobuf("unused")).is_err());
}

#[test]
fn a_long_debug_value_sees_no_formatting_error() {
    struct Rows;
    impl std::fmt::Debug for Rows {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            (0..1_000).for_each(|row| write!(f, "{row},").unwrap());
            Ok(())
        }
    }
    let recorder = FlightRecorder::builder().poll_every(None).build();
    tracing::subscriber::with_default(recorder.clone(), || drop(info_span!("scan", error = ?Rows)));
    assert!(recorder.kept().spans[0].text("error").unwrap().ends_with('…'));
}

#[test]
fn a_short_keep_all_period_does_not_end_a_long_one() {
    let now_ns = Arc::new(AtomicU64::new(1));
    let clock = Arc::clone(&now_ns);
    let builder = FlightRecorder::builder().time(move || clock.load(Ordering::SeqCst));
    let recorder = builder.baseline_per_second(0).poll_every(None).build();
    let kept_after = |period| {
        recorder.keep_all_for(period);
        now_ns.fetch_add(1_000_000_000, Ordering::SeqCst);
        tracing::subscriber::with_default(recorder.clone(), || drop(info_span!("request")));
        recorder.take_kept().spans.len()
    };
    assert_eq!([600_000, 100, 0].map(Duration::from_millis).map(kept_after), [1, 1, 0]);
}

/// Asserts that `stderr` has `count` lines with a trace context, all of which have different ids.
fn assert_distinct_ids(stderr: &str, count: usize) {
    let contexts: Vec<TraceContext> = stderr.lines().filter_map(|line| line.parse().ok()).collect();
    let ids = contexts.iter().flat_map(|context| [context.trace_id.0, context.span_id.0.into()]);
    assert_eq!(ids.collect::<std::collections::BTreeSet<_>>().len(), 2 * count, "{stderr}");
}

#[allow(clippy::print_stderr, reason = "the parent process reads it")]
fn print_context(context: TraceContext) {
    eprintln!("{context}");
}

#[test]
fn forked_children_have_their_own_ids_and_collector() {
    let stderr = in_own_process(&[], || {
        let recorder = install(FlightRecorder::builder());
        // The collector thread holds a lock at each fork.
        let _blocked = block_the_collector(&recorder);
        for _ in 0..2 {
            in_forked_child(|| {
                let (kept, traces) = mpsc::channel();
                recorder.add_sink(Sink(move |set: &TraceSet| _ = kept.send(set.clone())));
                let context = failed_request();
                print_context(context);
                assert_eq!(traces.recv().unwrap().spans[0].span_id, context.span_id);
            });
        }
        print_context(failed_request());
    });
    assert_distinct_ids(&stderr, 3);
}

#[test]
fn forked_children_export_their_own_spans() {
    let stderr = in_own_process(&[], || {
        let server = receiver(200);
        let mut guard = Some(init().otlp(&server.url).install().unwrap());
        print_context(failed_request());
        guard.as_ref().unwrap().flush().unwrap();
        for _ in 0..2 {
            in_forked_child(|| {
                print_context(failed_request());
                assert_eq!(guard.take().unwrap().shutdown().unwrap().dropped, 0);
            });
        }
        assert_eq!(server.requests().len(), 3);
    });
    assert_distinct_ids(&stderr, 3);
}

#[test]
fn a_rejected_exporter_warns_once() {
    let stderr = in_own_process(&[], || {
        let guard = init().otlp(receiver(401).url).install().unwrap();
        for _ in 0..3 {
            failed_request();
            assert!(guard.flush().is_err());
        }
    });
    assert!(stderr.lines().count() == 1 && stderr.contains("401"), "{stderr}");
}

#[test]
fn invalid_variables_are_reported_without_their_secrets() {
    let variables = [("OTEL_TRACES_SAMPLER", "most"), ("OTEL_EXPORTER_OTLP_HEADERS", "hunter2")];
    let stderr =
        in_own_process(&variables, || drop(init().otlp(receiver(200).url).install().unwrap()));
    assert!(variables.iter().all(|(name, _)| stderr.contains(name)), "{stderr}");
    assert!(!stderr.contains("hunter2"), "{stderr}");
}

#[test]
fn the_headers_of_another_endpoint_are_not_sent() {
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://127.0.0.1:1"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "x-api-key=k7"),
    ];
    in_own_process(&variables, || {
        let server = receiver(200);
        let guard = init().otlp(&server.url).install().unwrap();
        failed_request();
        guard.flush().unwrap();
        assert!(!server.requests()[0].head.contains("x-api-key"));
    });
}

#[test]
fn a_rule_that_matches_no_span_warns_once() {
    let stderr = in_own_process(&[], || {
        let builder = FlightRecorder::builder().keep_slower_than("request", TIMEOUT);
        let recorder = install(builder.keep_slower_than("order", TIMEOUT));
        debug_span!("request").in_scope(|| drop(info_span!("order")));
        let directory = tempfile::tempdir().unwrap();
        recorder.dump(&DumpTo::otlp_protobuf(directory.path().join("dump.otlp.pb"))).unwrap();
        recorder.flush();
    });
    assert!(stderr.lines().count() == 1 && stderr.contains("(\"request\")"), "{stderr}");
}

#[test]
fn resource_attributes_of_the_environment_reach_kept_traces() {
    let attributes = "service.instance.id=pod%207,service.name=overridden";
    in_own_process(&[("OTEL_RESOURCE_ATTRIBUTES", attributes)], || {
        let check = |resource: &Resource| {
            let instance =
                resource.attributes.iter().find(|set| &*set.key == "service.instance.id");
            assert_eq!(instance.unwrap().value.as_str(), Some("pod 7"));
            assert_eq!(resource.service_name(), Some("store"));
        };
        check(&FlightRecorder::builder().service_name("store").build().kept().resources[0]);
        let init = init().service_name("store").memory();
        let (recorder, guard) = init.recorder(FlightRecorder::builder()).build().unwrap();
        check(&recorder.kept().resources[0]);
        check(&guard.memory().take().resources[0]);
    });
}
