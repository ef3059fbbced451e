//! A differential test: a seeded program writes the same log with and without the recorder.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fmt, io};

use raftlens_record::TraceContext;
use raftlens_record::recorder::FlightRecorder;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tracing::field::Empty;
use tracing::{
    Dispatch, Span, Subscriber, debug, debug_span, error, info, info_span, warn, warn_span,
};
use tracing_subscriber::fmt::format::FmtSpan;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, filter, registry};

const FILTERS: [&str; 6] = [
    "info",
    "debug",
    "warn",
    "info,noisy=off,wanted=debug",
    "warn,wanted=info",
    "warn,[request]=debug",
];

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Clone, Copy, Debug)]
enum Filtering {
    Global,
    PerLayer,
    /// Also drops every third event that it is asked about.
    Counting,
}

type Logger = Box<dyn Subscriber + Send + Sync>;

fn logger(directives: &str, filtering: Filtering, log: Log) -> Logger {
    fn layer<S>(log: Log) -> impl tracing_subscriber::Layer<S>
    where
        S: Subscriber + for<'a> registry::LookupSpan<'a>,
    {
        let layer = tracing_subscriber::fmt::layer().without_time();
        layer.with_span_events(FmtSpan::FULL).with_writer(move || log.clone())
    }
    let (filter, calls) = (EnvFilter::new(directives), AtomicU64::new(1));
    match filtering {
        Filtering::Global => Box::new(registry().with(layer(log)).with(filter)),
        Filtering::PerLayer => Box::new(registry().with(layer(log).with_filter(filter))),
        Filtering::Counting => {
            let counting = filter::dynamic_filter_fn(move |metadata, _| {
                metadata.is_span() || !calls.fetch_add(1, Ordering::Relaxed).is_multiple_of(3)
            });
            Box::new(registry().with(layer(log)).with(counting).with(filter))
        }
    }
}

#[derive(Debug)]
struct WriteFailed(fmt::Error);

impl fmt::Display for WriteFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("write failed")
    }
}

impl std::error::Error for WriteFailed {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.0)
    }
}

/// Makes random calls. `held` has spans that outlive their scope, as those of tasks do.
fn program(random: &mut SmallRng, held: &mut Vec<Span>, depth: u32) {
    for _ in 0..if depth == 0 { 60 } else { 4 } {
        let n = random.random_range(0..1_000_u32);
        let other = held.get(n as usize % held.len().max(1)).cloned().unwrap_or_else(Span::none);
        let mut scope = None;
        match random.random_range(0..18) {
            0 | 1 => scope = Some(info_span!("request", n, user = Empty)),
            2 => scope = Some(debug_span!("query", rows = Empty, user = Empty)),
            3 => scope = Some(warn_span!(parent: &other, "retry", user = Empty)),
            4 => scope = Some(info_span!(target: "noisy", "poll", n)),
            5 => scope = Some(other),
            6 | 7 => held.push(Span::current()),
            8 => held.push(info_span!("task", n)),
            9 => held.truncate(held.len() * 3 / 4),
            10 => _ = Span::current().record("user", n).record("rows", n),
            11 => info!(n, "served"),
            12 => debug!(target: "wanted", n, "detail"),
            13 => {
                let error: &dyn std::error::Error = &WriteFailed(fmt::Error);
                warn!(parent: &other, error, big = u128::MAX, bytes = &b"ab"[..]);
            }
            14 => log::info!(target: "noisy", "record {n}"),
            15 => log::debug!(target: "wanted", "record {n}"),
            16 => log::info!(target: "wanted", "record {n}"),
            _ => error!(n, "disk failed"),
        }
        if let Some(span) = scope.filter(|_| depth < 4) {
            span.in_scope(|| program(random, held, depth + 1));
        }
    }
}

fn log_of(
    directives: &str,
    filtering: Filtering,
    wrap: impl FnOnce(Logger) -> Dispatch,
    run: impl FnOnce(),
) -> String {
    let log = Log::default();
    tracing::dispatcher::with_default(&wrap(logger(directives, filtering, log.clone())), run);
    String::from_utf8(log.0.lock().unwrap().clone()).unwrap()
}

/// Callsite interest is process-wide, so these tests run alone in a child process.
fn is_alone() -> bool {
    if std::env::var_os("RAFTLENS_TEST_CHILD").is_some() {
        tracing_log::LogTracer::init().unwrap();
        return true;
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", std::thread::current().name().unwrap()]).env("RAFTLENS_TEST_CHILD", "1");
    let output = child.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    false
}

fn recorder(bytes: usize) -> FlightRecorder {
    FlightRecorder::builder().memory_bytes(bytes).poll_every(None).build()
}

#[test]
fn the_log_is_the_same_with_and_without_the_recorder() {
    if !is_alone() {
        return;
    }
    let kinds = [Filtering::Global, Filtering::PerLayer, Filtering::Counting];
    for seed in 0..72 {
        let (directives, filtering) = (FILTERS[seed % 6], kinds[seed / 6 % 3]);
        let run = || program(&mut SmallRng::seed_from_u64(seed as u64), &mut Vec::new(), 0);
        let expected = log_of(directives, filtering, Dispatch::new, run);
        let recorder = recorder(1 << 18);
        // In half of the runs, other spans have taken all 64 blocks but two.
        // Their handles are not kept, because a second live subscriber changes callsite interest.
        let others = seed / 36 * 62;
        tracing::subscriber::with_default(recorder.clone(), || {
            for span in (0..others).map(|_| info_span!("connection")) {
                recorder.clone_span(&span.id().unwrap());
            }
        });
        let found =
            log_of(directives, filtering, |logger| Dispatch::new(recorder.tee(logger)), run);
        let difference = expected.lines().zip(found.lines()).find(|(left, right)| left != right);
        assert_eq!(difference, None, "seed {seed}, {directives}, {filtering:?}");
        assert!(!expected.is_empty() && expected == found, "seed {seed}");
        assert_eq!(recorder.open_traces(Duration::ZERO).spans.len(), others, "seed {seed}");
    }
}

#[test]
fn the_current_span_stays_in_the_recorders_trace() {
    for directives in ["debug", "warn"] {
        let recorder = recorder(1 << 18);
        recorder.keep_all_for(Duration::from_secs(3_600));
        let tee = |logger| Dispatch::new(recorder.tee(logger));
        log_of(directives, Filtering::Global, tee, || {
            let _connection = warn_span!("connection").entered();
            let request = info_span!("request");
            let current = request.in_scope(|| debug_span!("query").in_scope(Span::current));
            assert_eq!(TraceContext::of(&current), TraceContext::of(&request));
            current.in_scope(|| drop(info_span!("task")));
        });
        let spans = recorder.kept().spans;
        let find = |name| spans.iter().find(|span| &*span.name == name).unwrap();
        assert_eq!(find("task").parent_span_id, Some(find("request").span_id), "{directives}");
    }
}

/// A callsite that is made at run time, because 4,096 macros take long to compile.
struct Filler(std::sync::OnceLock<tracing::Metadata<'static>>);

impl tracing::Callsite for Filler {
    fn set_interest(&self, _: tracing::subscriber::Interest) {}

    fn metadata(&self) -> &tracing::Metadata<'_> {
        self.0.get().unwrap()
    }
}

#[test]
fn an_error_is_logged_beyond_the_capacity_for_callsites() {
    use tracing::metadata::{Kind, Level, Metadata};
    if !is_alone() {
        return;
    }
    let tee = |logger| Dispatch::new(recorder(1 << 18).tee(logger));
    let log = log_of("info,other=debug", Filtering::Global, tee, || {
        for _ in 0..5_000 {
            let filler: &'static Filler = Box::leak(Box::new(Filler(Default::default())));
            let fields = tracing::field::FieldSet::new(&[], tracing::callsite::Identifier(filler));
            let new = || {
                Metadata::new("filler", "app", Level::INFO, None, None, None, fields, Kind::EVENT)
            };
            filler.0.get_or_init(new);
            tracing::callsite::register(filler);
        }
        for _ in 0..2 {
            error!("disk failed");
            debug!("filtered out");
        }
    });
    assert_eq!((log.matches("disk failed").count(), log.lines().count()), (2, 2), "{log}");
}
