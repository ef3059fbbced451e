//! What spans no longer do, or do now, and which calls fail: told by how many spans of an operation
//! call the same others as before.

use super::compare::Pair;
use super::pieces::{OfOperation, Steps};
use super::timeline::Spread;
use crate::explain::requests::Counts;
use raftlens_model::TraceId;
use raftlens_model::sorting::Order as _;

/// What chance alone may bring up in an input, as a logarithm. It is little, since requests that fail
/// come together: one user tries again and again.
const LN_CHANCE: f64 = -13.8;
/// This part of an operation's spans, or more, must do something else.
const SHARE_MIN: f64 = 0.02;

/// Spans of an operation that do something else than before.
#[derive(Clone, Debug)]
pub(crate) struct OtherSteps {
    pub(crate) operation: u32,
    pub(crate) how: How,
    /// Those spans among all of the operation, now and before.
    pub(crate) counts: Counts,
    /// The trace of one of them.
    pub(crate) example: TraceId,
    ln_chance: f64,
}

/// What they do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum How {
    /// They end without these calls, which others make.
    Stop { called: Vec<u32>, missing: Vec<u32> },
    /// They fail, and nothing that they called did.
    Fail,
}

impl OtherSteps {
    /// How much larger the part of such spans is.
    pub(crate) fn share(&self) -> f64 {
        self.counts.share()
    }

    /// The logarithm of the probability that chance alone brings it about.
    pub(crate) fn ln_chance(&self) -> f64 {
        self.ln_chance
    }
}

/// The operations whose spans stop early or fail more often, where it began alone, the plainest first.
pub(crate) fn other_steps(pair: &Pair<'_>) -> Vec<OtherSteps> {
    let mut found = Vec::new();
    let mut tests = 1.0_f64;
    for (operation, of) in (0..).zip(&pair.after.pieces.operations) {
        if !pair.may_step(operation) {
            continue;
        }
        let same = pair.before(operation);
        let before = same.and_then(|it| pair.before.pieces.operations.get(it as usize));
        let Some(before) = before else { continue };
        let all = [pair.after.count(&of.all).calls, pair.before.count(&before.all).calls];
        if all.contains(&0) {
            continue;
        }
        // `so_far` counts the spans that could do so: those that come to where these differ from others.
        let counted = |with: &Spread, with_before: u64, so_far: [u64; 2], how: How| {
            let among = |[slow, others]: [u64; 2]| Counts {
                slow_with: with.calls,
                slow,
                others_with: with_before,
                others,
            };
            let counts = among(all);
            let is_much = counts.share() >= SHARE_MIN;
            is_much.then(|| OtherSteps {
                operation,
                how,
                example: with.example(),
                ln_chance: among(so_far).ln_chance(),
                counts,
            })
        };
        tests += 1.0;
        let failed = pair.before.count(&before.failed).calls;
        found.extend(counted(&pair.after.of(&of.failed), failed, all, How::Fail));
        if of.has_more_steps || before.has_more_steps {
            continue;
        }
        for steps in &of.steps {
            tests += 1.0;
            let Some(missing) = missing(pair, before, all[1], steps) else { continue };
            let known = before.steps.iter().find(|it| is_same(pair, &steps.called, &it.called));
            let known = known.map_or(0, |it| pair.before.count(&it.seen).calls);
            let so_far = so_far(pair, [of, before], &steps.called);
            let how = How::Stop { called: steps.called.clone(), missing };
            found.extend(counted(&pair.after.of(&steps.seen), known, so_far, how));
        }
    }
    found.retain(|it| it.ln_chance < LN_CHANCE - tests.ln());
    let changed: Vec<u32> = found.iter().map(|it| it.operation).collect();
    found.retain(|it| !is_echo(pair, it, &changed));
    found
        .order_by(|a, b| b.share().total_cmp(&a.share()).then(a.ln_chance.total_cmp(&b.ln_chance)));
    found
}

/// What the spans of a kind leave out: the rest of what most others with the same calls, and more, go on
/// to do. None if there are no such others.
fn missing(pair: &Pair<'_>, before: &OfOperation, all: u64, steps: &Steps) -> Option<Vec<u32>> {
    let same: Option<Vec<u32>> = steps.called.iter().map(|it| pair.before(*it)).collect();
    let same = same?;
    let goes_on = |it: &&Steps| {
        it.called.len() > same.len() && same.iter().all(|called| it.called.contains(called))
    };
    let calls = |it: &&Steps| pair.before.count(&it.seen).calls;
    let longer = before.steps.iter().filter(goes_on).max_by_key(calls)?;
    // Some that once did more are no rule.
    if (calls(&longer) as f64) < all as f64 * SHARE_MIN {
        return None;
    }
    Some(longer.called.iter().filter(|it| !same.contains(it)).copied().collect())
}

/// How many spans make at least these calls, now and before.
fn so_far(pair: &Pair<'_>, [after, before]: [&OfOperation; 2], called: &[u32]) -> [u64; 2] {
    let goes_so_far = |it: &&Steps| called.iter().all(|of| it.called.contains(of));
    let now = after.steps.iter().filter(goes_so_far).map(|it| pair.after.count(&it.seen).calls);
    let same: Vec<u32> = called.iter().filter_map(|it| pair.before(*it)).collect();
    let went_so_far = |it: &&Steps| same.iter().all(|of| it.called.contains(of));
    let then = before.steps.iter().filter(went_so_far).map(|it| pair.before.count(&it.seen).calls);
    [now.sum(), then.sum()]
}

/// Whether both are the same calls, `before` as ordinary time numbers them.
fn is_same(pair: &Pair<'_>, after: &[u32], before: &[u32]) -> bool {
    after.len() == before.len()
        && after.iter().all(|it| pair.before(*it).is_some_and(|it| before.contains(&it)))
}

/// Whether spans do something else because one that they called does.
fn is_echo(pair: &Pair<'_>, steps: &OtherSteps, changed: &[u32]) -> bool {
    let How::Stop { called, .. } = &steps.how else { return false };
    let operations = &pair.after.pieces.operations;
    let ways = |it: &u32| {
        let of = operations.get(*it as usize);
        of.into_iter().flat_map(|it| it.ways.iter().map(|(to, _)| *to)).collect::<Vec<u32>>()
    };
    let other = |it: &u32| *it != steps.operation && changed.contains(it);
    called.iter().any(|it| other(it) || ways(it).iter().any(other))
}
