//! Recognizes slices that do not represent work: a profiler's wrapper around its recording, totals
//! of other slices, and states. They last as long as the recording and would otherwise be blamed
//! for its latency.

use super::event::Event;
use raftlens_model::{Attribute, find};

/// Names of state slices: a thread or a pool that has tasks.
const STATES: [&str; 3] =
    ["ThreadController active", "WorkerThread active", "LayerTreeHostImpl::SetVisible"];
/// Returns whether the slice with this begin event does not represent work.
pub(super) fn is_ignored(begin: &Event) -> bool {
    let category = &*begin.category;
    let is_async = matches!(begin.phase, 'b' | 'S');
    is_llvm_total(&begin.name, &begin.args)
        || is_profiler_frame(begin)
        || STATES.contains(&&*begin.name)
        // Chrome's scheduler has a slice for each state of a page: visible, loading, idle. Older ones have
        // them among the tasks of threads.
        || is_async && category.split(',').any(is_scheduler_slice)
        // Bazel duplicates the build's critical path in this category.
        || category == "critical path component"
}

fn is_scheduler_slice(category: &str) -> bool {
    let bare = category.trim().trim_start_matches("disabled-by-default-");
    matches!(bare, "renderer.scheduler" | "toplevel") || bare.starts_with("renderer.scheduler.")
}

/// Recognizes the totals that Clang and other LLVM tools append, such as `Total Source`.
fn is_llvm_total(name: &str, args: &[Attribute]) -> bool {
    name.starts_with("Total ") && find(args, "count").is_some() && find(args, "avg ms").is_some()
}

/// Recognizes `PyTorch Profiler (0)` and its equivalent for each kind of accelerator.
fn is_profiler_frame(begin: &Event) -> bool {
    let is_trace = begin.category.eq_ignore_ascii_case("trace");
    is_trace && (&*begin.process == "Spans" || begin.name.to_ascii_lowercase().contains("profiler"))
}
