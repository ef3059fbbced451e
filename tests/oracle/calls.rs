//! Compares the report, the map and the Jaeger view with the simulator, on scripts with a read pool, a
//! client's backoff and stale reads.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_store_sim::CallRecord;
use raftlens_tracer::analysis::{Analysis, Finding, Options, Place, Population, Retain, WaitState};
use raftlens_tracer::model::TraceSet;
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_viz::{CallFlow, CallFlowOptions, DrawOptions, draw};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::map_svg;
use crate::run::{Truth, describe, operations, record};

/// A wait in a pool harms a read from this many nanoseconds on: twice the lowest threshold of a report.
const HARMFUL_WAIT_NS: u64 = 2_000_000;

/// A row in Jaeger may lose this many nanoseconds: a microsecond for each row before it.
const ROW_TOLERANCE_NS: u64 = 30_000;

/// The labels that say what a read met during an election, and not why.
const OF_ELECTION: [&str; 5] =
    ["leader_change", "new_leader", "no_leader", "stale_leader", "lease_expired"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Incident {
    None,
    Scans,
    HotKey,
    Crash,
    Transfer,
    IsolatedLeader,
    StaleBehindApply,
    StaleInPartition,
    StaleWithinInterval,
}

struct Case {
    incident: Incident,
    /// The store at fault.
    store: u64,
    script: String,
}

impl Case {
    fn generate(seed: u64) -> Case {
        use Incident::*;
        let rng = &mut SmallRng::seed_from_u64(seed);
        let incidents = [None, Scans, HotKey, Crash, Transfer, IsolatedLeader, StaleBehindApply];
        let incidents = [&incidents[..], &[StaleInPartition, StaleWithinInterval]].concat();
        let incident = *incidents.choose(rng).unwrap();

        // Times are in ticks, so that one script serves both worlds.
        let (world, tick_ms) = *[("tikv", 1_000), ("renew-by-tick=on", 10)].choose(rng).unwrap();
        let ticks = |count: u64| format!("{}ms", count * tick_ms);
        let voters = *[3, 5].choose(rng).unwrap();
        let leader = rng.random_range(1..=voters);
        let follower = (leader + rng.random_range(0..voters - 1)) % voters + 1;

        let (threads, queue) = (rng.random_range(1..=4), *[3, 30, 2_000].choose(rng).unwrap());
        let is_of_pool = matches!(incident, Scans | HotKey);
        let backoff = if is_of_pool && rng.random() { "off" } else { "on" };
        let staleness = rng.random_range(5..10);
        let interval = if incident == StaleWithinInterval { staleness * 2 } else { 1 };
        let length = rng.random_range(15..40);

        let (gap_us, whole) = (tick_ms * rng.random_range(400..900), ticks(100));
        let mut script = format!(
            "world {world} seed={seed} voters={voters} pool={threads} queue={queue} backoff={backoff} \
             advance-ts={}\nelect n{leader}\nwrites: repeat {} for {whole} write leader k\n\
             gets: repeat {gap_us}us for {whole} read leader k\n\
             stale: repeat {gap_us}us for {whole} read n{follower} k stale={}\nrun {}\n",
            ticks(interval),
            ticks(1),
            ticks(staleness),
            ticks(rng.random_range(20..40)),
        );

        let during = |begin: String, end: String| format!("{begin}\nrun {}\n{end}", ticks(length));
        let (store, fault) = match incident {
            None => (0, String::new()),
            Scans => {
                let keys = tick_ms * rng.random_range(1_500..4_000);
                let scans = format!("read leader k scan keys={keys}");
                (leader, format!("repeat 1ms for {}ms {scans}", threads * 2))
            }
            HotKey => {
                let gets = format!("read leader k keys={}", threads * 800);
                (leader, format!("repeat 400us for 20ms {gets}"))
            }
            Crash => (leader, during(format!("crash n{leader}"), format!("restart n{leader}"))),
            Transfer => (leader, format!("transfer n{follower}")),
            IsolatedLeader => (leader, during(format!("isolate n{leader}"), "heal".to_owned())),
            StaleBehindApply => {
                let [begin, end] =
                    ["pause", "resume"].map(|verb| format!("{verb} apply n{follower}"));
                (follower, during(begin, end))
            }
            StaleInPartition => {
                (follower, during(format!("isolate n{follower}"), "heal".to_owned()))
            }
            StaleWithinInterval => (follower, String::new()),
        };
        script += &format!("{fault}\nwait gets\nwait stale\ncheck\n");
        Case { incident, store, script }
    }

    /// Returns the labels that name its incident.
    fn labels(&self) -> &'static [&'static str] {
        match self.incident {
            Incident::None => &[],
            Incident::Scans | Incident::HotKey => &["store_queue"],
            Incident::Crash => &["member_down", "store_unreachable"],
            Incident::Transfer => &["leader_change", "new_leader"],
            Incident::IsolatedLeader | Incident::StaleInPartition => {
                &["partition", "quorum_network"]
            }
            Incident::StaleBehindApply => &["apply_lag_replica"],
            Incident::StaleWithinInterval => &["safe_ts_lag"],
        }
    }

    fn is_named_by(&self, finding: &Finding) -> bool {
        let is_at_fault = |place: &Place| place.ends().contains(&Place::Store(self.store as i64));
        let has_work = match self.incident {
            Incident::Scans => finding.headline.ends_with("busy with scans"),
            Incident::HotKey => finding.headline.ends_with("point reads"),
            _ => true,
        };

        // A transfer is the fault of no store.
        let has_place = self.incident == Incident::Transfer || !finding.at_fault.is_empty();
        self.labels().contains(&finding.label)
            && has_work
            && has_place
            && finding.at_fault.iter().all(is_at_fault)
    }

    /// Whether a finding names the incident, or a consequence that the simulator has seen.
    fn is_sound(&self, finding: &Finding, truth: &Truth) -> bool {
        let was_refused_by = |place: &Place| {
            let mut errors = truth.calls.values().flat_map(|call| &call.errors);
            errors
                .any(|(node, code)| *code == "safe_ts_lags" && *place == Place::Store(*node as i64))
        };

        match finding.label {
            _ if self.is_named_by(finding) => true,
            _ if self.incident == Incident::None => false,
            "safe_ts_lag" => finding.at_fault.iter().all(was_refused_by),
            // The gets of a hot key are slower than the others by their `keys=`.
            "engine" => self.incident == Incident::HotKey,
            label => OF_ELECTION.contains(&label) && truth.has_election_after(truth.start_ns),
        }
    }
}

fn is_harmed(call: &CallRecord) -> bool {
    !call.errors.is_empty() || call.queued_ns >= HARMFUL_WAIT_NS
}

/// Whether a read has as many attempts as its client made, and each recorded one its store and its error.
fn has_true_attempts(read: &Attribution, call: &CallRecord, has_failed: bool) -> bool {
    let attempts = read.attempts();
    let is_true = |(at, attempt): (usize, &Attribution)| {
        let failure = attempt.facts.store.zip(attempt.facts.error_type.as_deref());
        let truth = call.errors.get(read.attempt_number(at) - 1);
        failure == truth.map(|(node, code)| (*node as i64, *code))
    };

    // The refusals of followers leave no span from the fifth attempt on.
    let count = read.attempt_number(attempts.len() - 1);
    let is_counted =
        if has_failed { count <= call.errors.len() } else { count == call.errors.len() + 1 };
    is_counted && attempts.iter().enumerate().all(is_true)
}

/// Returns the figures of the analysis and the rows in Jaeger that contradict the simulator.
fn false_waits(truth: &Truth, traces: &TraceSet, analysis: &Analysis) -> Vec<String> {
    let (operations, view) = (operations(traces), JaegerExport::new(traces, analysis).traces);
    let (mut wrong, mut rows_ns) = (Vec::new(), BTreeMap::new());
    for row in &view.spans {
        *rows_ns.entry((row.trace_id, &*row.name)).or_insert(0) += row.duration_ns();
    }

    for request in analysis.requests() {
        let op = operations[&request.trace_id];
        let (Some(call), Some(waits)) = (truth.calls.get(&op), request.waits()) else { continue };
        let period_ns = &truth.requests[&op].period_ns;
        let [queued_ns, backoff_ns] =
            [WaitState::Queue, WaitState::Backoff].map(|state| waits.in_state_ns(state));
        let own_rows =
            || rows_ns.range((request.trace_id, "")..).take_while(|it| it.0.0 == request.trace_id);
        let row_ns = |name: &str| own_rows().find(|it| it.0.1 == name).map(|(_, ns)| *ns);
        let is_drawn =
            |drawn_ns: Option<u64>, ns: u64| drawn_ns.unwrap_or(0).abs_diff(ns) <= ROW_TOLERANCE_NS;

        let is_right = request.duration_ns == period_ns.end - period_ns.start
            && (queued_ns, backoff_ns) == (call.queued_ns, call.slept_ns + call.transit_ns)
            && has_true_attempts(waits, call, truth.requests[&op].has_failed);

        // An attempt that failed at once is one row, and the backoff has those that do not fit the screen.
        let gap = if call.slept_ns > 0 { "backoff" } else { "between attempts" };
        let backoffs = own_rows().filter(|((_, name), _)| name.starts_with(gap));
        let drawn_backoff_ns: u64 = backoffs.map(|(_, ns)| ns).sum();
        let has_rows = match call.errors.first() {
            _ if !is_harmed(call) => true,
            Some((_, error)) if waits.attempts().len() > 1 => {
                row_ns(&format!("attempt 1: {error}")).is_some()
                    && drawn_backoff_ns + ROW_TOLERANCE_NS >= backoff_ns
            }
            _ => {
                is_drawn(row_ns("read pool"), queued_ns)
                    && (!waits.facts.is_stale_read() || row_ns("safe-ts check").is_some())
            }
        };
        if !is_right || !has_rows {
            wrong.push(format!("{op}: {call:?}, but {:?}; rows: {has_rows}", waits.shares));
        }
    }
    wrong
}

/// Returns the rows of the map whose counts contradict the simulator.
fn false_rows(truth: &Truth, traces: &TraceSet, analysis: &Analysis) -> Vec<String> {
    let flow = CallFlow::from_spans(analysis, traces, &[], &CallFlowOptions::default()).unwrap();
    map_svg::assert_is_legible(&draw(&flow.graph, &DrawOptions::default()).unwrap(), "the map");
    let drawn = |titles: &[&str]| -> u64 {
        let nodes = flow.graph.nodes().filter(|(_, node)| titles.contains(&&*node.title));
        nodes.map(|(_, node)| node.calls).sum()
    };

    // The last error of a read that failed was not retried.
    let is_retried = |(op, call): &(_, &CallRecord)| {
        call.errors.len() > usize::from(truth.requests[*op].has_failed)
    };
    let retried = truth.calls.iter().filter(is_retried).count() as u64;
    let rows = [
        (&["read"][..], truth.counts.reads),
        (&["response"], truth.counts.reads - truth.counts.failed),
        (&["failed attempts"], retried),
        (&["backoff", "between attempts"], retried),
    ];

    let wrong = rows.into_iter().filter(|(titles, count)| drawn(titles) != *count);
    wrong.map(|(titles, count)| format!("{titles:?}: {} for {count}", drawn(titles))).collect()
}

fn check_mechanisms(seeds: Range<u64>) {
    let (mut wrong, mut unnamed, mut harmful) = (Vec::new(), Vec::new(), 0);
    for seed in seeds.clone() {
        let case = Case::generate(seed);
        let (truth, traces) = record(&case.script);
        let mut options = Options::default();
        options.retain = Retain::Requests;
        let analysis = Analysis::from_traces(traces.clone(), &options);
        let findings = &analysis.report().findings;

        let unsound = findings.iter().filter(|finding| !case.is_sound(finding, &truth));
        let mut faults = Vec::from_iter(unsound.map(describe));
        let budget = analysis.report().budget(Population::Reads).unwrap();
        if (budget.requests, budget.failed) != (truth.counts.reads, truth.counts.failed) {
            faults.push(format!("miscounted {:?}", truth.counts));
        }
        faults.extend((truth.violations > 0).then(|| "a violation".to_owned()));
        faults.extend(false_waits(&truth, &traces, &analysis).into_iter().take(1));
        faults.extend(false_rows(&truth, &traces, &analysis));

        let name = format!("seed {seed}: {:?} on {}", case.incident, case.store);
        wrong.extend(faults.into_iter().map(|fault| format!("{name}: {fault}")));
        if truth.calls.values().any(is_harmed) {
            harmful += 1;
            if !findings.iter().any(|finding| case.is_named_by(finding)) {
                unnamed
                    .push(format!("{name}: {:?}", Vec::from_iter(findings.iter().map(describe))));
            }
        }
        if seeds.clone().count() == 1 {
            println!("{}", case.script);
        }
    }

    println!("wrong:\n{}\nunnamed:\n{}", wrong.join("\n"), unnamed.join("\n"));
    println!(
        "total: {} wrong; {} of {harmful} harmful incidents unnamed",
        wrong.len(),
        unnamed.len()
    );
    assert!(wrong.is_empty() && unnamed.len() * 20 <= harmful);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_three_mechanisms_agree_with_the_simulator_medium_test() {
    check_mechanisms(crate::seeds());
}

#[test]
#[ignore = "long: the whole sweep"]
fn the_three_mechanisms_agree_with_the_simulator_long_test() {
    check_mechanisms(crate::ALL_SEEDS);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn each_symptom_in_the_manual_gets_its_cause_long_test() {
    let page = include_str!("../../docs/scripts.md");
    let between = |from, to| page.split_once(from).unwrap().1.split_once(to).unwrap().0;
    let (start, table) = (between("```text\n", "```"), between("<!-- symptoms -->\n", "<!--"));

    let mut lines = String::new();
    for row in table.lines().skip(2) {
        let cells = Vec::from_iter(row.split(" | "));
        let codes = Vec::from_iter(cells[1].split('`').skip(1).step_by(2));

        // A row with an option has the lines of the row above it.
        let script = if cells[1].starts_with('`') {
            lines = codes.join("\n");
            format!("{start}{lines}")
        } else {
            format!("{}{lines}", start.replacen('\n', &format!(" {}\n", codes[0]), 1))
        };

        let analysis = Analysis::from_traces(record(&script).1, &Options::default());
        let first = analysis.report().findings.first();
        assert_eq!(first.map(|finding| finding.label), cells[2].split('`').nth(1), "{row}");
    }
}

/// Returns the headlines of the findings on a script for TiKV that has one value, and then these lines.
fn headlines(lines: &str) -> Vec<String> {
    let script = format!("world tikv\nelect n1\nwrite n1 k v\n{lines}");
    let analysis = Analysis::from_traces(record(&script).1, &Options::default());
    analysis.report().findings.iter().map(|finding| finding.headline.clone()).collect()
}

#[test]
fn a_pool_that_waits_for_snapshots_is_not_busy_with_point_reads() {
    let found = headlines(
        "gets: repeat 100ms for 60s read leader k\nrun 35s\nburden n1 snapshots 2s\nrun 5s\n\
         burden n1 snapshots 0ms",
    );

    let busy = Vec::from_iter(found.iter().filter(|headline| headline.contains("busy with")));
    assert_eq!(busy, ["read pool on store 1 busy with slow engine snapshots"]);
}

#[test]
fn several_transfers_are_not_titled_after_one() {
    let found = headlines(
        "slow * 1ms\ngets: repeat 2ms for 5s read leader k\nrun 2s\ntransfer n2\nrun 1s\n\
         transfer n3\nrun 1s\ntransfer n1",
    );

    assert_eq!(found, ["leader transfers to stores 1, 2 and 3"]);
}

#[test]
fn a_full_pool_names_the_hot_region_and_the_longest_read() {
    let script = "world tikv regions=8\ngets: repeat 20ms for 3s read leader k regions=all\nrun 1s\n\
                  repeat 1ms for 100ms read leader k keys=8000 regions=r4";
    let traces = record(script).1;
    let analysis = Analysis::from_traces(traces.clone(), &Options::default());

    let first = &analysis.report().findings[0];
    assert_eq!(first.headline, "read pool on store 1 busy with point reads of region 4");
    let (_, trace) =
        first.evidence.iter().find_map(|line| line.split_once("8.00 ms: trace ")).unwrap();
    let mut named = traces.spans.iter().filter(|span| span.trace_id.to_string() == trace);
    assert!(
        named
            .any(|span| span.attribute("wait.engine_ns").and_then(|it| it.as_int())
                == Some(8_000_000))
    );
}

#[test]
fn a_lease_that_expired_in_hibernation_says_so() {
    let lines =
        "slow * 5ms\nrun 40s\nrepeat 40s for 200s read leader k\nrepeat 100ms for 5s read leader k";
    assert_eq!(headlines(lines), ["lease expired because the region hibernated"]);
}

#[test]
fn a_failover_shows_each_attempt_on_its_store_and_the_election() {
    let script = "world tikv\nelect n1\nwrite n1 k v\nread leader k\ncrash n1\nread leader k";
    let traces = record(script).1;
    let mut options = Options::default();
    options.retain = Retain::Requests;
    let view = JaegerExport::new(&traces, &Analysis::from_traces(traces.clone(), &options)).traces;

    let service_of = |start: &str| {
        let row = view.spans.iter().rfind(|span| span.name.starts_with(start)).unwrap();
        view.resources[row.resource as usize].service_name().unwrap()
    };
    assert_eq!(service_of("attempt 1: stopped"), "store-1");
    assert_eq!(service_of("attempt"), service_of("election won"));
    assert!(service_of("attempt") != "store-1" && !service_of("backoff").starts_with("store-"));
}
