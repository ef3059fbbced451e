//! OpenTelemetry signals and their OTLP paths.

use raftlens_http::otlp;

raftlens_model::enum_table! {
    /// The kind of telemetry in a request.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
    #[non_exhaustive]
    pub enum Signal {
        /// Spans.
        Traces = ["traces"],
        /// Metrics.
        Metrics = ["metrics"],
        /// Logs.
        Logs = ["logs"],
        /// Profiles, whose protocol is still in development.
        Profiles = ["profiles"],
    }

    /// All signals.
    pub const ALL;
    /// The name used in paths and metrics.
    pub fn name = 0;
}

impl Signal {
    /// Returns its names in OTLP.
    pub fn otlp(self) -> otlp::Signal {
        match self {
            Signal::Traces => otlp::Signal::TRACES,
            Signal::Metrics => otlp::Signal::METRICS,
            Signal::Logs => otlp::Signal::LOGS,
            Signal::Profiles => otlp::Signal::PROFILES,
        }
    }
}
