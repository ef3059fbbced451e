//! Plays a script in the simulator, and passes on its spans as they end.

use std::io;
use std::ops::Range;
use std::sync::mpsc;

use raftlens_core::{Rule, Tracer};
use raftlens_model::TraceSet;
use raftlens_record::simulated::Recorder;
use raftlens_store_sim::Watch;
use raftlens_store_sim::script::{Keep, PlayError, Played, play_keeping};
use tracing::level_filters::LevelFilter;

use crate::export::Export;
use crate::propagation::RecordedPropagator;

/// Service name of simulated traces.
pub const SERVICE: &str = "raftlens sim";

/// The whole of a run, in nanoseconds of simulated time.
pub const WHOLE_RUN: Range<u64> = 0..u64::MAX;

/// Takes the spans of a run, batch by batch.
type Consume<'a> = &'a mut (dyn FnMut(TraceSet) -> io::Result<()> + Send);

/// A script with the options of its run.
pub struct Script<'a> {
    /// The script.
    pub text: String,
    /// The safety rules to disable.
    pub rules_off: &'a [Rule],
    /// Whether it has too many requests to record each function, or to keep its story.
    pub is_large: bool,
}

impl Script<'_> {
    /// Plays it, and gives its spans to `tracer`.
    pub fn play(&self, watch: &Watch, keep: Keep, tracer: &Tracer) -> Result<Played, PlayError> {
        play_keeping(&self.text, keep, |config| {
            config.rules = self.rules_off.iter().fold(config.rules, |on, rule| on.without(*rule));
            config.tracer = tracer.clone();
            config.watch = Some(watch.clone());
        })
    }

    /// Returns a recorder of the spans in `window`, in the time of `watch`.
    pub fn recorder(&self, watch: &Watch, window: Range<u64>) -> Recorder {
        let level = if self.is_large { LevelFilter::INFO } else { LevelFilter::TRACE };
        let time = watch.time.clone();
        Recorder::with_level(move || time.now_ns(), window, level)
    }

    /// Plays the script, while another thread consumes the spans that have ended. A [`PlayError`] is an I/O error here.
    pub fn stream(&self, keep: Keep, consume: Consume<'_>) -> io::Result<Played> {
        let watch =
            Watch { story: if self.is_large { 0..0 } else { WHOLE_RUN }, ..Watch::default() };

        let rules = Vec::from_iter(self.rules_off.iter().map(|rule| rule.id()));
        let mut export = Export::new(&(rules.concat() + &self.text));

        // The simulation waits for the writer, which bounds the memory.
        let (sender, batches) = mpsc::sync_channel(1);
        std::thread::scope(|scope| {
            let writer = scope.spawn(move || {
                batches.into_iter().try_for_each(|batch| consume(export.prepare(batch)))
            });
            let recorder = self.recorder(&watch, WHOLE_RUN);
            let tracer = Tracer::new(RecordedPropagator);
            let played = recorder.stream(SERVICE, sender, || self.play(&watch, keep, &tracer));

            writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            played.map_err(io::Error::other)
        })
    }
}
