//! Keeps the totals of a sample from being ranked against whole times.
//!
//! Under overload, the one-line chart drops some calls of a step, with all their callees. The total of the others
//! is then a lower bound, and may be any fraction of the truth. Two samples need not have the same rate.

use super::contexts::ContextTree;
use super::steps::{CallId, Steps};

/// Returns, for each context, whether it is a sample or lies below one.
pub(super) fn sampled_contexts(tree: &ContextTree) -> Vec<bool> {
    let mut is_sampled: Vec<bool> = Vec::new();
    for context in &tree.contexts {
        let is_below_sample = context.caller.is_some_and(|caller| is_sampled[caller]);
        is_sampled.push(is_below_sample || context.figures.is_sample);
    }
    is_sampled
}

/// The weights of the callees of one context, in nanoseconds.
#[derive(Clone, Copy, Default)]
struct CalleeWeights {
    samples: u128,
    longest_sample: u128,
    whole: u128,
    longest_whole: u128,
}

/// Scales the weight of each sample, and of all below it, to the time that it may have had, so that no whole step
/// displaces it from a chart. `weights` are by context. No chart prints them.
pub(super) fn raise_weights(tree: &ContextTree, weights: &mut [u128]) {
    // The roots are the callees of one further entry.
    let top = tree.contexts.len();
    let mut callees = vec![CalleeWeights::default(); top + 1];
    for (context, weight) in tree.contexts.iter().zip(weights.iter().copied()) {
        let sums = &mut callees[context.caller.unwrap_or(top)];
        if context.figures.is_sample {
            sums.samples += weight;
            sums.longest_sample = sums.longest_sample.max(weight);
        } else {
            sums.whole += weight;
            sums.longest_whole = sums.longest_whole.max(weight);
        }
    }

    let mut factors = vec![1.0; top + 1];
    for (id, context) in tree.contexts.iter().enumerate() {
        let caller = context.caller.unwrap_or(top);
        factors[id] = factors[caller];
        if !context.figures.is_sample {
            continue;
        }

        // Samples may fill the time that whole siblings leave, or run beside the longest of those.
        let sums = callees[caller];
        let rest = weights.get(caller).map_or(0, |weight| weight.saturating_sub(sums.whole));
        let to_fill = rest as f64 / sums.samples.max(1) as f64;
        let to_match = sums.longest_whole as f64 / sums.longest_sample.max(1) as f64;
        factors[id] *= to_fill.max(to_match).max(1.0);
    }

    for (weight, factor) in weights.iter_mut().zip(factors).filter(|(_, factor)| *factor > 1.0) {
        *weight = (*weight as f64 * factor) as u128;
    }
}

impl Steps<'_> {
    /// Whether dropped calls may decide if a call has more time than its siblings.
    pub(super) fn is_rank_unknown(&self, id: CallId) -> bool {
        let call = &self.calls[id];
        let Some(caller) = call.caller.map(|caller| &self.steps[caller]) else {
            return self.is_rank_of_root_unknown(id);
        };

        // A sibling that runs before or after it has at most the rest of the time of their caller's spans.
        let own_ns = call.time_ns.min(self.steps[call.step].figures.open_ns);
        let has_most = own_ns * 2 > caller.figures.open_ns.max(caller.figures.latency.sum_ns());
        let is_rival = |other: CallId| {
            let sibling = &self.calls[other];
            let is_concurrent =
                call.concurrent.contains(&other) || sibling.concurrent.contains(&id);
            sibling.figures.is_sample && (is_concurrent || !has_most)
        };
        caller.calls.iter().any(|other| *other != id && is_rival(*other))
    }

    /// Whether a root may rank below another, since one of the two is a sample and the other is whole.
    fn is_rank_of_root_unknown(&self, id: CallId) -> bool {
        let root = &self.calls[id];
        let mut others = self.calls.iter().filter(|call| call.caller.is_none());
        if root.figures.is_sample {
            return others.any(|other| !other.figures.is_sample && other.time_ns > root.time_ns);
        }
        others.any(|other| other.figures.is_sample)
    }
}
