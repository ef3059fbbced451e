//! Adapter for Lightstep's stored traces, whose spans name their service by a reporter id.

use raftlens_formats::internal::format::{Record, list};
use raftlens_model::Value;

/// Returns the ids and services of the reporters that are listed next to a trace's spans.
pub(super) fn reporters(record: &Record<'_>) -> Option<Vec<(String, String)>> {
    let parse = |value: &Value| {
        let Value::Map(entries) = value else { return None };
        let reporter = Record::new(entries);
        let service = reporter.text(&["attributes.lightstep.componentname"])?;
        Some((reporter.text(&["reporterid"])?, service))
    };
    let reporters: Vec<_> =
        record.first(&["relationships.reporters"], list)?.iter().filter_map(parse).collect();
    (!reporters.is_empty()).then_some(reporters)
}

/// Returns the service of a span's reporter.
pub(super) fn service(record: &Record<'_>, reporters: &[(String, String)]) -> Option<String> {
    let id = record.text(&["reporterid"])?;
    reporters.iter().find(|(reporter, _)| *reporter == id).map(|(_, service)| service.clone())
}
