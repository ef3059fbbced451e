//! Deprecated aliases of released methods.

#[cfg(feature = "recorder")]
impl crate::recorder::Builder {
    /// The former name of [`max_blocks_per_trace`](Self::max_blocks_per_trace).
    #[deprecated = "renamed to `max_blocks_per_trace`"]
    pub fn most_blocks_per_trace(self, blocks: usize) -> Self {
        self.max_blocks_per_trace(blocks)
    }

    /// The former name of [`baseline_per_second`](Self::baseline_per_second).
    #[deprecated = "renamed to `baseline_per_second`"]
    pub fn normal_per_second(self, traces: u32) -> Self {
        self.baseline_per_second(traces)
    }
}

#[cfg(feature = "recorder")]
impl crate::recorder::Values<'_, '_> {
    /// The former name of [`boolean`](Self::boolean).
    #[deprecated = "renamed to `boolean`"]
    #[inline(always)]
    pub fn truth(self, index: usize, value: bool) -> Self {
        self.boolean(index, value)
    }
}

#[cfg(feature = "otel")]
impl crate::Init {
    /// The former name of [`max_spans`](Self::max_spans).
    #[deprecated = "renamed to `max_spans`"]
    pub fn most_spans(self, max_spans: usize) -> Self {
        self.max_spans(max_spans)
    }

    /// The former name of [`local_only`](Self::local_only).
    #[cfg(feature = "otlp")]
    #[deprecated = "renamed to `local_only`"]
    pub fn stays_here(self) -> Self {
        self.local_only()
    }
}

#[cfg(feature = "simulated")]
impl crate::simulated::Recorder {
    /// The former name of [`with_level`](Self::with_level).
    #[deprecated = "renamed to `with_level`"]
    pub fn of_level(
        time: impl crate::TimeSource,
        window: std::ops::Range<u64>,
        level: tracing::level_filters::LevelFilter,
    ) -> Self {
        Self::with_level(time, window, level)
    }
}
