//! The tests of a cause in time series: order, size, place and contrast, and episodes with two causes.

use std::ops::Range;

use raftlens_analysis::internal::results::CauseTest;
use raftlens_analysis::internal::show::Text;
use raftlens_analysis::internal::show::document::{Document, DocumentOptions, PIPE_WIDTH, Style};
use raftlens_analysis::{Analysis, Confidence, Moment, Options};
use raftlens_test_support::etcd_metrics::{Event, Fault, Recording, START_S};

use super::time_series::{SECOND_NS, analyzed, analyzed_with, findings, keep};

fn event(fault: Fault, member: usize, period_s: Range<u64>) -> Event {
    Event { fault, member, period_s }
}

fn with_events(events: &[Event]) -> Recording {
    Recording { others: events.to_vec(), members: 5, ..Recording::new(Fault::None) }
}

fn kinds(analysis: &Analysis) -> Vec<&str> {
    findings(analysis).into_iter().map(|(kind, _)| kind).collect()
}

/// Returns the report of `--verbose` on one line.
fn verbose(analysis: &Analysis) -> String {
    let style = Style::Text { width: PIPE_WIDTH, has_color: false };
    let mut document = Document::new(DocumentOptions { style, is_verbose: true });
    Text { analysis, is_by_digest: false, has_totals: false }.render(&mut document);
    document.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the candidates that the first finding rejected, each with the test that it failed.
fn rejected(analysis: &Analysis) -> Vec<(&str, CauseTest)> {
    let incident = analysis.report().findings[0].store().measured.as_ref().unwrap();
    incident.rejected.iter().map(|candidate| (candidate.label, candidate.test)).collect()
}

fn between(range_s: Range<u64>) -> Options {
    let moment = |seconds| Some(Moment::At((START_S + seconds) * SECOND_NS));
    let mut options = Options::default();
    (options.since, options.until) = (moment(range_s.start), moment(range_s.end));
    options
}

#[test]
fn a_compaction_that_begins_late_is_not_the_cause() {
    // Only the counter of the compaction is taken from the second run, so it does no harm.
    let is_compaction = |line: &str| line.contains("compaction");
    let disk = with_events(&[event(Fault::SlowDisk, 2, 720..900)]).text();
    let compaction = with_events(&[event(Fault::LongCompaction, 2, 850..880)]).text();
    let analysis =
        analyzed(
            &[&(keep(&disk, |line| !is_compaction(line)) + &keep(&compaction, is_compaction))],
        );

    assert_eq!(findings(&analysis), [("disk_sync", "cp2".to_owned())], "{analysis}");
    assert!(!analysis.to_string().contains("order test"), "{analysis}");
    assert!(verbose(&analysis).contains("compaction failed the"), "{}", verbose(&analysis));
}

#[test]
fn a_routine_job_is_not_the_cause_of_an_incident_that_it_coincides_with() {
    // The routine compaction runs from 1,310 to 1,320 s.
    let analysis = analyzed(&[&with_events(&[event(Fault::Unexplained, 2, 1_307..1_322)]).text()]);

    assert_eq!(kinds(&analysis), ["unknown"], "{analysis}");
    assert_eq!(rejected(&analysis), [("compaction", CauseTest::Contrast)]);
}

#[test]
fn a_slow_follower_is_not_the_cause_of_the_slow_requests_of_another() {
    let is_of_disk = |line: &str| line.starts_with("node_disk") || line.starts_with("etcd_disk");
    let slow = with_events(&[event(Fault::Unexplained, 2, 720..900)]).text();
    let disk = with_events(&[event(Fault::SlowDisk, 4, 720..900)]).text();
    let analysis = analyzed(&[&(keep(&slow, |line| !is_of_disk(line)) + &keep(&disk, is_of_disk))]);

    assert_eq!(findings(&analysis), [("unknown", "cp2".to_owned())], "{analysis}");
    assert_eq!(rejected(&analysis), [("disk_sync", CauseTest::Place)]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn two_faults_are_two_findings_at_once_in_sequence_or_one_within_the_other_long_test() {
    let disk = event(Fault::SlowDisk, 2, 720..960);
    for (other, kind) in [
        (event(Fault::Throttling, 4, 720..960), "runtime_stall"),
        (event(Fault::Delay, 4, 720..960), "quorum_network"),
        (event(Fault::MemberDown, 4, 810..900), "member_down"),
        (event(Fault::TxnConflicts, 4, 960..1_200), "txn_conflicts"),
        (event(Fault::LongCompaction, 4, 840..870), "compaction"),
        (event(Fault::LongCompaction, 4, 720..750), "compaction"),
    ] {
        let analysis = analyzed(&[&with_events(&[disk.clone(), other.clone()]).text()]);
        let (mut found, mut expected) = (kinds(&analysis), ["disk_sync", kind]);
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected, "{other:?}\n{analysis}");
    }
}

#[test]
fn slow_links_to_a_minority_blame_its_members() {
    let zone = [event(Fault::Delay, 2, 720..960), event(Fault::Delay, 3, 720..960)];
    let analysis = analyzed(&[&with_events(&zone).text()]);
    assert_eq!(findings(&analysis), [("quorum_network", "cp2, cp3".to_owned())], "{analysis}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn restarts_in_turn_are_a_rolling_restart_and_restarts_at_once_are_not_long_test() {
    let restarts = |turn_s: u64, down_s: u64| {
        let restart = |member: usize| {
            let start_s = 600 + turn_s * member as u64;
            event(Fault::MemberDown, member, start_s..start_s + down_s)
        };
        analyzed(&[&with_events(&[1, 2, 3, 4, 5].map(restart)).text()])
    };

    assert_eq!(kinds(&restarts(20, 5)), ["rolling_restart"]);
    assert_eq!(kinds(&restarts(180, 40)), ["rolling_restart"]);
    assert_eq!(kinds(&restarts(10, 300)), ["member_down"]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn any_range_that_has_an_incident_gives_its_cause_long_test() {
    let text = with_events(&[event(Fault::SlowDisk, 2, 900..1_200)]).text();
    for range_s in [0..1_800, 900..1_200, 600..960, 1_000..1_030, 1_150..1_500, 1_008..1_014] {
        let analysis = analyzed_with(&[&text], &between(range_s.clone()));
        assert_eq!(
            findings(&analysis),
            [("disk_sync", "cp2".to_owned())],
            "{range_s:?}\n{analysis}"
        );
        assert_eq!(analysis.report().findings[0].confidence, Confidence::Confirmed, "{range_s:?}");
    }
}

#[test]
fn nothing_after_the_range_is_reported() {
    let text = with_events(&[
        event(Fault::SlowDisk, 2, 900..1_200),
        event(Fault::MemberDown, 3, 1_105..1_110),
    ])
    .text();
    let analysis = analyzed_with(&[&text], &between(900..1_100));

    assert_eq!(kinds(&analysis), ["disk_sync"], "{analysis}");
    assert!(analysis.report().findings[0].windows_ns[0].end <= (START_S + 1_100) * SECOND_NS);
}
