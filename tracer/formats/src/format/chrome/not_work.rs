//! Slices that are no work: frames that a profiler draws round its own recording, sums over other slices,
//! and states that something was in. They last as long as the recording, and would be blamed for it.

use super::event::Event;
use raftlens_model::{Attribute, find};

/// Names of states: a thread or a pool that has tasks.
const STATES: [&str; 3] =
    ["ThreadController active", "WorkerThread active", "LayerTreeHostImpl::SetVisible"];
/// Whether the slice that begins so is no work.
pub(super) fn is_it(begin: &Event) -> bool {
    let category = &*begin.category;
    let is_async = matches!(begin.phase, 'b' | 'S');
    is_sum(&begin.name, &begin.args)
        || is_frame_of_profiler(begin)
        || STATES.contains(&&*begin.name)
        // Chrome's scheduler has a slice for each state of a page: visible, loading, idle. Older ones have
        // them among the tasks of threads.
        || is_async && category.split(',').any(is_of_scheduler)
        // Bazel repeats there what decided how long the build took.
        || category == "critical path component"
}

fn is_of_scheduler(category: &str) -> bool {
    let bare = category.trim().trim_start_matches("disabled-by-default-");
    matches!(bare, "renderer.scheduler" | "toplevel") || bare.starts_with("renderer.scheduler.")
}

/// Clang and other programs of LLVM end with `Total Source` and so on.
fn is_sum(name: &str, args: &[Attribute]) -> bool {
    name.starts_with("Total ") && find(args, "count").is_some() && find(args, "avg ms").is_some()
}

/// PyTorch has `PyTorch Profiler (0)`, and the same for each kind of accelerator.
fn is_frame_of_profiler(begin: &Event) -> bool {
    let is_trace = begin.category.eq_ignore_ascii_case("trace");
    is_trace && (&*begin.process == "Spans" || begin.name.to_ascii_lowercase().contains("profiler"))
}
