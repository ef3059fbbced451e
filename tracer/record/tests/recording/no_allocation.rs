//! The recorder's hot path does not allocate: for spans, fields, events or links, with the subscriber
//! or the direct API, for a kept trace, or when the pool is exhausted.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::time::Duration;

use raftlens_record::recorder::{FlightRecorder, Kind, Reason};
use raftlens_record::{TraceContext, kind};
use tracing::info_span;

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

/// Counts the allocations of each thread.
struct CountingAllocator;

// SAFETY: it delegates to the system allocator, and counting does not allocate.
#[allow(unsafe_code)]
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.with(|count| count.set(count.get() + 1));
        // SAFETY: the arguments are passed on unchanged.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the arguments are passed on unchanged.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static HEAP: CountingAllocator = CountingAllocator;

/// Returns the number of allocations in 1,000 calls of `act`, after a warm-up.
fn allocations(mut act: impl FnMut()) -> u64 {
    (0..200).for_each(|_| act());
    let before = ALLOCATIONS.with(Cell::get);
    (0..1000).for_each(|_| act());
    ALLOCATIONS.with(Cell::get) - before
}

fn read(number: u64) {
    let read = info_span!("read", number, mode = "read_index", key = %number, later = tracing::field::Empty);
    let context = TraceContext::of(&read);
    read.in_scope(|| {
        info_span!("inspect", lease = "a text that is longer than a slot").in_scope(|| {
            tracing::info!(number, title = "Expired", "case");
        });
        read.record("later", 5);
        read.clone().in_scope(|| {});
    });
    let answer = info_span!(parent: None, "answer");
    if let Some(context) = context {
        TraceContext::follow(&answer, context, "callback");
    }
    drop((answer, read));
}

#[test]
fn recording_a_read_does_not_allocate() {
    let recorder = FlightRecorder::builder().baseline_per_second(0).no_percentile().build();
    tracing::subscriber::with_default(recorder.clone(), || {
        assert_eq!(allocations(|| read(7)), 0);
    });
    assert_eq!(recorder.counts().traces, 2 * 1200);
    assert_eq!(recorder.counts().lost(), 0);

    static READ: Kind = kind!("read", "number", "mode");
    static STAGE: Kind = kind!("stage");
    let calls = || {
        let read = recorder.start(&READ, |values| values.unsigned(0, 7).text(1, "read_index"));
        drop(read.child(&STAGE, |values| values));
    };
    assert_eq!(allocations(calls), 0);
}

#[test]
fn keeping_a_trace_and_those_that_it_links_to_does_not_allocate() {
    let builder = FlightRecorder::builder().quota_per_second(Reason::Manual, None);
    let recorder = builder.poll_every(None).build();
    recorder.keep_all_for(Duration::from_secs(3600));

    tracing::subscriber::with_default(recorder.clone(), || {
        assert_eq!(allocations(|| read(7)), 0);
    });
    // The handoff shares the sampling decision of its read.
    assert_eq!(recorder.counts().kept_for(Reason::Manual), 1200);
}

#[test]
fn checking_error_fields_does_not_allocate() {
    let builder = FlightRecorder::builder().quota_per_second(Reason::Error, None);
    let recorder = builder.poll_every(None).build();
    let requests = || {
        drop(info_span!("succeeds", error = false, otel.status_code = "OK"));
        drop(info_span!("only_begins_like_an_error", otel.status_code = "ERRORS"));
        drop(info_span!("fails", key = "a text of several words", otel.status_code = "Error"));
    };

    tracing::subscriber::with_default(recorder.clone(), || {
        assert_eq!(allocations(requests), 0);
    });
    assert_eq!(recorder.counts().kept_for(Reason::Error), 1200);
}

#[test]
fn classifying_a_flood_of_errors_does_not_allocate() {
    let recorder = FlightRecorder::builder().poll_every(None).build();
    let fail = || {
        let request = info_span!("request", otel.name = "GET /cart", "error.type" = "503");
        request.in_scope(|| tracing::error!(error = %"timeout", "the call has failed"));
    };

    tracing::subscriber::with_default(recorder.clone(), || assert_eq!(allocations(fail), 0));
    assert_eq!(recorder.counts().over_quota, [(Reason::Error, 1_100)]);
}

#[test]
fn sharing_the_fields_with_a_logger_does_not_allocate() {
    let recorder = FlightRecorder::builder().baseline_per_second(0).no_percentile().build();
    let logger = || tracing_subscriber::fmt().with_writer(std::io::sink).finish();
    let log = || {
        let _request = info_span!("request").entered();
        allocations(|| tracing::info!(key = %7, city = "Lisbon", "found {}", 1))
    };

    let of_logger = tracing::subscriber::with_default(logger(), log);
    assert_eq!(tracing::subscriber::with_default(recorder.beside(logger()), log), of_logger);
}

#[test]
fn an_exhausted_pool_does_not_allocate() {
    let recorder = FlightRecorder::builder().memory_bytes(0).build();
    tracing::subscriber::with_default(recorder.clone(), || {
        let _open: Vec<_> = (0..64).map(|_| info_span!("open")).collect();
        assert_eq!(allocations(|| read(7)), 0);
    });
    assert!(recorder.counts().traces_without_room >= 2 * 1200);
}

#[test]
fn the_allocator_counts_allocations() {
    let recorder = FlightRecorder::builder().build();
    recorder.keep_all_for(Duration::from_secs(60));
    let taken = allocations(|| drop(std::hint::black_box(Box::new(5))));
    assert_eq!(taken, 1000);
}

#[test]
#[cfg(feature = "tokio")]
fn polling_and_cancelling_futures_does_not_allocate() {
    use std::task::{Context, Waker};

    use tracing::Instrument as _;

    let recorder = FlightRecorder::builder().baseline_per_second(0).no_percentile().build();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let _entered = runtime.enter();

    let race = || {
        let mut loser =
            std::pin::pin!(std::future::pending::<()>().instrument(info_span!("loser")));
        assert!(loser.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        info_span!("winner").in_scope(|| {});
    };
    tracing::subscriber::with_default(recorder, || assert_eq!(allocations(race), 0));
}
