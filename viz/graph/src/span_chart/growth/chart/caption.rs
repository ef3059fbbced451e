//! Writes the title, the subtitle and the legend of a chart of calling contexts.

use std::cmp::Reverse;
use std::collections::HashSet;

use super::{Builder, total_time};
use crate::graph::emphasis::ReportSummary;
use crate::graph::span_source::Placement;
use crate::graph::units;
use crate::span_chart::steps::{Call, CallId};

impl Builder<'_> {
    /// Sets the title, the subtitle and the legend. The first of `roots` is the most important.
    pub(super) fn describe(&mut self, roots: &[CallId]) {
        // Only the caller knows what two runs are called.
        if !self.tree.is_comparison {
            self.graph.title = self.chart_title(roots);
        }

        let mut subtitle =
            self.largest_share().unwrap_or_else(|| self.figures_caption().to_owned());
        if self.tree.is_comparison {
            subtitle += "; before → after where they changed";
        }
        if let Some(lost) = self.tree.dropped.describe() {
            subtitle = format!("Incomplete: the recorder dropped {lost}");
            self.graph
                .annotations
                .warnings
                .push(format!("the recorder had no room, and dropped {lost}"));
        }
        self.graph.annotations.report =
            Some(Box::new(ReportSummary { subtitle, distribution: None }));

        let operations = || self.nodes.keys().map(|step| self.steps.operation(*step));
        let has_forks = self.nodes.keys().any(|step| self.calls(*step, true).len() > 1);
        let has_chains = self.nodes.values().collect::<HashSet<_>>().len() < self.nodes.len();
        let entries = [
            (has_forks, "callees in order of start"),
            (has_chains, "→: then calls this"),
            (
                self.nodes.keys().any(|step| self.steps.steps[*step].figures.is_busy()),
                "busy: mostly holds a thread, and does not await",
            ),
            (
                operations().any(|one| one.may_be_poll),
                "n×: times entered; a future is entered for each poll",
            ),
            (
                operations().any(|one| one.is_async_slice && !one.module.is_empty()),
                "async style: no recorded parents, so calls are read from the nesting",
            ),
        ];
        let legend = &mut self.graph.annotations.legend;
        legend.extend(entries.iter().filter(|entry| entry.0).map(|entry| entry.1.to_owned()));

        let has_rest = self.tree.has_further_roots();
        let others = self.growth.roots.len() - roots.len() + usize::from(has_rest);
        if others > 0 && self.growth.edits.show.is_empty() {
            legend.push(format!(
                "not drawn: {}{}",
                if has_rest { "at least " } else { "" },
                units::pluralize(others, "other root operation", "other root operations")
            ));
        }
    }

    /// Names the drawn requests, and counts them.
    fn chart_title(&self, roots: &[CallId]) -> String {
        let (tree, calls) = (self.tree, &self.steps.calls);
        let Some(first) = roots.first().map(|root| &calls[*root]) else { return String::new() };
        let (operation, name) =
            (self.steps.operation(first.step), self.roots_name(first, roots.len()));

        let count: u64 =
            roots.iter().map(|root| tree.contexts[calls[*root].context].arrivals.count).sum();
        let is_profile = tree.operations().iter().any(|one| one.is_slice);
        let has_tasks = calls.iter().any(|call| call.arrivals.inferred > 0);
        let is_run = operation.is_run || is_profile || has_tasks && !operation.is_request;

        let is_request = |root: &CallId| self.steps.operation(calls[*root].step).is_request;
        let noun = match count {
            _ if tree.has_inner_roots => "call",
            1 if is_run => "run",
            _ if is_profile => "call",
            2.. if tree.left_out.unknown_parents > 0 => "root span",
            _ if roots.len() > 1 && !roots.iter().all(is_request) => "root span",
            _ => "request",
        };
        if count == 1 && tree.is_timeless {
            return name;
        }
        if count == 1 {
            let title = format!("{name}: 1 {noun} of {}", total_time(first.figures.open_ns));
            return match self.extent_ns(first) {
                Some(ns) => format!("{title}, with later work until {}", total_time(ns)),
                None => title,
            };
        }

        let all: u64 = self
            .growth
            .roots
            .iter()
            .map(|root| tree.contexts[calls[*root].context].arrivals.count)
            .sum();
        if all > count && roots.len() > 1 {
            return format!("{name}: {} of {} {noun}s", units::count(count), units::count(all));
        }
        format!("{name}: {} {noun}s", units::count(count))
    }

    /// Returns the time from the start of a single root span to the last end of a drawn step, in
    /// nanoseconds, if most of that is after the root. Only its own service has its clock.
    fn extent_ns(&self, root: &Call<'_>) -> Option<u128> {
        let service = &self.steps.operation(root.step).service;
        let own = self.nodes.keys().filter(|step| self.steps.operation(**step).service == *service);
        let end_ns = own.filter_map(|step| self.steps.steps[*step].figures.end_ns()).max()?;

        let extent_ns = end_ns.saturating_sub(self.tree.contexts[root.context].start_ns).into();
        (extent_ns > root.figures.open_ns * 2).then_some(extent_ns)
    }

    /// Names `count` root operations by the first.
    fn roots_name(&self, first: &Call<'_>, count: usize) -> String {
        let (step, operation) = (&self.steps.steps[first.step], self.steps.operation(first.step));

        // A run has no name, so it gets that of its longest step.
        let longest = step.calls.iter().rev().max_by_key(|call| self.growth.weights[**call]);
        if let Some(longest) = longest.filter(|_| operation.is_run) {
            let others = units::pluralize(step.calls.len() - 1, "other step", "other steps");
            return format!("{} and {others}", self.title(self.steps.calls[*longest].step));
        }

        // The title has no cluster around it that would name the type.
        let (title, identity) = (self.title(first.step), &operation.node.identity);
        let has_type =
            matches!(operation.placement, Placement::Found(_)) && identity.ends_with(title);
        let title = if has_type { identity } else { title };

        match count - 1 {
            0 if identity.is_empty() => operation.service.clone(),
            0 => title.to_owned(),
            others => format!(
                "{title} and {}",
                units::pluralize(others, "other root operation", "other root operations")
            ),
        }
    }

    /// Names the operation or the wait with the most critical-path time, if an analysis has given any
    /// and it has a node.
    fn largest_share(&self) -> Option<String> {
        let operations = self.operation_ns.iter().copied().enumerate();
        let (operation, ns) = operations.max_by_key(|(at, ns)| (*ns, Reverse(*at)))?;
        let steps = self.nodes.keys().copied();
        let step = steps.filter(|step| self.steps.steps[*step].operation == operation).min()?;

        // Beyond the limits of the tree, the total of an operation may lack some of its spans.
        if self.tree.total_ns == 0 || self.tree.operations().iter().any(|one| one.is_rest) {
            return None;
        }

        let waits =
            self.nodes.keys().map(|step| (self.steps.steps[*step].figures.queued_ns, *step));
        if let Some((wait_ns, step)) = waits.max().filter(|(wait_ns, _)| *wait_ns > ns) {
            let (title, percent) = (self.title(step), self.share(wait_ns) * 100.0);
            return Some(format!(
                "largest share of the time: the wait before {title}, {percent:.0}%"
            ));
        }

        let percent = self.share(ns) * 100.0;
        if self.steps.operation(step).is_run {
            return Some(format!("no span runs for {percent:.0}% of the time"));
        }
        (self.graph.node_count() > 1)
            .then(|| format!("largest share of the time: {}, {percent:.0}%", self.title(step)))
    }
}
