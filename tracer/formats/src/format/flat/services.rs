//! Whose span it is: the service, and what else is known of the process.

use super::dotted::restore_dots;
use super::names::{RESOURCE, SERVICE};
use super::parts::{attributes, list};
use super::record::{Record, text_of};
use super::request_names::name_of;
use super::span::Around;
use crate::format::builder::Builder;
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Value, find};

/// The services that Lightstep has beside the spans of a trace.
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

/// The service that a span is of, or that the spans in an object are of.
pub(super) fn service(record: &Record<'_>, around: &Around) -> Option<String> {
    // A segment of X-Ray has the name of its service, and says in `service` which version that is.
    let is_of_xray = |id: String| id.len() == 35 && id.starts_with("1-");
    let of_segment = || {
        let trace_id = record.text(&["traceid"]);
        trace_id.filter(|id| is_of_xray(id.clone())).and_then(|_| record.text(&["name"]))
    };
    let of_reporter = || {
        let id = record.text(&["reporterid"]).filter(|_| !around.reporters.is_empty())?;
        around.reporters.iter().find(|(reporter, _)| *reporter == id).map(|(_, name)| name.clone())
    };
    // New Relic's entities are services; those of agents are tools and steps.
    let is_service =
        |kind: &Value| kind.as_str().is_some_and(|it| matches!(it, "SERVICE" | "APPLICATION"));
    let of_entity = || {
        let is_it = !record.has("entitytype") || record.sees(&["entitytype"], is_service);
        let is_name = || record.has("spanid") && name_of(record).is_none();
        is_it.then(|| record.text(&["entityname"]).filter(|_| !is_name()))?
    };
    let of_langfuse = || record.peek("metadata.resourceattributes.service.name").and_then(text_of);
    let said = record.text(SERVICE).or_else(of_entity).or_else(of_langfuse).or_else(of_reporter);
    said.or_else(|| around.service.clone()).or_else(of_segment)
}

/// The index of the resource of a span, by what it says itself and what is around it.
pub(super) fn resource(
    record: &Record<'_>,
    flattened: Vec<Attribute>,
    (of_span, around): (&[Attribute], &Around),
    builder: &mut Builder,
) -> u32 {
    let found = record.first(RESOURCE, |value| match value {
        // Datadog's `resource` is what a request is for.
        Value::Str(_) => None,
        value => attributes(value),
    });
    let mut list = found.unwrap_or_default();
    list.extend(flattened);
    restore_dots(&mut list, &mut builder.interner);
    list.retain(|it| !matches!(&*it.key, "schema_url" | "schemaUrl" | "_rawAttributes"));
    if find(&list, SERVICE_NAME).is_none()
        && let Some(name) = record
            .text(SERVICE)
            .or_else(|| {
                [SERVICE_NAME, "jaeger.servicename"]
                    .iter()
                    .find_map(|key| text_of(find(of_span, key)?))
            })
            .or_else(|| service(record, around))
    {
        let value = Value::Str(builder.interner.text(&name));
        list.insert(0, Attribute { key: builder.interner.text(SERVICE_NAME), value });
    }
    builder.resource(list)
}
