//! Decides which condition a call shows: the whole of it, or none.
//!
//! The source lists the tests before each callee, and the spans count the calls of the caller that reached
//! it. Callees whose lists begin alike bound the number of calls that passed each test. If the bounds before
//! and after an early exit meet, it was never taken, and needs no words. If they cross, the source was
//! misread, and the callee gets no label.

use std::collections::{BTreeMap, HashMap};

use raftlens_render::internal::{Term, TermKind};

use crate::from_spans::source_words::SourceWords;
use crate::from_spans::steps::{CallId, Steps};

/// Stands for all uses of `?` before a call.
const QUESTION_MARKS: &str = "unless an earlier ? returns";

/// A callee, with the number of its caller's spans that reached it.
struct ConditionCallee {
    call: CallId,
    terms: Vec<Term>,
    count: u64,
}

/// The callees of one step, and the number of its spans.
struct ConditionEvidence {
    callees: Vec<ConditionCallee>,
    all: u64,
}

/// Returns the parts of each call's label, in the order in which they are tested.
pub(super) fn labels(steps: &Steps<'_>, words: &SourceWords<'_>) -> HashMap<CallId, Vec<String>> {
    let callee = |id: &CallId| {
        let call = Some(&steps.calls[*id]).filter(|it| it.is_shown && it.transit_ns.is_none())?;
        Some(ConditionCallee {
            call: *id,
            terms: words.call(call.context).condition?,
            count: call.arrivals.callers,
        })
    };

    let mut labels = HashMap::new();
    for step in &steps.steps {
        let callees = step.calls.iter().filter_map(callee).collect();
        let evidence = ConditionEvidence { callees, all: step.figures.calls + step.before.calls };
        let own = Vec::from_iter(
            evidence.callees.iter().filter_map(|it| Some((it, evidence.label(it)?))),
        );

        // Equal words cannot be the whole reason for different counts.
        for (callee, label) in &own {
            if own.iter().all(|(other, words)| words != label || other.count == callee.count) {
                labels.insert(callee.call, label.clone());
            }
        }
    }
    labels
}

/// Whether the tests after some terms may be made several times in one call.
fn may_repeat(terms: &[Term]) -> bool {
    terms.iter().any(|term| matches!(term.kind, TermKind::Loop | TermKind::Unknown))
}

impl ConditionEvidence {
    fn label(&self, ConditionCallee { terms, count, .. }: &ConditionCallee) -> Option<Vec<String>> {
        // A condition that has always held explains nothing.
        if *count >= self.all || self.at_least(terms) > self.at_most(terms) {
            return None;
        }

        let mut parts = Vec::new();
        let (mut has_decision, mut has_question_mark) = (false, false);
        for (index, term) in terms.iter().enumerate() {
            let (before, with_it) = (&terms[..index], &terms[..=index]);
            let has_always_held =
                !may_repeat(before) && self.at_most(before) == self.at_least(with_it);

            // The last test is the one that a reader looks for, even if it has never failed.
            let is_last = has_decision && index + 1 == terms.len();

            match (term.kind, &term.label) {
                (TermKind::Loop, header) => parts.extend(header.clone()),
                (TermKind::EarlyExit, _) if has_always_held && !is_last => {}
                (_, None) if has_always_held => {}
                (TermKind::QuestionMark, _) => has_question_mark = true,
                (_, None) => return None,
                (_, Some(label)) => {
                    parts.push(label.clone());
                    has_decision = true;
                }
            }
        }

        // For loops and `?` alone, the count says as much.
        parts.extend(has_question_mark.then(|| QUESTION_MARKS.to_owned()));
        has_decision.then_some(parts)
    }

    /// Returns the most calls that can have passed `terms`: none that missed a callee on their way.
    fn at_most(&self, terms: &[Term]) -> u64 {
        let on_the_way = self.callees.iter().filter(|callee| terms.starts_with(&callee.terms));
        on_the_way.map(|callee| callee.count).fold(self.all, u64::min)
    }

    /// Returns the fewest calls that must have passed `terms`: those that reached a callee behind them.
    fn at_least(&self, terms: &[Term]) -> u64 {
        let behind =
            Vec::from_iter(self.callees.iter().filter(|callee| callee.terms.starts_with(terms)));
        let most = behind.iter().map(|callee| callee.count).max().unwrap_or(0);
        if may_repeat(terms) {
            return most;
        }

        // No call takes two branches of one test, so their counts add up.
        let mut tests: BTreeMap<&str, BTreeMap<usize, u64>> = BTreeMap::new();
        for callee in behind {
            let later = callee.terms[terms.len()..].iter();
            for term in later.take_while(|term| !may_repeat(std::slice::from_ref(term))) {
                let count =
                    tests.entry(&term.test).or_default().entry(term.alternative).or_default();
                *count = callee.count.max(*count);
            }
        }
        tests.values().map(|counts| counts.values().sum()).fold(most, u64::max)
    }
}
