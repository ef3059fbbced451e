//! Dates without a time zone: prefers an exact field beside them, and reports what remains.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{
    END, FIRST_NS, LAST_NS, Notices, Record, RecordField, START, names_time, parse_date, timestamp,
};
use raftlens_model::{Span, Value};

use super::span_times::Timestamp;

/// UTC offsets are multiples of a quarter of an hour, and at most 14 hours.
const QUARTER_NS: u64 = 900_000_000_000;
const MAX_OFFSET_NS: u64 = 57 * QUARTER_NS;

/// Returns the moment in another field of `names` if `chosen` is a date without a zone and that
/// field is an epoch timestamp or has a zone.
pub(super) fn exact_timestamp(
    record: &Record<'_>,
    names: &[&str],
    chosen: &Value,
) -> Option<Timestamp> {
    chosen.as_str().filter(|text| !text.ends_with('Z'))?;
    let chosen = record.fields().iter().find(|field| std::ptr::eq(field.value, chosen))?;
    // `timestamp` beside `start_time` may be when the record was written.
    let is_generic =
        |path: &str| names_time(path, START) && !path.contains("start") && !path.contains("begin");
    let is_same_time = |field: &RecordField<'_>| {
        !is_generic(&field.path) || is_generic(&chosen.path) && !field.path.ends_with("at")
    };
    let may_be_time = |field: &&RecordField<'_>| match field.value {
        Value::Int(number) => *number >= 1_000_000_000,
        Value::Double(number) => *number >= 1e9,
        Value::Str(text) => text.len() >= 10 && text.as_bytes()[0].is_ascii_digit(),
        _ => false,
    };
    let others = record.fields().iter().filter(|field| !std::ptr::eq(*field, chosen));
    // The cheap tests come first, since most records have no second time.
    let others = others.filter(|field| !field.path.ends_with("id")).filter(may_be_time);
    others.filter(|field| names_time(&field.path, names)).find_map(|field| {
        let local_ns = unzoned_date(chosen.value)?;
        let is_exact = number(field.value).is_some() || unzoned_date(field.value).is_none();
        let (exact_ns, unit) = timestamp(field.value).filter(|_| is_exact)?;
        let offset_ns = exact_ns.abs_diff(local_ns);
        let is_shifted = (QUARTER_NS / 2..=MAX_OFFSET_NS).contains(&offset_ns);
        let is_match = (FIRST_NS..LAST_NS).contains(&exact_ns) && is_shifted;
        (is_match && is_same_time(field)).then(|| {
            // Marks the field as used, so that it does not become an attribute.
            record.first(&[&field.path], timestamp);
            // Whole seconds since 1970 only give the offset; the date has the fraction.
            let is_coarse = exact_ns.is_multiple_of(1_000_000_000);
            let fraction_ns = if is_coarse { local_ns % 1_000_000_000 } else { 0 };
            (exact_ns + fraction_ns, unit)
        })
    })
}

/// Reports a `span` of which only the start or only the end has a zone, if that may distort it.
pub(super) fn report_zones(record: &Record<'_>, span: &Span, notices: &mut Notices) {
    if span.end_ns.abs_diff(span.start_ns) < QUARTER_NS / 2 {
        return;
    }

    let is_unzoned = |side_ns: u64, names: &[&str]| {
        let mut fields = record.fields().iter().filter(|field| names_time(&field.path, names));
        fields.any(|field| unzoned_date(field.value) == Some(side_ns))
    };
    let has = |names: &[&str]| {
        let mut fields = record.fields().iter().filter(|field| names_time(&field.path, names));
        fields.any(|field| timestamp(field.value).is_some())
    };
    if is_unzoned(span.start_ns, START) != is_unzoned(span.end_ns, END) && has(START) && has(END) {
        notices.mixed_zones += 1;
    }
}

/// Returns a date without a zone, read as UTC.
fn unzoned_date(value: &Value) -> Option<u64> {
    let text = value.as_str().filter(|text| !text.ends_with('Z'))?;
    u64::try_from(parse_date(text).filter(|date| !date.has_zone)?.ns).ok()
}
