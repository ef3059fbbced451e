//! Logs of every store give the same requests however they were saved, split or wrapped, and lines
//! that cannot be used are reported.

use std::io::BufReader;

use proptest::prelude::*;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::Notice;
use raftlens_logs::readers::{Deduplicator, name_file};
use raftlens_tracer::format::ReadOptions;
use raftlens_tracer::model::{Span, TraceSet};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

use crate::config;
use crate::encoding::{gzip, zstd};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Store {
    EtcdJson,
    EtcdText,
    Tikv,
    TidbSlowLog,
    Kubernetes,
    Consul,
    Nats,
    Cockroach,
    Kudu,
    Kine,
}

pub(crate) fn stores() -> impl Strategy<Value = Store> {
    use Store::*;
    let all =
        [EtcdJson, EtcdText, Tikv, TidbSlowLog, Kubernetes, Consul, Nats, Cockroach, Kudu, Kine];
    proptest::sample::select(all.to_vec())
}

/// Formats microseconds since 08:00 as a time of day.
pub(crate) fn clock(us: u64) -> String {
    let seconds = us / 1_000_000;
    format!(
        "{:02}:{:02}:{:02}.{:06}",
        8 + seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60,
        us % 1_000_000
    )
}

/// Returns the records of one slow request. A file may begin between two records.
fn request(store: Store, id: u64, end_us: u64, took_ms: u64) -> Vec<String> {
    let (start, end) = (clock(end_us - 1_000 * took_ms), clock(end_us));
    let (seconds, key) =
        (took_ms as f64 / 1e3, format!("/shelf/{}", "b".repeat(id as usize % 9 + 1)));
    vec![match store {
        Store::EtcdJson => {
            return vec![
                format!(
                    r#"{{"level":"warn","ts":"2025-05-06T{end}Z","caller":"etcdserver/util.go:170","msg":"apply request took too long","took":"{took_ms}ms","expected-duration":"100ms","prefix":"read-only range ","request":"key:\"{key}{id}\" ","response":"range_response_count:1 size:77"}}"#
                ),
                format!(
                    r#"{{"level":"info","ts":"2025-05-06T{end}Z","caller":"traceutil/trace.go:171","msg":"trace[{id}] range","detail":"{{range_begin:{key}{id}; range_end:; response_count:1; }}","duration":"{took_ms}ms","start":"2025-05-06T{start}Z","end":"2025-05-06T{end}Z","steps":["trace[{id}] 'agreement among raft nodes before linearized reading'  (duration: {}ms)"],"step_count":1}}"#,
                    took_ms - 2
                ),
            ];
        }
        Store::EtcdText => format!(
            r#"2025-05-06 {end} W | etcdserver: read-only range request "key:\"{key}{id}\" " with result "range_response_count:1 size:77" took too long ({took_ms}ms) to execute"#
        ),
        Store::Tikv => format!(
            "[2025/05/06 {end} +00:00] [INFO] [tracker.rs:254] [slow-query] [region_id={id}] [remote_host=ipv4:10.1.1.1:4000] [total_lifetime={took_ms}ms] [wait_time={}ms] [total_process_time=9ms] [tag=select]",
            took_ms - 9
        ),
        Store::TidbSlowLog => format!(
            "# Time: 2025-05-06T{end}Z\n# Txn_start_ts: {id}\n# Query_time: {seconds}\n# Cop_time: {seconds} Process_time: 0.011 Wait_time: {0} Request_count: 1 Total_keys: {id} Process_keys: 3 Get_snapshot_time: 0.001 Rocksdb_block_read_count: 12\n# Cop_wait_avg: {0} Cop_wait_p90: {0} Cop_wait_max: {0} Cop_wait_addr: 10.1.1.2:20160\n# Succ: true\nSELECT title FROM books WHERE id = {id};",
            (took_ms - 20) as f64 / 1e3
        ),
        Store::Kubernetes => format!(
            "I0506 {end}       1 trace.go:205] Trace[{id}]: \"List\" url:/api/v1{key},user-agent:kubectl,client:10.1.1.9 (06-May-2025 {start}) (total time: {took_ms}ms):\nTrace[{id}]: ---\"Listing from storage done\" {}ms ({end})\nTrace[{id}]: [{seconds}s] [{seconds}s] END",
            took_ms - 3
        ),
        Store::Consul => format!(
            "2025-05-06T{end}Z [DEBUG] agent.http: Request finished: method=GET url=/v1/kv{key}{id} from=10.1.1.9:51234 latency={took_ms}ms"
        ),
        Store::Nats => format!(
            "[7] 2025/05/06 {end} [WRN] 10.1.1.9:51234 - cid:{id} - \"v1.31.0:go:reader of the {key}\" - Readloop processing time: {took_ms}ms"
        ),
        Store::Cockroach => format!(
            "W250506 {end} {id} kv/kvserver/liveness/liveness.go:906 [T1,n1,liveness-hb,key={key}] 61  slow heartbeat took {took_ms}ms; err=context deadline exceeded"
        ),
        Store::Kudu => format!(
            "2025-05-06 {end} W {id} long_operation_tracker.cc:155] T 4f2a P 91bc of {key}: Read took a long time: {took_ms}ms"
        ),
        Store::Kine => format!(
            "time=\"2025-05-06T{end}Z\" level=info msg=\"Slow SQL (started: at once) (total time: {took_ms}ms): SELECT name FROM kine WHERE name LIKE {key}{id}\""
        ),
    }]
}

/// Returns the records of `count` requests, some of which are concurrent.
pub(crate) fn log(store: Store, count: usize, random: &mut SmallRng) -> Vec<String> {
    let mut end_us = 10_000_000;
    let mut next = |id| {
        end_us += random.random_range(1..if id % 4 == 0 { 900 } else { 900_000 });
        request(store, id, end_us, random.random_range(1_000..4_000))
    };
    (1..=count as u64).flat_map(&mut next).collect()
}

fn text(records: &[String]) -> String {
    records.iter().map(|record| format!("{record}\n")).collect()
}

fn read(bytes: &[u8], chunk_bytes: usize, batch_spans: usize) -> (Vec<TraceSet>, Vec<Notice>) {
    let options = ReadOptions { batch_spans, ..ReadOptions::default() };
    let mut stream =
        format::stream_with(BufReader::with_capacity(chunk_bytes, bytes), options).unwrap();
    let batches = stream.by_ref().map(Result::unwrap).collect();
    (batches, stream.notices())
}

/// Reads files as the CLI does: a batch of each in turn.
fn read_files(files: &[(String, Vec<u8>)], batch_spans: usize) -> Vec<TraceSet> {
    let open = |(_, bytes): &(String, Vec<u8>)| read(bytes, 4_096, batch_spans).0.into_iter();
    let mut streams: Vec<_> = files.iter().map(open).collect();
    let (mut deduplicator, mut batches) = (Deduplicator::default(), Vec::new());
    while streams.iter().any(|stream| stream.len() > 0) {
        for (index, stream) in streams.iter_mut().enumerate() {
            let Some(mut batch) = stream.next() else { continue };
            name_file(&mut batch, &files[index].0);
            deduplicator.filter(index, &mut batch);
            batches.push(batch);
        }
    }
    batches.push(deduplicator.finish());
    batches
}

/// Returns the start and end of every request and of its steps, sorted.
fn timings(batches: &[TraceSet]) -> Vec<(bool, u64, u64)> {
    let spans = batches.iter().flat_map(|batch| &batch.spans);
    let timing = |span: &Span| (span.parent_span_id.is_none(), span.start_ns, span.end_ns);
    let mut all: Vec<_> =
        spans.filter(|span| span.attribute("log.event").is_none()).map(timing).collect();
    all.sort_unstable();
    all
}

fn requests(batches: &[TraceSet]) -> usize {
    timings(batches).iter().filter(|(is_root, ..)| *is_root).count()
}

fn plain(text: &str) -> (Vec<TraceSet>, Vec<Notice>) {
    read(text.as_bytes(), 1 << 20, 512)
}

fn map_lines(text: &str, change: impl Fn(&str) -> String) -> String {
    text.lines().map(|line| change(line) + "\n").collect()
}

/// Wraps like `fmt`: at spaces, which are dropped; a longer word overflows.
fn wrap_words(line: &str, width: usize) -> String {
    let mut lines = vec![String::new()];
    for word in line.split(' ') {
        match lines.last_mut().unwrap() {
            last if last.is_empty() => last.push_str(word),
            last if last.len() + 1 + word.len() <= width => *last = format!("{last} {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}

/// Wraps like `fold`.
fn wrap_column(line: &str, width: usize) -> String {
    let pieces = line.as_bytes().chunks(width).map(|piece| str::from_utf8(piece).unwrap());
    pieces.collect::<Vec<_>>().join("\n")
}

proptest! {
    #![proptest_config(config(60))]

    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn encoding_and_chunking_do_not_matter_long_test(store in stores(), seed: u64, count in 1..500_usize) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let original = text(&log(store, count, random));
        let (expected, notices) = plain(&original);
        prop_assert_eq!((requests(&expected), notices), (count, vec![]));
        let space = [" ", "\u{a0}", "\u{202f}"][random.random_range(0..3)];
        let line_end = ["\n", "\r\n", "\r"][random.random_range(0..3)];
        let mark = ["", "\u{feff}"][random.random_range(0..2)];
        let body = if random.random() { original.trim_end() } else { &original };
        let saved = format!("{mark}{}", body.replace(' ', space).replace('\n', line_end));
        let (head, tail) = saved.as_bytes().split_at(random.random_range(0..saved.len()));
        let bytes = match random.random_range(0..3) {
            0 => [gzip(head), gzip(tail)].concat(),
            1 => [zstd(head), zstd(tail)].concat(),
            _ => [head, tail].concat(),
        };
        let (actual, notices) = read(&bytes, random.random_range(1..9_000), random.random_range(1..99));
        prop_assert_eq!(notices, vec![]);
        prop_assert!(timings(&actual) == timings(&expected), "{:?} {:?}", space, line_end);
    }

    #[test]
    fn overlapping_files_count_each_request_once(store in stores(), seed: u64, count in 4..80_usize) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let records = log(store, count, random);
        let mut cuts = [0, random.random_range(1..records.len()), random.random_range(1..records.len()), records.len()];
        cuts.sort_unstable();
        let mut files = Vec::new();
        for (index, range) in cuts.windows(2).enumerate().filter(|(_, range)| range[0] < range[1]) {
            let start = range[0].saturating_sub(random.random_range(0..3) * random.random_range(0..9));
            let bytes = text(&records[start..range[1]]).into_bytes();
            files.push((format!("db.log.{index}"), if random.random() { gzip(&bytes) } else { bytes }));
        }
        files.shuffle(random);
        let actual = read_files(&files, random.random_range(1..40));
        prop_assert_eq!(timings(&actual), timings(&plain(&text(&records)).0));
    }

    #[test]
    fn a_journal_repeats_the_pod_log(store in stores(), seed: u64, count in 1..40_usize) {
        prop_assume!(store != Store::TidbSlowLog);
        let original = text(&log(store, count, &mut SmallRng::seed_from_u64(seed)));
        let journal = map_lines(&original, |line| format!("May 06 08:00:00 rack4 db[31]: {line}"));
        let files = [("pod.txt".to_owned(), original.into_bytes()), ("journal.txt".to_owned(), journal.into_bytes())];
        prop_assert_eq!(requests(&read_files(&files, 16)), count);
    }

    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn wrapped_lines_are_rejoined_long_test(store in stores(), seed: u64, count in 4..300_usize, width in 70..100_usize, at_words: bool) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let original = text(&log(store, count, random));
        let wrap = if at_words { wrap_words } else { wrap_column };
        let wrapped = map_lines(&original, |line| wrap(line, width));
        let (actual, _) = read(wrapped.as_bytes(), random.random_range(1..9_000), 32);
        prop_assert_eq!(requests(&actual), count);
        prop_assert!(timings(&actual) == timings(&plain(&original).0));
    }

    #[test]
    fn truncated_lines_are_reported_and_invent_no_duration(store in stores(), seed: u64, width in 90..330_usize, mark in prop::sample::select(vec![">", "\u{2026}", ""])) {
        let original = text(&log(store, 30, &mut SmallRng::seed_from_u64(seed)));
        let cut = |line: &str| line.get(..width).filter(|_| line.len() > width).map_or(line.to_owned(), |start| format!("{start}{mark}"));
        let (report, notices) = format::read_with_notices(map_lines(&original, cut).as_bytes(), ReadOptions::default());
        let (actual, expected) = (timings(&[report.traces]), timings(&plain(&original).0));
        let is_reported = |notice: &Notice| matches!(notice, Notice::TruncatedLines(_) | Notice::SkippedRecords(_));
        prop_assert!(actual == expected || report.error.is_some() || notices.iter().any(is_reported));
        prop_assert!(actual.iter().all(|timing| !timing.0 || expected.contains(timing)));
    }
}

#[test]
fn a_line_that_repeats_in_one_file_counts_each_time() {
    let line = request(Store::EtcdText, 1, 9_000_000, 1_500).remove(0);
    let file =
        |name: &str, copies| (name.to_owned(), text(&vec![line.clone(); copies]).into_bytes());
    assert_eq!(requests(&read_files(&[file("a.log", 3)], 8)), 3);
    assert_eq!(
        requests(&read_files(&[file("a.log.1", 2), file("a.log", 3), file("copy", 1)], 8)),
        3
    );
}

#[test]
fn equal_lines_of_different_nodes_count_for_each() {
    let lines = text(&log(Store::EtcdText, 9, &mut SmallRng::seed_from_u64(1)));
    let with_id = |id: &str| {
        format!(
            "2025-05-06 08:00:00.000000 I | etcdserver: starting member {id} in cluster c1\n{lines}"
        )
    };
    let with_host =
        |host: &str| map_lines(&lines, |line| format!("May 06 08:00:00 {host} etcd[3]: {line}"));
    for logs in [[with_id("a1"), with_id("b2")], [with_host("rack1"), with_host("rack11")]] {
        let files = logs.map(|log| ("etcd.log".to_owned(), log.into_bytes()));
        assert_eq!(requests(&read_files(&files, 8)), 18);
    }
}

#[test]
fn a_statement_without_a_duration_is_counted() {
    let whole = text(&log(Store::TidbSlowLog, 5, &mut SmallRng::seed_from_u64(1)));
    let (batches, notices) = plain(&whole.replacen("# Query_time: ", "# Query_time: x", 2));
    assert_eq!((requests(&batches), notices), (3, vec![Notice::SkippedRecords(2)]));
}

#[test]
fn a_multibyte_character_anywhere_keeps_the_time() {
    let line = request(Store::Tikv, 1, 9_000_000, 1_500).remove(0);
    let expected = timings(&plain(&line).0);
    for padding in 0..4 {
        let tag = format!("[tag={}{}]", "x".repeat(padding), "\u{20ac}".repeat(30));
        assert_eq!(timings(&plain(&line.replace("[tag=select]", &tag)).0), expected);
    }
}

#[test]
fn a_kubernetes_header_that_is_cut_inside_its_total_time_gives_no_request() {
    let whole = text(&request(Store::Kubernetes, 1, 9_000_000, 1_097));
    for rest in ["1097m", "1097", "10"] {
        let (batches, notices) = plain(&whole.replace("1097ms):", rest));
        assert_eq!((requests(&batches), notices), (0, vec![Notice::TruncatedLines(1)]), "{rest}");
    }
}

#[test]
fn a_log_is_recognized_when_every_known_message_is_wrapped() {
    let original = text(&log(Store::Kine, 20, &mut SmallRng::seed_from_u64(9)));
    assert_eq!(requests(&plain(&map_lines(&original, |line| wrap_words(line, 70))).0), 20);
}

#[test]
fn concurrent_requests_for_different_keys_are_not_merged() {
    // The file begins between the two lines of the first request.
    let records = [
        request(Store::EtcdJson, 1, 9_000_000, 1_500),
        request(Store::EtcdJson, 2, 9_000_300, 1_502),
    ]
    .concat();
    let file = |name: &str, records: &[String]| (name.to_owned(), text(records).into_bytes());
    let files = [file("db.log.1", &records), file("db.log", &records[1..])];
    assert_eq!(requests(&read_files(&files, 8)), 2);
}

#[test]
fn a_request_that_is_cut_inside_its_first_field_is_reported() {
    let line = request(Store::Kine, 1, 9_000_000, 1_500).remove(0);
    assert_eq!(plain(&line[..91]).1, [Notice::SkippedRecords(1)]);
}
