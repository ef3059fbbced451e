//! Converts an object to a span, if it has ids and times.

use raftlens_formats::internal::format::{
    ATTRIBUTES, Builder, KIND, Meaning, PARENT_ID, RUN_ID, Record, SCOPE, SCOPE_VERSION, SPAN_ID,
    SPAN_ID_ALONE, TRACE_ID, Unit, Unitless, bare_id, foreign_span_id, foreign_trace_id,
    keep_foreign_ids, key_matches, list, new_span, outcome, parse_kind, timestamp,
};
use raftlens_model::{ArcStr, Attribute, Span, Value};

use super::attributes::{add_links, apply_tags, attributes, event};
use super::calls::call_without_id;
use super::children::{holds_bare_steps, holds_children, holds_dated, holds_spans, holds_steps};
use super::dotted::{RESOURCE_KEYS, SPAN_KEYS, flattened, is_flattened, restore_dots};
use super::durations::is_llm_call;
use super::parents::{collect_parent_references, is_id, parent_id};
use super::request_names::{Origin, fallback_name, is_nameless_span, name_by_words, step_name};
use super::services::{resource, service};
use super::span_times::{Extent, Times, field_of_time, may_be_end, relative_times, times};
use super::status::status;
use super::translate::translate;
use super::undated::{Undated, undated_times};
use super::unreadable_times::unreadable_time;
use super::unrecognized::report_unrecognized;
use super::wrapped::unwrapped;
use super::zones::report_zones;
use crate::dialects::{self, DialectVendors, Rank};
use crate::mapping::Mapping;
use crate::mapping::rule::Field;

/// Context that a span inherits from its enclosing objects.
#[derive(Clone, Default)]
pub(super) struct Enclosing {
    pub(super) trace_id: Option<String>,
    pub(super) parent_id: Option<String>,
    pub(super) service: Option<String>,
    /// Whether it is in the enclosing object's list of jobs or steps.
    pub(super) is_part: bool,
    /// Whether a mapping has determined its ids and its name.
    pub(super) is_mapped: bool,
    /// Whether it is enclosed only by arrays.
    pub(super) is_top: bool,
    /// Whether some of its fields were hoisted from a wrapper.
    pub(super) is_unwrapped: bool,
    /// Start of the outermost enclosing span.
    pub(super) first_start: Option<(u64, Option<Unit>)>,
    /// The key whose value it is.
    pub(super) key: Option<ArcStr>,
    /// The timestamp of the directly enclosing object, which a span without one inherits.
    pub(super) start: Option<(u64, Option<Unit>)>,
    pub(super) vendors: DialectVendors,
}

impl Enclosing {
    /// Returns the context of an object that inherits nothing.
    pub(super) fn new(builder: &Builder) -> Enclosing {
        Enclosing {
            vendors: DialectVendors::new(Mapping::given(builder).as_ref()),
            ..Enclosing::default()
        }
    }

    /// Returns the context inside an object with these entries.
    pub(super) fn inside(&self, entries: &[Attribute]) -> Enclosing {
        let record = Record::new(entries);
        let is_trace =
            || holds_spans(entries) || record.text(&["type"]).is_some_and(|text| text == "trace");
        let trace_id = record
            .text(TRACE_ID)
            .or_else(|| self.vendors.envelope_trace_id(Rank::Preferred, &record))
            .or_else(|| self.trace_id.clone())
            .or_else(|| record.text(RUN_ID))
            .or_else(|| record.text(&["id"]).filter(|_| is_trace()))
            .or_else(|| self.vendors.envelope_trace_id(Rank::Fallback, &record));
        Enclosing {
            trace_id,
            service: service(&record, self),
            vendors: self.vendors.inside(&record),
            start: record.first(&["timestamp"], timestamp),
            is_part: false,
            is_top: false,
            key: None,
            is_unwrapped: false,
            ..self.clone()
        }
    }
}

/// Trace id for spans that reference each other but have no trace id.
const ONLY_TRACE: &str = "1";

/// Derives a missing trace id. A call tree is one trace, identified by its root; spans that only
/// reference each other share another.
fn trace_of_tree(record: &Record<'_>, entries: &[Attribute]) -> Option<String> {
    let is_root =
        entries.iter().any(|entry| key_matches(&entry.key, "children") || holds_steps(entry));
    let of_root = || record.text(SPAN_ID).filter(|_| is_root && holds_spans(entries));
    let is_job = || {
        let is_outcome =
            |value: &Value| value.as_str().and_then(outcome::parse_status_word).is_some();
        record.sees(&["status", "state", "conclusion"], is_outcome)
    };
    // A root has no parent, but has fields that only spans have.
    let may_call = || {
        record.has("parentspanid")
            || record.has("attributes") && record.has("starttime") && record.has("endtime")
    };
    let has_id = SPAN_ID_ALONE.iter().any(|path| record.has(path))
        || record.has_span_id() && !holds_spans(entries) && (is_job() || may_call());
    of_root().or_else(|| has_id.then(|| ONLY_TRACE.to_owned()))
}

/// Converts an object to a span and its raw id; returns `None` if it is not a span.
pub(super) fn span(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
) -> Option<(Span, String)> {
    let is_mapped = enclosing.is_mapped;
    let vendors = &enclosing.vendors;
    let common = if is_mapped { None } else { translate(entries, enclosing, builder) };
    let entries = common.as_deref().unwrap_or(entries);
    let record = Record::new(entries);
    if vendors.is_summary(&record) {
        return None;
    }
    let preferred = |field| vendors.text((field, Rank::Preferred), &record);
    let fallback = |field| vendors.text((field, Rank::Fallback), &record);
    let trace_id = preferred(Field::TraceId).or_else(|| record.text(TRACE_ID));
    let trace_id = trace_id.or_else(|| enclosing.trace_id.clone());
    let trace_id = trace_id.or_else(|| dialects::embedded_trace_id(&record));
    let trace_id = trace_id.or_else(|| fallback(Field::TraceId));
    let trace_id = trace_id.or_else(|| record.text(RUN_ID));
    let is_stated = trace_id.is_some();
    let call = call_without_id(&record, entries, enclosing, builder);
    let trace_id = trace_id.or_else(|| trace_of_tree(&record, entries));
    let trace_id = trace_id.or_else(|| call.as_ref().map(|call| call.trace_id.clone()))?;
    let has_generated_id = call.is_some();
    let identity =
        (!is_mapped).then(|| vendors.identity(&record, enclosing.trace_id.as_deref())).flatten();
    let known_kind = identity.as_ref().map(|identity| identity.kind);
    let (span_id, parent_id) = match identity {
        Some(identity) => (identity.span_id, identity.parent_id),
        None if is_mapped => {
            let parent_id = record.text(&["parentspanid"]);
            let is_root = |id: &String| {
                builder
                    .placeholder_root
                    .as_ref()
                    .is_some_and(|root| (&root.0, &root.1) == (&trace_id, id))
            };
            (record.text(&["spanid"])?, parent_id.filter(|id| is_id(id) || is_root(id)))
        }
        None => {
            let span_id = preferred(Field::SpanId).or_else(|| record.text(SPAN_ID));
            let span_id = span_id.or_else(|| fallback(Field::SpanId));
            let span_id = span_id.or_else(|| call.map(|call| call.span_id))?;
            let parent_id =
                parent_id(&record, enclosing, &trace_id, builder.placeholder_root.as_ref());
            (span_id, parent_id)
        }
    };
    let name = is_mapped.then(|| record.text(&["name"])).flatten();
    let name = name
        .or_else(|| preferred(Field::Name))
        .or_else(|| record.name())
        .or_else(|| fallback(Field::Name));
    let is_nameless = name.is_none() && is_nameless_span(&record);
    let is_step = enclosing.is_part || enclosing.parent_id.is_some();
    let name =
        name.or_else(|| step_name(&record).filter(|_| has_generated_id || is_step || is_nameless));
    // The object's own id is the trace id, which already groups dated steps.
    let is_run = || (has_generated_id || !holds_dated(entries)) && holds_bare_steps(entries);
    let (name, origin) = match name {
        Some(name) => (name, Origin::Standard),
        None if is_nameless => fallback_name(&record),
        None if is_run() => ("run".to_owned(), Origin::Standard),
        None if has_generated_id => {
            name_by_words(&record).unwrap_or(("request".to_owned(), Origin::Standard))
        }
        None => return None,
    };
    let times = times(&record, enclosing);
    let own = relative_times(&record, times.as_ref())
        .filter(|_| times.is_some() || has_span_references(&record));
    let of_own_clock =
        || own.map(|_| Times { start_ns: 0, duration: Extent::Known(0), since: None });
    let times = times.or_else(of_own_clock);
    if times.is_none()
        && (has_generated_id || record.has_span_id())
        && let Some(text) = unreadable_time(&record)
    {
        builder.notices.unreadable_time(text);
    }

    let (times, undated) = match times {
        Some(times) => (times, None),
        None if has_generated_id
            || is_step
            || has_span_references(&record)
            || holds_spans(entries) =>
        {
            undated_times(&record, entries, enclosing).map(|(times, how)| (times, Some(how)))?
        }
        None => return None,
    };
    if matches!(times.duration, Extent::Open)
        && own.is_none()
        && let Some(ended) = span_with_nested_end(entries, enclosing, builder)
    {
        return Some(ended);
    }
    let took_no_time = match times.duration {
        Extent::Known(duration_ns) => duration_ns == 0,
        Extent::Until(end_ns) => end_ns <= times.start_ns,
        Extent::Open | Extent::Unitless { .. } => false,
    };
    if took_no_time && record.sees(&["status", "state", "conclusion"], outcome::was_not_started) {
        return None;
    }
    if !is_id(&span_id) {
        builder.placeholder_root = Some((trace_id.clone(), span_id.clone()));
    }
    let mut span = new_span();
    span.trace_id = foreign_trace_id(&bare_id(&trace_id));
    span.span_id = foreign_span_id(&bare_id(&span_id));
    let parent_id = parent_id.map(|id| foreign_span_id(&bare_id(&id)));
    span.parent_span_id = parent_id.filter(|id| *id != span.span_id);
    span.name = builder.interner.text(&name);
    match origin {
        Origin::Standard => {}
        Origin::Field(field) => builder.notices.guessed_field(&field, Meaning::Name),
        Origin::Missing => builder.notices.without_name += 1,
    }
    span.start_ns = times.start_ns;
    // The caller appends the span next.
    let place = builder.traces.spans.len();
    let ids = (span.trace_id, span.span_id);
    span.end_ns = match times.duration {
        Extent::Open => {
            builder.open_spans.add(place, ids);
            span.start_ns
        }
        Extent::Until(end_ns) => end_ns,
        Extent::Known(duration_ns) => span.start_ns.saturating_add(duration_ns),
        Extent::Unitless { number, start_unit, anchor } => {
            let unit = builder.unitless_durations.add(
                Unitless {
                    span: place,
                    number,
                    time_ns: times.start_ns,
                    anchor,
                    is_llm_call: is_llm_call(&record),
                },
                start_unit,
            );
            span.start_ns = anchor.start_ns(times.start_ns, number, unit);
            span.start_ns.saturating_add(unit.to_ns(number))
        }
    };
    report_zones(&record, &span, &mut builder.notices);
    let is_sequential = matches!(undated, Some(Undated::Sequential));
    match &undated {
        Some(Undated::Sequential) => builder.sequential_starts.add(place),
        Some(Undated::Counted(field, unit)) => {
            builder.notices.guessed_field(field, Meaning::Start(*unit))
        }
        None => {}
    }
    if !matches!(times.duration, Extent::Open) && !is_sequential && !builder.open_spans.is_empty() {
        builder.open_spans.replace(ids);
    }
    if let Some(since) = times.since {
        builder.relative_starts.add(place, since);
    }
    if let Some(own) = own {
        builder.relative_clocks.add(place, own);
    } else if undated.is_none() && may_be_end(&record, &times, enclosing) {
        builder.logged_times.add(place, || field_of_time(&record));
    }
    builder.notices.without_trace += usize::from(!is_stated && trace_id == ONLY_TRACE);
    let is_timeless = own.is_none() && undated.is_none() && (span.start_ns, span.end_ns) == (0, 0);
    builder.notices.without_times += usize::from(is_timeless);
    let hinted_kind =
        |rank| vendors.hint((Field::Kind, rank), &record, |value, _| parse_kind(value));
    span.kind = known_kind
        .or_else(|| hinted_kind(Rank::Preferred))
        .or_else(|| record.first(KIND, parse_kind))
        .or_else(|| hinted_kind(Rank::Fallback))
        .unwrap_or_default();
    span.scope_name = shared(record.text(SCOPE), builder);
    span.scope_version = shared(record.text(SCOPE_VERSION), builder);
    span.events = record
        .first(&["events", "logs", "events.events", "events.queue"], list)
        .map_or_else(Vec::new, |events| {
            events.iter().filter_map(|value| event(value, &mut builder.interner)).collect()
        });
    add_links(&record, &mut span);
    for container in ATTRIBUTES {
        let found = record.first(&[container], attributes);
        span.attributes.extend(found.unwrap_or_default());
    }
    span.attributes.extend(flattened(entries, SPAN_KEYS, &mut builder.interner));
    restore_dots(&mut span.attributes, &mut builder.interner);
    apply_tags(&mut span, vendors.attribute(Field::Kind, &record).unwrap_or("span.kind"));
    span.status = status(&record, &span, vendors, (&mut builder.interner, &mut builder.notices));
    dialects::decode_attributes(&record, &mut span.attributes);
    let of_resource = flattened(entries, RESOURCE_KEYS, &mut builder.interner);
    span.resource = resource(&record, of_resource, (&span.attributes, enclosing), builder);
    // Other fields are kept as attributes under their original names.
    let is_left = |entry: &&Attribute| {
        !is_empty(&entry.value) && !holds_children(entry) && !is_flattened(&entry.key)
    };
    let rest = record.rest().filter(is_left);
    span.attributes.extend(rest.cloned());
    collect_parent_references(
        &record,
        (&span, place),
        has_generated_id,
        &mut builder.parent_references,
    );
    report_unrecognized(entries, (&span, place), &span_id, builder);
    keep_foreign_ids(&mut span, [&bare_id(&trace_id), &bare_id(&span_id)], &mut builder.interner);
    Some((span, span_id))
}

/// Converts an object whose start is at the top level and whose end or duration is one level down.
fn span_with_nested_end(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
) -> Option<(Span, String)> {
    let all = unwrapped(entries, None).filter(|_| !enclosing.is_unwrapped)?;
    let enclosing = Enclosing { is_unwrapped: true, ..enclosing.clone() };
    times(&Record::new(&all), &enclosing)
        .filter(|times| !matches!(times.duration, Extent::Open))?;
    span(&all, &enclosing, builder)
}

/// Returns whether an object is marked as part of a trace, unlike parts of a text or a video, which
/// also have starts and ends.
fn has_span_references(record: &Record<'_>) -> bool {
    SPAN_ID_ALONE.iter().chain(PARENT_ID).any(|path| record.has(path))
}

fn shared(text: Option<String>, builder: &mut Builder) -> ArcStr {
    text.map(|text| builder.interner.text(&text)).unwrap_or_default()
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Str(text) => text.is_empty(),
        Value::Array(values) => values.is_empty(),
        Value::Map(entries) => entries.is_empty(),
        _ => false,
    }
}
