//! Which requests a reason is about, for whoever wants to look at them.

use super::Look;
use crate::explain::requests::features::Feature;
use crate::explain::requests::totals::Kept;
use raftlens_model::TraceId;

/// Requests, by what a reason says of them.
pub(super) enum Who {
    /// All slow ones.
    Slow,
    /// Slow ones with a property.
    Have(Feature),
    /// Slow ones that show the pattern with this id.
    Show(u32),
    /// Those that begin with one operation and show a pattern, slow or not.
    AlwaysShow { pattern: u32, root: u32 },
}

impl Look<'_> {
    /// The requests that are meant, in the order in which they came, if every request was kept; those
    /// from step `first` on are slow.
    pub(super) fn requests(&self, who: &Who, first: usize) -> Vec<TraceId> {
        let shows =
            |kept: &Kept, id: u32| kept.patterns.binary_search_by_key(&id, |it| it.0).is_ok();
        let is_meant = |step: usize, kept: &Kept| match who {
            Who::Slow => step >= first,
            Who::Have(feature) => step >= first && feature.is_of(kept),
            Who::Show(pattern) => step >= first && shows(kept, *pattern),
            Who::AlwaysShow { pattern, root } => kept.root == *root && shows(kept, *pattern),
        };
        let everyone = self.totals.everyone.iter().flatten();
        let meant = everyone.filter(|(step, kept)| is_meant(*step, kept));
        meant.map(|(_, kept)| kept.trace_id).collect()
    }
}
