//! Verdicts on slow statements from the logs of TiDB, TiKV and TiFlash, in the forms that users export.
//!
//! The inputs in `tests/tidb_logs/` were written for this test after the formats of versions 2.1 to 8.5; no
//! real cluster logged them.

use std::fs;
use std::path::{Path, PathBuf};

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::{JudgedRead, Totals};
use raftlens_formats::internal::format;
use raftlens_logs::readers::name_file;
use raftlens_logs::rules::cluster::Logs;
use raftlens_model::{Span, TraceSet};

/// Each input (a file or a directory), its cause, and the text that the verdict must contain.
const CASES: &[(&str, &str, &[&str])] = &[
    ("queue-3.0.log", "store_queue", &["10.7.1.6:20160", "Wait_time: 4.01"]),
    ("slow-2.1.log", "store_queue", &["Wait_time: 1m12.212s", "slow-2.1.log:1"]),
    ("requests.log", "lock_wait", &["txnLockFast × 2", "region 7301", "1.25 s of 1.41 s"]),
    ("tikv-2.1.log", "store_queue", &["wait takes=4.09 s", "region 7301"]),
    ("tikv-2.1-scan.log", "large_range", &["1097893 keys", "region 57"]),
    ("locks.log", "lock_wait", &["LockKeys_time: 7.44"]),
    ("commit-locks-4.0.log", "lock_wait", &["txnLock × 3"]),
    ("timestamp.log", "timestamp_oracle", &["Wait_TS: 1.88"]),
    ("statistics.log", "planning", &["Opt_stats_sync_wait: 1.1"]),
    ("client.log", "slow_client", &["Write_sql_response_total: 29.4"]),
    ("deleted-keys.log", "engine_tombstones", &["1900400 tombstones", "10.7.1.5:20160"]),
    ("versions-4.0.log", "many_revisions", &["1400300 versions", "for 7 keys"]),
    ("blocks.log", "engine_blocks", &["Rocksdb_block_read_time: 4.2"]),
    ("limit.log", "resource_limit", &["Time_queued_by_rc: 3.7"]),
    ("many-keys.log", "large_range", &["30000060 keys"]),
    ("join.log", "unknown", &["in no logged step"]),
    ("region-moved.log", "leader_change", &["regionMiss"]),
    ("snapshot.log", "async_snapshot", &["region 7301", "10.7.1.4:20160", "get snapshot"]),
    ("commit-snapshot.log", "async_snapshot", &["region 7301", "10.7.1.4:20160"]),
    ("cached-table.log", "lock_wait", &["IsWriteCacheTable: true", "tidb_table_cache_lease"]),
    ("raft-log.log", "disk_sync", &["10.7.1.4:20160", "total: 1.35s"]),
    ("replicas.log", "quorum_slow", &["region 7301"]),
    ("on-the-way.log", "network", &["10.7.1.4:20160"]),
    ("unreachable.log", "store_unreachable", &["tikvRPC"]),
    ("raft-thread", "poller_busy", &["tikv-10.7.1.4.log:1: slow raft loop, 6.18 s"]),
    ("moved", "leader_change", &["store.log:2: the leader of region 7301 moved to store 6"]),
    ("stall", "write_stall", &["rocksdb-10.7.1.4.info:1"]),
    ("rows.csv", "store_queue", &["10.7.1.6:20160"]),
    ("rows-drawn.txt", "store_queue", &["10.7.1.6:20160"]),
    ("rows-vertical.txt", "async_snapshot", &["Get_snapshot_time: 5.01"]),
    ("tikv-5.log", "async_snapshot", &["region 7301", "wait_time.snapshot=2.21 s"]),
    ("tikv-3.log", "engine_tombstones", &["990100 tombstones"]),
    ("expensive.log", "store_queue", &["10.7.1.6:20160"]),
    (
        "explain-join.txt",
        "computing",
        &["explain-join.txt:6: 40.3 s", "HashJoin_12", "3832210000 rows"],
    ),
    ("explain-queue.txt", "store_queue", &["table:orders, index:by_day(day)", "8.01 s of 8.05 s"]),
    ("explain-get.txt", "store_unreachable", &["Point_Get_1", "tikvRPC"]),
    ("explain-network.txt", "unknown", &["TableReader_5"]),
    ("plan-with-tabs.txt", "computing", &["HashJoin_36"]),
    ("plan-join.log", "computing", &["plan-join.log:7: 15.0 s of 16.2 s: HashJoin_36"]),
    ("plan-get-4.0.log", "unknown", &["requests to TiKV"]),
    (
        "binary-plan.log",
        "computing",
        &[
            "binary-plan.log:12: 8.20 s of 9.50 s: HashJoin_12",
            "eq(shop.orders.till, shop.tills.id)",
        ],
    ),
    ("binary-plan-store.log", "large_range", &["TableReader_9", "process keys on 10.7.1.5:20160"]),
    ("broken-lines.log", "store_unreachable", &["tikvRPC"]),
    ("around-the-stores.log", "unknown", &["Cop_time: 2.1"]),
    ("learner", "leader_change", &["region 7301", "store-4.log:1", "no ReadIndex response"]),
];

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/tidb_logs")
}

/// The files of an input, with their names.
fn files(input: &str) -> Vec<(String, String)> {
    let path = directory().join(input);
    let read = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        (name, fs::read_to_string(path).unwrap())
    };
    if path.is_file() {
        return vec![read(path)];
    }
    let mut files: Vec<_> =
        fs::read_dir(path).unwrap().map(|file| read(file.unwrap().path())).collect();
    files.sort();
    files
}

pub(super) fn explain(files: &[(impl AsRef<str>, impl AsRef<[u8]>)]) -> Totals {
    let mut pipeline = Pipeline::new(&Options::embedded());
    for (name, text) in files {
        for batch in format::stream(text.as_ref()).unwrap() {
            let mut batch = batch.unwrap();
            name_file(&mut batch, name.as_ref());
            pipeline.add(batch);
        }
    }
    pipeline.finish()
}

/// Returns the full verdict on the slowest request of the first group.
fn report_text(read: &JudgedRead) -> String {
    let verdict = &read.verdict;
    format!("{}\n{}\n{}", verdict.headline, verdict.evidence.join("\n"), read.next_step())
}

#[test]
fn verdicts_name_the_wait_and_its_evidence() {
    for (input, cause, parts) in CASES {
        let explained = explain(&files(input));
        let groups = explained.reads.groups();
        let (found, group) = groups.first().unwrap_or_else(|| panic!("{input}: nothing is slow"));
        let report_text = report_text(&group.slowest[0]);
        assert_eq!(found, cause, "{input}:\n{report_text}");
        for part in *parts {
            assert!(report_text.contains(part), "{input} lacks {part:?}:\n{report_text}");
        }
    }
}

#[test]
fn evidence_names_the_line_of_the_field() {
    let explained = explain(&files("snapshot.log"));
    let groups = explained.reads.groups();
    let evidence = &groups[0].1.slowest[0].verdict.evidence;
    assert!(evidence[0].starts_with("snapshot.log:11: 1.77 s of 1.80 s"), "{evidence:?}");
}

/// Returns all statements as one log.
fn whole_log() -> String {
    let inputs = CASES.iter().map(|(input, ..)| *input);
    let logs = inputs.filter(|input| {
        input.ends_with(".log") && !input.starts_with("tikv") && !input.starts_with("expensive")
    });
    logs.map(|input| files(input).remove(0).1).collect()
}

#[test]
fn statements_do_not_depend_on_chunk_boundaries() {
    let log = whole_log();
    let read = |text: &str, piece: usize| -> Vec<Span> {
        let input = std::io::BufReader::with_capacity(piece, text.as_bytes());
        let batches = format::stream(input).unwrap();
        batches.flat_map(|batch| batch.unwrap().spans).collect()
    };
    let whole = read(&log, 1 << 20);
    let statements = whole.iter().filter(|span| span.attribute("log.request").is_some()).count();
    assert_eq!(statements, log.matches("# Time: ").count());
    for piece in [64, 1_000, 4_097] {
        assert_eq!(read(&log, piece), whole, "pieces of {piece} bytes");
    }
    let windows = log.replace('\n', "\r\n");
    assert_eq!(read(&windows, 1 << 20).len(), whole.len());
}

#[test]
fn log_excerpts_are_read() {
    // Without its first line, the time is that of the transaction.
    let (_, text) = files("snapshot.log").remove(0);
    let (_, rest) = text.split_once('\n').unwrap();
    let explained = explain(&[("part".to_owned(), rest.to_owned())]);
    assert_eq!(explained.reads.groups()[0].0, "async_snapshot");
    for end in (0..text.len()).step_by(37) {
        if let Some(part) = text.get(..end)
            && let Ok(stream) = format::stream(part.as_bytes())
        {
            stream.for_each(|batch| drop(batch.unwrap()));
        }
    }
}

fn read(input: &str) -> TraceSet {
    let text = files(input).remove(0).1;
    format::read(text.as_bytes()).unwrap().traces
}

/// TiDB logs the requests of a statement beside it.
#[test]
fn store_requests_count_only_without_statements() {
    let (statement, requests) = (files("snapshot.log"), files("requests.log"));
    assert_eq!(explain(&requests).reads.count(), 1);
    let both = [statement.clone(), requests].concat();
    assert_eq!(explain(&both).reads.count(), explain(&statement).reads.count());
}

#[test]
fn a_trace_is_the_same_in_each_form() {
    let expected = [
        ("trace", None),
        ("session.ExecuteStmt", Some("trace")),
        ("*executor.PointGetExecutor.Next", Some("trace")),
        ("rpcClient.SendRequest", Some("*executor.PointGetExecutor.Next")),
    ];
    for input in ["trace.json", "trace-vertical.txt", "trace-rows.txt"] {
        let traces = read(input);
        let name = |span: &Span| {
            let parent =
                traces.spans.iter().find(|other| Some(other.span_id) == span.parent_span_id);
            (span.name.to_string(), parent.map(|other| other.name.to_string()))
        };
        let found: Vec<_> = traces.spans.iter().map(name).collect();
        let expected = expected.map(|(name, parent)| (name.to_owned(), parent.map(str::to_owned)));
        assert_eq!(found, expected, "{input}");
        let request = &traces.spans[3];
        assert_eq!(request.duration_ns(), 2_560_000_000, "{input}");
        assert!(request.attribute("raft.region_id").is_some(), "{input}");
    }
}

#[test]
fn a_log_without_requests_reports_its_events() {
    let file = files("raft-thread").remove(1);
    let explained = explain(&[file]);
    assert_eq!(explained.reads.count(), 0);
    let occurrences = Logs::of(&explained.reads.logs).occurrences();
    assert_eq!(occurrences[0].longest_ns, Some(6_181_000_000));
    assert!(occurrences[0].next.unwrap().contains("Raft store CPU"));
}
