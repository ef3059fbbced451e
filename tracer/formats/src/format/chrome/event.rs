//! Parses one trace event. Numbers may be quoted, and ids may be numbers.

use raftlens_model::conventions::{FILE, LINE};
use raftlens_model::internal::fault::Parsed;
use raftlens_model::internal::profile::CATEGORY;
use raftlens_model::{ArcStr, Attribute, SpanId, TraceId, Value, find};

use super::SPAN;
use super::value::{label, more_entries, value};
use crate::format::parse::ids::hexadecimal;
use crate::format::parse::interner::Values;
use crate::format::parse::json::Cursor;
use crate::format::parse::number::digits;

/// A trace event.
#[derive(Debug, PartialEq)]
pub(super) struct Event {
    /// The phase, which is the event type; a space if it is missing.
    pub(super) phase: char,
    /// Its position in the file.
    pub(super) order: usize,
    pub(super) name: ArcStr,
    pub(super) category: ArcStr,
    pub(super) process: ArcStr,
    pub(super) thread: ArcStr,
    /// Nanoseconds since the file's time origin.
    pub(super) time_ns: Option<i128>,
    pub(super) duration_ns: Option<i128>,
    /// The id shared by the events of one async operation or flow.
    pub(super) id: Option<ArcStr>,
    /// Whether `id` is local to the process.
    pub(super) is_local: bool,
    pub(super) scope: ArcStr,
    /// Whether a flow end binds to the enclosing slice instead of the next one.
    pub(super) binds_enclosing: bool,
    /// The flow that the event itself takes part in.
    pub(super) flow: Option<ArcStr>,
    pub(super) flow_in: bool,
    pub(super) flow_out: bool,
    pub(super) args: Vec<Attribute>,
    /// The leading arguments, if this is one of our own spans.
    pub(super) own: Option<Box<OwnIds>>,
}

/// Field values of the previous event, which the next one often repeats.
#[derive(Default)]
pub(super) struct Last {
    category: ArcStr,
    process: ArcStr,
    thread: ArcStr,
    id: ArcStr,
}

/// The ids at the start of the `args` of our own spans.
#[derive(Debug, PartialEq)]
pub(super) struct OwnIds {
    /// The span's position in the set from which it was written.
    pub(super) position: i64,
    pub(super) trace_id: TraceId,
    pub(super) span_id: SpanId,
    pub(super) parent_span_id: Option<SpanId>,
}

impl Event {
    pub(super) fn new() -> Box<Self> {
        Box::new(Event {
            phase: ' ',
            order: 0,
            name: ArcStr::default(),
            category: ArcStr::default(),
            process: ArcStr::default(),
            thread: ArcStr::default(),
            time_ns: None,
            duration_ns: None,
            id: None,
            is_local: false,
            scope: ArcStr::default(),
            binds_enclosing: false,
            flow: None,
            flow_in: false,
            flow_out: false,
            args: Vec::new(),
            own: None,
        })
    }

    /// Returns whether the event belongs to an async operation rather than a thread.
    pub(super) fn is_async(&self) -> bool {
        matches!(self.phase, 'b' | 'n' | 'e')
    }

    /// Returns whether our own writer wrote the event: a begin has the IDs of its span, and any other event
    /// the span's position.
    fn is_own(&self) -> bool {
        match self.phase {
            'b' => self.own.is_some(),
            _ => matches!(find(&self.args, SPAN), Some(Value::Int(_))),
        }
    }

    /// Parses the next event.
    pub(super) fn read(
        cursor: &mut Cursor<'_>,
        values: &mut Values<'_>,
        last: &mut Last,
    ) -> Parsed<Box<Self>> {
        let mut event = Event::new();
        let (mut file, mut line) = (None, None);
        cursor.object("a trace event", |cursor, key| {
            match key {
                b"ph" => event.phase = phase(cursor)?,
                b"name" => event.name = text(cursor, values)?.unwrap_or_default(),
                b"cat" => {
                    event.category =
                        repeated_text(cursor, values, &mut last.category)?.unwrap_or_default()
                }
                b"pid" => {
                    event.process =
                        repeated_text(cursor, values, &mut last.process)?.unwrap_or_default()
                }
                b"tid" => {
                    event.thread =
                        repeated_text(cursor, values, &mut last.thread)?.unwrap_or_default()
                }
                b".file" => file = text(cursor, values)?,
                b".line" => line = value(cursor, values, 0)?.as_int(),
                b"scope" => event.scope = text(cursor, values)?.unwrap_or_default(),
                b"ts" => event.time_ns = time(cursor, values)?,
                b"dur" => event.duration_ns = time(cursor, values)?,
                b"id" => event.id = repeated_text(cursor, values, &mut last.id)?,
                b"id2" => take_id2(&mut event, &value(cursor, values, 0)?),
                b"bp" => event.binds_enclosing = value(cursor, values, 0)?.as_str() == Some("e"),
                b"bind_id" => event.flow = text(cursor, values)?,
                b"flow_in" => event.flow_in = is_true(&value(cursor, values, 0)?),
                b"flow_out" => event.flow_out = is_true(&value(cursor, values, 0)?),
                b"args" => {
                    event.own = match event.phase {
                        'b' => own_ids(cursor).map(Box::new),
                        _ => None,
                    };
                    event.args = match event.own {
                        Some(_) => more_entries(cursor, values)?,
                        None => args(cursor, values)?,
                    };

                    // Up to version 0.6, tracing-chrome writes the location among the arguments.
                    let is_location =
                        |arg: &mut Attribute| matches!(&*arg.key, "[file]" | "[line]");
                    for Attribute { value, .. } in event.args.extract_if(.., is_location) {
                        match value {
                            Value::Str(path) => file = Some(path),
                            number => line = number.as_int(),
                        }
                    }
                }
                _ => cursor.skip()?,
            }
            Ok(())
        })?;

        // Only tracing-chrome writes a file, or a module as the category. In our own files, the category
        // is the name of a service, which may contain `::` too.
        let has_module = event.is_async() && event.category.contains("::");
        if file.is_some() || has_module && !event.is_own() {
            event.take_call_site(file, line);
        }
        Ok(event)
    }

    /// Returns whether the event begins an async span that is known to be of tracing-chrome.
    pub(super) fn has_module(&self) -> bool {
        self.phase == 'b' && self.own.is_none() && find(&self.args, CATEGORY).is_some()
    }

    /// Moves the location of a span of tracing-chrome into its attributes.
    pub(super) fn take_call_site(&mut self, file: Option<ArcStr>, line: Option<i64>) {
        // All spans of a tree have the ID of its root, so here the category separates no operations.
        let module = self.is_async().then(|| std::mem::take(&mut self.category));
        if !matches!(self.phase, 'B' | 'b') {
            return;
        }

        let fields = [
            (arcstr::literal!(CATEGORY), module.map(Value::Str)),
            (arcstr::literal!(FILE), file.map(Value::Str)),
            (arcstr::literal!(LINE), line.map(Value::Int)),
        ];
        self.args.extend(
            fields.into_iter().filter_map(|(key, value)| Some(Attribute { key, value: value? })),
        );
    }
}

/// Parses a scalar as a string, so that quoted and unquoted numbers are equal.
fn text(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Option<ArcStr>> {
    if let b'0'..=b'9' = cursor.peek()? {
        let start = cursor.at;
        let number = cursor.number()?;
        if digits(number).is_some() {
            return Ok(values.interner.value(number));
        }
        cursor.at = start;
    }
    Ok(label(&value(cursor, values, 0)?))
}

/// Like `text`, for a value that usually equals that of the previous event. A comparison is cheaper
/// than a lookup.
#[inline]
fn repeated_text(
    cursor: &mut Cursor<'_>,
    values: &mut Values<'_>,
    last: &mut ArcStr,
) -> Parsed<Option<ArcStr>> {
    let start = cursor.at;
    let found = match cursor.peek()? {
        b'0'..=b'9' => Some(cursor.number()?).filter(|text| digits(text).is_some()),
        _ => cursor.take(b"\"").and_then(|()| cursor.plain()),
    };
    if found == Some(last.as_bytes()) {
        return Ok(Some(last.clone()));
    }
    cursor.at = start;
    Ok(text(cursor, values)?.inspect(|text| last.clone_from(text)))
}

fn phase(cursor: &mut Cursor<'_>) -> Parsed<char> {
    if let Some([b'"', character, b'"']) = cursor.bytes.get(cursor.at..cursor.at + 3)
        && character.is_ascii_alphabetic()
    {
        cursor.at += 3;
        return Ok(char::from(*character));
    }
    Ok(cursor.label()?.0.chars().next().unwrap_or(' '))
}

/// Fast path for the ids at the start of our own `args`, matched byte for byte instead of parsed as
/// attributes. Consumes nothing on a mismatch.
fn own_ids(cursor: &mut Cursor<'_>) -> Option<OwnIds> {
    let start = cursor.at;
    let ids = take_own_ids(cursor);
    if ids.is_none() {
        cursor.at = start;
    }
    ids
}

fn take_own_ids(cursor: &mut Cursor<'_>) -> Option<OwnIds> {
    let id = |cursor: &mut Cursor<'_>, length: usize| {
        let text = cursor.plain().filter(|text| text.len() == length)?;
        hexadecimal(text, length)
    };
    cursor.take(b"{\"span\":")?;
    let position =
        digits(cursor.number().ok()?).and_then(|position| i64::try_from(position).ok())?;
    cursor.take(b",\"trace_id\":\"")?;
    let trace_id = TraceId(id(cursor, 32)?);
    cursor.take(b",\"span_id\":\"")?;
    let span_id = SpanId(id(cursor, 16)? as u64);
    let parent_span_id = match cursor.take(b",\"parent_span_id\":\"") {
        Some(()) => Some(SpanId(id(cursor, 16)? as u64)),
        None => None,
    };
    Some(OwnIds { position, trace_id, span_id, parent_span_id })
}

fn args(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Vec<Attribute>> {
    Ok(match value(cursor, values, 0)? {
        Value::Map(entries) => *entries,
        Value::Str(text) if text.is_empty() => Vec::new(),
        value => vec![Attribute { key: arcstr::literal!("args"), value }],
    })
}

/// Applies an id with an explicit scope: `{"local":"0x1"}` or `{"global":"0x1"}`.
fn take_id2(event: &mut Event, value: &Value) {
    let Value::Map(entries) = value else { return };
    for entry in entries.iter() {
        if let Some(id) = label(&entry.value).filter(|_| matches!(&*entry.key, "local" | "global"))
        {
            event.is_local = &*entry.key == "local";
            event.id = Some(id);
        }
    }
}

fn is_true(value: &Value) -> bool {
    match value {
        Value::Bool(truth) => *truth,
        Value::Int(number) => *number != 0,
        Value::Str(text) => &**text == "true",
        _ => false,
    }
}

/// Parses fractional microseconds to nanoseconds.
fn time(cursor: &mut Cursor<'_>, values: &mut Values<'_>) -> Parsed<Option<i128>> {
    if let b'0'..=b'9' = cursor.peek()? {
        let start = cursor.at;
        if let Some(time_ns) = exact(cursor.number()?) {
            return Ok(Some(time_ns));
        }
        cursor.at = start;
    }
    Ok(nanoseconds(&value(cursor, values, 0)?))
}

/// Fast path for plain digits with at most three decimals. With so few digits, parsing a double
/// gives the same result.
fn exact(number: &[u8]) -> Option<i128> {
    /// Below this many microseconds, a double has nanosecond precision.
    const MAX_US: u64 = 1_000_000_000_000;
    let point = number.iter().position(|byte| *byte == b'.').unwrap_or(number.len());
    let us = digits(&number[..point]).filter(|us| *us < MAX_US)?;
    let ns = match number.get(point + 1..).unwrap_or_default() {
        [] => 0,
        fraction @ ([_] | [_, _] | [_, _, _]) => {
            digits(fraction)? * [100, 10, 1][fraction.len() - 1]
        }
        _ => return None,
    };
    Some(i128::from(us * 1000 + ns))
}

/// Converts a parsed or quoted number of microseconds to nanoseconds.
fn nanoseconds(value: &Value) -> Option<i128> {
    /// Far above any timestamp, and far below the point where sums would overflow.
    const MAX: i128 = 1 << 100;
    let from_float = |us: f64| us.is_finite().then_some((us * 1000.0).round() as i128);
    let time_ns = match value {
        Value::Int(us) => Some(i128::from(*us) * 1000),
        Value::Double(us) => from_float(*us),
        Value::Str(text) => match text.parse::<i64>() {
            Ok(us) => Some(i128::from(us) * 1000),
            Err(_) => text.parse().ok().and_then(from_float),
        },
        _ => None,
    };
    time_ns.map(|time_ns| time_ns.clamp(-MAX, MAX))
}
