//! Incidents in a cluster that changes: members die or leave, scrapes fail, and clients are refused.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::ops::Range;

use expect_test::expect;
use raftlens_analysis::{Analysis, Moment, Options};
use raftlens_test_support::etcd_metrics::{Event, Fault, Recording, START_S};
use raftlens_test_support::snapshot::lines_with;
use raftlens_views::internal::incident::IncidentList;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::time_series::{SECOND_NS, analyzed, analyzed_with, findings};

/// The member that dies or leaves.
const LOST: usize = 4;
/// The number of generated days, each of which takes seconds in a debug build.
const SEEDS: u64 = 3;

/// Rewrites each sample from its series, its value and its seconds after the start; `None` removes it.
fn rewrite(text: &str, mut change: impl FnMut(&str, f64, u64) -> Option<f64>) -> String {
    let mut changed = String::new();
    for line in text.lines() {
        let [at, value, series] = line.rsplitn(3, ' ').collect::<Vec<_>>()[..] else { panic!() };
        let at_s = at.parse::<u64>().unwrap() - START_S;
        if let Some(value) = change(series, value.parse().unwrap(), at_s) {
            writeln!(changed, "{series} {value} {at}").unwrap();
        }
    }
    changed
}

/// Moves each sample to the next step, as a range query does.
fn at_steps(text: &str, step_s: u64) -> String {
    let mut changed = String::new();
    for (sample, at) in text.lines().filter_map(|line| line.rsplit_once(' ')) {
        let at_s = at.parse::<u64>().unwrap().next_multiple_of(step_s);
        writeln!(changed, "{sample} {at_s}").unwrap();
    }
    changed
}

fn with_dead_member(run: &Recording, from_s: u64) -> Recording {
    let mut run = run.clone();
    run.others.push(Event { fault: Fault::MemberDown, member: LOST, period_s: from_s..9_999 });
    run
}

/// A member that was removed looks like a dead one, except that its peers stop probing it.
fn with_removed_member(run: &Recording, from_s: u64) -> String {
    let (probe, mut last) = (format!("To=\"{}\"", run.id(LOST)), HashMap::new());
    rewrite(&with_dead_member(run, from_s).text(), |series, value, at_s| {
        if !series.contains(&probe) {
            return Some(value);
        }
        if at_s < from_s {
            last.insert(series.to_owned(), value);
        }
        Some(last[series])
    })
}

fn with_failed_scrapes(text: &str, period_s: &Range<u64>) -> String {
    rewrite(text, |series, value, at_s| match period_s.contains(&at_s) {
        true => series.starts_with("up{").then_some(0.0),
        false => Some(value),
    })
}

/// Adds a status code that a tenth of all requests gets at any time, and far more during a period.
fn with_refusals(mut text: String, during_s: Range<u64>) -> String {
    let ok = text.lines().find(|line| line.starts_with("grpc_server_handled_total")).unwrap();
    let series = ok.split(' ').next().unwrap().replace("\"OK\"", "\"NotFound\"");

    for at_s in (1..1_800).step_by(15) {
        let more_s = at_s.clamp(during_s.start, during_s.end) - during_s.start;
        writeln!(text, "{series} {} {}", 3 * (3_600 + at_s) + 30 * more_s, START_S + at_s).unwrap();
    }
    text
}

/// Returns a run whose requests and round trips take this much longer from 900 s to 1,200 s, while
/// all their buckets stay as they are.
fn with_higher_means(latency_s: f64, round_trip_s: f64) -> String {
    let healthy = Recording::new(Fault::None).text();
    let mut counts = HashMap::new();
    rewrite(&healthy, |series, value, at_s| {
        counts.insert((series.to_owned(), at_s), value);
        None
    });

    let mut added = HashMap::new();
    rewrite(&healthy, |series, value, at_s| {
        let rise_s = match series.split('{').next() {
            Some("etcd_network_peer_round_trip_time_seconds_sum") => round_trip_s,
            Some("grpc_server_handling_seconds_sum") => latency_s,
            _ => return Some(value),
        };

        let count = counts[&(series.replace("_sum{", "_count{"), at_s)];
        let (last_count, sum_s) = added.entry(series.to_owned()).or_insert((count, 0.0));
        if (900..1_200).contains(&at_s) {
            *sum_s += (count - *last_count) * rise_s;
        }
        *last_count = count;
        Some(value + *sum_s)
    })
}

/// Returns the label, the places and the period in seconds of each incident that is no condition.
fn incidents(analysis: &Analysis) -> Vec<(&'static str, String, [u64; 2])> {
    let lists = IncidentList::all(analysis);
    let listed = lists[0].incidents.iter().filter(|own| !own.is_condition).map(|own| {
        let period_s = [own.period_ns.start, own.period_ns.end].map(|ns| ns / SECOND_NS - START_S);
        (own.label, format!("{:?}", own.at_fault), period_s)
    });

    let mut all: Vec<_> = listed.collect();
    all.sort_by_key(|(.., period_s)| *period_s);
    all
}

/// Returns a run with three faults, and a time between two of them.
fn day(seed: u64) -> (Recording, u64) {
    let faults = [Fault::Throttling, Fault::SlowDisk, Fault::WriteFlood, Fault::MemoryLimit];
    let mut random = StdRng::seed_from_u64(seed);
    let mut event = |slot_s: u64| {
        let start_s = slot_s + random.random_range(0..60);
        Event {
            fault: *faults.choose(&mut random).unwrap(),
            member: random.random_range(1..LOST),
            period_s: start_s..start_s + random.random_range(60..120),
        }
    };
    let others = [300, 900, 1_500].map(&mut event).into();

    let calm_s = 560 + 600 * random.random_range(0..2) + random.random_range(0..120);
    (Recording { others, members: LOST, seed, ..Recording::new(Fault::None) }, calm_s)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_lost_member_or_a_gap_changes_no_other_incident_long_test() {
    for seed in 0..SEEDS {
        let (run, calm_s) = day(seed);
        let text = run.text();
        let expected = incidents(&analyzed(&[&text]));
        assert_eq!(expected.len(), 3, "{run:?}");

        let changes = [
            ("dead", with_dead_member(&run, calm_s).text()),
            ("removed", with_removed_member(&run, calm_s)),
            ("gap", with_failed_scrapes(&text, &(calm_s..calm_s + 120))),
        ];
        for (change, text) in changes {
            let analysis = analyzed(&[&text]);
            let found = incidents(&analysis);

            // The lost member no longer adds its own scrapes to the edges of a period.
            let is_same = |(own, other): (&(_, _, [u64; 2]), &(_, _, [u64; 2]))| {
                (own.0, &own.1) == (other.0, &other.1)
                    && (0..2).all(|end| own.2[end].abs_diff(other.2[end]) < run.scrape_s)
            };
            assert!(
                found.len() == 3 && found.iter().zip(&expected).all(is_same),
                "{change} at {calm_s}, seed {seed}: {found:?}, not {expected:?}"
            );

            let report = analysis.to_string();
            assert_eq!(report.contains("(ongoing condition)"), change == "dead", "{report}");
            assert_eq!(report.contains("cp4 was removed"), change == "removed", "{report}");
            assert_eq!(report.contains("no samples at"), change == "gap", "{report}");
        }

        let at = |seconds| Some(Moment::At((START_S + seconds) * SECOND_NS));
        let (mut options, shift_s) = (Options::default(), 1 + seed * 5 % 14);
        (options.since, options.until) = (at(100 + shift_s), at(1_760 + shift_s));
        assert_eq!(incidents(&analyzed_with(&[&text], &options)), expected, "seed {seed}");
    }
}

#[test]
fn a_current_incident_comes_before_an_older_condition() {
    let run = Recording { members: LOST, fault_s: 1_600..1_740, ..Recording::new(Fault::SlowDisk) };
    let analysis = analyzed(&[&with_dead_member(&run, 300).text()]);
    let expected = [("disk_sync", "cp2".to_owned()), ("member_down", "cp4".to_owned())];
    assert_eq!(findings(&analysis), expected);
}

#[test]
fn scrapes_that_fail_until_the_end_are_no_outage_and_no_all_clear() {
    let text = with_failed_scrapes(&Recording::new(Fault::None).text(), &(1_500..u64::MAX));
    let analysis = analyzed(&[&text]);

    assert_eq!(findings(&analysis), []);
    assert!(IncidentList::all(&analysis)[0].has_blind_end());
    expect![
        "etcd, 3 members   2026-03-01 14:00:01-14:29:48 UTC   no samples since 14:24:48 (5 min)"
    ]
    .assert_eq(&lines_with(&analysis.to_string(), "14:24:48"));
}

#[test]
fn a_status_code_counts_only_above_what_is_normal_for_it() {
    let refused =
        |during_s| analyzed(&[&with_refusals(Recording::new(Fault::None).text(), during_s)]);

    assert!(refused(0..0).to_string().contains("0 failed   no findings"));
    let analysis = refused(900..1_200);
    assert_eq!(findings(&analysis), [("requests_refused", String::new())]);
    assert!(analysis.report().findings[0].headline.contains("NotFound"));
}

#[test]
fn an_election_that_no_request_notices_is_a_note() {
    let mut text = Recording::new(Fault::None).text();
    let leader = text.lines().filter(|line| line.starts_with("etcd_server_has_leader"));
    let changes = rewrite(&leader.collect::<Vec<_>>().join("\n"), |_, _, at_s| {
        Some(if at_s < 900 { 1.0 } else { 2.0 })
    });
    text += &changes.replace("has_leader", "leader_changes_seen_total");

    let analysis = analyzed(&[&text]);
    assert_eq!(findings(&analysis), []);
    expect!["the leader changed 1 time without slow or failed requests, last at 14:15:03 UTC"]
        .assert_eq(&analysis.logs().unwrap().clusters[0].notes.join("\n"));
}

#[test]
fn a_crash_loop_is_no_rolling_restart() {
    let crash = |(member, from_s)| Event {
        fault: Fault::MemberDown,
        member,
        period_s: from_s..from_s + 30,
    };
    let others = [(1, 600), (2, 700), (3, 800), (1, 900)].map(crash).into();
    let analysis = analyzed(&[&Recording { others, ..Recording::new(Fault::None) }.text()]);

    let kinds: Vec<&str> = findings(&analysis).into_iter().map(|(kind, _)| kind).collect();
    assert_eq!(kinds, ["member_down"; 3]);
}

#[test]
fn a_period_without_log_lines_is_no_all_clear() {
    let mut options = Options::default();
    options.since = Some(Moment::At(4_000_000_000 * SECOND_NS));

    let log = include_str!("../../../logs/tests/etcd_causes/clean.log");
    let analysis = analyzed_with(&[log], &options);
    assert!(analysis.logs().unwrap().is_period_empty);
    expect!["1 etcd node   no lines in the selected period"]
        .assert_eq(analysis.to_string().lines().next().unwrap());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_link_is_lost_only_if_its_other_end_agrees_long_test() {
    let run = Recording::new(Fault::None);
    let with_lost = |ends: &[(usize, usize)], step_s: u64| {
        let is_lost = |series: &str| {
            ends.iter().any(|(member, peer)| {
                series.contains(&format!("Remote=\"{}\"", run.id(*peer)))
                    && series.contains(&format!("cp{member}"))
            })
        };
        let text = rewrite(&run.text(), |series, value, at_s| {
            Some(if at_s >= 900 && is_lost(series) { 0.0 } else { value })
        });
        let analysis = analyzed(&[&at_steps(&text, step_s)]);
        Vec::from_iter(findings(&analysis).into_iter().map(|(kind, _)| kind.to_owned()))
    };

    for step_s in [1, 4, 12] {
        assert_eq!(with_lost(&[(3, 2)], step_s), [""; 0], "steps of {step_s} s");
        assert_eq!(with_lost(&[(3, 2), (2, 3)], step_s), ["partition"], "steps of {step_s} s");
    }
}

#[test]
fn the_api_server_counts_a_status_code_like_etcd() {
    let with_lockout = |during_s: Range<u64>| {
        let mut text = String::new();
        for at_s in (0..1_800).step_by(15) {
            let (locked_s, life_s) =
                (at_s.clamp(during_s.start, during_s.end) - during_s.start, 3_600 + at_s);
            let (target, time) = (r#"job="api",instance="10.0.0.1:6443""#, START_S + at_s);

            // Controllers get conflicts at any time.
            let counts =
                [(200, 90 * (life_s - locked_s)), (409, 10 * life_s), (401, 90 * locked_s)];
            for (code, count) in counts {
                writeln!(
                    text,
                    "apiserver_request_total{{{target},code=\"{code}\"}} {count} {time}"
                )
                .unwrap();
            }
        }
        analyzed(&[&text])
    };

    assert_eq!(findings(&with_lockout(0..0)), []);
    let analysis = with_lockout(900..1_200);
    assert_eq!(findings(&analysis), [("requests_refused", String::new())]);
    assert!(analysis.report().findings[0].headline.contains("401"), "{analysis}");
}

#[test]
fn a_slight_rise_that_only_the_round_trip_explains_is_a_note() {
    let with_delay = |latency_s| analyzed(&[&with_higher_means(latency_s, 0.02)]);
    assert_eq!(findings(&with_delay(0.015)), []);
    assert_eq!(findings(&with_delay(0.04))[0].0, "quorum_network");
}

#[test]
fn refused_requests_keep_their_period_within_a_slight_rise() {
    let text = with_refusals(with_higher_means(0.015, 0.0), 1_000..1_060);
    let found = incidents(&analyzed(&[&text]));

    let [("requests_refused", _, [start_s, end_s])] = found[..] else { panic!("{found:?}") };

    // An end is known to one scrape, and is widened by half of one.
    assert!(start_s.abs_diff(1_000) <= 23 && end_s.abs_diff(1_060) <= 23, "{found:?}");
}

#[test]
fn an_incident_is_no_request_but_keeps_its_group() {
    let analysis = analyzed(&[&Recording::new(Fault::Quota).text()]);
    let writes = &analysis.breakdown().writes;
    assert_eq!(writes.records.all, 0);

    let [group] = &writes.groups[..] else { panic!("{:?}", writes.groups) };
    assert_eq!((&*group.name, group.diagnosis.is_some()), ("out_of_space", true));

    // The members of one file are told apart.
    let evidence = &analysis.report().findings[0].evidence;
    assert!(evidence[0].starts_with("file0 (cp") && evidence[0] != evidence[1], "{evidence:?}");
}
