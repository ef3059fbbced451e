//! Dates without a known time zone: prefers an exact field beside them, and reports what remains.

use raftlens_formats::internal::format::fields::names::{END, START, names_time};
use raftlens_formats::internal::format::fields::record::{Record, RecordField};
use raftlens_formats::internal::format::notice_collector::Notices;
use raftlens_formats::internal::format::parse::scalars::number;
use raftlens_formats::internal::format::time::dates::{Zone, date_and_zone};
use raftlens_formats::internal::format::time::values::timestamp;
use raftlens_formats::internal::format::time::{FIRST_NS, LAST_NS};
use raftlens_model::{Span, Value};

use super::span_times::Timestamp;

/// UTC offsets are multiples of a quarter of an hour, and at most 14 hours.
const QUARTER_NS: u64 = 900_000_000_000;
const MAX_OFFSET_NS: u64 = 57 * QUARTER_NS;

/// Returns the moment in another field of `names` if `chosen` is a date without a known zone and that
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
        let (local_ns, _) = unzoned_date(chosen.value)?;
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

/// Reports a start or end of `span` that was read as UTC although it may be in another zone.
pub(super) fn report_zones(record: &Record<'_>, span: &Span, notices: &mut Notices) {
    let may_be_shifted = span.end_ns.abs_diff(span.start_ns) >= QUARTER_NS / 2;
    let (mut unknown, mut unzoned) = (None, [false; 2]);
    for field in record.fields() {
        // A zone name has letters after the time of day.
        let has_name = |text: &str| {
            let rest = memchr::memrchr(b':', text.as_bytes()).map_or("", |colon| &text[colon..]);
            rest.bytes().any(|byte| byte.is_ascii_alphabetic() && byte != b'Z')
        };
        let is_candidate = |text: &str| text.len() <= 64 && (may_be_shifted || has_name(text));
        if !field.value.as_str().is_some_and(is_candidate) {
            continue;
        }
        let Some((ns, zone)) = unzoned_date(field.value) else { continue };
        let sides = [(span.start_ns, START), (span.end_ns, END)];
        for (is_unzoned, (side_ns, names)) in unzoned.iter_mut().zip(sides) {
            if ns == side_ns && names_time(&field.path, names) {
                *is_unzoned = true;
                unknown = unknown.or(zone);
            }
        }
    }
    let has_end = || {
        record
            .fields()
            .iter()
            .any(|field| names_time(&field.path, END) && timestamp(field.value).is_some())
    };
    let has_start = || {
        record
            .fields()
            .iter()
            .any(|field| names_time(&field.path, START) && timestamp(field.value).is_some())
    };
    match unknown {
        Some(zone) => notices.unknown_zone(zone),
        None if may_be_shifted && unzoned[0] != unzoned[1] && has_start() && has_end() => {
            notices.mixed_zones += 1;
        }
        None => {}
    }
}

/// Returns a date without a known zone, read as UTC, and the name of its zone if it has one.
fn unzoned_date(value: &Value) -> Option<(u64, Option<&str>)> {
    let text = value.as_str().filter(|text| !text.ends_with('Z'))?;
    let (ns, zone) = date_and_zone(text)?;
    let name = match zone {
        Zone::Offset(_) => return None,
        Zone::Unknown(name) => Some(name),
        Zone::Missing => None,
    };
    Some((u64::try_from(ns).ok()?, name))
}
