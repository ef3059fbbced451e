//! Finds the readers of the contrib crates that the program links, and puts all kinds of input in order.
//!
//! A contrib crate registers itself at link time, so every entry point reads what the build's features allow.

use std::sync::LazyLock;

use self::Feature::{Logs, Metrics, Vendors};
use self::Slot::{Contrib, Standard};
use crate::format::detect::kinds::{self, Kind};
use crate::format::extension::Extension;

/// A feature of `raftlens-tracer` that adds readers. Their extensions are asked in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The logs of stores.
    Logs,
    /// Prometheus metrics.
    Metrics,
    /// Vendor formats, tables and mappings.
    Vendors,
}

/// What a contrib crate submits to [`inventory`].
pub struct Registration(pub Feature, pub &'static dyn Extension);

inventory::collect!(Registration);

/// A place in the order of detection.
enum Slot {
    Standard(&'static Kind),
    /// The next kind of an extension, and its ID.
    Contrib(Feature, &'static str),
}

/// All kinds of input, in the order in which they are tried. Those with a distinctive name come first,
/// and those that search for spans last.
static SLOTS: &[Slot] = &[
    Contrib(Logs, "store-log"),
    Contrib(Metrics, "prometheus"),
    Contrib(Metrics, "prometheus"),
    Contrib(Metrics, "grafana-panel"),
    Standard(&kinds::OTLP_TEXT),
    Contrib(Vendors, "otel-cpp"),
    Contrib(Vendors, "otel-ruby"),
    Contrib(Vendors, "fastrace"),
    Standard(&kinds::INTERRUPTED_JSON),
    Contrib(Logs, "store-log"),
    Standard(&kinds::OTLP_JSON_LINES),
    Standard(&kinds::OTLP_JSON),
    Standard(&kinds::OTLP_PROTOBUF),
    Standard(&kinds::CHROME),
    Standard(&kinds::CHROME_LINES),
    Standard(&kinds::JAEGER),
    Standard(&kinds::ZIPKIN),
    Contrib(Logs, "store-log"),
    Contrib(Vendors, "tidb-trace"),
    Contrib(Logs, "tidb-slow-log"),
    Contrib(Logs, "tidb-slow-query"),
    Contrib(Logs, "tidb-explain"),
    Contrib(Logs, "store-log"),
    Contrib(Vendors, "playwright"),
    Contrib(Vendors, "har"),
    Contrib(Vendors, "appmap"),
    Contrib(Vendors, "ninja"),
    Contrib(Vendors, "cargo-timings"),
    Contrib(Vendors, "go-test"),
    Contrib(Vendors, "graphql"),
    Standard(&kinds::TRACING_JSON),
    Standard(&kinds::TRACING_TEXT),
    Standard(&kinds::TRACING_FOREST),
    Contrib(Vendors, "tidb-trace-rows"),
    Contrib(Vendors, "json"),
    Contrib(Vendors, "csv"),
    Contrib(Vendors, "logfmt"),
    Contrib(Vendors, "otel-debug"),
    Contrib(Vendors, "yaml"),
    Standard(&kinds::JSON_IN_TEXT),
    Standard(&kinds::NESTED_CHROME),
    Contrib(Vendors, "field-lines"),
    Contrib(Vendors, kinds::INFER),
];

/// The extensions of this build. The first answer counts.
pub(crate) static EXTENSIONS: LazyLock<Vec<&dyn Extension>> =
    LazyLock::new(|| Feature::ALL.into_iter().filter_map(Feature::extension).collect());

/// The kinds of input of this build, in the order of [`SLOTS`].
pub(crate) static KINDS: LazyLock<Vec<&Kind>> = LazyLock::new(|| {
    let mut remaining =
        Feature::ALL.map(|it| it.extension().map(Extension::kinds).unwrap_or_default().iter());

    let kind_of = |slot: &Slot| match slot {
        Standard(kind) => Some(*kind),
        Contrib(feature, _) => remaining[*feature as usize].next().copied(),
    };
    SLOTS.iter().filter_map(kind_of).collect()
});

impl Feature {
    const ALL: [Feature; 3] = [Logs, Metrics, Vendors];

    fn extension(self) -> Option<&'static dyn Extension> {
        inventory::iter::<Registration>().find(|it| it.0 == self).map(|it| it.1)
    }

    /// Returns its name and its inputs, for a message.
    fn describe(self) -> &'static str {
        match self {
            Logs => "`logs` for the logs of stores",
            Metrics => "`metrics` for Prometheus metrics",
            Vendors => "`vendors` for vendor formats, CSV and mappings",
        }
    }

    /// Returns the IDs of the kinds that its extension must have, in order.
    pub fn kind_ids(self) -> Vec<&'static str> {
        let own = |slot: &Slot| match slot {
            Contrib(feature, id) if *feature == self => Some(*id),
            _ => None,
        };
        SLOTS.iter().filter_map(own).collect()
    }
}

/// Returns the end of a message on a rejected input: the features that this build lacks, if any.
pub(crate) fn missing_features() -> String {
    let missing = Feature::ALL.into_iter().filter(|it| it.extension().is_none());
    let missing = Vec::from_iter(missing.map(Feature::describe));
    if missing.is_empty() {
        return String::new();
    }
    format!("; this build lacks the feature {}", missing.join(", and "))
}
