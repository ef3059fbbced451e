//! OTLP protobuf: interoperability with prost, and the positions of truncation and corruption.

use expect_test::expect;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost14::Message as _;
use raftlens_formats::internal::format::{detect, read_as};
use raftlens_formats::{Format, FormatError, read, read_partial, write};
use raftlens_model::{Status, TraceSet};
use raftlens_test_support::edge_case_traces::{Maker, content, written};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// A request that has an event, a link and an error.
const REQUEST: &str = r#"{"resourceSpans":[{
    "resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},
    "scopeSpans":[{"scope":{"name":"orders"},"spans":[
        {"traceId":"000000000000000000000000000000aa","spanId":"0000000000000001","name":"order","kind":2,
         "startTimeUnixNano":"1000","endTimeUnixNano":"9000","status":{"code":2,"message":"sold out"},
         "events":[{"timeUnixNano":"2000","name":"checked"}]},
        {"traceId":"000000000000000000000000000000aa","spanId":"0000000000000002","name":"mail","kind":1,
         "startTimeUnixNano":"9500","endTimeUnixNano":"9900",
         "links":[{"traceId":"000000000000000000000000000000aa","spanId":"0000000000000001"}]}]}]}]}"#;

#[test]
fn both_forms_that_opentelemetry_proto_writes_are_the_same_spans() {
    let request: ExportTraceServiceRequest = serde_json::from_str(REQUEST).unwrap();
    let report = read(&request.encode_to_vec()[..]).unwrap();
    assert_eq!(report.format, Some(Format::OtlpProtobuf));

    let [order, mail] = &report.traces.spans[..] else { panic!("{report:?}") };
    assert_eq!(order.status, Status::Error("sold out".into()));
    assert_eq!((order.events[0].time_ns, mail.links[0].span_id), (2_000, order.span_id));

    let json = serde_json::to_vec(&request).unwrap();
    assert_eq!(read(&json[..]).unwrap().traces, report.traces);
}

#[test]
fn random_sets_round_trip() {
    for seed in 0..400 {
        let set = Maker::comparable(seed).set();
        let bytes = written(&set, Format::OtlpProtobuf);
        assert_eq!(detect(&bytes).unwrap(), Format::OtlpProtobuf, "seed {seed}");
        let report = read(&bytes[..]).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(content(&report.traces), content(&set), "seed {seed}");
        assert_eq!(written(&report.traces, Format::OtlpProtobuf), bytes, "seed {seed}: stable");
        let json = read(&written(&set, Format::OtlpJson)[..]).unwrap();
        assert_eq!(report.traces, json.traces, "seed {seed}: as OTLP JSON has it");
    }
}

#[test]
fn prost_decodes_the_same_spans() {
    for seed in 0..100 {
        let set = Maker::comparable(seed).set();
        let bytes = written(&set, Format::OtlpProtobuf);
        let request = ExportTraceServiceRequest::decode(&bytes[..]).unwrap();
        // Sorted fields and minimal lengths make the encoding canonical.
        assert_eq!(request.encode_to_vec(), bytes, "seed {seed}");
        let json = serde_json::to_vec(&request).unwrap();
        if json.windows(4).any(|bytes| bytes == b"null") {
            // It has no way to write an infinite number.
            continue;
        }
        let through_json = read_as(&json[..], Format::OtlpJson);
        assert!(through_json.error.is_none(), "seed {seed}: {:?}", through_json.error);
        assert_eq!(content(&through_json.traces), content(&set), "seed {seed}");
    }
}

#[test]
fn requests_may_follow_one_another_with_and_without_lengths() {
    // A server span that shares its ID with a client span would get a new one.
    let (first, mut second) = (Maker::comparable(1).set(), Maker::comparable(2).set());
    second.spans.iter_mut().for_each(|span| span.span_id.0 += 100);
    let mut both = [content(&first), content(&second)].concat();
    both.sort_by_key(|(_, span)| (span.trace_id, span.span_id));
    let parts = [written(&first, Format::OtlpProtobuf), written(&second, Format::OtlpProtobuf)];
    let joined = parts.concat();
    let by_varint: Vec<u8> = parts
        .iter()
        .flat_map(|part| {
            let mut bytes = Vec::new();
            prost14::encode_length_delimiter(part.len(), &mut bytes).unwrap();
            bytes.extend_from_slice(part);
            bytes
        })
        .collect();
    let by_four_bytes: Vec<u8> = parts
        .iter()
        .flat_map(|part| [&(part.len() as u32).to_be_bytes()[..], &part[..]].concat())
        .collect();
    let lowest_first = |bytes: usize| -> Vec<u8> {
        let framed = |part: &Vec<u8>| [&(part.len() as u64).to_le_bytes()[..bytes], part].concat();
        parts.iter().flat_map(framed).collect()
    };
    for bytes in [joined, by_varint, by_four_bytes, lowest_first(4), lowest_first(8)] {
        let report = read(&bytes[..]).unwrap();
        assert_eq!(report.format, Some(Format::OtlpProtobuf));
        assert_eq!(content(&report.traces), both);
    }
}

#[test]
fn a_truncated_file_yields_its_complete_spans() {
    let mut set = Maker::comparable(3).set();
    set.spans.truncate(5);
    let bytes = written(&set, Format::OtlpProtobuf);
    let mut most = 0;
    for cut in 1..bytes.len() {
        let report = read_partial(&bytes[..cut]);
        let spans = report.traces.spans.len();
        match report.error {
            Some(FormatError::Cut { position, whole_spans, .. }) => {
                assert_eq!((position.byte, position.line), (cut, 0));
                assert_eq!(whole_spans, spans);
            }
            // A resource with its spans is a valid request by itself.
            None => assert!(spans > 0, "cut at {cut}"),
            Some(FormatError::Unknown { .. } | FormatError::Empty) => assert!(cut < 8, "{cut}"),
            Some(error) => panic!("cut at {cut}: {error}"),
        }
        assert!(spans >= most, "more input, never fewer spans");
        most = spans;
        for span in &report.traces.spans {
            assert!(set.spans.iter().any(|original| original.span_id == span.span_id
                && original.attributes == span.attributes
                && original.events == span.events));
        }
    }
    assert!(most > 2);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn corruption_is_located_and_never_panics_long_test() {
    let mut random = SmallRng::seed_from_u64(11);
    for seed in 0..60 {
        let bytes = written(&Maker::comparable(seed).set(), Format::OtlpProtobuf);
        let mut damaged = bytes.clone();
        for _ in 0..40 {
            let at = random.random_range(0..damaged.len());
            damaged[at] ^= 1 << random.random_range(0..8);
            let report = read_as(&damaged[..], Format::OtlpProtobuf);
            if let Some(error) = report.error {
                let message = error.to_string();
                assert!(message.contains("byte ") && !message.contains("line "), "{message}");
                assert_eq!(error.whole_spans(), report.traces.spans.len());
            }
            drop(read_partial(&damaged[..]));
        }
    }
}

#[test]
fn invalid_values_are_reported_with_their_position() {
    let mut set = Maker::comparable(1).set();
    set.spans.truncate(1);
    set.spans[0].name = "the-name".into();
    let bytes = written(&set, Format::OtlpProtobuf);
    let at = |text: &[u8]| bytes.windows(text.len()).position(|window| window == text).unwrap();
    let name = at(b"the-name");
    let changed = |at: usize, byte: u8| {
        let mut bytes = bytes.clone();
        bytes[at] = byte;
        read_as(&bytes[..], Format::OtlpProtobuf).error.unwrap()
    };
    let error = changed(name + 3, 0xff);
    let FormatError::Invalid { position, .. } = &error else { panic!("{error:?}") };
    assert_eq!(position.byte, name + 8, "behind the text");
    assert!(error.to_string().contains("UTF-8"), "{error}");
    // The wire type of the name: a varint instead of a string.
    let error = changed(name - 2, 5 << 3);
    expect!["the OTLP protobuf has an invalid value before byte 101: field 5 of a span has the unexpected wire type 0; 0 spans before it are intact; correct the program that wrote it, or remove the span"].assert_eq(&error.to_string());
    // A name that is longer than all that follows.
    let error = changed(name - 1, 0x7f);
    assert!(matches!(error, FormatError::Syntax { .. } | FormatError::Invalid { .. }), "{error}");
    // A span without an id is skipped, and the others are kept.
    set.spans[0].span_id = raftlens_model::SpanId(0);
    let report = read_as(&written(&set, Format::OtlpProtobuf)[..], Format::OtlpProtobuf);
    assert!(report.error.is_none() && report.traces.spans.is_empty());
}

#[test]
fn deep_nesting_is_an_error_and_not_a_crash() {
    // A list in a list, from the inside out.
    let mut value = vec![0x0a, 0x00];
    for _ in 0..10_000 {
        for tag in [0x0a, 0x2a] {
            let mut outer = vec![tag];
            prost14::encode_length_delimiter(value.len(), &mut outer).unwrap();
            outer.append(&mut value);
            value = outer;
        }
    }
    let mut bytes = value;
    // value, attribute, span, scope, resource, request.
    for tag in [0x12, 0x4a, 0x12, 0x12, 0x0a] {
        let mut outer = vec![tag];
        prost14::encode_length_delimiter(bytes.len(), &mut outer).unwrap();
        outer.append(&mut bytes);
        bytes = outer;
    }
    let error = read(&bytes[..]).unwrap_err();
    assert!(error.to_string().contains("recursion limit"), "{error}");
}

#[test]
fn an_empty_set_is_an_empty_file() {
    let bytes = written(&TraceSet::default(), Format::OtlpProtobuf);
    assert!(bytes.is_empty());
    assert!(matches!(read(&bytes[..]), Err(FormatError::Empty)));
    let report = read_as(&bytes[..], Format::OtlpProtobuf);
    assert!(report.error.is_none() && report.traces.spans.is_empty());
    write(&report.traces, Vec::new(), Format::OtlpProtobuf).unwrap();
}

#[test]
fn spans_around_requests_with_log_records_are_read() {
    let field = |tag: u8, value: &[u8]| [&[tag, value.len() as u8], value].concat();
    // A `LogRecord` with a time, a severity and a body.
    let record =
        [&[0x09, 1, 2, 3, 4, 5, 6, 7, 8, 0x10, 9], &field(0x2a, &field(0x0a, b"ready"))[..]]
            .concat();
    let logs = field(0x0a, &field(0x12, &field(0x12, &record).repeat(3)));
    // Two traces, because exact copies of a span are read once.
    let [before, after] = ["00aa", "00bb"].map(|trace_id| {
        let json = REQUEST.replace("00aa", trace_id);
        serde_json::from_str::<ExportTraceServiceRequest>(&json).unwrap().encode_to_vec()
    });

    // The file exporter of the Collector writes each request after its length.
    let framed = |request: &[u8]| [&(request.len() as u32).to_be_bytes(), request].concat();
    // More log records than the limit on nesting, which a skipped record must not count towards.
    let file = [framed(&before), framed(&logs).repeat(50), framed(&after)].concat();
    let report = read(&file[..]).unwrap();

    let names: Vec<&str> = report.traces.spans.iter().map(|span| &*span.name).collect();
    assert_eq!(names, ["order", "mail", "order", "mail"]);
}
