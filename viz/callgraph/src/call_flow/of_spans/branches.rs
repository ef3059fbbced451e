//! Finds where a function decides on a recorded branch, so that branches stand in the order of their tests.
//!
//! Branches exclude each other, so no run orders them. Their events are often emitted together, after
//! the decision. The decision itself is where the code builds the variant that the event names.

use raftlens_source::internal::outline::{NameId, StepKind};

use super::ChartOfSpans;
use super::states::MAX_CALLS;

impl ChartOfSpans<'_> {
    /// Returns the position at which the function of a site first builds the variant `title`.
    pub(super) fn decision_position(&self, site: usize, title: &str) -> Option<Vec<usize>> {
        let place = self.places[site].filter(|place| place.is_whole)?;
        let [variant] = self.source.find_states(title)[..] else { return None };
        self.first_build(place.host, variant, MAX_CALLS)
    }

    /// Searches a function, and the functions without a span within `depth` calls of it.
    fn first_build(&self, function: usize, variant: NameId, depth: usize) -> Option<Vec<usize>> {
        let ranks = self.program.ranks(function);
        let mut positions = Vec::new();

        for (step, rank) in self.program.outline(function).steps.iter().zip(ranks.iter()) {
            let below = match step.kind {
                _ if step.context.is_logging => None,
                StepKind::Build(built) if built == variant => Some(Vec::new()),
                StepKind::Call { to, .. } if depth > 0 && !self.with_spans.contains(&to) => {
                    self.first_build(to, variant, depth - 1)
                }
                _ => None,
            };
            if let Some(mut position) = below {
                position.insert(0, *rank);
                positions.push(position);
            }
        }
        positions.into_iter().min()
    }
}
