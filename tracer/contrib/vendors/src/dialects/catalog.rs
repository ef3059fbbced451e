//! The vendor formats by name, and their mappings, which are compiled in from `mappings/`.

use std::sync::{Arc, LazyLock};

use crate::mapping::Mapping;

macro_rules! mappings {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("../mappings/", $name, ".toml")))),*]
    };
}

/// The name and the text of each built-in mapping, in the order in which they are tried.
const BUILT_IN: &[(&str, &str)] = mappings![
    "instana",
    "wavefront",
    "osprofiler",
    "sentry-search",
    "application-insights",
    "otel-swift",
    "clickhouse-otel",
    "new-relic",
    "otel-js",
    "otel-go",
    "otel-python",
    "jaeger-storage",
    "datadog",
    "elastic-apm",
    "influxdb",
    "langfuse",
    "sentry",
    "tempo-search",
    "tracetest",
    "xray",
];

/// The formats that have an adapter and need no mapping.
const ADAPTERS: [&str; 9] = [
    "alibaba",
    "google-cloud-trace",
    "grafana",
    "langsmith",
    "lightstep",
    "nextjs",
    "prompt-flow",
    "skywalking",
    "sofatracer",
];

/// Returns the names of all vendor formats.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    BUILT_IN.iter().map(|(name, _)| *name).chain(ADAPTERS)
}

/// Returns the mapping of a vendor format. A test ensures that each one parses.
pub(crate) fn named(name: &str) -> Option<Mapping> {
    match BUILT_IN.iter().find(|(known, _)| *known == name) {
        Some((_, text)) => text.parse().ok(),
        None => {
            ADAPTERS.contains(&name).then(|| Mapping { is_partial: true, ..Mapping::default() })
        }
    }
}

/// All built-in mappings as one.
pub(super) static COMBINED: LazyLock<Arc<Mapping>> = LazyLock::new(|| {
    let mut combined = Mapping { is_partial: true, ..Mapping::default() };
    for mapping in names().filter_map(named) {
        combined.rules.extend(mapping.rules);
        combined.hints.extend(mapping.hints);
        combined.envelopes.extend(mapping.envelopes);
    }
    combined.index_hints();
    Arc::new(combined)
});
