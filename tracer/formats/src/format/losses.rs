//! Counts the data that a trace set loses when it is converted to a format.

use std::collections::HashSet;
use std::fmt;

use super::file_format::Format;
use super::jaeger::tags::UNKNOWN_SERVICE;
use raftlens_model::{Attribute, Span, SpanId, TraceId, TraceSet, Value};

/// A feature of the span model that not every format can represent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Detail {
    /// Resources that no span refers to.
    UnusedResources,
    /// Spans whose trace id, span id or parent id is zero.
    SpansWithoutId,
    /// Links whose trace or span id is zero.
    LinksWithoutId,
    /// Service names that mean "unnamed": empty, or Jaeger's `unknown-service`.
    EmptyServices,
    /// Timestamps with sub-microsecond precision.
    Nanoseconds,
    /// Spans that end before they start.
    BackwardSpans,
    /// Links with attributes, trace state or flags.
    LinkDetails,
    /// Links to spans that are not in the set.
    LinksElsewhere,
    /// Attributes that are lists or maps.
    NestedValues,
}

/// The way a format stores a [`Detail`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preservation {
    /// Stored in a standard field that all tools understand.
    Kept,
    /// Stored in raftlens-specific tags or arguments, which other tools do not interpret.
    OwnTags,
    /// Dropped or altered.
    Lost,
}

/// A detail and its number of occurrences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The affected detail.
    pub detail: Detail,
    /// Number of occurrences; never zero.
    pub count: usize,
}

/// The data that a trace set loses in a format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// Details that a round trip drops or alters.
    pub lost: Vec<Loss>,
    /// Details that only raftlens reads back.
    pub own_tags: Vec<Loss>,
}

/// Counts what `traces` would lose if written in `format`.
///
/// Duplicate keys in an attribute list are not counted: OpenTelemetry forbids them, and tools
/// differ in which value they use.
pub fn losses(traces: &TraceSet, format: Format) -> Losses {
    let mut losses = Losses::default();
    for detail in Detail::ALL {
        let list = match detail.preservation(format) {
            Preservation::Kept => continue,
            Preservation::OwnTags => &mut losses.own_tags,
            Preservation::Lost => &mut losses.lost,
        };
        let count = detail.count(traces);
        if count > 0 {
            list.push(Loss { detail, count });
        }
    }
    losses
}

impl Detail {
    /// All details, in the order of the table in [`super`].
    pub const ALL: [Detail; 9] = [
        Detail::UnusedResources,
        Detail::SpansWithoutId,
        Detail::LinksWithoutId,
        Detail::EmptyServices,
        Detail::Nanoseconds,
        Detail::BackwardSpans,
        Detail::LinkDetails,
        Detail::LinksElsewhere,
        Detail::NestedValues,
    ];

    /// Returns how `format` stores this detail. A read-only format is treated like OTLP.
    pub fn preservation(self, format: Format) -> Preservation {
        let is_jaeger = format == Format::JaegerJson;
        let is_chrome = format == Format::ChromeJson;
        match self {
            Detail::UnusedResources | Detail::SpansWithoutId => Preservation::Lost,
            Detail::EmptyServices if is_jaeger => Preservation::Lost,
            Detail::LinksWithoutId
            | Detail::Nanoseconds
            | Detail::LinkDetails
            | Detail::NestedValues
                if is_jaeger =>
            {
                Preservation::OwnTags
            }
            Detail::BackwardSpans if is_jaeger || is_chrome => Preservation::OwnTags,
            Detail::LinkDetails | Detail::LinksElsewhere | Detail::LinksWithoutId if is_chrome => {
                Preservation::OwnTags
            }
            _ => Preservation::Kept,
        }
    }

    /// Counts the occurrences of this detail in `traces`.
    pub fn count(self, traces: &TraceSet) -> usize {
        let spans = traces.spans.iter();
        let links = traces.spans.iter().flat_map(|span| &span.links);
        match self {
            Detail::UnusedResources => {
                let used: HashSet<_> = spans.map(|span| span.resource as usize).collect();
                (0..traces.resources.len()).filter(|index| !used.contains(index)).count()
            }
            Detail::SpansWithoutId => spans.filter(|span| is_without_id(span)).count(),
            Detail::LinksWithoutId => {
                links.filter(|link| link.trace_id.0 == 0 || link.span_id.0 == 0).count()
            }
            Detail::EmptyServices => traces
                .resources
                .iter()
                .filter_map(|resource| resource.service_name())
                .filter(|name| name.is_empty() || *name == UNKNOWN_SERVICE)
                .count(),
            Detail::Nanoseconds => spans
                .flat_map(|span| {
                    let events = span.events.iter().map(|event| event.time_ns);
                    [span.start_ns, span.end_ns].into_iter().chain(events)
                })
                .filter(|time_ns| !time_ns.is_multiple_of(1000))
                .count(),
            Detail::BackwardSpans => spans.filter(|span| span.end_ns < span.start_ns).count(),
            Detail::LinkDetails => links
                .filter(|link| {
                    !link.attributes.is_empty()
                        || !link.trace_state.is_empty()
                        || link.flags != 0
                        || link.dropped_attributes != 0
                })
                .count(),
            Detail::LinksElsewhere => {
                let ids: HashSet<(TraceId, SpanId)> =
                    spans.map(|span| (span.trace_id, span.span_id)).collect();
                links.filter(|link| !ids.contains(&(link.trace_id, link.span_id))).count()
            }
            Detail::NestedValues => {
                let of_resources = traces.resources.iter().map(|resource| &resource.attributes);
                let of_spans = traces.spans.iter().flat_map(|span| {
                    let events = span.events.iter().map(|event| &event.attributes);
                    std::iter::once(&span.attributes).chain(events)
                });
                of_resources
                    .chain(of_spans)
                    .flatten()
                    .filter(|attribute| is_nested(attribute))
                    .count()
            }
        }
    }

    /// Returns the plural display name.
    pub fn name(self) -> &'static str {
        self.names().1
    }

    /// Returns the singular and plural display names.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Detail::UnusedResources => ("resource without spans", "resources without spans"),
            Detail::SpansWithoutId => ("span without an id", "spans without an id"),
            Detail::LinksWithoutId => ("link without an id", "links without an id"),
            Detail::EmptyServices => ("empty service name", "empty service names"),
            Detail::Nanoseconds => {
                ("time finer than a microsecond", "times finer than a microsecond")
            }
            Detail::BackwardSpans => {
                ("span that ends before it starts", "spans that end before they start")
            }
            Detail::LinkDetails => {
                ("link with details of its own", "links with details of their own")
            }
            Detail::LinksElsewhere => ("link to a span elsewhere", "links to spans elsewhere"),
            Detail::NestedValues => {
                ("attribute that is a list or map", "attributes that are lists or maps")
            }
        }
    }
}

fn is_without_id(span: &Span) -> bool {
    span.trace_id.0 == 0 || span.span_id.0 == 0 || span.parent_span_id == Some(SpanId(0))
}

fn is_nested(attribute: &Attribute) -> bool {
    matches!(attribute.value, Value::Array(_) | Value::Map(_))
}

impl fmt::Display for Preservation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Preservation::Kept => "kept",
            Preservation::OwnTags => "own tags",
            Preservation::Lost => "lost",
        })
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // `Detail::name` is a released value of `convert --json`.
        let (one, many) = match self.detail {
            Detail::LinkDetails => {
                ("link with attributes or flags", "links with attributes or flags")
            }
            Detail::Nanoseconds => {
                ("timestamp with nanosecond precision", "timestamps with nanosecond precision")
            }
            detail => detail.names(),
        };
        write!(f, "{} {}", self.count, if self.count == 1 { one } else { many })
    }
}

impl Losses {
    /// Returns whether the conversion is lossless for all tools.
    pub fn is_none(&self) -> bool {
        self.lost.is_empty() && self.own_tags.is_empty()
    }
}

impl fmt::Display for Losses {
    /// Formats one line: lost details, then those that only raftlens reads back.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list =
            |losses: &[Loss]| losses.iter().map(Loss::to_string).collect::<Vec<_>>().join(", ");
        match (self.lost.is_empty(), self.own_tags.is_empty()) {
            (true, true) => f.write_str("nothing is lost"),
            (false, true) => write!(f, "lost: {}", list(&self.lost)),
            (true, false) => {
                write!(f, "kept in tags that only raftlens reads: {}", list(&self.own_tags))
            }
            (false, false) => {
                let (lost, own_tags) = (list(&self.lost), list(&self.own_tags));
                write!(f, "lost: {lost}; kept in tags that only raftlens reads: {own_tags}")
            }
        }
    }
}
