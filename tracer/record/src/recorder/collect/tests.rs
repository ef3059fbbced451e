//! A recalibration between two polls changes no order or distance among the spans of a chart or a dump.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftlens_model::Span;
use raftlens_model::internal::open_spans::OpenSpans;
use tracing::info_span;

use crate::recorder::FlightRecorder;
use crate::recorder::admission::Overload;
use crate::recorder::collect::span_sink::SpanSink;

/// The start of the request, in nanoseconds since the Unix epoch.
const START_NS: u64 = 1_700_000_000_000_000_000;
/// Steps of the wall clock, in nanoseconds: the error of a first calibration, and corrections by NTP.
const STEPS_NS: [i64; 3] = [30_000, 60_000_000_000, -60_000_000_000];
/// The true start and end of each span, in nanoseconds after the start of the request.
const TIMES: [(&str, i64, i64); 2] = [("job", 1_000, 2_000), ("request", 0, 3_000)];

#[derive(Clone, Default)]
struct AllSpans(Vec<Span>);

impl SpanSink for AllSpans {
    fn add(&mut self, spans: Vec<Span>, _: &dyn OpenSpans) {
        self.0.extend(spans);
    }

    fn boxed_clone(&self) -> Box<dyn SpanSink> {
        Box::new(self.clone())
    }
}

/// Records a job that is collected before a step of the wall clock, and its request, which ends after that.
fn record_across_step(step_ns: i64) -> FlightRecorder {
    let now_ns = Arc::new(AtomicU64::new(START_NS));
    let clock = Arc::clone(&now_ns);
    let recorder = FlightRecorder::builder()
        .time(move || clock.load(Ordering::Relaxed))
        .paced_by(|| 0)
        .for_chart(AllSpans::default(), Overload::Drop)
        .build();
    recorder.keep_all_for(Duration::MAX);
    let _default = tracing::subscriber::set_default(recorder.clone());

    let request = info_span!("request");
    now_ns.fetch_add(1_000, Ordering::Relaxed);
    let job = info_span!(parent: None, "job");
    job.follows_from(&request);
    tracing::error!(parent: &job, "refused");
    now_ns.fetch_add(1_000, Ordering::Relaxed);
    drop(job);

    recorder.poll();
    recorder.0.recording.timer.step_wall_clock(step_ns);

    now_ns.fetch_add(1_000, Ordering::Relaxed);
    drop(request);
    recorder
}

fn times_since(origin_ns: u64, spans: &[Span]) -> Vec<(&str, i64, i64)> {
    let since = |time_ns: u64| time_ns.wrapping_sub(origin_ns) as i64;
    spans.iter().map(|span| (&*span.name, since(span.start_ns), since(span.end_ns))).collect()
}

#[test]
fn a_chart_gets_a_job_within_its_request() {
    for step_ns in STEPS_NS {
        let sink: Box<dyn Any> = record_across_step(step_ns).sink_snapshot().unwrap().sink;
        let spans = sink.downcast::<AllSpans>().unwrap().0;

        assert_eq!(times_since(START_NS, &spans), TIMES, "step of {step_ns} ns");
    }
}

#[test]
fn saved_spans_follow_the_wall_clock_together() {
    for step_ns in STEPS_NS {
        let parts = record_across_step(step_ns).saved_spans();
        let spans = Vec::from_iter(parts.flat_map(|part| part.spans));

        let origin_ns = START_NS.saturating_add_signed(step_ns);
        assert_eq!(times_since(origin_ns, &spans), TIMES, "step of {step_ns} ns");
        assert_eq!(spans[0].events[0].time_ns, spans[0].start_ns, "step of {step_ns} ns");
    }
}

/// Returns a recorder without a thread, and the time in nanoseconds that drives its clock and its calibrations.
fn recorder_with_clock() -> (FlightRecorder, Arc<AtomicU64>) {
    let now_ns = Arc::new(AtomicU64::new(START_NS));
    let (clock, pace) = (Arc::clone(&now_ns), Arc::clone(&now_ns));
    let recorder = FlightRecorder::builder()
        .memory_bytes(1 << 20)
        .time(move || clock.load(Ordering::Relaxed))
        .paced_by(move || pace.load(Ordering::Relaxed) - START_NS)
        .poll_every(None)
        .build();
    (recorder, now_ns)
}

#[test]
fn a_dump_keeps_its_distances_across_a_step_and_only_a_run_ignores_the_step() {
    const GAP_NS: i64 = 2_000_000_000;

    for (step_ns, is_run) in [(STEPS_NS[1], false), (STEPS_NS[2], false), (STEPS_NS[1], true)] {
        let (recorder, now_ns) = recorder_with_clock();
        recorder.keep_all_for(Duration::MAX);
        if is_run {
            recorder.begin_run();
        }
        let _default = tracing::subscriber::set_default(recorder.clone());

        // The wall clock is off at first, and the next calibration finds that it has stepped.
        recorder.0.recording.timer.step_wall_clock(-step_ns);
        drop(info_span!("before"));
        recorder.poll();
        now_ns.fetch_add(GAP_NS as u64, Ordering::Relaxed);
        drop(info_span!("after"));

        let origin_ns = if is_run { START_NS.saturating_add_signed(-step_ns) } else { START_NS };
        let spans = recorder.run_traces().spans;
        let expected = [("before", 0, 0), ("after", GAP_NS, GAP_NS)];
        assert_eq!(times_since(origin_ns, &spans), expected, "step of {step_ns} ns");
    }
}
