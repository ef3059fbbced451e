//! Everything that the generic reader needs to know about particular vendors.
//!
//! A vendor format is a partial mapping in `mappings/` ([`catalog`], [`hints`]). Where a format needs
//! logic, such as arithmetic or references between records, it has an adapter: a module here with the
//! vendor's name. The generic reader calls only [`DialectVendors`] and the functions of this file.

mod alibaba;
mod application_insights;
pub(super) mod catalog;
mod elastic_apm;
mod google_cloud_trace;
mod grafana;
mod hints;
mod jaeger_storage;
mod langsmith;
mod lightstep;
mod new_relic;
mod nextjs;
mod otel_swift;
mod prompt_flow;
mod skywalking;
mod sofatracer;
mod tempo_search;

use std::sync::Arc;

use raftlens_formats::internal::format::{Record, Unit, key_matches, text_of};
use raftlens_model::{Attribute, Value};

use crate::mapping::Mapping;
use crate::mapping::resolve::Object;
use crate::mapping::rule::{Field, Rule};

pub(super) use hints::Rank;

// Steps of the generic reader that only one adapter has.
pub(super) use alibaba::has_columns as has_known_columns;
pub(super) use application_insights::is_root_reference;
pub(super) use elastic_apm::{header_service, is_bulk_action as is_control_line, start_offset_ns};
pub(super) use google_cloud_trace::trace_id as embedded_trace_id;
pub(super) use grafana::add_units as add_frame_units;
pub(super) use langsmith::span_id as embedded_span_id;
pub(super) use new_relic::{merge_parts as merge_span_array, starts_parts as starts_span_array};
pub(super) use otel_swift::decode_attributes;
pub(super) use prompt_flow::with_nodes as restructure;
pub(super) use tempo_search::link_parents;

/// The mapping in effect, and the state that adapters take from the enclosing objects.
#[derive(Clone, Default)]
pub(super) struct DialectVendors {
    mapping: Option<Arc<Mapping>>,
    /// SkyWalking's segment, within which spans are numbered.
    segment: Option<String>,
    /// The ids and services of Lightstep's reporters.
    reporters: Vec<(String, String)>,
    /// Whether the object is an event of Elastic's intake API.
    is_intake_event: bool,
    /// The normalized keys of the directly enclosing object that are not searched for spans.
    skipped: Vec<String>,
}

impl DialectVendors {
    /// Applies the caller's mapping, or else the built-in ones. The default applies none.
    pub(super) fn new(mapping: Option<&Arc<Mapping>>) -> DialectVendors {
        let mapping = mapping.unwrap_or_else(|| &catalog::COMBINED);
        DialectVendors { mapping: Some(Arc::clone(mapping)), ..DialectVendors::default() }
    }

    fn hints(&self, field: Field) -> &[Rule] {
        self.mapping.as_ref().map_or(&[], |mapping| &mapping.hints_by_field[field])
    }

    fn envelopes(&self) -> &[Rule] {
        self.mapping.as_ref().map_or(&[], |mapping| &mapping.envelopes)
    }

    /// Returns the state inside an object.
    pub(super) fn inside(&self, record: &Record<'_>) -> DialectVendors {
        let skipping =
            self.envelopes().iter().filter(|rule| !rule.skipped.is_empty() && rule.matches(record));
        DialectVendors {
            mapping: self.mapping.clone(),
            segment: skywalking::segment(record).or_else(|| self.segment.clone()),
            reporters: lightstep::reporters(record).unwrap_or_else(|| self.reporters.clone()),
            is_intake_event: self.is_intake_event,
            skipped: skipping.flat_map(|rule| rule.skipped.iter().cloned()).collect(),
        }
    }

    /// Updates the state of an object for the value of one of its entries.
    pub(super) fn enter(&mut self, entry: &Attribute) {
        self.is_intake_event |= elastic_apm::is_intake_event(entry);
    }

    /// Returns whether a key among the `entries` of the enclosing object only repeats other spans.
    pub(super) fn skips(&self, key: &str, entries: &[Attribute]) -> bool {
        self.skipped.iter().any(|skipped| key_matches(key, skipped))
            || prompt_flow::repeats_calls(key, entries)
    }

    /// Returns whether an object only summarizes the spans in it.
    pub(super) fn is_summary(&self, record: &Record<'_>) -> bool {
        self.envelopes().iter().any(|rule| rule.is_summary && rule.matches(record))
    }

    /// Returns the trace id of the spans in an object.
    pub(super) fn envelope_trace_id(&self, rank: Rank, record: &Record<'_>) -> Option<String> {
        hints::first(self.envelopes(), (Field::TraceId, rank), record, |value, _| text_of(value))
    }

    /// Rewrites a record with the common field names, if it is in a format that needs that.
    pub(super) fn translate(&self, entries: &[Attribute]) -> Option<Vec<Attribute>> {
        let object = Object { entries, ..Object::default() };
        match self.mapping.as_ref()?.rules.iter().find(|rule| rule.matches(&object)) {
            Some(rule) => Some(rule.resolve(object).translate()),
            None => sofatracer::translate(entries).or_else(|| alibaba::translate(entries)),
        }
    }

    /// Returns the value that a hint gives for a field; `parse` also gets the unit of the source.
    pub(super) fn hint<T>(
        &self,
        (field, rank): (Field, Rank),
        record: &Record<'_>,
        parse: impl Fn(&Value, Option<Unit>) -> Option<T>,
    ) -> Option<T> {
        hints::first(self.hints(field), (field, rank), record, parse)
    }

    /// Returns the text that a hint or an adapter gives for a field.
    pub(super) fn text(&self, (field, rank): (Field, Rank), record: &Record<'_>) -> Option<String> {
        let hinted = self.hint((field, rank), record, |value, _| text_of(value));
        hinted.or_else(|| match (field, rank) {
            (Field::Name, Rank::Preferred) => google_cloud_trace::name(record),
            (Field::Service, Rank::Preferred) => {
                new_relic::service(record).or_else(|| lightstep::service(record, &self.reporters))
            }
            _ => None,
        })
    }

    /// Returns the name of the span attribute that holds a field.
    pub(super) fn attribute(&self, field: Field, record: &Record<'_>) -> Option<&str> {
        hints::attribute(self.hints(field), field, record)
    }

    /// Returns the identity of a span whose id is not unique within its trace.
    pub(super) fn identity(
        &self,
        record: &Record<'_>,
        trace_id: Option<&str>,
    ) -> Option<skywalking::Identity> {
        skywalking::identity(record, self.segment.as_deref(), trace_id)
    }

    /// Returns a start in nanoseconds since that of another span, and the id of that span.
    pub(super) fn relative_start(&self, record: &Record<'_>) -> Option<(u64, String)> {
        elastic_apm::relative_start(record, self.is_intake_event)
    }

    /// Returns whether a record's timestamp is known to be its start and not the time of logging.
    pub(super) fn states_start(&self, record: &Record<'_>) -> bool {
        self.is_intake_event
            || hints::applicable(self.hints(Field::Start), (Field::Start, Rank::Preferred), record)
                .next()
                .is_some()
    }

    /// Returns the unit of a unitless duration next to a start in nanoseconds that was written in
    /// `start_unit`.
    pub(super) fn duration_unit(
        &self,
        record: &Record<'_>,
        (start_ns, start_unit): (u64, Option<Unit>),
    ) -> Option<Unit> {
        self.is_intake_event
            .then_some(elastic_apm::INTAKE_UNIT)
            .or_else(|| hints::duration_unit(self.hints(Field::Duration), record))
            .or_else(|| jaeger_storage::duration_unit(record, start_unit))
            .or_else(|| nextjs::duration_unit(record, start_ns))
    }
}
