//! Lists the calls of a tree as text, from which an author chooses the steps of a chart.

use std::collections::HashSet;
use std::fmt::Write as _;

use raftlens_render::internal::units;

use super::{Growth, Limits, TreeChart};
use crate::call_tree::outline::{self, Row};
use crate::from_spans::contexts::ContextTree;
use crate::from_spans::edits::{Edits, StepError};
use crate::from_spans::names;
use crate::from_spans::source_words::SourceWords;
use crate::from_spans::steps::CallId;

/// The default number of rows: two screens of a terminal.
const DEFAULT_ROWS: usize = 100;

impl ContextTree {
    /// Returns the tree of calls with their counts and times, and marks those that `chart` draws.
    ///
    /// # Errors
    /// Fails if a name to expand matches nothing.
    pub fn outline(&self, limits: &Limits, chart: Option<&TreeChart>) -> Result<String, StepError> {
        let edits = Edits { has_all_roots: true, ..Edits::default() };
        let all = Limits { edits, ..limits.clone() };
        let words = SourceWords::new(self, &all.edits);

        // Every row needs a name that an option takes.
        let growth =
            Growth::with_groups(self, &all, &words, &|group| group.title == group.pattern)?;

        let mut is_drawn = vec![false; growth.steps.calls.len()];
        for id in chart.iter().flat_map(|chart| chart.nodes.keys().copied()) {
            is_drawn[growth.steps.call_of[id]] = limits.edits.show.is_empty()
                || self.source.is_some()
                || self.is_root(id)
                || limits.edits.named_steps().any(|name| names::is_context(self, id, name));
        }

        let is_listed =
            growth.listed_calls(&is_drawn, limits.max_nodes.unwrap_or(0).max(DEFAULT_ROWS));
        Ok(growth.write_outline(&is_listed, &is_drawn))
    }
}

impl Growth<'_> {
    /// Chooses the rows: the drawn calls, then one call of each further operation, and then any others.
    fn listed_calls(&self, is_drawn: &[bool], max_rows: usize) -> Vec<bool> {
        let calls = &self.steps.calls;
        let mut listed = HashSet::new();
        for call in
            (0..calls.len()).filter(|call| is_drawn[*call]).chain(self.expanded.iter().copied())
        {
            listed.extend(self.path_to(calls[call].context));
        }

        let operation = |call: &CallId| self.steps.steps[calls[*call].step].operation;
        let mut operations: HashSet<usize> = listed.iter().map(operation).collect();
        for may_repeat in [false, true] {
            for call in &self.order {
                if listed.len() < max_rows && (operations.insert(operation(call)) || may_repeat) {
                    listed.extend(self.path_to(calls[*call].context));
                }
            }
        }
        (0..calls.len()).map(|call| listed.contains(&call)).collect()
    }

    fn write_outline(&self, is_listed: &[bool], is_drawn: &[bool]) -> String {
        let steps = &self.steps;
        let titles = names::arguments(steps.tree.operations());
        let has_services = steps.has_services();

        let mut roots = Vec::from_iter(self.roots.iter().copied().filter(|root| is_listed[*root]));
        roots.sort_by_key(|root| steps.tree.contexts[steps.calls[*root].context].start_ns);

        let mut text = format!("  {:>9} {:>8} {:>8}  step\n", "calls", "total", "median");
        let mut is_written = vec![false; steps.steps.len()];
        text += &outline::write(roots, |id: CallId| {
            let call = &steps.calls[id];
            let (step, operation) = (&steps.steps[call.step], steps.operation(call.step));
            let is_repeated = std::mem::replace(&mut is_written[call.step], true);
            let (listed, unlisted): (Vec<CallId>, Vec<CallId>) =
                step.calls.iter().filter(|_| !is_repeated).partition(|it| is_listed[**it]);

            // Only a span can be hidden, or be a root.
            let is_span = !operation.is_run && !operation.is_rest && operation.outer.is_none();
            let callees = Vec::from_iter(listed.iter().map(|it| (usize::from(is_span), *it)));

            let mut remarks = self.remarks(id);
            if has_services
                && call.caller.is_none_or(|it| steps.operation(it).service != operation.service)
            {
                remarks.push(format!("in {}", operation.service));
            }
            if is_repeated && !step.calls.is_empty() {
                remarks.push("callees as above".to_owned());
            }
            if !unlisted.is_empty() {
                remarks.push(format!("+{} more", steps.count_callees(&unlisted)));
            }

            let calls = units::count(call.figures.calls);
            let total = units::duration(u64::try_from(call.figures.open_ns).unwrap_or(u64::MAX));
            let total = if call.is_sampled { format!("≥{total}") } else { total };
            let median = units::duration(call.figures.median_ns().unwrap_or(0));
            let name = step
                .group
                .as_ref()
                .map_or(titles[step.operation].clone(), |it| names::argument(&it.pattern));
            let remarks = if remarks.is_empty() {
                String::new()
            } else {
                format!("  [{}]", remarks.join(", "))
            };

            let figures = format!("{calls:>9} {total:>8} {median:>8}  ");
            Row { is_drawn: is_drawn[id], figures, text: is_span.then(|| name + &remarks), callees }
        });

        let unlisted = is_listed.iter().filter(|is_listed| !**is_listed).count();
        if unlisted > 0 {
            let (count, all) = (
                units::pluralize(unlisted, "row", "rows"),
                self.full_node_count.max(is_listed.len()),
            );
            let _ = writeln!(
                text,
                "\n{count} not listed: --root NAME lists those below a step, --max-nodes {all} all."
            );
        }
        if let Some(limit) = steps.tree.reached_limit() {
            let _ = writeln!(
                text,
                "Beyond the limit of {limit}, further spans are not counted as rows."
            );
        }
        text
    }

    /// Says how the spans of a call are reached, and what else its row does not show.
    fn remarks(&self, id: CallId) -> Vec<String> {
        let call = &self.steps.calls[id];
        let (arrivals, members) = (&call.arrivals, self.steps.steps[call.step].members.len());
        let is_below_step = call.caller.is_some_and(|caller| !self.steps.operation(caller).is_run);

        let remarks = [
            (members > 1, format!("{members} steps")),
            (is_below_step && arrivals.inferred > 0, "during".to_owned()),
            (
                arrivals.are_most(arrivals.hand_offs) && !call.is_awaited_remote(),
                "hand-off".to_owned(),
            ),
            (call.figures.failures > 0, format!("{} failed", units::count(call.figures.failures))),
        ];
        remarks.into_iter().filter(|(applies, _)| *applies).map(|(_, remark)| remark).collect()
    }
}
