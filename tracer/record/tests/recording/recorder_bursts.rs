//! Baseline sampling in a burst. It runs in real time, unlike `flight_recorder`.

use std::time::Duration;

use raftlens_record::recorder::{FlightRecorder, Reason};
use tracing::info_span;

/// After an idle second the sampling interval is 1, so only the quota limits a burst.
#[test]
fn baseline_sampling_is_capped_in_a_burst_after_idling() {
    let builder = FlightRecorder::builder().no_percentile().baseline_per_second(3).poll_every(None);
    let recorder = builder.show_open_after(None).build();
    tracing::subscriber::with_default(recorder.clone(), || {
        // Longer than the interval at which the rate is measured.
        std::thread::sleep(Duration::from_millis(1100));
        recorder.poll();
        (0..1000).for_each(|_| drop(info_span!("burst").entered()));
    });
    let counts = recorder.counts();
    assert_eq!((counts.traces, counts.kept_for(Reason::Baseline)), (1000, 3));
    assert_eq!(counts.lost(), 0);
}
