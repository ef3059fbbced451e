//! Writes the title, the subtitle and the legend of a chart of calling contexts.

use std::cmp::Reverse;

use raftlens_model::profile::RUN;

use super::{Builder, report_name, total_time};
use crate::graph::emphasis::ReportSummary;
use crate::graph::units;
use crate::span_chart::contexts::ContextId;

impl Builder<'_> {
    /// Sets the title, the subtitle and the legend.
    pub(super) fn describe(&mut self, roots: &[ContextId]) {
        self.graph.title = self.chart_title(roots);

        let subtitle = self.largest_share().unwrap_or_default();
        self.graph.annotations.report =
            Some(Box::new(ReportSummary { subtitle, distribution: None }));

        if self.graph.edge_count() + roots.len() > 2 {
            self.legend.insert("callees in order of start");
        }
        if self
            .tree
            .operations()
            .iter()
            .any(|one| one.is_slice && !one.may_be_poll && !one.module.is_empty())
        {
            self.legend
                .insert("async style: no recorded parents, so calls are read from the nesting");
        }
        let legend = &mut self.graph.annotations.legend;
        legend.extend(self.legend.iter().map(|entry| (*entry).to_owned()));

        let has_rest = self.tree.has_further_roots();
        let others = self.growth.roots.len() - roots.len() + usize::from(has_rest);
        if others > 0 {
            legend.push(format!(
                "not drawn: {}{}",
                if has_rest { "at least " } else { "" },
                units::pluralize(others, "other root operation", "other root operations")
            ));
        }
    }

    /// Names the drawn requests, and counts them.
    fn chart_title(&self, roots: &[ContextId]) -> String {
        let tree = self.tree;
        let count: u64 = roots.iter().map(|root| tree.contexts[*root].requests).sum();
        let name = match roots {
            [] => return String::new(),
            [only] if tree.operation(*only).node.identity.is_empty() => {
                tree.operation(*only).service.clone()
            }
            [only] => self.title(*only).to_owned(),
            [first, others @ ..] => {
                let largest = roots.iter().rev().max_by_key(|root| self.growth.time_ns[**root]);
                let others =
                    units::pluralize(others.len(), "other root operation", "other root operations");
                format!("{} and {others}", self.title(*largest.unwrap_or(first)))
            }
        };

        let is_profile = tree.operations().iter().any(|one| one.is_slice);
        let noun = if count == 1 && is_profile && !tree.has_inner_roots {
            "run"
        } else if roots.iter().all(|root| tree.operation(*root).may_be_poll) {
            "slice"
        } else if tree.has_inner_roots {
            "call"
        } else if tree.left_out.unknown_parents > 0 && count > 1 {
            "root span"
        } else {
            "request"
        };
        let all: u64 = self.growth.roots.iter().map(|root| tree.contexts[*root].requests).sum();
        if count > 1 && all > count && roots.len() > 1 {
            return format!("{name}: {} of {} {noun}s", units::count(count), units::count(all));
        }
        if count > 1 {
            return format!("{name}: {} {noun}s", units::count(count));
        }

        // A root span that only starts the work is shorter than its request.
        let path_ns = if self.is_single { tree.total_ns } else { 0 };
        format!("{name}: 1 {noun} of {}", total_time(tree.total_time_ns(roots[0]).max(path_ns)))
    }

    /// Names the operation or the wait with the most critical-path time, if it has a node.
    fn largest_share(&self) -> Option<String> {
        let (name, ns) =
            self.operation_ns.iter().max_by_key(|(name, ns)| (**ns, Reverse(**name)))?;
        let id = self.nodes.keys().filter(|id| report_name(self.tree, **id) == *name).min()?;

        // Beyond the limits of the tree, the total of an operation may lack some of its spans.
        if self.tree.operations().iter().any(|one| one.is_rest) {
            return None;
        }

        let waits = self.nodes.keys().map(|id| (self.tree.contexts[*id].queued_ns, *id));
        if let Some((wait_ns, id)) = waits.max().filter(|(wait_ns, _)| wait_ns > ns) {
            let (title, percent) = (self.title(id), self.share(wait_ns) * 100.0);
            return Some(format!(
                "largest share of the time: the wait before {title}, {percent:.0}%"
            ));
        }

        let percent = self.share(*ns) * 100.0;
        if name.1 == RUN {
            return Some(format!("no span runs for {percent:.0}% of the time"));
        }
        (self.graph.node_count() > 1)
            .then(|| format!("largest share of the time: {}, {percent:.0}%", self.title(*id)))
    }
}
