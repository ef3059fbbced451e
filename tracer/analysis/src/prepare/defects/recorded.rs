//! Finds what the flight recorder says about root spans: losses, cancellations, and tasks that hold requests.

use std::collections::BTreeMap;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::stream_roots::SESSION_NS;
use raftlens_model::internal::view::recorded::Dropped;
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::{Defect, DefectKind, DefectOccurrence};
use crate::prepare::names::label_of;
use crate::tuning::TUNING;

/// Adds the occurrences of each part.
pub(super) fn find<S: SpanSet>(parts: &[Assembly<'_, S>], found: &mut [Vec<DefectOccurrence>]) {
    let roots: usize = parts.iter().map(|assembly| assembly.roots().count()).sum();
    let has_few_roots = roots < TUNING.min_median_requests;

    for (assembly, found) in parts.iter().zip(found) {
        for (at, span) in assembly.traces().views().enumerate() {
            let mut add = |kind, operation: String, description| {
                let (example, size_ns) = (span.trace_id(), span.duration_ns());
                let defect = Defect { kind, operation, description, count: 1, example, size_ns };
                found.push(DefectOccurrence { span: at, defect, repairs: Vec::new() });
            };
            let name = || label_of(assembly, at);

            let Dropped { entries, traces } = span.dropped();
            if let Some(lost) = (Dropped { entries, traces: 0 }).describe() {
                let text = format!("{} lost {lost}, whose time looks like self time", name());
                add(DefectKind::DroppedSpans, name(), text);
            }
            if let Some(lost) = (Dropped { entries: 0, traces }).describe() {
                let text = format!(
                    "the recorder had no room or no quota for {lost}, which no figure counts"
                );
                add(DefectKind::DroppedSpans, "all requests".to_owned(), text);
            }

            let (polls, is_root) = (span.polls(), span.parent_span_id().is_none());
            if is_root && polls.is_cancelled {
                let time = write_duration(span.duration_ns());
                let text = format!("{} was cancelled after up to {time}", name());
                add(DefectKind::CancelledRequest, name(), text);
            }

            // A loop may run in a task that a short root span has spawned.
            let is_top = is_root || has_few_roots && polls.is_spawned;
            let is_task = polls.has_task || polls.is_future;
            if is_top
                && (is_task || has_few_roots)
                && let Some((inner, count)) = held_requests(assembly, at, has_few_roots)
            {
                let text = format!(
                    "{} holds {count} calls of {inner}; if those are the requests, pass \
                     `--request-span {inner:?}`",
                    name()
                );
                add(DefectKind::LongLivedRoot, name(), text);
            }
        }
    }
}

/// Returns the name and the number of a root's most frequent children, if they are enough for a report of
/// their own. Among many roots, it must also be idle for most of its time: else it is a request with a loop.
fn held_requests<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    root: usize,
    has_few_roots: bool,
) -> Option<(&'a str, usize)> {
    let (spans, children) = (assembly.traces(), assembly.children(root));
    if children.len() < TUNING.min_median_requests {
        return None;
    }

    // Without recorded polls, only a long and mostly idle root span looks like a loop.
    let duration_ns = spans.view(root)?.duration_ns();
    let is_idle = assembly.self_ns(root) > duration_ns / 2;
    let is_idle_loop = has_few_roots && is_idle && duration_ns >= SESSION_NS;

    // Functions of one name have got their modules, and `request_span` selects them all without.
    let mut groups: BTreeMap<&str, (&str, usize)> = BTreeMap::new();
    for child in children.iter().filter_map(|at| spans.view(*at)) {
        let (name, polls) = (child.name().as_str(), child.polls());
        let function = name.rsplit("::").next().unwrap_or(name);

        let (common, count) = groups.entry(function).or_insert((name, 0));
        *count += usize::from(polls.is_future || polls.is_spawned || is_idle_loop);
        if *common != name {
            *common = function;
        }
    }
    let (name, count) = groups.into_values().max_by_key(|(_, count)| *count)?;

    (count >= TUNING.min_median_requests && (has_few_roots || is_idle)).then_some((name, count))
}
