//! Logs and traces give the report of the plain files in any stack of envelopes, at any size.

use std::io::{BufReader, Cursor};

use expect_test::expect;
use proptest::prelude::*;
use raftlens_tracer::analysis::{Analysis, Finding, Input, Options};
use raftlens_tracer::model::find;
use raftlens_tracer::{analyze, format};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use crate::archives::{Member, tar, zip};
use crate::config;
use crate::encoding::{gzip, zstd};
use crate::logs::{Store, clock, log, stores};

/// The Unix time of 2025-05-06 08:00 UTC, in microseconds.
const START_US: u64 = 1_746_518_400_000_000;

/// One message of a pod.
#[derive(Clone)]
struct Message {
    pod: String,
    /// The time in its envelopes, in microseconds since [`START_US`].
    at_us: u64,
    text: String,
}

impl Message {
    fn time(&self) -> String {
        format!("2025-05-06T{}Z", clock(self.at_us))
    }

    fn time_ns(&self) -> String {
        ((START_US + self.at_us) * 1_000).to_string()
    }
}

/// What the pods write.
#[derive(Clone, Copy, Debug)]
enum Payload {
    Log(Store),
    Otlp,
    Tracing,
    Metrics,
}

fn payloads() -> impl Strategy<Value = Payload> {
    let others = prop::sample::select(vec![Payload::Otlp, Payload::Tracing, Payload::Metrics]);
    prop_oneof![3 => stores().prop_map(Payload::Log), 1 => others]
}

/// Returns the messages of the pod with this number. The last tenth of its spans is slow.
fn texts(payload: Payload, pod: u64, count: usize, random: &mut SmallRng) -> Vec<String> {
    let took_us =
        |index: u64| 10_000 + index % 7 + if index > count as u64 * 9 / 10 { 300_000 } else { 0 };
    let otlp = |index: u64| {
        let start_ns = (START_US + index * 1_000_000) * 1_000;
        let span = json!({
            "traceId": format!("{pod:016x}{index:016x}"), "spanId": "00000000000000a1", "name": "lend \u{1f4d6}",
            "startTimeUnixNano": start_ns.to_string(), "endTimeUnixNano": (start_ns + took_us(index) * 1_000).to_string(),
        });
        json!({"resourceSpans": [{
            "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "library"}}]},
            "scopeSpans": [{"spans": [span]}],
        }]})
    };
    let tracing = |index: u64| {
        let time = clock(index * 1_000_000 + pod + took_us(index));
        format!(
            "2025-05-06T{time}Z  INFO lend{{id={index}}}: library: close time.busy={}\u{b5}s time.idle=0ns",
            took_us(index)
        )
    };
    let bucket = |(bound, samples): (&str, u64)| {
        format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{bound}\"}} {}", samples * pod)
    };

    match payload {
        Payload::Log(store) => log(store, count, random),
        Payload::Otlp => (1..=count as u64).map(|index| otlp(index).to_string()).collect(),
        Payload::Tracing => (1..=count as u64).map(tracing).collect(),
        Payload::Metrics => [("0.008", 10), ("0.256", 90), ("+Inf", 90)].map(bucket).to_vec(),
    }
}

/// Returns the lines of a program that no table knows.
fn noise(count: u64) -> impl Iterator<Item = Message> {
    (0..count).map(|index| Message {
        pod: format!("web-{}", index % 3),
        at_us: index,
        text: format!("2025-05-06T08:00:00Z [WARN] GET /shelves/{index} {}", "is slow ".repeat(40)),
    })
}

fn each_line(message: &Message, wrap: impl Fn(&str) -> String) -> Message {
    let text = message.text.lines().map(wrap).collect::<Vec<_>>().join("\n");
    Message { text, ..message.clone() }
}

/// Puts the lines of a message into an envelope that does not name their source.
fn anonymous_envelope(kind: usize, message: &Message) -> Message {
    let time = message.time();
    each_line(message, |line| match kind {
        0 => format!("{time} stderr F {line}"),
        1 => json!({"log": format!("{line}\n"), "stream": "stderr", "time": time}).to_string(),
        2 => format!("\u{1b}[33m{line}\u{1b}[0m"),
        // The runtime splits a line anywhere.
        _ => {
            let middle = (0..=line.len() / 2).rev().find(|at| line.is_char_boundary(*at)).unwrap();
            format!("{time} stdout P {}\n{time} stdout F {}", &line[..middle], &line[middle..])
        }
    })
}

/// Saves the lines of all pods in the order of writing, each with the name of its pod.
fn as_lines(kind: usize, messages: &[Message]) -> String {
    let wrap = |message: &Message| {
        let (pod, time) = (&message.pod, message.time());
        each_line(message, |line| {
            match kind {
            0 => format!("[pod/{pod}/db] {line}"),
            1 => format!("{pod:<8} | {line}"),
            2 => format!("May 06 08:00:00 {pod} db[31]: {line}"),
            3 => format!("{time} {{container=\"db\", pod=\"{pod}\"}} {line}"),
            4 => format!("storage {pod} db {line}"),
            5 => format!("<30>1 {time} {pod} db 31 - [meta sequenceId=\"7\"] {line}"),
            _ => json!({"MESSAGE": line, "_HOSTNAME": pod, "__REALTIME_TIMESTAMP": (START_US + message.at_us).to_string()}).to_string(),
        }
        })
    };
    messages.iter().map(|message| wrap(message).text + "\n").collect()
}

/// Groups messages by pod, in the order of their first ones.
fn by_pod(messages: &[Message]) -> Vec<(&str, Vec<&Message>)> {
    let mut groups: Vec<(&str, Vec<&Message>)> = Vec::new();
    for message in messages {
        match groups.iter_mut().find(|(pod, _)| *pod == message.pod) {
            Some((_, group)) => group.push(message),
            None => groups.push((&message.pod, vec![message])),
        }
    }
    groups
}

fn plain_text(messages: &[&Message]) -> String {
    messages.iter().map(|message| format!("{}\n", message.text)).collect()
}

/// Saves the pods as the sections of a dump.
fn as_sections(messages: &[Message]) -> String {
    let section = |(pod, messages): (&str, Vec<&Message>)| {
        let names = format!("logs for container db of pod storage/{pod} ====");
        format!("==== START {names}\n{}==== END {names}\n", plain_text(&messages))
    };
    let events = json!({"kind": "NodeList", "apiVersion": "v1", "items": [{"message": "etcdserver: no leader"}]});
    format!("{events:#}\n{}", by_pod(messages).into_iter().map(section).collect::<String>())
}

/// Saves the messages as the JSON response of a search.
fn as_document(kind: usize, messages: &[Message]) -> Value {
    let all = |item: &dyn Fn(&Message) -> Value| messages.iter().map(item).collect::<Value>();
    let streams = |stream: &dyn Fn(&str, Value) -> Value, item: &dyn Fn(&Message) -> Value| {
        let of_pod =
            |(pod, own): (&str, Vec<&Message>)| stream(pod, own.into_iter().map(item).collect());
        by_pod(messages).into_iter().map(of_pod).collect::<Value>()
    };

    match kind {
        0 => json!({"status": "success", "data": {"result": streams(
            &|pod, values| json!({"stream": {"pod": pod}, "values": values}),
            &|message| json!([message.time_ns(), message.text]),
        )}}),
        1 => json!({"hits": {"hits": all(&|message| json!({"_source": {
            "@timestamp": message.time(), "message": message.text, "kubernetes": {"pod": {"name": message.pod}},
        }}))}}),
        2 => json!({"results": all(&|message| json!([
            {"field": "@timestamp", "value": message.time()},
            {"field": "@message", "value": message.text},
            {"field": "@logStream", "value": message.pod},
        ]))}),
        3 => json!({"resourceLogs": streams(
            &|pod, records| json!({
                "resource": {"attributes": [{"key": "k8s.pod.name", "value": {"stringValue": pod}}]},
                "scopeLogs": [{"logRecords": records}],
            }),
            &|message| json!({"timeUnixNano": message.time_ns(), "body": {"stringValue": message.text}}),
        )}),
        4 => json!({"tables": [{
            "columns": [{"name": "TimeGenerated"}, {"name": "PodName"}, {"name": "LogMessage"}],
            "rows": all(&|message| json!([message.time(), message.pod, message.text])),
        }]}),
        // The name of a stream follows its records.
        _ => streams(
            &|pod, events| json!({"events": events, "logStreamName": pod}),
            &|message| json!({"timestamp": message.time(), "message": message.text}),
        ),
    }
}

fn as_table(separator: &str, messages: &[Message]) -> String {
    let quote = |cell: &str| format!("\"{}\"", cell.replace('"', "\"\""));
    let row = |message: &Message| {
        let labels = json!({"pod": message.pod}).to_string();
        [&labels, &message.time(), &message.text].map(|cell| quote(cell)).join(separator) + "\r\n"
    };
    ["labels", "Time", "Line\r\n"].join(separator) + &messages.iter().map(row).collect::<String>()
}

/// Saves messages in a random stack of envelopes, and returns the bytes with a description.
fn save(messages: &[Message], random: &mut SmallRng) -> (Vec<u8>, String) {
    let inner: Vec<usize> =
        (0..random.random_range(0..3)).map(|_| random.random_range(0..4)).collect();
    let wrap = |message: &Message| {
        inner.iter().fold(message.clone(), |text, kind| anonymous_envelope(*kind, &text))
    };
    let mut messages: Vec<Message> = messages.iter().map(wrap).collect();

    // A search lists the newest message first, unless it is told otherwise.
    let (outer, kind, is_reversed) =
        (random.random_range(0..6), random.random_range(0..6), random.random());
    if outer >= 3 && is_reversed {
        messages.reverse();
    }
    let text = match outer {
        0 | 1 => as_lines(kind + outer, &messages),
        2 => as_sections(&messages),
        3 => as_document(kind, &messages).to_string(),
        4 => format!("{:#}", as_document(kind, &messages)),
        _ => as_table([",", ";", "\t"][kind % 3], &messages),
    };

    let container = random.random_range(0..8);
    let bytes = match container {
        0 => gzip(text.as_bytes()),
        1 => zstd(&tar(&[("bundle/export", text.as_bytes())])),
        2 => zip(&[Member::deflated("export", text.into_bytes())]),
        3 => [&[0; 70_000], text.as_bytes()].concat(),
        _ => text.into_bytes(),
    };
    (
        bytes,
        format!(
            "inner {inner:?}, outer {outer}, kind {kind}, reversed {is_reversed}, container {container}"
        ),
    )
}

fn analyzed(files: Vec<(String, Vec<u8>)>, buffer_bytes: usize) -> Result<Analysis, String> {
    let input = |(name, bytes)| {
        Input::Reader(name, Box::new(BufReader::with_capacity(buffer_bytes, Cursor::new(bytes))))
    };
    analyze(files.into_iter().map(input), &Options::default()).map_err(|error| error.to_string())
}

/// Returns what the report on some files says, apart from the files and lines that it cites.
fn answer(
    files: Vec<(String, Vec<u8>)>,
    payload: Payload,
    buffer_bytes: usize,
) -> Result<Vec<String>, String> {
    // The pods give `tracing` output the services that its plain files lack, so only spans can agree.
    if let Payload::Tracing = payload {
        let spans =
            files.iter().flat_map(|(_, bytes)| format::read_partial(&bytes[..]).traces.spans);
        let mut spans: Vec<_> =
            spans.map(|span| format!("{} {} {}", span.name, span.start_ns, span.end_ns)).collect();
        spans.sort_unstable();
        return Ok(spans);
    }

    let analysis = analyzed(files, buffer_bytes)?;
    let breakdown = analysis.breakdown();
    let counts = (breakdown.input.spans, breakdown.reads.logged, breakdown.writes.logged);
    let members = breakdown.logs.as_ref().map(|logs| (&logs.members, logs.dumps));
    let findings = analysis.report().findings.iter().map(|found| {
        let Finding { headline, confidence, impact, at_fault, .. } = found;
        let (affected, excess_ns) = (impact.affected, impact.excess_ns);
        format!("{headline} {confidence} {affected} {excess_ns} {at_fault:?}")
    });
    Ok(findings.chain([format!("{counts:?} {members:?}")]).collect())
}

/// Returns the messages of three pods after those of others, and the plain file of each of the three.
fn cluster(
    payload: Payload,
    count: usize,
    noisy: u64,
    random: &mut SmallRng,
) -> (Vec<Message>, Vec<(String, Vec<u8>)>) {
    let mut messages = Vec::new();
    for pod in 1..=3 {
        let message = |(text, index): (String, u64)| Message {
            pod: format!("db-{pod}"),
            at_us: noisy + 3 * index + pod,
            text,
        };
        messages.extend(texts(payload, pod, count, random).into_iter().zip(0..).map(message));
    }
    messages.sort_by_key(|message| message.at_us);

    let file =
        |(pod, own): (&str, Vec<&Message>)| (format!("{pod}.log"), plain_text(&own).into_bytes());
    let files = by_pod(&messages).into_iter().map(file).collect();
    (noise(noisy).chain(messages).collect(), files)
}

proptest! {
    #![proptest_config(config(120))]

    /// The counts put a source on both sides of its block of 64 KB, and the other pods on both sides
    /// of the prefix that detection sees and of a chunk.
    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn any_stack_gives_the_report_of_the_plain_files_long_test(payload in payloads(), seed: u64) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let (count, noisy) = (*[2, 30, 500].choose(random).unwrap(), *[0, 5, 500].choose(random).unwrap());
        let (messages, files) = cluster(payload, count, noisy, random);
        let expected = answer(files, payload, 1 << 20).unwrap();

        let (bytes, stack) = save(&messages, random);
        let actual = answer(vec![("saved".to_owned(), bytes)], payload, random.random_range(1..200_000));
        prop_assert_eq!(actual, Ok(expected), "{} of {} after {}", stack, count, noisy);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_document_that_is_too_large_to_index_gives_the_same_report_long_test() {
    let payload = Payload::Log(Store::EtcdJson);
    let (mut messages, files) = cluster(payload, 40, 0, &mut SmallRng::seed_from_u64(1));
    let expected = answer(files, payload, 1 << 20).unwrap();

    // One pod alone exceeds the 4 MB that are indexed at once.
    let filler =
        json!({"level": "info", "caller": "etcdserver/server.go:1", "msg": "x".repeat(5_000)});
    let filler = Message { pod: "db-1".to_owned(), at_us: 999, text: filler.to_string() };
    messages.extend(vec![filler; 900]);
    messages.reverse();

    for kind in 0..6 {
        let bytes = as_document(kind, &messages).to_string().into_bytes();
        let actual = answer(vec![("saved".to_owned(), bytes)], payload, 8_192).unwrap();
        assert_eq!(actual, expected, "document {kind}");
    }
}

#[test]
fn every_line_is_used_ignored_or_unreadable() {
    let (mut messages, _) =
        cluster(Payload::Log(Store::EtcdText), 4, 6, &mut SmallRng::seed_from_u64(1));
    let last = messages.last_mut().unwrap();
    last.text.truncate(last.text.find("with result").unwrap());

    let analysis =
        analyzed(vec![("saved".to_owned(), as_lines(0, &messages).into_bytes())], 8_192).unwrap();
    let sources = analysis.breakdown().input.sources.iter();
    let mut counts: Vec<_> = sources
        .map(|source| {
            (&*source.labels, &*source.program, source.used, source.ignored(), source.unreadable)
        })
        .collect();
    counts.sort_unstable();

    let expected = [
        ("db-1/db", "etcd", 4, 0, 0),
        ("db-2/db", "etcd", 4, 0, 0),
        ("db-3/db", "etcd", 3, 0, 1),
        ("web-0/db", "", 0, 2, 0),
        ("web-1/db", "", 0, 2, 0),
        ("web-2/db", "", 0, 2, 0),
    ];
    assert_eq!(counts, expected);
}

#[test]
fn an_export_of_other_programs_is_refused_with_advice() {
    let bytes = as_document(1, &noise(9).collect::<Vec<_>>()).to_string().into_bytes();
    let error = analyzed(vec![("saved".to_owned(), bytes)], 8_192).err().unwrap();
    expect!["saved: a log bundle or export without a line of a known store is not read; pass the logs of etcd, kube-apiserver, TiKV or another store, such as those of kubectl -n kube-system logs -l component=etcd --prefix --tail=-1"].assert_eq(&error);
}

#[test]
fn a_coloured_line_does_not_change_the_format() {
    let table = "trace_id,span_id,name,start_ms,duration_ms\na1,b1,lend,1748736000000,5\n";
    let metrics = texts(Payload::Metrics, 1, 0, &mut SmallRng::seed_from_u64(1)).join("\n");

    for text in [table, &metrics] {
        let (first, rest) = text.split_once('\n').unwrap();
        let coloured = format!("\u{1b}[1m{first}\u{1b}[0m\n{rest}");
        let spans = |text: &str| format::read(text.as_bytes()).unwrap().traces.spans;
        assert_eq!(spans(&coloured), spans(text));
    }
}

#[test]
fn a_record_that_a_shipper_has_split_into_fields_is_joined() {
    let (time, message) = ("2025-05-06T08:00:09Z", "apply request took too long");
    let parsed =
        json!({"caller": "etcdserver/util.go:170", "took": "1.5s", "prefix": "read-only range "});
    let mut flat = json!({"_msg": message, "_time": time, "kubernetes.pod_name": "db-1"});
    flat.as_object_mut().unwrap().extend(parsed.as_object().cloned().unwrap());

    for saved in [
        flat.to_string(),
        json!({"message": message, "timestamp": time, "tags": ["pod_name:db-1"], "attributes": parsed}).to_string(),
        format!("time,pod,json.caller,json.msg,json.took,json.prefix\n{time},db-1,wal/wal.go:1,{message},1.5s,read-only range \n"),
    ] {
        let traces = format::read(saved.as_bytes()).unwrap().traces;
        let read = traces.spans.iter().find(|span| span.attribute("log.request").is_some()).unwrap();
        let node = find(&traces.resources[read.resource as usize].attributes, "service.instance.id");

        assert_eq!((read.end_ns, read.duration_ns()), ((START_US + 9_000_000) * 1_000, 1_500_000_000), "{saved}");
        assert_eq!(node.and_then(|name| name.as_str()), Some("db-1"), "{saved}");
    }
}
