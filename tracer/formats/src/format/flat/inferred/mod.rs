//! Schema inference, the fallback for JSON and tables in which no known field names match. Each
//! field's role is inferred from the words in its key and its values in all rows, and is reported.
//!
//! [`lists`] finds the rows, [`roles`] classifies their columns, and [`calls`] links them. Each row
//! is then translated to the common field names and read like any other span.

mod calls;
mod common_words;
mod lists;
mod roles;

use std::collections::HashSet;

use super::next_object;
use super::{ColumnFormats, FlatSpans, take_span};
use crate::format::builder::{Builder, Interner};
use crate::format::detect::InputPrefix;
use crate::format::parse::fault::{Fault, Parsed};
use crate::format::parse::ids::fnv1a_128;
use crate::format::parse::loose::Loose;
use crate::format::reader::{Piece, Reader};
use crate::format::table_objects::AnyTable;
use calls::{Call, Cell, calls};
use common_words::in_common_words;
use lists::{Column, List, Lists};
use raftlens_model::{Span, Value};
use roles::Roles;

/// Number of bytes analysed together, unless a single object is longer.
const PIECE_BYTES: usize = 16 << 20;

/// Returns whether spans can be inferred from the input. A single one is more likely a summary.
pub(in crate::format) fn recognizes(input: &InputPrefix<'_>) -> bool {
    !input.is_open() && trial(input.text).traces.spans.len() > 1
}

/// Returns whether inference finds much more than the known field names, which then match some rows
/// only by coincidence: twice the spans, or parents whose ids are in an unlisted field.
pub(in crate::format) fn finds_more(input: &InputPrefix<'_>) -> bool {
    /// Size limit in bytes; a longer document would be parsed too many times.
    const MAX_BYTES: usize = 4 << 20;
    if input.text.len() > MAX_BYTES {
        return false;
    }
    let mut by_names = Builder::default();
    let _ = FlatSpans::default().advance(
        Piece { bytes: input.text, before: 0 },
        &mut by_names,
        usize::MAX,
    );
    by_names.settle();
    let known = &by_names.traces.spans;
    if by_names.made_ids < known.len() as u64 || has_callers(known) {
        return false;
    }
    let inferred = trial(input.text).traces.spans;
    by_names.notices.no_spans > known.len() && inferred.len() > 2 * known.len()
        || inferred.len() == known.len() && has_callers(&inferred)
}

fn has_callers(spans: &[Span]) -> bool {
    let known: HashSet<_> = spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
    spans
        .iter()
        .filter_map(|span| Some((span.trace_id, span.parent_span_id?)))
        .any(|ids| known.contains(&ids))
}

fn trial(text: &[u8]) -> Builder {
    let mut builder = Builder::default();
    let _ = InferredSpans::default().end(Piece { bytes: text, before: 0 }, &mut builder);
    builder
}

/// Reader that works on large chunks, because every row contributes to the inference.
#[derive(Default)]
pub(in crate::format) struct InferredSpans {
    /// Whether the input is JSON, once that is known.
    is_json: Option<bool>,
    table: AnyTable,
    formats: ColumnFormats,
}

impl Reader for InferredSpans {
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        if piece.bytes.len() < PIECE_BYTES {
            return (0, Err(Fault::cut(piece.bytes.len())));
        }
        // The last byte may be one half of `\r\n`.
        let (taken, outcome) =
            self.read(piece.bytes.strip_suffix(b"\r").unwrap_or(piece.bytes), builder);
        (taken, outcome.and(Err(Fault::cut(piece.bytes.len()))))
    }

    fn end(&mut self, rest: Piece<'_>, builder: &mut Builder) -> Parsed<()> {
        // The last row may lack its line end.
        let outcome = self.read(&[rest.bytes, b"\n"].concat(), builder).1;
        outcome.map_err(|fault| Box::new(Fault { at: fault.at.min(rest.bytes.len()), ..*fault }))
    }
}

impl InferredSpans {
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
        builder.notices.look_at(&text[..taken]);
        // Other chunks have the same row numbers but need different ids.
        take(&values, fnv1a_128(&String::from_utf8_lossy(&text[..taken])), builder);
        (taken, outcome)
    }
}

fn objects(text: &[u8], values: &mut Vec<Value>, interner: &mut Interner) -> (usize, Parsed<()>) {
    let mut at = next_object(text, 0);
    while at < text.len() {
        let mut next = Loose::new(text, at, interner);
        match next.value() {
            Ok(value) => values.extend(value),
            Err(fault) => return (at, Err(fault)),
        }
        at = next_object(text, next.at);
    }
    (at, Ok(()))
}

/// Adds the spans in `values`, with ids derived from `seed`.
fn take(values: &[Value], seed: u128, builder: &mut Builder) {
    let all = Lists::new(values);
    let roles: Vec<_> = all.lists.iter().map(Roles::infer).collect();
    let calls = calls(&all, &roles);
    let holds_spans = |list: &List<'_>| list.rows.iter().any(|row| calls[*row].is_some());
    let of_spans: Vec<bool> = all.lists.iter().map(holds_spans).collect();
    for (at, (row, call)) in all.rows.iter().zip(&calls).enumerate() {
        let take = |call: &&Call<'_>| take_span(&in_common_words(at, row, call, seed), builder);
        match call.as_ref().filter(take) {
            Some(call) => report_roles(call, builder),
            None => builder.notices.no_spans += usize::from(of_spans[row.list]),
        }
    }
}

fn report_roles(call: &Call<'_>, builder: &mut Builder) {
    let Roles { trace, caller, place_of_caller, depth, .. } = call.roles;
    let column = |cell: Option<Cell<'_>>| cell.map(|cell| cell.0.spelling());
    let roles = [
        (column(call.name), "name"),
        (column(call.start), "start"),
        (column(call.end), "end"),
        (column(call.duration.filter(|_| call.dates_ns().is_none())), "duration"),
        (
            caller.map(|columns| columns.0).or(*place_of_caller).or(*depth).map(Column::spelling),
            "caller",
        ),
        (trace.map(Column::spelling), "trace"),
    ];
    builder.notices.inferred(roles.into_iter().filter_map(|(field, role)| Some((field?, role))));
}
