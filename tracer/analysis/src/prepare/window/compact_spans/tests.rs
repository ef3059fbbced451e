//! Tests that compact records match their spans, including after other records are evicted.

use super::*;
use raftlens_model::{Link, SpanEvent, Status};

fn attribute(key: &str, value: Value) -> Attribute {
    Attribute { key: key.into(), value }
}

/// Returns a span whose attributes, links and kind depend on `number`.
fn span(number: u64) -> Span {
    let value = |at: u64| match at % 4 {
        0 => Value::Int(at as i64 - 20),
        1 => Value::Str(format!("text {at}").into()),
        2 => Value::Bool(true),
        _ => Value::Int(i64::MAX),
    };
    let of_keys = (0..).zip(Key::ALL).filter(|(at, _)| !(number + at).is_multiple_of(3));
    let of_keys = of_keys.map(|(at, key)| attribute(key.as_str(), value(at + number)));
    let again = attribute(Key::Store.as_str(), Value::Int(99));
    let other = attribute("http.route", Value::Str("/".into()));
    let link = |at: usize| Link {
        trace_id: TraceId(at as u128),
        span_id: SpanId(number),
        trace_state: "".into(),
        attributes: vec![attribute("link.kind", Value::Str(LINK_KINDS[at].into()))],
        dropped_attributes: 0,
        flags: 0,
    };
    Span {
        trace_id: TraceId(number.into()),
        span_id: SpanId(number + 1),
        parent_span_id: number.is_multiple_of(2).then_some(SpanId(7)),
        name: if number.is_multiple_of(2) { WITH_FUNCTION.into() } else { "step".into() },
        kind: if number.is_multiple_of(5) { SpanKind::Client } else { SpanKind::Internal },
        start_ns: 100 + number,
        end_ns: 50 + 2 * number,
        status: if number.is_multiple_of(3) { Status::Error("".into()) } else { Status::Ok },
        attributes: std::iter::once(other).chain(of_keys).chain([again]).collect(),
        links: (0..number as usize % 5).map(link).collect(),
        ..Span::default()
    }
}

#[track_caller]
fn assert_same(span: &Span, record: CompactSpanView<'_>) {
    assert_eq!(record.trace_id(), span.trace_id);
    assert_eq!(record.span_id(), span.span_id);
    assert_eq!(record.parent_span_id(), span.parent_span_id);
    assert_eq!((record.name(), record.kind()), (&span.name, span.kind));
    assert_eq!((record.start_ns(), record.end_ns()), (span.start_ns, span.end_ns));
    assert_eq!(record.has_failed(), span.has_failed());
    assert!(record.links().eq(span.links()));
    for key in Key::ALL {
        if *key == Key::Function && *span.name != *WITH_FUNCTION {
            continue;
        }
        assert_eq!(record.has(*key), span.has(*key), "{key:?}");
        assert_eq!(record.number(*key), span.number(*key), "{key:?}");
        assert_eq!(record.nanoseconds(*key), span.nanoseconds(*key), "{key:?}");
        assert_eq!(record.text(*key), SpanView::text(span, *key), "{key:?}");
    }
}

#[test]
fn records_match_their_spans() {
    let spans: Vec<Span> = (0..60).map(span).collect();
    let mut records = CompactSpans::default();
    let mut ids = AttributeNumbering::default();
    for (at, span) in (0..).zip(&spans) {
        assert!(records.add(span, at, &mut ids) >= size_of::<CompactSpan>());
    }
    spans.iter().zip(records.views()).for_each(|(span, record)| assert_same(span, record));
}

#[test]
fn retained_records_are_unchanged_by_eviction() {
    let spans: Vec<Span> = (0..60).map(span).collect();
    let (mut records, mut ids) = (CompactSpans::default(), AttributeNumbering::default());
    for (at, span) in (0..).zip(&spans) {
        records.add(span, at / 7, &mut ids);
    }
    records.take(CompactSpans::default(), |trace| trace % 2 == 1);
    let stay: Vec<&Span> = spans.chunks(7).skip(1).step_by(2).flatten().collect();
    assert_eq!((records.count(), records.traces().first()), (stay.len(), Some(&1)));
    stay.into_iter().zip(records.views()).for_each(|(span, record)| assert_same(span, record));
    let (fields, links) = (records.fields.len(), records.links.len());
    records.add(&spans[4], 0, &mut ids);
    assert_same(&spans[4], records.view(records.count() - 1).unwrap());
    assert!(records.fields.len() > fields && records.links.len() == links + 4);
}

#[test]
fn attribute_ids_and_gaps_survive_eviction() {
    let (mut records, mut all) = (CompactSpans::default(), AttributeNumbering::default());
    let event = |time_ns| SpanEvent {
        time_ns,
        name: "asked".into(),
        attributes: Vec::new(),
        dropped_attributes: 0,
    };
    for at in 0..40_u64 {
        let marks = (0..at % 4).map(|mark| attribute(&format!("{mark}"), Value::Bool(true)));
        let span = Span {
            start_ns: 1_000,
            end_ns: 2_000,
            attributes: marks.collect(),
            events: (at % 3 == 0).then(|| event(1_000 + at)).into_iter().collect(),
            ..Span::default()
        };
        records.add(&span, at as u32 % 5, &mut all);
    }
    records.take(CompactSpans::default(), |trace| trace != 2);
    let stay = (0..40_u64).filter(|at| at % 5 != 2);
    for (at, record) in stay.zip(records.views()) {
        assert_eq!(record.attribute_ids(), (0..at as u32 % 4).collect::<Vec<_>>(), "{at}");
        let from_ns = record.longest_gap().map(|gap| gap.from_ns);
        assert_eq!(from_ns, (at % 3 == 0).then_some(1_000 + at), "{at}");
    }
}
