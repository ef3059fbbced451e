//! More evidence never spoils a right answer, and little evidence is never confidently wrong: logs, one
//! dump, two dumps and time series of one incident, in every combination.

use std::fmt::Write as _;
use std::io::Cursor;

use raftlens_analysis::{Analysis, Cause, Confidence, Input, Options, WaitState, analyze};
use raftlens_test_support::etcd_metrics::{FAULTY, Fault, Recording, START_S};

use super::time_series::{EXPECTED, analyzed, findings};

/// Names and contents.
type Files = Vec<(String, String)>;

/// The number of dumps of each member, and whether there are logs and time series.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Evidence {
    dumps: usize,
    has_logs: bool,
    has_series: bool,
}

impl Evidence {
    fn all() -> Vec<Evidence> {
        let of_index = |index: usize| Evidence {
            dumps: index / 4,
            has_logs: index & 1 > 0,
            has_series: index & 2 > 0,
        };
        (1..12).map(of_index).collect()
    }

    /// One dump is too little to be right by more than chance, since it has no baseline.
    fn is_part_of(self, more: Evidence) -> bool {
        self.dumps != 1
            && self.dumps <= more.dumps
            && self.has_logs <= more.has_logs
            && self.has_series <= more.has_series
    }
}

/// Returns what `/metrics` of each member showed at its last scrape up to a time.
fn dumps(run: &Recording, text: &str, at_s: u64, suffix: &str) -> Files {
    let dump = |member: usize| {
        let scraped_s = at_s - (at_s - member as u64) % run.scrape_s;
        let target = format!(
            r#"job="db",instance="10.0.0.{member}:2381",node="cp{member}",pod="etcd-cp{member}""#
        );
        let time = format!(" {}", START_S + scraped_s);

        let own = text
            .lines()
            .filter_map(|line| line.strip_suffix(&time))
            .filter(|line| line.contains(&target));
        let own =
            own.filter(|line| !line.starts_with("up")).map(|line| line.replace(&target, "") + "\n");
        (
            format!("cp{member}-{suffix}.txt"),
            "# TYPE etcd_server_id gauge\n".to_owned() + &own.collect::<String>(),
        )
    };
    (1..=run.members).map(dump).collect()
}

/// Returns the log of each member: routine compactions, and some slow reads during the fault.
fn logs(run: &Recording) -> Files {
    let log = |member: usize| {
        let mut log = String::new();
        let mut add = |at_s: u64, level: &str, fields: &str| {
            let time = format!("2026-03-01T14:{:02}:{:02}.000Z", at_s / 60, at_s % 60);
            writeln!(
                log,
                r#"{{"level":"{level}","ts":"{time}","caller":"etcdserver/server.go:1",{fields}}}"#
            )
            .unwrap();
        };
        let is_slow = match run.fault {
            Fault::MemberDown | Fault::Quota => false,
            Fault::Unexplained | Fault::MemoryLimit => member == FAULTY,
            _ => true,
        };

        add(
            0,
            "info",
            &format!(r#""msg":"starting etcd server","local-member-id":"{}""#, run.id(member)),
        );
        add(
            1,
            "info",
            &format!(
                r#""msg":"raft.node: {} elected leader {} at term 2""#,
                run.id(member),
                run.id(1)
            ),
        );
        for at_s in 2..run.seconds {
            if at_s % 300 == 120 {
                add(
                    at_s,
                    "info",
                    r#""msg":"finished scheduled compaction","compact-revision":9,"took":"1.5s""#,
                );
            }
            if is_slow && run.fault_s.contains(&at_s) && at_s % 17 == 0 {
                let took_ms = 110 + at_s * 7 % 200;
                add(
                    at_s,
                    "warn",
                    &format!(
                        r#""msg":"apply request took too long","took":"{took_ms}ms","prefix":"read-only range ","request":"key:\"/a\" ","response":"range_response_count:1 size:40""#
                    ),
                );
            }
        }
        (format!("cp{member}.log"), log)
    };
    (1..=run.members).map(log).collect()
}

fn analyzed_files(files: Files) -> Analysis {
    let input = |(name, text): (String, String)| Input::Reader(name, Box::new(Cursor::new(text)));
    analyze(files.into_iter().map(input).collect::<Vec<_>>(), &Options::default()).unwrap()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn more_evidence_keeps_a_right_answer_and_less_is_never_confidently_wrong_long_test() {
    for (seed, (fault, kind, _)) in
        (1..).zip(EXPECTED).filter(|(_, (fault, ..))| *fault != Fault::Unexplained)
    {
        let run = Recording { seed, scrape_s: 30, ..Recording::new(fault) };
        let text = run.text();
        let (before, after) = (
            dumps(&run, &text, run.fault_s.start, "before"),
            dumps(&run, &text, run.fault_s.end, "after"),
        );

        let mut right = Vec::new();
        for evidence in Evidence::all() {
            let parts = [
                (evidence.dumps > 0, after.clone()),
                (evidence.dumps > 1, before.clone()),
                (evidence.has_logs, logs(&run)),
                (evidence.has_series, vec![("series.txt".to_owned(), text.clone())]),
            ];
            let analysis = analyzed_files(
                parts.into_iter().filter(|part| part.0).flat_map(|part| part.1).collect(),
            );
            let first = analysis.report().findings.first();

            let is_right = first.is_some_and(|first| first.kind.as_str() == kind);
            let is_confident = first.is_some_and(|first| {
                first.confidence > Confidence::Possible && first.cause != Some(Cause::QuorumSlow)
            });
            let is_needed = evidence.has_series
                || right.iter().any(|less: &Evidence| less.is_part_of(evidence));
            assert!(
                is_right || !(is_confident || is_needed),
                "{fault:?} from {evidence:?}\n{analysis}"
            );
            right.extend(is_right.then_some(evidence));
        }
    }
}

#[test]
fn a_healthy_cluster_has_no_finding_from_any_evidence() {
    let run = Recording { fault_s: 0..0, ..Recording::new(Fault::None) };
    let text = run.text();
    let mut files = dumps(&run, &text, 1_300, "after");

    for more in [
        Vec::new(),
        dumps(&run, &text, 700, "before"),
        logs(&run),
        vec![("series.txt".to_owned(), text.clone())],
    ] {
        files.extend(more);
        let analysis = analyzed_files(files.clone());
        assert_eq!(findings(&analysis), [], "{analysis}");
    }
}

#[test]
fn a_dump_states_its_tails_and_its_counters() {
    let bucket = |(bound, count)| {
        format!("etcd_disk_backend_commit_duration_seconds_bucket{{le=\"{bound}\"}} {count}\n")
    };
    let commits =
        [("0.008", 995_000), ("1.024", 996_000), ("+Inf", 1_000_000)].map(bucket).concat();
    let analysis = analyzed(&[&commits]);
    assert_eq!(analysis.report().findings[0].confidence, Confidence::Possible);
    assert!(analysis.to_string().contains("4000 of 1000000 over 1.02 s"), "{analysis}");

    let text = analyzed(&["etcd_server_slow_apply_total 3712\n"]).to_string();
    assert!(text.contains("applies over 100 ms: 3712") && !text.contains("no findings"), "{text}");
    assert!(text.contains("etcd_disk_wal_fsync_duration_seconds"), "{text}");
}

#[test]
fn a_disk_that_was_measured_as_fast_is_not_blamed_beside_a_slow_one() {
    let trace = |name: &str, detail: &str, steps: &[(&str, &str)]| {
        let step = |(text, took): &(&str, &str)| format!("trace[1] '{text}'  (duration: {took})");
        let line = serde_json::json!({
            "level": "info", "ts": "2026-03-01T14:00:02.000Z", "caller": "traceutil/trace.go:171",
            "msg": format!("trace[1] {name}"), "detail": detail, "duration": "1s",
            "start": "2026-03-01T14:00:01.000Z", "end": "2026-03-01T14:00:02.000Z",
            "steps": steps.iter().map(step).collect::<Vec<_>>(),
        });
        format!("{line}\n")
    };
    let waits = [
        ("read index received", "1ms"),
        ("applied index is now lower than readState.Index", "999ms"),
    ];
    let agreement = [("agreement among raft nodes before linearized reading", "1s")];
    let log = trace("linearizableReadLoop", "{readStateIndex:12; appliedIndex:10; }", &waits)
        + &trace("range", "{range_begin:/a; }", &agreement);

    let dump = |fast: u32| {
        let mut text = String::new();
        for name in ["wal_fsync", "backend_commit"] {
            for (bound, count) in [("0.008", fast), ("0.016", fast), ("0.064", 999), ("+Inf", 999)]
            {
                writeln!(
                    text,
                    "etcd_disk_{name}_duration_seconds_bucket{{le=\"{bound}\"}} {count}"
                )
                .unwrap();
            }
        }
        text
    };
    let files = [("cp1.log", log), ("cp1.txt", dump(999)), ("cp2.txt", dump(500))];

    let analysis = analyzed_files(files.map(|(name, text)| (name.to_owned(), text)).to_vec());
    let found = &analysis.report().findings;
    let wait = found.iter().find(|finding| finding.store().is_unexplained).unwrap();
    assert_eq!(wait.store().waits, [(WaitState::ApplyLag, "cp1".to_owned())], "{analysis}");

    let disks = found.iter().filter(|finding| finding.cause == Some(Cause::DiskSync));
    let places =
        Vec::from_iter(disks.flat_map(|finding| &finding.at_fault).map(ToString::to_string));
    assert!(!places.iter().any(|place| place == "cp1"), "{analysis}");
}
