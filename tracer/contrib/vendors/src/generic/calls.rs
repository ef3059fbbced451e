//! Generates ids for call trees that express parentage by nesting alone, as written by Prompt flow
//! and many self-instrumented programs.

use raftlens_formats::internal::format::{
    Builder, END, RUN_ID, Record, START, TRACE_ID, URL_KEYS, fnv1a_128, names_time, timestamp,
    unit_of_time,
};
use raftlens_model::{Attribute, Value};

use super::children::{holds_bare_steps, holds_children, holds_nested_spans};
use super::durations::{has_explicit_unit, names_duration};
use super::request_names::{is_logged, step_name};
use super::span::Enclosing;
use super::span_times::{begins, unitless_offset_times};
use super::undated::undated_times;

/// The generated ids of a call.
pub(super) struct GeneratedIds {
    /// The trace id, if this is the root call.
    pub(super) trace_id: String,
    pub(super) span_id: String,
}

fn has_id(value: Option<&Value>) -> bool {
    let Some(Value::Map(entries)) = value else { return false };
    let record = Record::new(entries);
    record.has_span_id()
}

/// Returns whether an object has all the fields of its `children` except an id.
fn is_root_of_tree(record: &Record<'_>) -> bool {
    ["children", "name", "starttime", "endtime"].iter().all(|path| record.has(path))
        && !TRACE_ID.iter().any(|path| record.has(path))
}

/// Generates ids for an object that has none, but has the name, times and children of a call.
pub(super) fn call_without_id(
    record: &Record<'_>,
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
) -> Option<GeneratedIds> {
    /// Smaller starts and ends are not timestamps: other trees use them for character or line
    /// ranges.
    const CLOCKS_BEGIN_NS: u64 = 1_000_000_000_000_000_000;
    // Most spans have ids and need no further checks.
    if record.has_span_id() {
        return None;
    }
    let has_children = entries.iter().any(|entry| match &entry.value {
        Value::Array(_) if entry.key.eq_ignore_ascii_case("children") => true,
        // Spans with ids have explicit parents, so their container is not a call.
        Value::Array(children) => holds_children(entry) && !has_id(children.first()),
        _ => false,
    });
    let holds_others = entries.iter().any(|entry| {
        matches!(&entry.value, Value::Array(spans) if holds_children(entry) && has_id(spans.first()))
            || holds_nested_spans(entry)
    }) && !holds_bare_steps(entries)
        && !is_root_of_tree(record);
    let is_request = || record.has("method") && URL_KEYS.iter().any(|path| record.has(path));
    // Calls also include objects nested in a call, parts of a run, objects with only a trace id,
    // and requests logged by servers and load generators.
    let is_call = has_children
        || enclosing.parent_id.is_some()
        || enclosing.is_part
        || RUN_ID.iter().any(|path| record.has(path))
        || TRACE_ID.iter().any(|path| record.has(path)) && begins(record)
        || enclosing.trace_id.is_some() && enclosing.is_unwrapped && begins(record)
        || is_request();
    // So does a standalone record with a timestamp, a name, and a duration with a unit.
    let is_timed = || {
        let has_span_references = TRACE_ID.iter().any(|path| record.has(path));
        (has_span_references || enclosing.is_top && record.has_path(|path| names_time(path, START)))
            && has_explicit_unit(record)
            && !is_logged(record)
    };
    if holds_others || !is_call && !is_timed() {
        return None;
    }
    let is_time =
        |names: &'static [&'static str]| move |path: &str| names_time(path, names).then_some(());
    let start = record.find_by_path(is_time(START), |value, ()| timestamp(value));
    let has_duration = record.has_path(names_duration);
    let end = record.find_by_path(is_time(END), |value, ()| timestamp(value));
    let start = start.or(end.filter(|_| has_duration));
    // Table rows are not some other kind of tree, so a value with a unit is a time.
    let is_counted = || {
        (enclosing.is_part || enclosing.first_start.is_some())
            && record.has_path(|path| unit_of_time(path, START).is_some())
            || unitless_offset_times(record, enclosing).is_some()
            || start.is_none()
                && has_explicit_unit(record)
                && undated_times(record, entries, enclosing).is_some()
    };
    let (start_ns, _) = start
        .filter(|start| start.0 > CLOCKS_BEGIN_NS)
        .or_else(|| is_counted().then_some((0, None)))?;
    let has_end = end.is_some() || record.has_path(|path| unit_of_time(path, END).is_some());
    let name = record.name().or_else(|| {
        step_name(record).filter(|_| has_explicit_unit(record) || enclosing.parent_id.is_some())
    });
    let is_row_of_trace = || enclosing.is_part && TRACE_ID.iter().any(|path| record.has(path));
    let is_alone =
        || start.is_some() && (enclosing.is_top && has_explicit_unit(record) || is_row_of_trace());
    let name = name.or_else(|| (holds_bare_steps(entries) || is_alone()).then(String::new));
    let name = name.filter(|_| has_end || has_duration)?;
    // The same call may occur twice in one file.
    builder.generated_ids += 1;
    let id = fnv1a_128(&format!("{name} {start_ns} {}", builder.generated_ids));
    Some(GeneratedIds { trace_id: format!("{id:032x}"), span_id: format!("{:016x}", id as u64) })
}
