//! The memory used to read a stream does not depend on its length.

use std::io::{self, BufReader, Read};

use raftlens_formats::{Format, stream};
use raftlens_test_support::edge_case_traces::{Maker, written};

use crate::{ALLOCATOR, lock_allocator};

const MIB: usize = 1 << 20;
/// The memory limit for a window, a batch and the interned strings.
const MAX_BYTES: usize = 24 * MIB;

/// `head`, `block` a number of times, `tail`.
struct Repeated<'a> {
    parts: [(&'a [u8], usize); 3],
    /// The part, and the next byte of it.
    at: (usize, usize),
}

impl Read for Repeated<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (part, byte) = &mut self.at;
        while let Some((bytes, times)) = self.parts.get_mut(*part) {
            if *times > 0 && *byte < bytes.len() {
                let read = (&bytes[*byte..]).read(buffer)?;
                *byte += read;
                return Ok(read);
            }
            *byte = 0;
            *times = times.saturating_sub(1);
            *part += usize::from(*times == 0);
        }
        Ok(0)
    }
}

/// The most that is allocated while `input` is read as a stream, beyond what was before; and how many
/// spans there were.
fn peak_of(input: impl Read) -> (usize, usize) {
    let before = ALLOCATOR.current_usage();
    ALLOCATOR.reset_peak_usage();
    let spans =
        stream(BufReader::new(input)).unwrap().map(|batch| batch.unwrap().spans.len()).sum();
    (ALLOCATOR.peak_usage() - before, spans)
}

/// One document with traces of three spans each, which `trace` writes by their number.
struct Traces {
    head: &'static str,
    trace: fn(usize) -> String,
    tail: &'static str,
    count: usize,
    written: usize,
    /// The bytes that were written and not yet read.
    text: Vec<u8>,
}

impl Read for Traces {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.text.is_empty() && self.written <= self.count {
            let text = match self.written {
                0 => self.head.to_owned(),
                number if number == self.count => (self.trace)(number) + self.tail,
                number => (self.trace)(number) + ",",
            };
            self.text = text.into_bytes();
            self.written += 1;
        }
        let read = buffer.len().min(self.text.len());
        buffer[..read].copy_from_slice(&self.text[..read]);
        self.text.drain(..read);
        Ok(read)
    }
}

fn zipkin(number: usize) -> String {
    let span = |at: usize| {
        format!(
            r#"{{"traceId":"{number:032x}","id":"{at:016x}","name":"step","timestamp":{number},"duration":5,
            "localEndpoint":{{"serviceName":"shop"}},"tags":{{"order":"{number}"}}}}"#
        )
    };
    [1, 2, 3].map(span).join(",")
}

fn chrome(number: usize) -> String {
    let span = |at: usize| {
        let event = |phase: &str, ts: usize, args: &str| {
            format!(
                r#"{{"ph":"{phase}","cat":"shop","id":"{number:032x}","pid":1,"tid":1,"ts":{ts},"name":"step","args":{{"span":{}{args}}}}}"#,
                number * 3 + at
            )
        };
        let ids = format!(r#","trace_id":"{number:032x}","span_id":"{at:016x}""#);
        event("b", 10 * at, &ids) + "," + &event("e", 10 * at + 5, "")
    };
    [1, 2, 3].map(span).join(",")
}

/// Complete events as profilers write them, callers behind what they called.
fn profiled(number: usize) -> String {
    let event = |(ts, dur): (usize, usize)| {
        let ts = 1_700_000_000_000_000 + 100 * number + ts;
        format!(
            r#"{{"ph":"X","cat":"cpu_op","name":"aten::addmm","pid":4711,"tid":4711,"ts":{ts},"dur":{dur},
            "args":{{"External id":{number},"Input type":"float"}}}}"#
        )
    };
    [(10, 20), (40, 20), (0, 90)].map(event).join(",")
}

#[test]
#[ignore = "long: a large input"]
fn memory_does_not_grow_with_the_stream_long_test() {
    let _alone = lock_allocator();
    let set = Maker::comparable(1).set();
    let line = written(&set, Format::OtlpJson);
    let group = line.trim_ascii_end().strip_prefix(b"{\"resourceSpans\":[").unwrap();
    let group = [group.strip_suffix(b"]}").unwrap(), b","].concat();
    let binary = written(&set, Format::OtlpProtobuf);
    let jaeger = written(&set, Format::JaegerJson);
    let traces = jaeger.trim_ascii_end().strip_prefix(b"{\"data\":[").unwrap();
    let end = traces.iter().rposition(|byte| *byte == b']').unwrap();
    let trace = [&traces[..end], b","].concat();
    let last = &traces[..end];
    for (name, [head, block, tail]) in [
        ("JSON lines", [&b""[..], &line, b""]),
        ("one document", [b"{\"resourceSpans\":[", &group, b"{}]}"]),
        ("protobuf", [b"", &binary, b""]),
        ("Jaeger JSON", [b"{\"data\":[", &trace, &[last, b"]}"].concat()]),
    ] {
        let of_size = |bytes: usize| Repeated {
            parts: [(head, 1), (block, bytes / block.len()), (tail, 1)],
            at: (0, 0),
        };
        let (small, few) = peak_of(of_size(8 * MIB));
        let (large, many) = peak_of(of_size(64 * MIB));
        assert!(many > 7 * few, "{name}: {few} and {many} spans");
        assert!(large < MAX_BYTES, "{name}: {large} bytes");
        assert!(large < small + 2 * MIB, "{name}: {small} bytes grew to {large}");
    }
    // Formats that do not say when a trace is complete.
    let events = r#"{"otherData":{"anchor_ns":"1"},"traceEvents":["#;
    for (name, head, trace, tail) in [
        ("Zipkin JSON", "[", zipkin as fn(usize) -> String, "]"),
        ("Chrome trace events", events, chrome, "]}"),
    ] {
        let (count, written, text) = (20_000, 0, Vec::new());
        let (large, spans) = peak_of(Traces { head, trace, tail, count, written, text });
        assert_eq!(spans, 60_000, "{name}");
        assert!(large < MAX_BYTES, "{name}: {large} bytes");
    }
    // Events of others come in any order, and wait for the end.
    let [(small, _), (large, spans)] = [100_000, 200_000].map(|count| {
        peak_of(Traces {
            head: "[",
            trace: profiled,
            tail: "]",
            count,
            written: 0,
            text: Vec::new(),
        })
    });
    let more_of_file = 100_000 * profiled(150_000).len();
    assert_eq!(spans, 600_000);
    assert!(large < small + more_of_file / 3, "{small} bytes grew to {large}");
}
