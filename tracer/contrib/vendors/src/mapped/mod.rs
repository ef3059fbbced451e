//! Reads JSON and tables with a [`Mapping`], which the caller supplies or [`infer`] chooses.
//!
//! [`rows`] finds the records and their rules, [`links`] finds their parents and traces, and
//! [`record`] builds the spans. An inferred mapping takes the same path as a supplied one, so passing
//! it back gives the same spans.

mod infer;
mod links;
mod record;
mod roles;
mod rows;
mod usage;

use std::collections::HashSet;

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, Interner, LenientParser, Reader, fnv1a_128,
};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, Value};

use super::generic::{ColumnFormats, GenericSpans, next_object};
use super::table::objects::AnyTable;
use crate::mapping::Mapping;
use crate::mapping::rule::{Field, Origin, RECORD_KEY};
use links::{Node, link};
use record::Forest;
use rows::Rows;
use usage::Usage;

/// Number of bytes read together, unless a single object is longer.
const CHUNK_BYTES: usize = 16 << 20;

/// Returns whether spans can be inferred from the input. A single one is more likely a summary.
pub(super) fn recognizes(input: &InputPrefix<'_>) -> bool {
    !input.is_open() && trial(input.text).traces.spans.len() > 1
}

/// Returns whether inference finds much more than the known field names, which then match some rows
/// only by coincidence: twice the spans, or parents whose ids are in an unlisted field.
pub(super) fn finds_more(input: &InputPrefix<'_>) -> bool {
    /// Size limit in bytes; a longer document would be parsed too many times.
    const MAX_BYTES: usize = 4 << 20;
    if input.text.len() > MAX_BYTES {
        return false;
    }
    let mut by_names = Builder::default();
    let _ = GenericSpans::default().advance(
        Chunk { bytes: input.text, before: 0 },
        &mut by_names,
        usize::MAX,
    );
    by_names.resolve_pending();
    let known = &by_names.traces.spans;
    if by_names.generated_ids < known.len() as u64 || has_parents(known) {
        return false;
    }
    let inferred = trial(input.text).traces.spans;
    by_names.notices.no_spans > known.len() && inferred.len() > 2 * known.len()
        || inferred.len() == known.len() && has_parents(&inferred)
}

fn has_parents(spans: &[Span]) -> bool {
    let known: HashSet<_> = spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
    spans
        .iter()
        .filter_map(|span| Some((span.trace_id, span.parent_span_id?)))
        .any(|ids| known.contains(&ids))
}

fn trial(text: &[u8]) -> Builder {
    let mut builder = Builder::default();
    let _ = MappedSpans::default().end(Chunk { bytes: text, before: 0 }, &mut builder);
    builder
}

/// The reader for a mapping. It works on large chunks, because rows refer to each other and all of
/// them contribute to inference.
#[derive(Default)]
pub(super) struct MappedSpans {
    /// The mapping that was inferred so far, unless the builder has one.
    inferred: Mapping,
    usage: Usage,
    /// Whether the input is JSON, once that is known.
    is_json: Option<bool>,
    table: AnyTable,
    formats: ColumnFormats,
}

impl Reader for MappedSpans {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        if chunk.bytes.len() < CHUNK_BYTES {
            return (0, Err(Fault::cut(chunk.bytes.len())));
        }
        // The last byte may be one half of `\r\n`.
        let (taken, outcome) =
            self.read(chunk.bytes.strip_suffix(b"\r").unwrap_or(chunk.bytes), builder);
        (taken, outcome.and(Err(Fault::cut(chunk.bytes.len()))))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        // The last row may lack its line end.
        let outcome = self.read(&[rest.bytes, b"\n"].concat(), builder).1;
        outcome.map_err(|fault| Box::new(Fault { at: fault.at.min(rest.bytes.len()), ..*fault }))
    }

    /// Reports the parts of the caller's mapping that matched nothing, which are likely typos.
    fn finish(&mut self, builder: &mut Builder) {
        let Some(mapping) = Mapping::given(builder) else { return };
        std::mem::take(&mut self.usage).report(&mapping.rules, &mut builder.notices);
    }
}

impl MappedSpans {
    /// Adds the spans of all complete items in `text`. Returns the bytes consumed and the fault
    /// that stopped parsing.
    fn read(&mut self, text: &[u8], builder: &mut Builder) -> (usize, Parsed<()>) {
        let begins_as_json = || matches!(text.trim_ascii_start().first(), Some(b'{' | b'['));
        let mut values = Vec::new();
        let (taken, outcome) = match *self.is_json.get_or_insert_with(begins_as_json) {
            true => {
                let progress = objects(text, &mut values, &mut builder.interner);
                values.iter().for_each(|value| _ = self.formats.observe_json(value));
                for value in &mut values {
                    self.formats.normalize_json(value, &mut builder.notices);
                }
                progress
            }
            false => self.table.objects(text, &mut values, builder),
        };
        // Other chunks have the same row numbers but need different ids.
        self.add_spans(&values, fnv1a_128(&String::from_utf8_lossy(&text[..taken])), builder);
        (taken, outcome)
    }

    /// Adds the spans in `values`; generated ids are derived from `seed`.
    fn add_spans(&mut self, values: &[Value], seed: u128, builder: &mut Builder) {
        let given = Mapping::given(builder);
        if given.is_none() {
            infer::extend(&mut self.inferred, values);
            builder.notices.inferred_mapping(self.inferred.to_string());
        }
        let rules = &given.as_deref().unwrap_or(&self.inferred).rules;
        let all = Rows::new(values, rules);
        self.usage.begin_chunk(rules.len(), &all);
        let mut has_rule = vec![false; all.lists.len()];
        let mut rule_of_row = vec![0; all.rows.len()];
        let nodes = all.rows.iter().enumerate().map(|(at, row)| {
            let (rule, record) = all.resolve(row)?;
            rule_of_row[at] = rule;
            self.usage.observe(rule, row.entries, &record);
            has_rule[row.list] = true;
            Node::new(at, record)
        });
        let mut nodes: Vec<Option<Node<'_>>> = nodes.collect();
        link(&all, &mut nodes);
        let forest = Forest { nodes: &nodes, rules, seed };
        for (at, (row, node)) in all.rows.iter().zip(&nodes).enumerate() {
            if !forest.add_span(at, builder) {
                builder.notices.no_spans += usize::from(has_rule[row.list]);
            } else if let (Some(node), None) = (node, &given) {
                builder.notices.inferred(roles_of(node));
            } else if builder.traces.spans.last().is_some_and(|span| span.has_failed()) {
                self.usage.observe_failure(rule_of_row[at]);
            }
        }
    }
}

fn objects(text: &[u8], values: &mut Vec<Value>, interner: &mut Interner) -> (usize, Parsed<()>) {
    let mut at = next_object(text, 0);
    while at < text.len() {
        let mut next = LenientParser::new(text, at, interner);
        match next.value() {
            Ok(value) => values.extend(value),
            Err(fault) => return (at, Err(fault)),
        }
        at = next_object(text, next.at);
    }
    (at, Ok(()))
}

/// Returns the fields that a span was read from, with their roles in [`Notice::Inferred`](super::Notice::Inferred).
fn roles_of<'a>(node: &'a Node<'_>) -> impl Iterator<Item = (&'a str, &'static str)> {
    const ROLES: [(Field, &str); 8] = [
        (Field::Name, "name"),
        (Field::Start, "start"),
        (Field::End, "end"),
        (Field::Duration, "duration"),
        (Field::ParentKey, "caller"),
        (Field::ParentIndex, "caller"),
        (Field::Depth, "caller"),
        (Field::TraceId, "trace"),
    ];
    ROLES.into_iter().filter_map(|(field, role)| {
        let Origin::Path(path) = &node.record.fields[field].as_ref()?.source.origin else {
            return None;
        };
        let is_used = path != RECORD_KEY && (field != Field::Duration || node.dates_ns().is_none());
        is_used.then_some((path.as_str(), role))
    })
}
