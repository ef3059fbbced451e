//! OpenTelemetry signals and their OTLP paths.

raftlens_model::enum_table! {
    /// The kind of telemetry in a request.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
    #[non_exhaustive]
    pub enum Signal {
        /// Spans.
        Traces = ["traces", "TRACES", "/v1/traces", "/opentelemetry.proto.collector.trace.v1.TraceService/Export"],
        /// Metrics.
        Metrics = ["metrics", "METRICS", "/v1/metrics", "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"],
        /// Logs.
        Logs = ["logs", "LOGS", "/v1/logs", "/opentelemetry.proto.collector.logs.v1.LogsService/Export"],
        /// Profiles, whose protocol is still in development.
        Profiles = ["profiles", "PROFILES", "/v1development/profiles", "/opentelemetry.proto.collector.profiles.v1development.ProfilesService/Export"],
    }

    /// All signals.
    pub const ALL;
    /// The name used in paths and metrics.
    pub fn name = 0;
    /// The name used in exporter environment variables.
    pub(crate) fn variable = 1;
    /// The OTLP/HTTP path.
    pub(crate) fn http_path = 2;
    /// The gRPC method path.
    pub(crate) fn grpc_path = 3;
}

impl Signal {
    /// The signal for an HTTP or gRPC path.
    pub(crate) fn from_path(path: &str) -> Option<Signal> {
        Signal::ALL
            .into_iter()
            .find(|signal| signal.http_path() == path || signal.grpc_path() == path)
    }
}
