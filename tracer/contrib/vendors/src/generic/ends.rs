//! Applies end records to spans whose start was written earlier.

use raftlens_formats::internal::format::{
    Builder, END, NAME, Record, SPAN_ID, TRACE_ID, bare_id, foreign_span_id, foreign_trace_id,
    names_time, timestamp,
};
use raftlens_model::{Attribute, Status};

use super::span::Enclosing;
use super::status::status;
use super::translate::translate;
use crate::dialects;

/// Ends the open span that an object refers to; returns whether there was one.
pub(super) fn end_open_span(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
) -> bool {
    !builder.open_spans.is_empty() && end(entries, enclosing, builder).is_some()
}

fn end(entries: &[Attribute], enclosing: &Enclosing, builder: &mut Builder) -> Option<()> {
    let common = translate(entries, enclosing, builder);
    let entries = common.as_deref().unwrap_or(entries);
    let record = Record::new(entries);
    let trace_id = record.text(TRACE_ID).or_else(|| enclosing.trace_id.clone())?;
    let span_id = record.text(SPAN_ID).or_else(|| dialects::embedded_span_id(&record))?;
    let is_end = |path: &str| names_time(path, END).then_some(());
    let (end_ns, _) = record.find_by_path(is_end, |value, ()| timestamp(value))?;
    let ids = (foreign_trace_id(&bare_id(&trace_id)), foreign_span_id(&bare_id(&span_id)));
    let at = builder.open_spans.end(ids)?;
    let span = builder.traces.spans.get_mut(at)?;
    span.end_ns = end_ns.max(span.start_ns);
    // The start record already had the name.
    let _ = record.text(NAME);
    let end_status =
        status(&record, span, &enclosing.vendors, (&mut builder.interner, &mut builder.notices));
    if end_status != Status::Unset {
        span.status = end_status;
    }
    let is_new = |entry: &&Attribute| span.attributes.iter().all(|known| known.key != entry.key);
    let more: Vec<_> = record.rest().filter(is_new).cloned().collect();
    span.attributes.extend(more);
    Some(())
}
