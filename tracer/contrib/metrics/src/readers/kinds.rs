//! The kinds of input that are saved metrics. Dumps are read by the reader of logs.

use raftlens_formats::Format;
use raftlens_formats::internal::extensions::{Feature, Registration};
use raftlens_formats::internal::format::{Extension, Kind};

use super::panel_table::is_panel;
use super::saved::SavedMetrics;
use super::{is_console, is_response};

pub(crate) const RESPONSE: Kind = Kind {
    id: "prometheus",
    name: "a response of Prometheus",
    format: Format::OtlpJson,
    recognizes: |input| input.has("data") && input.lists == 0 && is_response(input.text),
    reader: |_| Box::new(SavedMetrics::Response),
};

pub(crate) const CONSOLE: Kind = Kind {
    id: "prometheus",
    name: "a query of Prometheus with its result",
    format: Format::OtlpJson,
    recognizes: |input| is_console(input.text),
    reader: |_| Box::new(SavedMetrics::Console),
};

pub(crate) const PANEL: Kind = Kind {
    id: "grafana-panel",
    name: "the CSV export of a Grafana panel",
    format: Format::OtlpJson,
    recognizes: |input| is_panel(input.text),
    reader: |_| Box::new(SavedMetrics::Panel),
};

/// The readers of metrics.
struct Metrics;

inventory::submit!(Registration(Feature::Metrics, &Metrics));

impl Extension for Metrics {
    fn kinds(&self) -> &'static [&'static Kind] {
        &[&RESPONSE, &CONSOLE, &PANEL]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_slot() {
        let ids = Vec::from_iter(Metrics.kinds().iter().map(|kind| kind.id));
        assert_eq!(ids, Feature::Metrics.kind_ids());
    }
}
