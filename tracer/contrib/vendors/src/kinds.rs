//! The kinds of input that are in a vendor's or a user's own format, and their part in detection.

use std::sync::Arc;
use std::time::SystemTime;

use raftlens_formats::internal::extensions::{Feature, Registration};
use raftlens_formats::internal::format::{
    AnyMapping, Extension, GENERIC, INFER, InputPrefix, Kind, Member, TABLE, allows_inference,
};
use raftlens_formats::{Format, FormatError};

use super::adapters::app_map::{self, AppMap};
use super::adapters::builds::cargo_timings::{self, CargoTimings};
use super::adapters::builds::go_tests::{self, GoTests};
use super::adapters::builds::ninja_log::{self, NinjaLog};
use super::adapters::cpp_spans::{self, CppSpans};
use super::adapters::fastrace_console::{self, FastraceConsole};
use super::adapters::field_lines::{self, FieldLines};
use super::adapters::graphql_tracing::{self, GraphQlTracing};
use super::adapters::har::{self, HarFile};
use super::adapters::logfmt::{self, Logfmt};
use super::adapters::playwright::{self, PlaywrightTrace};
use super::adapters::printed_spans::{self, PrintedSpans};
use super::adapters::ruby_spans::{self, RubySpans};
use super::adapters::tidb_trace::{self, TidbTrace};
use super::adapters::tidb_trace_rows::{self, TidbTraceRows};
use super::dialects::catalog;
use super::generic::{GenericSpans, can_be_spans, has_spans};
use super::mapped::{self, MappedSpans};
use super::table::{self, TableOfSpans};
use crate::mapping::Mapping;
use crate::yaml::{self, Yaml};

pub(crate) const CPP_CONSOLE: Kind = Kind {
    id: "otel-cpp",
    name: "C++ console exporter output",
    format: Format::OtlpJson,
    recognizes: cpp_spans::recognizes,
    reader: |_| Box::new(CppSpans::default()),
};

pub(crate) const RUBY_CONSOLE: Kind = Kind {
    id: "otel-ruby",
    name: "Ruby console exporter output",
    format: Format::OtlpJson,
    recognizes: ruby_spans::recognizes,
    reader: |_| Box::new(RubySpans),
};

pub(crate) const FASTRACE_CONSOLE: Kind = Kind {
    id: "fastrace",
    name: "fastrace console output",
    format: Format::OtlpJson,
    recognizes: fastrace_console::recognizes,
    reader: |_| Box::new(FastraceConsole),
};

pub(crate) const TIDB_TRACE: Kind = Kind {
    id: "tidb-trace",
    name: "a TiDB trace",
    format: Format::OtlpJson,
    recognizes: tidb_trace::recognizes,
    reader: |_| Box::new(TidbTrace),
};

pub(crate) const PLAYWRIGHT: Kind = Kind {
    id: "playwright",
    name: "a Playwright trace",
    format: Format::OtlpJson,
    recognizes: playwright::recognizes,
    reader: |_| Box::new(PlaywrightTrace::default()),
};

pub(crate) const HAR: Kind = Kind {
    id: "har",
    name: "a HAR file",
    format: Format::OtlpJson,
    recognizes: har::recognizes,
    reader: |_| Box::new(HarFile),
};

pub(crate) const APP_MAP: Kind = Kind {
    id: "appmap",
    name: "an AppMap",
    format: Format::OtlpJson,
    recognizes: app_map::recognizes,
    reader: |_| Box::new(AppMap),
};

pub(crate) const NINJA: Kind = Kind {
    id: "ninja",
    name: "a Ninja log",
    format: Format::OtlpJson,
    recognizes: ninja_log::recognizes,
    reader: |_| Box::new(NinjaLog::default()),
};

pub(crate) const CARGO_TIMINGS: Kind = Kind {
    id: "cargo-timings",
    name: "Cargo timings",
    format: Format::OtlpJson,
    recognizes: cargo_timings::recognizes,
    reader: |_| Box::new(CargoTimings),
};

pub(crate) const GO_TEST: Kind = Kind {
    id: "go-test",
    name: "go test -json output",
    format: Format::OtlpJson,
    recognizes: go_tests::recognizes,
    reader: |_| Box::new(GoTests::default()),
};

pub(crate) const GRAPHQL: Kind = Kind {
    id: "graphql",
    name: "GraphQL responses with tracing",
    format: Format::OtlpJson,
    recognizes: graphql_tracing::recognizes,
    reader: |_| Box::new(GraphQlTracing),
};

pub(crate) const TIDB_TRACE_ROWS: Kind = Kind {
    id: "tidb-trace-rows",
    name: "TiDB trace rows",
    format: Format::OtlpJson,
    recognizes: tidb_trace_rows::recognizes,
    reader: |_| Box::new(TidbTraceRows::new(SystemTime::now())),
};

pub(crate) const JSON: Kind = Kind {
    id: "json",
    name: GENERIC,
    format: Format::OtlpJson,
    recognizes: |input| input.is_json() && has_spans(input.text),
    reader: |_| Box::new(GenericSpans::default()),
};

pub(crate) const CSV: Kind = Kind {
    id: "csv",
    name: TABLE,
    format: Format::OtlpJson,
    recognizes: table::recognizes,
    reader: |_| Box::new(TableOfSpans::default()),
};

pub(crate) const LOGFMT: Kind = Kind {
    id: "logfmt",
    name: "logfmt",
    format: Format::OtlpJson,
    recognizes: logfmt::recognizes,
    reader: |_| Box::new(Logfmt),
};

pub(crate) const PRINTED_SPANS: Kind = Kind {
    id: "otel-debug",
    name: "printed spans",
    format: Format::OtlpJson,
    recognizes: printed_spans::recognizes,
    reader: |_| Box::new(PrintedSpans::default()),
};

pub(crate) const FIELD_LINES: Kind = Kind {
    id: "field-lines",
    name: "spans with one field per line",
    format: Format::OtlpJson,
    recognizes: field_lines::recognizes,
    reader: |_| Box::new(FieldLines::default()),
};

/// The fallback for an input that matches no other kind. It is in the table only for its ID.
pub(crate) const INFERRED: Kind = Kind {
    id: INFER,
    name: "an unknown format",
    format: Format::OtlpJson,
    recognizes: |_| false,
    reader: |_| Box::new(MappedSpans::default()),
};

/// An input that is read with the caller's mapping.
const MAPPED: Kind = Kind {
    id: "mapping",
    name: "a mapped format",
    format: Format::OtlpJson,
    recognizes: |_| true,
    reader: |_| Box::new(MappedSpans::default()),
};

pub(crate) const YAML: Kind = Kind {
    id: "yaml",
    name: "YAML",
    format: Format::OtlpJson,
    recognizes: yaml::recognizes,
    reader: |_| Box::new(Yaml),
};

/// The readers of other formats than the standard ones.
pub(crate) struct Vendors;

inventory::submit!(Registration(Feature::Vendors, &Vendors));

impl Extension for Vendors {
    fn kinds(&self) -> &'static [&'static Kind] {
        &[
            &CPP_CONSOLE,
            &RUBY_CONSOLE,
            &FASTRACE_CONSOLE,
            &TIDB_TRACE,
            &PLAYWRIGHT,
            &HAR,
            &APP_MAP,
            &NINJA,
            &CARGO_TIMINGS,
            &GO_TEST,
            &GRAPHQL,
            &TIDB_TRACE_ROWS,
            &JSON,
            &CSV,
            &LOGFMT,
            &PRINTED_SPANS,
            &YAML,
            &FIELD_LINES,
            &INFERRED,
        ]
    }

    fn better_kind(&self, detected: &Kind, prefix: &[u8]) -> Option<&'static Kind> {
        let finds_more = detected.name == GENERIC && mapped::finds_more(&InputPrefix::new(prefix));
        finds_more.then_some(&INFERRED)
    }

    fn fallback_kind(&self, prefix: &[u8], error: &FormatError) -> Option<&'static Kind> {
        let is_match = allows_inference(error) && mapped::recognizes(&InputPrefix::new(prefix));
        is_match.then_some(&INFERRED)
    }

    fn finds_spans(&self, json: &[u8]) -> bool {
        has_spans(json)
    }

    fn has_span_keys(&self, input: &InputPrefix<'_>) -> bool {
        can_be_spans(input.keys.iter().filter_map(|entry| str::from_utf8(entry.0).ok()))
    }

    fn lacks_header(&self, input: &InputPrefix<'_>) -> bool {
        table::lacks_header(input)
    }

    fn mapping_names(&self) -> Vec<&'static str> {
        catalog::names().collect()
    }

    fn mapping(&self, name: &str) -> Option<AnyMapping> {
        Some(Arc::new(catalog::named(name)?))
    }

    /// A partial mapping only guides the generic readers.
    fn mapped_kind(&self, mapping: &AnyMapping, prefix: &[u8]) -> Option<&'static Kind> {
        let mapping = mapping.downcast_ref::<Mapping>()?;
        if !mapping.is_partial {
            return Some(&MAPPED);
        }
        Some(if table::recognizes(&InputPrefix::new(prefix)) { &CSV } else { &JSON })
    }

    fn join_members(&self, members: Vec<Member>) -> Vec<Member> {
        join_playwright_files(members)
    }
}

/// Joins the files of a Playwright trace, which describe one test, and drops its `resources/`: the
/// bodies of responses and screenshots.
fn join_playwright_files(members: Vec<Member>) -> Vec<Member> {
    let is_resource = |member: &Member| member.name.starts_with("resources/");
    let (parts, mut others): (Vec<_>, Vec<_>) = members.into_iter().partition(|member| {
        !is_resource(member) && playwright::recognizes(&InputPrefix::new(&member.content))
    });
    let joined = parts.into_iter().reduce(|mut joined, mut part| {
        joined.content.push(b'\n');
        joined.content.append(&mut part.content);
        joined
    });
    if let Some(joined) = joined {
        others.retain(|member| !is_resource(member));
        others.insert(0, joined);
    }
    others
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_slot() {
        let ids = Vec::from_iter(Vendors.kinds().iter().map(|kind| kind.id));
        assert_eq!(ids, Feature::Vendors.kind_ids());
    }
}
