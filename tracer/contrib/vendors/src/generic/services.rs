//! Extracts a span's service name and other resource attributes.

use raftlens_formats::internal::format::{Builder, RESOURCE, Record, SERVICE, text_of};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Value, find};

use super::attributes::attributes;
use super::dotted::restore_dots;
use super::span::Enclosing;
use crate::dialects::Rank;
use crate::mapping::rule::Field;

/// Returns the service of a span, or of the spans in an object.
pub(super) fn service(record: &Record<'_>, enclosing: &Enclosing) -> Option<String> {
    let hinted = |rank| enclosing.vendors.text((Field::Service, rank), record);
    let explicit = record.text(SERVICE).or_else(|| hinted(Rank::Preferred));
    explicit.or_else(|| enclosing.service.clone()).or_else(|| hinted(Rank::Fallback))
}

/// Returns a span's resource index, from its own fields and its enclosing objects.
pub(super) fn resource(
    record: &Record<'_>,
    flattened: Vec<Attribute>,
    (of_span, enclosing): (&[Attribute], &Enclosing),
    builder: &mut Builder,
) -> u32 {
    let found = record.first(RESOURCE, |value| match value {
        // A string is the target of a request.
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
