//! Results do not depend on the thread count, also for corrupt or misleading inputs.

use std::io::BufReader;
use std::num::NonZeroUsize;

use raftlens_formats::internal::format;
use raftlens_formats::{Format, FormatError, ReadOptions, Threads};
use raftlens_model::{Resource, Span, TraceSet};
use raftlens_test_support::realistic_spans;

fn threads(count: usize) -> Threads {
    Threads::new(NonZeroUsize::new(count).unwrap())
}

/// The same spans as OTLP JSON lines, as Jaeger JSON, and as Jaeger JSON with a document on each line.
fn files(requests: usize) -> [String; 3] {
    let mut maker = realistic_spans::Maker::new(1);
    let (mut lines, mut jaeger, mut all) = (Vec::new(), Vec::new(), TraceSet::default());
    let mut documents = Vec::new();
    for _ in 0..requests {
        let request = maker.request(100);
        format::write(&request, &mut lines, Format::OtlpJsonLines).unwrap();
        let mut document = Vec::new();
        format::write(&request, &mut document, Format::JaegerJson).unwrap();
        documents.extend(document.into_iter().filter(|byte| *byte != b'\n').chain(*b"\n"));
        all.append(request);
    }
    format::write(&all, &mut jaeger, Format::JaegerJson).unwrap();
    [lines, jaeger, documents].map(|bytes| String::from_utf8(bytes).unwrap())
}

/// The file, and variants with an anomaly far from its start.
fn variants(file: &str) -> [String; 6] {
    let (first, last) = file.split_at(file.len() / 3 * 2);
    let with = |old: &str, new: &str| format!("{first}{}", last.replace(old, new));
    [
        file.to_owned(),
        first.to_owned(),
        with("\"key\"", "key"),
        // False line and trace boundaries.
        with("\"key\"", "\n\"key\""),
        with("\"key\"", "\"more\":[1,{\"spans\":[]}],\"key\""),
        // Spans without an id, which are counted.
        with("\"spanI", "\"noI"),
    ]
}

type Batch = Result<TraceSet, String>;

fn batches(stream: impl Iterator<Item = Result<TraceSet, FormatError>>) -> Vec<Batch> {
    stream.map(|batch| batch.map_err(|error| error.to_string())).collect()
}

fn content(batches: &[Batch]) -> Vec<(&Resource, Span)> {
    let spans =
        batches.iter().flatten().flat_map(|set| set.spans.iter().map(move |span| (set, span)));
    spans
        .map(|(set, span)| {
            (&set.resources[span.resource as usize], Span { resource: 0, ..span.clone() })
        })
        .collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn streams_do_not_depend_on_the_thread_count_long_test() {
    for (case, file) in files(40).iter().flat_map(|file| variants(file)).enumerate() {
        let open = || format::stream(BufReader::new(file.as_bytes())).unwrap();
        let (mut plain, mut sectioned) = (open(), open().with_threads(threads(1)));
        let (expected, alone) = (batches(&mut plain), batches(&mut sectioned));
        assert!(alone.len() > expected.len(), "{case} was not read in sections");
        assert!(content(&alone) == content(&expected), "{case}");
        assert_eq!(alone.last().unwrap().as_ref().err(), expected.last().unwrap().as_ref().err());
        assert_eq!(sectioned.notices(), plain.notices(), "{case}");
        for count in [2, 7] {
            assert!(batches(open().with_threads(threads(count))) == alone, "{case} on {count}");
        }
    }
}

/// Lists whose items need each other: Chrome's events, and Zipkin's spans, whose halves share an id.
fn lists() -> [String; 2] {
    let mut chrome = Vec::new();
    format::write(&realistic_spans::Maker::new(1).request(5_000), &mut chrome, Format::ChromeJson)
        .unwrap();
    let half = |at: usize| {
        let (trace, kind) = (at / 2 + 1, ["CLIENT", "SERVER"][at % 2]);
        format!(
            r#"{{"traceId":"{trace:x}","id":"1","kind":"{kind}","timestamp":{trace},"duration":5,
            "localEndpoint":{{"serviceName":"{kind}"}},"tags":{{"key":"grün {at}"}}}}"#
        )
    };
    let zipkin = format!("[{}]", (0..30_000).map(half).collect::<Vec<_>>().join(","));
    [String::from_utf8(chrome).unwrap(), zipkin]
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn parsing_ahead_gives_the_same_spans_long_test() {
    for (case, file) in lists().iter().enumerate() {
        let at = (file.len() / 3 * 2..).find(|at| file[*at..].starts_with("\"")).unwrap();
        let (first, last) = file.split_at(at);
        let with = |old: &str, new: &str| format!("{first}{}", last.replace(old, new));
        // A false item boundary.
        let alike = r#""more":[{"ph":"X","ts":1},{"traceId":"7","id":"7"}],"name":"#;
        let misleading =
            with("\"name\":", alike).replace("\"kind\":", &format!("{alike}\"\",\"kind\":"));
        for file in [file.clone(), first.to_owned(), with("},", "}"), misleading] {
            let open = || format::stream(BufReader::new(file.as_bytes())).unwrap();
            let [plain, alone] = [batches(open()), batches(open().with_threads(threads(1)))];
            assert!(content(&alone).len() > 2_000 && content(&alone) == content(&plain), "{case}");
            assert_eq!(alone.last().unwrap().as_ref().err(), plain.last().unwrap().as_ref().err());
            assert!(batches(open().with_threads(threads(3))) == alone, "{case}");
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn whole_reads_do_not_depend_on_the_thread_count_long_test() {
    for (case, file) in files(40).iter().flat_map(|file| variants(file)).enumerate() {
        let (bytes, options) = (file.as_bytes(), ReadOptions::default());
        let [plain, beside] = [
            format::read_with_notices(bytes, options),
            format::read_with_threads(bytes, options, threads(3)),
        ]
        .map(|(report, notices)| {
            (report.traces, report.warnings, report.error.map(|report| report.to_string()), notices)
        });
        assert!(plain == beside, "{case}");
    }
}
