//! Released names of items that were renamed. Nothing else in the crate uses them.

use raftlens_tracer::model::TraceSet;

use crate::page::Page;

impl Page {
    #[doc(hidden)]
    #[deprecated = "renamed to `show_provisional`"]
    pub fn show_so_far(&mut self, traces: TraceSet) {
        self.show_provisional(traces)
    }
}
