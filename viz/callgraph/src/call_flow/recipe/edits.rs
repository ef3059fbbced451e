//! Turns a recipe into the edits of a chart of spans.

use raftlens_graph::internal::Edits;

use super::Recipe;

impl Recipe {
    /// Returns what it changes in a chart of spans.
    pub fn edits(&self) -> Edits {
        let Self { hide, show, highlight, notes, names, groups, frames, width, .. } = self.clone();
        let (omits_times, has_all_roots) = (self.times == Some(false), self.all_roots);
        let edits = Edits {
            hide,
            show,
            highlight,
            is_folded: self.all_calls || self.style.as_deref() == Some("map"),
            notes,
            names,
            groups,
            frames,
            quotes: self.quote.code.clone(),
            edges: self.edges.clone(),
            has_whole_paths: false,
            is_indented: self.indented,
            width,
            omits_times,
            omits_counts: self.counts == Some(false),
            has_wait_times: self.wait_times,
            has_all_roots,
        };
        edits.leading_to(self.to.as_ref())
    }
}
