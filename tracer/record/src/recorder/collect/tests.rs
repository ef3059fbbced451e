//! A recalibration between two polls changes no order or distance among the spans of a chart.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftlens_model::Span;
use raftlens_model::open_spans::OpenSpans;
use tracing::info_span;

use crate::recorder::{FlightRecorder, Overload, SpanSink};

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
