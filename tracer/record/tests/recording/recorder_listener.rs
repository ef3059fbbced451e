//! A listener on a tee: what it sees, and what it can stop seeing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use raftlens_record::internal::SpanListener;
use raftlens_record::recorder::{FlightRecorder, ReadContext};
use tracing::span::{Attributes, Id};
use tracing::subscriber::NoSubscriber;
use tracing::{Event, Metadata};

const TARGET: &str = "listened library";

/// Counts the events of [`TARGET`].
#[derive(Clone, Default)]
struct Counter {
    events: Arc<AtomicUsize>,
    is_done: Arc<AtomicBool>,
}

impl SpanListener for Counter {
    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == TARGET && !self.is_done.load(Ordering::Relaxed)
    }

    fn event(&self, _: &Event<'_>) {
        self.events.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &Attributes<'_>, _: &Id, _: Option<ReadContext>) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
    fn clone_span(&self, _: &Id) {}
    fn drop_span(&self, _: &Id) {}
}

#[test]
#[cfg_attr(miri, ignore = "waits for the collector thread")]
fn a_listener_enables_a_callsite_for_itself_until_it_loses_interest() {
    let (recorder, counter) = (FlightRecorder::builder().build(), Counter::default());
    recorder.keep_all_for(Duration::from_secs(60));
    let is_heard = || {
        let before = counter.events.load(Ordering::Relaxed);
        tracing::trace!(target: TARGET, "step");
        counter.events.load(Ordering::Relaxed) > before
    };

    let tee = recorder.tee(NoSubscriber::new()).with_listener(counter.clone());
    tracing::subscriber::with_default(tee, || {
        assert!(tracing::info_span!("listened request").in_scope(is_heard));

        counter.is_done.store(true, Ordering::Relaxed);
        recorder.rebuild_interest_soon();
        let deadline = Instant::now() + Duration::from_secs(60);
        while is_heard() {
            assert!(Instant::now() < deadline, "the callsite is still enabled");
            std::thread::sleep(Duration::from_millis(5));
        }
    });

    let kept = recorder.kept();
    assert!(matches!(&kept.spans[..], [request] if request.events.is_empty()), "{kept:?}");
}
