//! Extracts a span's service name and other resource attributes.

use super::dotted::restore_dots;
use super::names::{RESOURCE, SERVICE};
use super::parts::{attributes, list};
use super::record::Record;
use super::request_names::name_of;
use super::span::Enclosing;
use crate::format::builder::Builder;
use crate::format::parse::scalars::text_of;
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Value, find};

/// Returns the services that Lightstep lists next to a trace's spans.
pub(super) fn reporters(record: &Record<'_>) -> Vec<(String, String)> {
    let listed = record.first(&["relationships.reporters"], list).into_iter().flatten();
    let service = |value: &Value| {
        let Value::Map(entries) = value else { return None };
        let reporter = Record::new(entries);
        let name = reporter.text(&["attributes.lightstep.componentname"])?;
        Some((reporter.text(&["reporterid"])?, name))
    };
    listed.filter_map(service).collect()
}

/// Returns the service of a span, or of the spans in an object.
pub(super) fn service(record: &Record<'_>, enclosing: &Enclosing) -> Option<String> {
    // An X-Ray segment is named after its service, and `service` holds the version.
    let is_of_xray = |id: String| id.len() == 35 && id.starts_with("1-");
    let of_segment = || {
        let trace_id = record.text(&["traceid"]);
        trace_id.filter(|id| is_of_xray(id.clone())).and_then(|_| record.text(&["name"]))
    };
    let of_reporter = || {
        let id = record.text(&["reporterid"]).filter(|_| !enclosing.reporters.is_empty())?;
        enclosing
            .reporters
            .iter()
            .find(|(reporter, _)| *reporter == id)
            .map(|(_, name)| name.clone())
    };
    // New Relic's entities are services; those of agent frameworks are tools and steps.
    let is_service =
        |kind: &Value| kind.as_str().is_some_and(|text| matches!(text, "SERVICE" | "APPLICATION"));
    let of_entity = || {
        let is_match = !record.has("entitytype") || record.sees(&["entitytype"], is_service);
        let is_name = || record.has("spanid") && name_of(record).is_none();
        is_match.then(|| record.text(&["entityname"]).filter(|_| !is_name()))?
    };
    let of_langfuse = || record.peek("metadata.resourceattributes.service.name").and_then(text_of);
    let explicit =
        record.text(SERVICE).or_else(of_entity).or_else(of_langfuse).or_else(of_reporter);
    explicit.or_else(|| enclosing.service.clone()).or_else(of_segment)
}

/// Returns a span's resource index, from its own fields and its enclosing objects.
pub(super) fn resource(
    record: &Record<'_>,
    flattened: Vec<Attribute>,
    (of_span, enclosing): (&[Attribute], &Enclosing),
    builder: &mut Builder,
) -> u32 {
    let found = record.first(RESOURCE, |value| match value {
        // Datadog's `resource` is the target of a request.
        Value::Str(_) => None,
        value => attributes(value),
    });
    let mut list = found.unwrap_or_default();
    list.extend(flattened);
    restore_dots(&mut list, &mut builder.interner);
    list.retain(|attribute| {
        !matches!(&*attribute.key, "schema_url" | "schemaUrl" | "_rawAttributes")
    });
    if find(&list, SERVICE_NAME).is_none()
        && let Some(name) = record
            .text(SERVICE)
            .or_else(|| {
                [SERVICE_NAME, "jaeger.servicename"]
                    .iter()
                    .find_map(|key| text_of(find(of_span, key)?))
            })
            .or_else(|| service(record, enclosing))
    {
        let value = Value::Str(builder.interner.text(&name));
        list.insert(0, Attribute { key: builder.interner.text(SERVICE_NAME), value });
    }
    builder.resource(list)
}
