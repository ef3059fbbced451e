//! Runs all of the recorder's `unsafe` code for the sanitizer: threads hand spans to each other under
//! every front end, which reaches each `downcast_raw`, and a process forks.

use std::sync::mpsc;
use std::time::Duration;

use raftlens_record::recorder::{FlightRecorder, Reason};
use raftlens_record::{TraceContext, init};
use tracing::level_filters::LevelFilter;
use tracing::{Dispatch, Span, Subscriber, debug_span, info_span, warn_span};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{fmt, registry};

const THREADS: usize = 4;
const REQUESTS: usize = 500;

type Job = (Span, Option<TraceContext>);

fn recorder() -> FlightRecorder {
    // Small enough to run out of blocks.
    FlightRecorder::builder()
        .memory_bytes(1 << 19)
        .poll_every(Some(Duration::from_millis(1)))
        .build()
}

fn serve(jobs: &mpsc::SyncSender<Job>) {
    for number in 0..REQUESTS {
        let request =
            info_span!("request", body = "線".repeat(number), rows = tracing::field::Empty);
        let current = request.in_scope(|| debug_span!("query").in_scope(Span::current));
        current.record("rows", number);
        tracing::warn!(parent: &current, number, "slow query");
        if number.is_multiple_of(5) {
            FlightRecorder::current().unwrap().keep(&current);
        }
        let context = TraceContext::of(&current);
        jobs.send((current, context)).unwrap();
    }
}

fn work(jobs: mpsc::Receiver<Job>, recorder: &FlightRecorder) {
    for (number, (span, context)) in jobs.into_iter().enumerate() {
        let job = warn_span!(parent: None, "job");
        context.map(|context| TraceContext::follow(&job, context, "queue"));
        job.follows_from(&span);
        span.in_scope(|| drop(info_span!("reply", number)));
        if number.is_multiple_of(200) {
            recorder.open_traces(Duration::ZERO);
        }
    }
}

fn stress<S: Subscriber + Send + Sync>(front_end: impl FnOnce(&FlightRecorder) -> S) {
    let recorder = recorder();
    let dispatch = Dispatch::new(front_end(&recorder));
    let (sender, jobs) = mpsc::sync_channel(150);
    std::thread::scope(|scope| {
        let dispatch = &dispatch;
        for sender in vec![sender; THREADS - 1] {
            scope.spawn(move || tracing::dispatcher::with_default(dispatch, || serve(&sender)));
        }
        tracing::dispatcher::with_default(dispatch, || work(jobs, &recorder));
    });
    let (kept, counts) = (recorder.kept(), recorder.counts());
    assert!(!kept.spans.is_empty(), "{counts:?}");
    assert!(counts.kept.iter().any(|(reason, _)| *reason == Reason::Manual), "{counts:?}");
    assert_eq!(recorder.open_traces(Duration::ZERO).spans, []);
}

fn logger() -> impl Subscriber + Send + Sync {
    registry().with(LevelFilter::DEBUG).with(fmt::layer().with_writer(std::io::sink))
}

#[test]
fn alone_and_as_a_layer() {
    stress(FlightRecorder::clone);
    stress(|recorder| registry().with(recorder.layer().boxed()));
}

#[test]
fn in_a_tee_and_in_nested_tees() {
    stress(|recorder| recorder.tee(logger()));
    stress(|recorder| recorder.beside(logger()));
    stress(|outer| {
        Box::new(outer.tee(recorder().tee(logger()))) as Box<dyn Subscriber + Send + Sync>
    });
}

#[test]
fn beside_opentelemetry() {
    for level in [LevelFilter::DEBUG, LevelFilter::WARN] {
        let (otel, _guard) = init().level(level).memory().build().unwrap();
        stress(|recorder| recorder.tee(otel));
    }
    let (otel, _guard) = init().memory().layer().unwrap();
    stress(|recorder| registry().with(recorder.layer()).with(otel));
}

#[cfg(unix)]
#[test]
fn the_fork_handler_runs() {
    let _recorder = recorder();
    // SAFETY: the child only calls `_exit`, and `waitpid` writes to a live local.
    let status = unsafe {
        let (child, mut status) = (libc::fork(), -1);
        if child == 0 {
            libc::_exit(0);
        }
        libc::waitpid(child, &raw mut status, 0);
        status
    };
    assert_eq!(status, 0);
}
