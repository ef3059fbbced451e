//! The flight recorder's moving percentile rules, for root spans and for stages.

use std::time::Duration;

use raftlens_record::recorder::Builder;

use crate::manual_clock::recorder;

/// Records 600 requests of 100 µs, which is enough for a threshold, and then one of each of
/// `durations_us`. All time is in one stage. Returns the durations of the kept requests.
fn kept_us(rule: fn(Builder) -> Builder, durations_us: [u64; 2]) -> Vec<u64> {
    let (recorder, time) = recorder(rule);
    let request = |us| {
        let _root = tracing::info_span!("percentile request").entered();
        let _stage = tracing::info_span!("percentile stage").entered();
        time.advance_us(us);
    };
    tracing::subscriber::with_default(recorder.clone(), || {
        (0..600).for_each(|_| request(100));
        // The collector updates the thresholds once per second of real time.
        std::thread::sleep(Duration::from_secs(1));
        recorder.poll();
        durations_us.into_iter().for_each(request);
    });
    let kept = recorder.kept();
    let roots = kept.spans.iter().filter(|span| span.parent_span_id.is_none());
    roots.map(|span| span.duration_ns() / 1000).collect()
}

#[test]
fn a_request_beyond_a_multiple_of_the_percentile_is_kept() {
    assert_eq!(kept_us(|builder| builder.keep_beyond_percentile(0.5, 3.0), [200, 500]), [500]);
}

#[test]
fn a_request_with_a_stage_beyond_a_multiple_of_its_percentile_is_kept() {
    assert_eq!(
        kept_us(|builder| builder.keep_stages_beyond_percentile(0.5, 3.0), [200, 500]),
        [500]
    );
}
