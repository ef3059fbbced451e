//! Finds an operation that has stopped making a call, as after an exception that no span reports.
//!
//! The spans of an operation are counted by the set of operations that they call, in the input and in the
//! baseline. Fisher's exact test then compares the fractions that lack a call. One name often covers several
//! kinds of request, so the test is repeated among the spans that make one other call. A span may also have
//! had a choice between calls, so it is repeated for the lack of any further call.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::Confidence;
use raftlens_model::SpanKind;

use super::candidate::{Basis, Candidate, Context, Suspects};
use super::effect::{Claim, Rate};
use crate::extract::row::{Call, Row};
use crate::extract::series::ComponentKey;
use crate::tuning::SERVICE_TUNING;

/// Most operations that one may call, and most different sets of them. An operation with more is a dispatcher,
/// which has no usual calls. The first is the number of bits in a [`CalleeSet`].
const CALLEES_MAX: usize = 64;
const SETS_MAX: usize = 256;
/// Most operations that are reported, as for regressions.
const REPORTED_MAX: usize = 3;

/// The indices of the input and the baseline in a pair.
const INPUT: usize = 0;
const BASELINE: usize = 1;

/// A subset of [`Caller::callees`], with one bit for each.
type CalleeSet = u64;

/// A call that an operation has stopped making.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct MissingCall {
    /// The operation that is no longer called. Of several, it is the one that the baseline called most.
    pub(crate) callee: u32,
    /// Whether the spans make no further call at all.
    pub(crate) is_any: bool,
    /// The call that all counted spans make, if not all spans of the operation are counted.
    pub(crate) given: Option<u32>,
    /// The counted spans in the input and in the baseline: those without the call, and all.
    pub(crate) spans: [[u64; 2]; 2],
}

/// The spans of one operation in the requests of one root operation.
#[derive(Default)]
struct Caller {
    callees: Vec<u32>,
    by_set: BTreeMap<CalleeSet, Group>,
    is_dispatcher: bool,
}

/// The spans of a caller that call the same operations.
#[derive(Default)]
struct Group {
    /// Their requests in the input and in the baseline. The spans of one request are correlated, so they share
    /// its weight.
    requests: [Rate; 2],
    /// Their weighted numbers.
    spans: [f64; 2],
    /// The input's spans.
    claims: Vec<Claim>,
}

/// Asks whether the spans that make the calls `given` also make one of `expected`.
#[derive(Clone, Copy, PartialEq)]
struct Test {
    given: CalleeSet,
    expected: CalleeSet,
}

/// A test that shows a change.
struct Change {
    ln_p_value: f64,
    missing: MissingCall,
    claims: Vec<Claim>,
}

/// Returns the operations that lack a call which they made in the baseline, the clearest first.
pub(super) fn candidates(cx: &Context<'_>) -> Vec<Candidate> {
    let callers = callers(cx);
    let tests: usize = callers.values().map(|caller| caller.tests().len()).sum();
    let ln_alpha = (SERVICE_TUNING.strict_alpha / tests as f64).ln();
    let requests =
        [cx.requests, cx.data.rows[cx.data.baseline()].iter().map(|row| row.weight).sum()];

    let mut by_operation: BTreeMap<u32, Vec<Change>> = BTreeMap::new();
    for ((operation, _), caller) in &callers {
        let changes = caller.tests().into_iter().filter_map(|test| caller.change(test, requests));
        let changes =
            changes.filter(|change| change.ln_p_value < ln_alpha && !has_moved(cx, change));
        let clearest = changes.min_by(|a, b| a.ln_p_value.total_cmp(&b.ln_p_value));
        by_operation.entry(*operation).or_default().extend(clearest);
    }

    let mut found = Vec::new();
    for (operation, changes) in by_operation {
        found.extend(join_roots(changes).map(|change| (operation, change)));
    }
    found.sort_by(|a, b| a.1.ln_p_value.total_cmp(&b.1.ln_p_value));

    // A span also ends early because one of its descendants did.
    let claims = found.iter().flat_map(|(_, change)| &change.claims);
    let stopped = BTreeSet::from_iter(claims.map(|claim| (claim.row, claim.call)));
    found.retain(|(operation, change)| {
        !is_mostly(cx, change, |row, below, call| {
            call.operation != *operation && stopped.contains(&(row, below))
        })
    });

    found.truncate(REPORTED_MAX);
    found.into_iter().map(|(operation, change)| candidate(cx, operation, change)).collect()
}

fn candidate(cx: &Context<'_>, operation: u32, change: Change) -> Candidate {
    let key = ComponentKey { operation, ..ComponentKey::REQUEST };
    Candidate {
        confidence: Confidence::Confirmed,
        suspects: Some(Suspects::service(cx.data.service(operation))),
        ..Candidate::new(Basis::FewerCalls(change.missing), key, change.claims, 0.0)
    }
}

/// Groups the spans by their operation and that of their request.
fn callers(cx: &Context<'_>) -> BTreeMap<(u32, u32), Caller> {
    let mut callers: BTreeMap<(u32, u32), Caller> = BTreeMap::new();
    let mut spans = Vec::new();

    for (at, row) in (0..).zip(&cx.data.rows).filter(|(_, row)| is_complete(row)) {
        let side = if cx.data.baseline().contains(&(at as usize)) { BASELINE } else { INPUT };

        spans.clear();
        spans.extend((0..).zip(&row.calls).filter(|(_, call)| decides_its_calls(row, call)));
        spans.sort_by_key(|(_, call)| call.operation);

        for of_operation in spans.chunk_by(|a, b| a.1.operation == b.1.operation) {
            let caller = callers.entry((of_operation[0].1.operation, row.root)).or_default();
            for (index, call) in of_operation {
                let Some(group) = caller.group(row.children(call)) else { break };
                group.requests[side].add_part(row.weight, 1.0 / of_operation.len() as f64);
                group.spans[side] += row.weight;
                if side == INPUT {
                    group.claims.push(Claim { row: at, call: *index, ns: 0.0 });
                }
            }
        }
    }

    callers.retain(|_, caller| !caller.is_dispatcher && caller.by_set.len() > 1);
    callers
}

/// Whether a row has all spans of its request.
fn is_complete(row: &Row) -> bool {
    !row.is_fragment && row.calls.iter().all(|call| call.omitted == 0)
}

/// Whether the lack of a child says something new about a span. A client span may only have lost its server
/// span, and a failure has a finding of its own.
fn decides_its_calls(row: &Row, call: &Call) -> bool {
    let has_failure = call.has_failed || row.children(call).iter().any(|child| child.has_failed);
    call.is_span() && !has_failure && !matches!(call.kind, SpanKind::Client | SpanKind::Producer)
}

impl Caller {
    /// Returns the group of a span with these children; `None` for a dispatcher.
    fn group(&mut self, children: &[Call]) -> Option<&mut Group> {
        let mut set: CalleeSet = 0;
        for child in children {
            let known = self.callees.iter().position(|callee| *callee == child.operation);
            let bit = known.unwrap_or(self.callees.len());
            if bit == CALLEES_MAX {
                self.is_dispatcher = true;
                return None;
            }
            if known.is_none() {
                self.callees.push(child.operation);
            }
            set |= 1 << bit;
        }

        self.is_dispatcher |= self.by_set.len() > SETS_MAX;
        (!self.is_dispatcher).then(|| self.by_set.entry(set).or_default())
    }

    /// Returns the tests, the simplest first. A call that every span makes needs none, and selects nothing.
    fn tests(&self) -> Vec<Test> {
        let in_all = self.by_set.keys().fold(CalleeSet::MAX, |all, set| all & set);
        let singles = (0..self.callees.len()).map(|bit| 1 << bit).filter(|set| set & in_all == 0);

        let mut tests = Vec::new();
        for given in [0].into_iter().chain(singles.clone()) {
            let others = singles.clone().filter(|set| *set != given);
            tests.extend(others.map(|expected| Test { given, expected }));
        }

        // These do count a call that every span makes, to ask what follows it.
        let all = (0..self.callees.len()).map(|bit| 1 << bit);
        tests.extend([0].into_iter().chain(all).map(|given| Test { given, expected: !given }));
        tests
    }

    /// Runs a test. `requests` are those of the whole input and baseline.
    fn change(&self, test: Test, requests: [f64; 2]) -> Option<Change> {
        let mut rates = [Rate::default(); 2];
        let mut spans = [[0.0; 2]; 2];
        for (set, group) in self.groups(test) {
            let lacks = set & test.expected == 0;
            for side in [INPUT, BASELINE] {
                rates[side].merge(group.requests[side], lacks);
                spans[side][0] += if lacks { group.spans[side] } else { 0.0 };
                spans[side][1] += group.spans[side];
            }
        }
        let [now, before] = rates;

        // An optional call, such as the query behind a cache, varies with the traffic. It counts only if it
        // has ceased, while its caller is used as much as before.
        let was_usual = before.all > 0.0 && before.fraction() <= SERVICE_TUNING.max_omitted_share;
        let is_as_used = now.all / requests[INPUT] * SERVICE_TUNING.volume_ratio
            >= before.all / requests[BASELINE];
        let has_ceased = spans[INPUT][0] == spans[INPUT][1] && is_as_used;
        let has_risen = now.fraction() - before.fraction() >= SERVICE_TUNING.min_share
            && now.exceeds(before, SERVICE_TUNING.strict_alpha);
        if !(was_usual || has_ceased) || !has_risen || self.is_replaced(test) {
            return None;
        }

        let lacking = self.groups(test).filter(|(set, _)| set & test.expected == 0);
        Some(Change {
            ln_p_value: now.ln_p_value(before),
            missing: MissingCall {
                callee: self.most_called(test)?,
                is_any: !test.expected.is_power_of_two(),
                given: self.only(test.given),
                spans: spans.map(|counts| counts.map(|count| count.round() as u64)),
            },
            claims: lacking.flat_map(|(_, group)| &group.claims).copied().collect(),
        })
    }

    /// Returns the groups that a test counts.
    fn groups(&self, test: Test) -> impl Iterator<Item = (CalleeSet, &Group)> {
        let all = self.by_set.iter().map(|(set, group)| (*set, group));
        all.filter(move |(set, _)| set & test.given == test.given)
    }

    /// Whether the spans call another operation instead, as after a rename or a change of route.
    fn is_replaced(&self, test: Test) -> bool {
        let mean_callees = |side: usize| {
            let (mut callees, mut spans) = (0.0, 0.0);
            for (set, group) in self.groups(test) {
                callees += f64::from(set.count_ones()) * group.spans[side];
                spans += group.spans[side];
            }
            callees / spans
        };
        let lacking_share = |side: usize| {
            let lacking = self.groups(test).filter(|(set, _)| set & test.expected == 0);
            let all: f64 = self.groups(test).map(|(_, group)| group.spans[side]).sum();
            lacking.map(|(_, group)| group.spans[side]).sum::<f64>() / all
        };

        let lost = lacking_share(INPUT) - lacking_share(BASELINE);
        mean_callees(BASELINE) - mean_callees(INPUT) < lost * SERVICE_TUNING.max_rerouted_growth
    }

    /// Returns the expected operation that most of the baseline's spans called.
    fn most_called(&self, test: Test) -> Option<u32> {
        let spans = |bit: &usize| -> f64 {
            let callers = self.groups(test).filter(|(set, _)| set & 1 << bit != 0);
            callers.map(|(_, group)| group.spans[BASELINE]).sum()
        };
        let expected = (0..self.callees.len()).filter(|bit| test.expected & 1 << bit != 0);
        expected.max_by(|a, b| spans(a).total_cmp(&spans(b))).map(|bit| self.callees[bit])
    }

    /// Returns the operation of a set that has exactly one.
    fn only(&self, set: CalleeSet) -> Option<u32> {
        set.is_power_of_two().then(|| self.callees[set.trailing_zeros() as usize])
    }
}

/// Returns the clearest change of an operation, with the same change in the requests of other root operations.
fn join_roots(mut changes: Vec<Change>) -> Option<Change> {
    changes.sort_by(|a, b| a.ln_p_value.total_cmp(&b.ln_p_value));
    let mut changes = changes.into_iter();
    let mut joined = changes.next()?;

    let calls =
        |change: &Change| (change.missing.callee, change.missing.is_any, change.missing.given);
    for other in changes {
        if calls(&other) != calls(&joined) {
            continue;
        }
        let counts = other.missing.spans.as_flattened();
        for (sum, count) in joined.missing.spans.as_flattened_mut().iter_mut().zip(counts) {
            *sum += count;
        }
        joined.claims.extend(other.claims);
    }
    Some(joined)
}

/// Whether the call is now made further down, as below a new span that wraps it.
fn has_moved(cx: &Context<'_>, change: &Change) -> bool {
    is_mostly(cx, change, |_, _, call| call.operation == change.missing.callee)
}

/// Whether most spans of a change have a descendant with a property, given its row, index and call.
fn is_mostly(cx: &Context<'_>, change: &Change, has: impl Fn(u32, u32, &Call) -> bool) -> bool {
    let with_descendant = change.claims.iter().filter(|claim| {
        let row = cx.data.row(claim.row);
        let mut below = row.subtree(claim.call).into_iter().skip(1);
        below.any(|at| row.call(at).is_some_and(|call| has(claim.row, at, call)))
    });
    with_descendant.count() * 2 > change.claims.len()
}
