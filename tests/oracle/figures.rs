//! Compares what each finding says beyond its label with the truth: its counts, period, lengths, chain and
//! rank, and the voters of its quorums.

use raftlens_model::internal::duration::parse_duration;
use raftlens_tracer::analysis::{Confidence, Finding, Place};

use crate::properties::{family, is_at};
use crate::run::{Issued, Run, describe};
use crate::scenario::{Fault, Kind, Scenario};

const MS: u64 = 1_000_000;
/// A cluster is healthy again this many milliseconds after its last fault has ceased to delay anything:
/// a split vote and its successor at the longest election timeout, and the time to redirect a client.
const RECOVERY_MS: u64 = 600;
/// The error of a length in a report, which has three digits, as a fraction.
const ROUNDING: f64 = 0.01;

/// One finding, with its requests as their clients saw them.
struct Claim<'a> {
    finding: &'a Finding,
    requests: Vec<&'a Issued>,
    /// The injected faults that it names.
    faults: Vec<&'a Fault>,
}

impl Claim<'_> {
    fn failed(&self) -> usize {
        self.requests.iter().filter(|request| request.has_failed).count()
    }

    /// Whether another finding says the same. Two faults of one kind on one store may have one each.
    fn repeats(&self, other: &Claim<'_>) -> bool {
        let [own, others] = [self, other].map(|claim| claim.finding.extent_ns());
        let is_apart = own.zip(others).is_some_and(|(a, b)| a.end < b.start || b.end < a.start);
        self.finding.headline == other.finding.headline && !(self.faults.len() > 1 && is_apart)
    }
}

/// Returns a line for each false statement of a run.
pub(crate) fn false_figures(scenario: &Scenario, run: &Run) -> Vec<String> {
    let mut claims = Vec::new();
    for (finding, operations) in run.findings.iter().zip(&run.requests) {
        let is_named = |fault: &&Fault| {
            // Any fault can make a store silent, and a crash then loses the spans that show which.
            let fits =
                family(fault).contains(&finding.label) || finding.label == "store_unreachable";
            fits && finding.at_fault.iter().any(|place| is_at(fault, place))
        };
        claims.push(Claim {
            finding,
            requests: operations.iter().map(|op| &run.truth.requests[op]).collect(),
            faults: scenario.faults.iter().filter(is_named).collect(),
        });
    }

    let mut wrong = false_quorums(scenario, run);
    for (index, claim) in claims.iter().enumerate() {
        let checks = [
            ("counts", has_true_counts(claim)),
            ("period", has_true_period(claim, scenario, run)),
            ("length", has_true_length(claim, scenario, run)),
            ("chain", has_true_chain(claim, run)),
            ("leader", names_true_leader(claim, run)),
            ("rank", claims[..index].iter().all(|above| !outweighs(claim, above))),
            ("one finding", claims[..index].iter().all(|above| !claim.repeats(above))),
        ];
        for (name, _) in checks.into_iter().filter(|(_, holds)| !holds) {
            wrong.push(format!(
                "{name}: {}: {:?}",
                describe(claim.finding),
                claim.finding.evidence
            ));
        }
    }
    wrong
}

/// Returns the number of requests of other findings that lost time to this one too.
fn shared_requests(finding: &Finding) -> usize {
    number_before(&finding.evidence[0], " other request")
}

/// Returns the number before a phrase, or zero.
fn number_before(text: &str, phrase: &str) -> usize {
    let before = text.split_once(phrase).map_or("", |(before, _)| before);
    before.rsplit(' ').next().and_then(|word| word.parse().ok()).unwrap_or(0)
}

/// Returns the first duration in a text, such as `12.5 ms`, in nanoseconds.
fn first_duration_ns(text: &str) -> Option<f64> {
    let words: Vec<&str> = text.split([' ', ',', ';']).collect();
    let mut durations = words.windows(2).filter(|pair| ["ns", "µs", "ms", "s"].contains(&pair[1]));
    Some(parse_duration(&durations.next()?.concat())?.as_nanos() as f64)
}

/// Its first line has the numbers of its reads, writes and failures, and their highest latency.
fn has_true_counts(claim: &Claim<'_>) -> bool {
    let Claim { finding, requests, .. } = claim;
    if requests.is_empty() {
        return finding.impact.affected == 0;
    }

    let line = &finding.evidence[0];
    let reads = requests.iter().filter(|request| request.is_read).count();
    let stated = [" read", " write", " failed"].map(|noun| number_before(line, noun));
    if stated != [reads, requests.len() - reads, claim.failed()] {
        return false;
    }

    let latencies = requests.iter().map(|request| request.period_ns.end - request.period_ns.start);
    let (max_ns, stated_ns) = (latencies.max().unwrap() as f64, first_duration_ns(line).unwrap());
    let is_timed = requests.iter().all(|request| request.is_timed);
    !is_timed || (stated_ns - max_ns).abs() <= max_ns * ROUNDING + MS as f64 / 10.0
}

/// Returns when the cluster has recovered from a fault, in milliseconds of its script.
fn recovered_ms(fault: &Fault) -> u64 {
    // What a fault delays just before its end is late by its size, and may cause a backlog as long again.
    let is_delay = matches!(fault.kind, Kind::Disk | Kind::Busy | Kind::SlowFrom | Kind::SlowTo);
    fault.start_ms + fault.size_ms * if is_delay { 3 } else { 1 } + RECOVERY_MS
}

/// It lasts from its first request to its last, and each of those met a fault that it names, or its aftermath.
fn has_true_period(claim: &Claim<'_>, scenario: &Scenario, run: &Run) -> bool {
    let Claim { finding, requests, faults } = claim;

    // A request that met two faults is in the period of each only with its wait for that.
    let is_divided = run.findings.iter().any(|it| shared_requests(it) > 0);
    let first_ns = requests.iter().map(|request| request.period_ns.start).min();
    if !is_divided && first_ns.is_some_and(|ns| ns.abs_diff(finding.windows_ns[0].start) > MS) {
        return false;
    }
    if faults.is_empty() {
        return true;
    }

    // Another fault that begins before the cluster has recovered prolongs the aftermath.
    let start_ms = faults.iter().map(|fault| fault.start_ms).min().unwrap();
    let mut end_ms = faults.iter().map(|fault| recovered_ms(fault)).max().unwrap();
    for fault in &scenario.faults {
        if fault.start_ms <= end_ms {
            end_ms = end_ms.max(recovered_ms(fault));
        }
    }
    let [start_ns, end_ns] = [start_ms, end_ms].map(|ms| run.truth.start_ns + ms * MS);

    let mut periods = requests.iter().map(|request| &request.period_ns).chain(&finding.windows_ns);
    periods.all(|period| period.end + MS >= start_ns && period.start <= end_ns)
}

/// The length of the fault in its chain is the injected one.
fn has_true_length(claim: &Claim<'_>, scenario: &Scenario, run: &Run) -> bool {
    let Some(chain) = claim.finding.chain_line() else { return true };
    let fault_text = chain.split(", then").next().unwrap();
    let (Some(stated_ns), [fault]) = (first_duration_ns(fault_text), &claim.faults[..]) else {
        return true;
    };

    // A message that is sent just after a fault queues behind those before it, for any time.
    if fault_text.contains("in transit") {
        let [least_ns, most_ns] =
            [1.0 - ROUNDING, 1.0 + ROUNDING].map(|it| (stated_ns * it) as u64);
        return run.truth.transits_ns.range(least_ns..=most_ns).next().is_some();
    }

    // A second fault can prolong or cut short what the first one began, and so can the end of the script.
    let stated_ms = stated_ns / MS as f64;
    let all_ms: u64 = scenario.faults.iter().map(|fault| fault.size_ms).sum();
    let is_alone = scenario.faults.len() == 1 && scenario.recovery_ms.is_some();
    let (size_ms, error_ms) = (fault.size_ms as f64, fault.size_ms as f64 * ROUNDING + 1.0);
    let (least_ms, most_ms) = match fault.kind {
        // A silence lasts from the last message before the fault to the first one after it.
        _ if fault_text.contains("without a heartbeat") => (0.0, (all_ms + RECOVERY_MS) as f64),
        _ if !is_alone => (0.0, 2.0 * all_ms as f64 + error_ms),
        Kind::Disk | Kind::SlowFrom | Kind::SlowTo | Kind::Busy => {
            (size_ms - error_ms, size_ms + error_ms)
        }
        // A pause begins for a thread with the first work that waits for it.
        _ => (size_ms - error_ms - 3.0 * scenario.interval_ms as f64, size_ms + error_ms),
    };
    (least_ms..=most_ms).contains(&stated_ms)
}

/// An election in its chain followed its fault, and the chain ends with requests that it has.
fn has_true_chain(claim: &Claim<'_>, run: &Run) -> bool {
    let Some(chain) = claim.finding.chain_line() else { return true };
    let start_ms = claim.faults.iter().map(|fault| fault.start_ms).min().unwrap_or(0);
    if chain.contains("an election")
        && !run.truth.has_election_after(run.truth.start_ns + start_ms * MS)
    {
        return false;
    }

    let harm = chain.rsplit(", then").next().unwrap();
    let of_kind = claim.requests.iter().filter(|request| request.is_read == harm.contains("read"));
    let (failed, slow): (Vec<&&Issued>, Vec<_>) = of_kind.partition(|request| request.has_failed);
    let stated = [number_before(harm, " failed"), number_before(harm, " slow")];
    let shared = shared_requests(claim.finding);
    if chain.starts_with("for example") || shared > 0 {
        return stated[0] <= failed.len() + shared && stated[1] <= slow.len() + shared;
    }
    stated == [failed.len(), slow.len()]
}

/// A former leader that it names did lead, and no longer did when it got the requests.
fn names_true_leader(claim: &Claim<'_>, run: &Run) -> bool {
    claim.finding.label != "stale_leader"
        || claim.requests.iter().all(|request| {
            let earlier = run.truth.elections.iter().filter(|election| {
                election.region == request.region && election.at_ns <= request.period_ns.end
            });
            let winners: Vec<u64> = earlier.map(|election| election.winner).collect();
            winners.contains(&request.store) && winners.last() != Some(&request.store)
        })
}

/// Whether a finding has more failed requests than one above it has slow ones, and that one has no failures.
fn outweighs(claim: &Claim<'_>, above: &Claim<'_>) -> bool {
    claim.finding.confidence > Confidence::Possible
        && above.failed() == 0
        && claim.failed() > above.requests.len()
}

/// Returns the false statements on quorums: in the rows of Jaeger, and in the voters that a finding names.
fn false_quorums(scenario: &Scenario, run: &Run) -> Vec<String> {
    let mut wrong = Vec::new();
    for (op, store) in &run.completing_acks {
        let Some(quorum) = run.truth.quorums.get(op) else { continue };
        if *store != format!("store-{}", quorum.completed_by) {
            wrong.push(format!("deciding ack: {store} for {op:?}, instead of {quorum:?}"));
        }
    }

    for (finding, operations) in run.findings.iter().zip(&run.requests) {
        let voters = (1..=scenario.voters + 2)
            .filter(|id| finding.store().awaited.contains(&Place::Store(*id as i64)));
        let awaited = Vec::from_iter(voters);
        if awaited.iter().any(|store| *store > scenario.voters) {
            wrong.push(format!("a learner is awaited: {}", describe(finding)));
        }

        // A quorum that took long because of a voter names every voter that was missing.
        let is_end = |store: &u64| {
            finding.at_fault.iter().any(|it| it.ends().contains(&Place::Store(*store as i64)))
        };
        let named: Vec<u64> = (1..=scenario.voters).filter(is_end).chain(awaited).collect();
        for op in operations.iter().filter(|_| finding.label == "quorum_voter") {
            let Some(quorum) = run.truth.quorums.get(op) else { continue };
            if quorum.missing.iter().any(|voter| !named.contains(voter)) {
                wrong.push(format!("unnamed voter of {quorum:?}: {}", describe(finding)));
            }
        }
    }
    wrong.dedup();
    wrong
}
