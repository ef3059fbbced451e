//! Builds the span of a linked row.

use raftlens_formats::internal::format::{
    Builder, END, PARENT_ID, START, fnv1a_128, names_time, normalize_key,
};
use raftlens_model::{Attribute, Status, Value};

use super::links::{Node, Trace};
use super::rows::is_in_path;
use crate::generic::add_mapped_span;
use crate::generic::durations::names_duration;
use crate::generic::key_words::Words;
use crate::mapping::resolve::entry;
use crate::mapping::rule::{Field, Rule};

/// Fields that only relate rows. They remain attributes if the ids are generated.
const RELATIONS: [Field; 5] =
    [Field::Key, Field::ParentKey, Field::ParentIndex, Field::Depth, Field::TraceId];

/// The linked rows of one chunk of the input.
pub(super) struct Forest<'a> {
    pub(super) nodes: &'a [Option<Node<'a>>],
    pub(super) rules: &'a [Rule],
    /// The seed of generated ids; other chunks have the same row numbers.
    pub(super) seed: u128,
}

impl Forest<'_> {
    /// Adds the span of `row`; returns `false` if it has none, or its times cannot be parsed.
    pub(super) fn add_span(&self, row: usize, builder: &mut Builder) -> bool {
        let Some(node) = &self.nodes[row] else { return false };
        if !add_mapped_span(&self.translate(row, node), builder) {
            return false;
        }
        let Some(span) = builder.traces.spans.last_mut() else { return false };
        span.attributes.extend(node.record.attributes());
        // A translated status is final, whatever other fields suggest.
        let status = node.record.fields[Field::Status].as_ref();
        match status
            .filter(|found| !found.source.values.is_empty())
            .and_then(|found| found.value.as_str())
        {
            Some("ok") => span.status = Status::Ok,
            Some("unset") => span.status = Status::Unset,
            _ => {}
        }
        true
    }

    fn generated_id(&self, row: usize) -> u128 {
        fnv1a_128(&format!("{} {row}", self.seed))
    }

    fn span_id(&self, row: usize) -> String {
        let mapped = self.nodes[row].as_ref().and_then(|node| node.record.text(Field::SpanId));
        mapped.unwrap_or_else(|| format!("{:016x}", self.generated_id(row) as u64))
    }

    /// Returns a row's fields under the common field names, followed by all other fields.
    fn translate(&self, row: usize, Node { record, parent, trace }: &Node<'_>) -> Vec<Attribute> {
        let has_ids = record.rule.maps(Field::SpanId);
        let trace_id =
            record.text(Field::TraceId).filter(|_| has_ids).unwrap_or_else(|| match trace {
                Trace::Id(id) => id.clone(),
                Trace::Row(row) => format!("{:032x}", self.generated_id(*row)),
            });
        // A reference to a missing parent is kept, so that the orphan is reported.
        let parent_id =
            record.text(Field::ParentId).or_else(|| parent.map(|row| self.span_id(row)));
        let ids = [
            ("trace_id", Some(trace_id)),
            ("span_id", Some(self.span_id(row))),
            ("parent_span_id", parent_id.or_else(|| record.text(Field::ParentKey))),
            ("name", record.text(Field::Name).or_else(|| Some("request".to_owned()))),
        ];
        let mut entries: Vec<Attribute> = ids
            .into_iter()
            .filter_map(|(key, text)| Some(entry(key, Value::Str(text?.into()))))
            .collect();
        record.push_details(&mut entries);
        let has_rows = |entry: &Attribute| {
            let is_container = matches!(entry.value, Value::Array(_) | Value::Map(_));
            is_container && (holds_rows(&entry.value) || is_in_path(&entry.key, self.rules))
        };
        let others =
            record.unmapped(if has_ids { &[] } else { &RELATIONS }).chain(record.inlined());
        entries.extend(others.filter(|entry| !has_rows(entry)).map(rename_unused));
        entries
    }
}

/// Whether a value has objects with a duration, which are rows of their own.
fn holds_rows(value: &Value) -> bool {
    let is_timed = |value: &Value| {
        let is_time = |entry: &Attribute| {
            let words = Words::new(&entry.key);
            words.is_duration() || words.is_start()
        };
        matches!(value, Value::Map(entries) if entries.iter().any(is_time))
    };
    match value {
        Value::Array(values) => values.first().is_some_and(is_timed),
        Value::Map(entries) => {
            !entries.is_empty() && entries.iter().all(|entry| is_timed(&entry.value))
        }
        _ => false,
    }
}

/// Renames an unused field, so that it is not mistaken for a time or a parent later.
fn rename_unused(entry: Attribute) -> Attribute {
    let key = normalize_key(&entry.key);
    let is_known = names_time(&key, START)
        || names_time(&key, END)
        || names_duration(&key)
        || PARENT_ID.contains(&&*key)
        || key.starts_with("parent")
        || ["traceid", "spanid", "name"].contains(&&*key);
    if is_known {
        Attribute { key: format!("original.{}", entry.key).into(), ..entry }
    } else {
        entry
    }
}
