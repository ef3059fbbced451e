//! Streaming gives the same spans as a whole read, in bounded batches, also for chunked, compressed,
//! truncated, corrupt and malicious inputs.

use std::io::{self, BufReader, Read, Write};

use expect_test::expect;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::EntityRef;
use prost14::Message as _;
use raftlens_formats::internal::format::{Compression, read_with, stream_with};
use raftlens_formats::{Format, FormatError, ReadOptions, read, read_partial, stream};
use raftlens_model::TraceSet;
use raftlens_test_support::edge_case_traces::{Maker, content, written};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// The formats that are streamed.
const STREAMED: [Format; 4] =
    [Format::OtlpJson, Format::OtlpJsonLines, Format::OtlpProtobuf, Format::JaegerJson];

/// Gives a few bytes at a time, as a slow pipe does.
struct SlowReader<'a>(&'a [u8], usize);

impl Read for SlowReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = buffer.len().min(self.1).min(self.0.len());
        buffer[..bytes].copy_from_slice(&self.0[..bytes]);
        self.0 = &self.0[bytes..];
        Ok(bytes)
    }
}

/// One set out of many, with resources of their own.
fn joined(sets: impl IntoIterator<Item = TraceSet>) -> TraceSet {
    let mut all = TraceSet::default();
    for set in sets {
        let first = all.resources.len() as u32;
        all.resources.extend(set.resources);
        all.spans.extend(set.spans.into_iter().map(|mut span| {
            span.resource += first;
            span
        }));
    }
    all
}

/// Many spans with ids of their own.
fn large(seed: u64, sets: usize) -> TraceSet {
    let mut all = joined((0..sets as u64).map(|set| Maker::comparable(seed * 1000 + set).set()));
    for (number, span) in all.spans.iter_mut().enumerate() {
        span.span_id.0 = number as u64 + 1;
    }
    all
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn batches_make_up_the_whole_long_test() {
    let set = large(1, 120);
    for format in STREAMED {
        let bytes = written(&set, format);
        let options = ReadOptions { batch_spans: 7, ..ReadOptions::default() };
        // Where the input holds much at a time, it is read where it stands, up to a thing that it
        // holds a part of.
        let most = usize::MAX;
        let slow = [(1, 16), (13, 16), (4096, 16), (most, 16), (most, 70_001), (most, most / 4)];
        for (step, held) in slow {
            let held = held.min(2 * bytes.len());
            let input = BufReader::with_capacity(held, SlowReader(&bytes, step));
            let batches: Vec<_> =
                stream_with(input, options).unwrap().map(|batch| batch.unwrap()).collect();
            let most = batches.iter().map(|batch| batch.spans.len()).max().unwrap();
            assert!(most == 7 || format == Format::JaegerJson, "{format}: {most} spans");
            assert!(batches.len() > 1, "{format}");
            for batch in &batches {
                let resources = batch.resources.len() as u32;
                assert!(batch.spans.iter().all(|span| span.resource < resources), "{format}");
            }
            assert_eq!(content(&joined(batches)), content(&set), "{format}, {step} at a time");
        }
    }
}

#[test]
fn a_stream_may_be_read_on_another_thread() {
    let bytes = written(&large(9, 3), Format::OtlpProtobuf);
    let batches = stream(io::Cursor::new(bytes)).unwrap();
    let spans = std::thread::spawn(move || batches.map(|batch| batch.unwrap().spans.len()).sum());
    let spans: usize = spans.join().unwrap();
    assert_eq!(spans, large(9, 3).spans.len());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn streaming_and_whole_reads_give_the_same_error_long_test() {
    let set = large(2, 8);
    for format in STREAMED {
        let bytes = written(&set, format);
        for cut in (1..bytes.len()).step_by(211) {
            let report = read_partial(&bytes[..cut]);
            let options = ReadOptions { batch_spans: 3, ..ReadOptions::default() };
            let Ok(mut batches) = stream_with(&bytes[..cut], options) else {
                assert!(cut < 300, "{format}, cut at {cut}");
                continue;
            };
            let mut spans = 0;
            let error = loop {
                match batches.next() {
                    Some(Ok(batch)) => spans += batch.spans.len(),
                    Some(Err(error)) => break Some(error),
                    None => break None,
                }
            };
            assert!(batches.next().is_none(), "nothing follows the end");
            let whole = report.error.map(|error| error.to_string());
            if format == Format::JaegerJson {
                // A batch has at least one whole trace.
                assert!(error.is_some() && spans <= report.traces.spans.len());
            } else {
                assert_eq!(error.map(|error| error.to_string()), whole, "{format}, cut at {cut}");
                assert_eq!(spans, report.traces.spans.len(), "{format}, cut at {cut}");
            }
        }
    }
}

/// Adds fields that the reader skips, some of them long.
fn with_unknown_fields(set: &TraceSet) -> ExportTraceServiceRequest {
    let bytes = written(set, Format::OtlpProtobuf);
    let mut request = ExportTraceServiceRequest::decode(&bytes[..]).unwrap();
    for group in &mut request.resource_spans {
        group.schema_url = "https://opentelemetry.io/schemas/1.30.0".repeat(20);
        if let Some(resource) = &mut group.resource {
            resource.dropped_attributes_count = 3;
            resource.entity_refs.push(EntityRef { r#type: "host".into(), ..Default::default() });
        }
        for spans in &mut group.scope_spans {
            spans.schema_url = "u".into();
            if let Some(scope) = &mut spans.scope {
                scope.dropped_attributes_count = 300;
            }
        }
    }
    request
}

#[test]
fn unknown_fields_are_skipped_across_window_boundaries() {
    let set = large(7, 80);
    let request = with_unknown_fields(&set);
    let json = serde_json::to_string(&request).unwrap();
    let json =
        json.replace("\"schemaUrl\"", "\"x\":[{\"y\":[null,1.5e3,\"\\u00e4\"]},[]],\"schemaUrl\"");
    // Their JSON has no infinite numbers.
    let from_json = read(json.as_bytes()).unwrap().traces;
    assert_eq!(from_json.spans.len(), set.spans.len());
    for (bytes, expected) in
        [(request.encode_to_vec(), content(&set)), (json.clone().into_bytes(), content(&from_json))]
    {
        for options in [1, 3].map(|spans| ReadOptions { batch_spans: spans, ..Default::default() })
        {
            for step in [1, 3, 64] {
                let input = BufReader::with_capacity(1, SlowReader(&bytes, step));
                let batches: Vec<_> =
                    stream_with(input, options).unwrap().map(Result::unwrap).collect();
                let read = joined(batches);
                assert_eq!(content(&read), expected, "{step} at a time");
            }
        }
    }
}

#[test]
fn a_late_resource_is_buffered_for_or_reported() {
    let spans: Vec<String> =
        (1..=20).map(|id| format!(r#"{{"traceId":"{:032x}","spanId":"{id:016x}"}}"#, 1)).collect();
    let text = format!(
        r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{}]}}],"resource":{{"attributes":
        [{{"key":"service.name","value":{{"stringValue":"late"}}}}]}}}}]}}"#,
        spans.join(",")
    );
    let whole = read(text.as_bytes()).unwrap().traces;
    assert!(whole.spans.iter().all(|span| span.resource == 0));
    assert_eq!(whole.resources[0].service_name(), Some("late"));
    let all_at_once: Vec<_> = stream(text.as_bytes()).unwrap().map(Result::unwrap).collect();
    assert_eq!(all_at_once, [whole]);
    let options = ReadOptions { batch_spans: 5, ..ReadOptions::default() };
    let outcomes: Vec<_> = stream_with(text.as_bytes(), options).unwrap().collect();
    let (last, before) = outcomes.split_last().unwrap();
    assert!(before.iter().all(Result::is_ok));
    let error = last.as_ref().unwrap_err().to_string();
    expect!["the trace has an invalid value before byte 1636 (line 2, column 65): a resource or scope follows more spans than are buffered; read the file without streaming, or write it before its spans; 20 spans before it are intact; correct the program that wrote it, or remove the span"].assert_eq(&error);
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

#[test]
fn single_and_multi_frame_inputs_are_decompressed() {
    let set = large(3, 20);
    let skipped_frame = [&[0x5a, 0x2a, 0x4d, 0x18, 3, 0, 0, 0][..], b"abc"].concat();
    for format in STREAMED {
        let bytes = written(&set, format);
        let (left, right) = bytes.split_at(bytes.len() / 3);
        for (packing, packed) in [
            (Compression::Gzip, gzip(&bytes)),
            (Compression::Gzip, [gzip(left), gzip(right)].concat()),
            (Compression::Zstd, zstd(&bytes)),
            (Compression::Zstd, [zstd(left), zstd(right)].concat()),
            (
                Compression::Zstd,
                [&skipped_frame[..], &zstd(left), &skipped_frame, &zstd(right)].concat(),
            ),
        ] {
            let report = read(&packed[..]).unwrap();
            assert_eq!(content(&report.traces), content(&set), "{format}, {packing}");
            let batches = stream(BufReader::new(SlowReader(&packed, 5))).unwrap();
            assert_eq!(batches.compression(), Some(packing));
            let all = joined(batches.map(Result::unwrap));
            assert_eq!(content(&all), content(&set), "{format}, {packing}");
        }
    }
}

#[test]
fn a_truncated_compressed_input_yields_its_complete_spans() {
    let set = large(4, 200);
    for format in [Format::OtlpJsonLines, Format::OtlpProtobuf, Format::JaegerJson] {
        let bytes = written(&set, format);
        // Several frames, since a decoder may yield nothing from a truncated one.
        let parts: Vec<_> = bytes.chunks(20_000).collect();
        for pack in [gzip, zstd] {
            let packed: Vec<u8> = parts.iter().flat_map(|part| pack(part)).collect();
            let report = read_partial(&packed[..packed.len() * 3 / 4]);
            let spans = report.traces.spans.len();
            assert!(spans > set.spans.len() / 4, "{format}: {spans} of {}", set.spans.len());
            let error = report.error.unwrap();
            let FormatError::Cut { position, .. } = &error else { panic!("{format}: {error:?}") };
            assert_eq!(error.whole_spans(), spans);
            assert!(position.is_unpacked, "{error}");
        }
    }
}

#[test]
fn a_missing_compression_trailer_is_truncation() {
    let set = large(8, 2);
    for format in STREAMED {
        let packed = gzip(&written(&set, format));
        let report = read_partial(&packed[..packed.len() - 4]);
        assert!(matches!(report.error, Some(FormatError::Cut { .. })), "{:?}", report.error);
        assert_eq!(content(&report.traces), content(&set), "{format}");
    }
}

#[test]
fn corrupt_compressed_input_is_reported() {
    let bytes = written(&large(5, 50), Format::OtlpJsonLines);
    for (pack, packing) in
        [(gzip as fn(&[u8]) -> Vec<u8>, Compression::Gzip), (zstd, Compression::Zstd)]
    {
        let mut packed = pack(&bytes);
        let middle = packed.len() / 2;
        packed[middle..middle + 40].fill(0xff);
        let report = read_partial(&packed[..]);
        match report.error.unwrap() {
            FormatError::Damaged { packing: found, .. } => assert_eq!(found, packing),
            // The output may be wrong before the decoder detects the corruption.
            error => assert!(error.to_string().contains("decoded content"), "{error}"),
        }
    }
    let mut random = SmallRng::seed_from_u64(5);
    for pack in [gzip, zstd] {
        let packed = pack(&bytes[..3000]);
        for _ in 0..300 {
            let mut damaged = packed.clone();
            let at = random.random_range(0..damaged.len());
            damaged[at] ^= 1 << random.random_range(0..8);
            drop(read_partial(&damaged[..]));
        }
    }
    let twice = gzip(&gzip(&bytes));
    let error = read(&twice[..]).unwrap_err();
    assert!(error.to_string().contains("compressed twice"), "{error}");
}

/// A small input that decompresses to `megabytes` MB of white space in a request.
fn bomb(megabytes: usize, end: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(b"{\"resourceSpans\":[").unwrap();
    let blank = vec![b' '; 1 << 20];
    for _ in 0..megabytes {
        encoder.write_all(&blank).unwrap();
    }
    encoder.write_all(end).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn a_decompression_bomb_stops_at_the_limits() {
    let packed = bomb(24, b"]}");
    assert!(packed.len() < 1 << 20);
    // Read as a whole: decompression stops at the limit.
    let options = ReadOptions { most_unpacked_bytes: 16 << 20, ..ReadOptions::default() };
    let error = read_with(&packed[..], options).error.unwrap();
    assert!(
        matches!(error, FormatError::UnpacksToTooMuch { packing: Compression::Gzip, .. }),
        "{error}"
    );
    assert!(read(&packed[..]).is_ok(), "24 MB are allowed by default");
    // As one string, in a stream: buffering stops at the limit.
    let options = ReadOptions { most_item_bytes: 4 << 20, ..ReadOptions::default() };
    for text in [&b"\"resource\":\""[..], b"{\"scopeSpans\":[{\"spans\":[{\"name\":\""] {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(b"{\"resourceSpans\":[").unwrap();
        encoder.write_all(if text[0] == b'{' { text } else { b"{\"x\":\"" }).unwrap();
        for _ in 0..24 {
            encoder.write_all(&vec![b'x'; 1 << 20]).unwrap();
        }
        let packed = encoder.finish().unwrap();
        let error = stream_with(&packed[..], options).unwrap().find_map(Result::err).unwrap();
        let FormatError::TooLarge { limit, position, .. } = error else { panic!("{error:?}") };
        assert_eq!((limit, position.line), (4 << 20, 1));
    }
    // The same for Jaeger JSON, read as a whole or in a stream.
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(b"{\"data\":[{\"traceID\":\"").unwrap();
    for _ in 0..24 {
        encoder.write_all(&vec![b'x'; 1 << 20]).unwrap();
    }
    let packed = encoder.finish().unwrap();
    let bounds = ReadOptions { most_unpacked_bytes: 16 << 20, ..options };
    let error = read_with(&packed[..], bounds).error.unwrap();
    assert!(matches!(error, FormatError::TooLarge { .. }), "{error}");
    let error = stream_with(&packed[..], bounds).unwrap().find_map(Result::err).unwrap();
    assert!(matches!(error, FormatError::TooLarge { .. }), "{error}");
}

#[test]
#[ignore = "medium: decompresses 64 MiB four times"]
fn compressed_padding_is_refused_before_it_is_parsed_medium_test() {
    let gzip = |bytes: &[u8]| {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    };

    // Enough lines for detection, to which NUL bytes would look binary.
    let line = |number| format!("INFO load{{n={number}}}: close time.busy=1ms time.idle=0ns\n");
    let log = String::from_iter((0..2_000).map(line));
    for (start, padding) in [(&*log, "\n"), (&log, "# filler\n"), (&log, "\0"), ("", "\0")] {
        let packed =
            [gzip(start.as_bytes()), gzip(padding.repeat(1 << 20).as_bytes()).repeat(1_024)]
                .concat();
        let error = match stream_with(&packed[..], ReadOptions::default()) {
            Ok(mut stream) => {
                let error = stream.find_map(Result::err).unwrap();
                assert!(stream.bytes_read() < 1 << 20);
                error
            }
            Err(error) => error,
        };
        assert!(error.to_string().contains("64 MiB of blank or repeated bytes"), "{error}");
    }
}

/// An input that cannot be read beyond its bytes.
struct FailingReader<'a>(&'a [u8]);

impl Read for FailingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 => Err(io::Error::from_raw_os_error(5)),
            bytes => Ok(bytes),
        }
    }
}

#[test]
fn io_errors_are_propagated() {
    let set = large(6, 5);
    for format in STREAMED {
        let bytes = written(&set, format);
        let report = read_partial(BufReader::new(FailingReader(&bytes)));
        assert!(matches!(report.error, Some(FormatError::Io(_))), "{format}: {:?}", report.error);
        assert_eq!(report.traces.spans.len(), set.spans.len(), "{format}");
    }
    let report = read_partial(BufReader::new(FailingReader(b"")));
    assert!(matches!(report.error, Some(FormatError::Io(_))));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn damage_never_panics_in_a_stream_long_test() {
    let mut random = SmallRng::seed_from_u64(12);
    let options = ReadOptions { batch_spans: 2, ..ReadOptions::default() };
    for seed in 0..40 {
        let set = Maker::comparable(seed).set();
        for format in STREAMED {
            let mut bytes = written(&set, format);
            for _ in 0..20 {
                let at = random.random_range(0..bytes.len());
                bytes[at] = random.random();
                let Ok(batches) = stream_with(&bytes[..], options) else { continue };
                let faults = batches.filter(Result::is_err).count();
                assert!(faults <= 1);
            }
        }
    }
}

#[test]
fn only_a_position_in_decoded_content_says_so() {
    let text = r#"{"resourceSpans":[{"scopeSpans":[{"scope":{"name":"订单服务"#;
    let utf16: Vec<u8> =
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();

    for (input, is_decoded, message) in [
        (
            text.as_bytes(),
            false,
            expect![
                "the OTLP JSON lines ends at byte 63 (line 1, column 64) before it is complete; 0 spans before it are intact (`raftlens convert --partial` extracts them); copy the file again, or wait until it is written"
            ],
        ),
        (
            &utf16[..],
            true,
            expect![
                "the OTLP JSON lines ends at byte 63 of the decoded content (line 1, column 64) before it is complete; 0 spans before it are intact (`raftlens convert --partial` extracts them); copy the file again, or wait until it is written"
            ],
        ),
    ] {
        let error = read_partial(input).error.unwrap();
        let FormatError::Cut { position, .. } = &error else { panic!("{error:?}") };

        assert_eq!((position.byte, position.is_unpacked), (text.len(), is_decoded));
        message.assert_eq(&error.to_string());
    }
}

#[test]
fn utf16_that_is_cut_within_a_character_is_incomplete() {
    let text = "\u{feff}{\"resourceSpans\":[{\"scopeSpans\":[] ";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let error = read_partial(&utf16[..utf16.len() - 1]).error.unwrap();
    assert!(matches!(error, FormatError::Cut { .. }), "{error}");
}
