//! Writes the title, the subtitle and the legend of a chart of calling contexts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use raftlens_model::internal::text::truncated;
use raftlens_render::internal::{ReportSummary, units};

use super::{ChartBuilder, total_time};
use crate::from_spans::contexts::{ContextSample, Subject};
use crate::from_spans::names;
use crate::from_spans::steps::{CallId, StepCall};
use crate::span_source::Placement;

/// Maximum length of the names in a title, in characters. With its count, it then fits one line of a page.
const MAX_NAMES: usize = 60;
/// The number of undrawn operations that the legend names, and the characters of each. They fit one line.
const MAX_LEFT_OUT: usize = 3;
const MAX_LEFT_OUT_LENGTH: usize = 28;

impl ChartBuilder<'_> {
    /// Sets the title, the subtitle and the legend. The first of `roots` is the most important.
    pub(super) fn describe(&mut self, roots: &[CallId]) {
        // Only the caller knows what two runs are called.
        if !self.tree.is_comparison {
            self.graph.title = self.with_sample(self.chart_title(roots));
        }

        let mut subtitle = self.largest_share().unwrap_or_else(|| self.figures_caption());
        if self.tree.is_comparison {
            subtitle += "; before → after where they changed";
        }
        if let Some(lost) = self.tree.dropped.describe() {
            subtitle = format!("Incomplete: the recorder dropped {lost}");
            self.graph.annotations.warnings.push(format!("the recorder dropped {lost}"));
        }
        self.graph.annotations.report =
            Some(Box::new(ReportSummary { subtitle, distribution: None }));

        let operations = || self.nodes.keys().map(|step| self.steps.operation(*step));
        let has_chains = self.nodes.values().collect::<HashSet<_>>().len() < self.nodes.len();
        let entries = [
            // A diagnosis and a sample have subtitles of their own.
            (
                self.tree.total_ns > 0 && self.has_times()
                    || self.tree.is_comparison
                    || self.tree.sample.is_some(),
                if self.steps.has_totals { "times: total" } else { "times: median" },
            ),
            (
                self.tree.is_tail_sample,
                "a sample: the flight recorder keeps mostly slow and failed requests",
            ),
            (has_chains, "→: then calls this"),
            (
                self.has_times()
                    && self.nodes.keys().any(|step| self.steps.steps[*step].figures.is_busy()),
                "busy: holds a thread for most of its time",
            ),
            (operations().any(|one| one.may_be_poll), "n×: a future counts once for each poll"),
        ];
        let left_out = self.left_out();
        let legend = &mut self.graph.annotations.legend;
        legend.extend(entries.iter().filter(|entry| entry.0).map(|entry| entry.1.to_owned()));
        legend.extend(left_out);
    }

    /// Names the largest operations that have no node, unless an author has chosen the steps. A root
    /// counts even if its operation has a node elsewhere.
    fn left_out(&self) -> Option<String> {
        if !self.growth.edits.show.is_empty() {
            return None;
        }

        let contexts = || self.tree.contexts.iter().zip(&self.steps.call_of);
        let mut has_node = vec![false; self.tree.operations().len()];
        contexts().for_each(|(context, call)| has_node[context.operation] |= self.is_drawn[*call]);

        let mut times_ns: BTreeMap<(&str, usize), u128> = BTreeMap::new();
        let mut failed_roots = 0;
        for (context, _) in contexts().filter(|(_, call)| !self.is_drawn[**call]) {
            let operation = &self.tree.operations()[context.operation];
            if !operation.is_rest && (context.caller.is_none() || !has_node[context.operation]) {
                let time_ns = context.figures.open_ns.max(context.before.open_ns);
                *times_ns.entry((&operation.node.title, context.operation)).or_default() += time_ns;
            }
            if context.caller.is_none() {
                failed_roots += context.figures.failures + context.before.failures;
            }
        }

        let mut largest = Vec::from_iter(times_ns);
        largest.sort_by_key(|(_, time_ns)| Reverse(*time_ns));

        // The name of a node would read as a contradiction.
        let mut titles: HashSet<&str> =
            self.nodes.keys().map(|step| &*self.steps.operation(*step).node.title).collect();
        let names = largest
            .iter()
            .map(|((name, _), _)| *name)
            .filter(|name| titles.insert(name))
            .take(MAX_LEFT_OUT);
        let mut parts = Vec::from_iter(
            names.map(|name| truncated(&names::shortened(name, 0), MAX_LEFT_OUT_LENGTH, "…")),
        );

        let has_rest = self.tree.further_roots() > 0;
        let others = largest.len() - parts.len() + usize::from(has_rest);
        if others > 0 {
            let count = units::pluralize(others, "other operation", "other operations");
            parts.push(if has_rest { format!("at least {count}") } else { count });
        }

        let failures = match failed_roots {
            0 => String::new(),
            count => format!(" ({} failed)", counted(count, "root span")),
        };
        (!parts.is_empty()).then(|| format!("not drawn: {}{failures}", listed(&parts)))
    }

    /// Adds to a title how much of a running program was recorded, unless that is all.
    fn with_sample(&self, mut title: String) -> String {
        let Some(ContextSample { requests, spans, unrecorded }) = self.tree.sample else {
            return title;
        };
        let share = |recorded: u64, others: u64, noun: &str| {
            format!("{} of {}", units::count(recorded), counted(recorded + others, noun))
        };

        let mut shares = Vec::new();
        let mut separator = ";";
        if unrecorded.requests > 0 {
            shares.push(share(requests, unrecorded.requests, "request"));

            // The title need not count the same requests twice.
            if let Some(name) = title.strip_suffix(&format!(": {}", counted(requests, "request"))) {
                (title, separator) = (name.to_owned(), ":");
            }
        }
        if unrecorded.subtrees > 0 {
            shares.push(share(spans, unrecorded.spans, "span"));
        }
        format!("{title}{separator} {} recorded", listed(&shares))
    }

    /// Names the program or its drawn requests, and counts them.
    fn chart_title(&self, roots: &[CallId]) -> String {
        let Some(first) = roots.first().map(|root| &self.steps.calls[*root]) else {
            return String::new();
        };
        let name = self.subject_name(roots);
        let prefix = if name.is_empty() { String::new() } else { format!("{name}: ") };

        let drawn = self.count_roots(roots, roots.len());
        if let [(noun, 1)] = drawn[..] {
            if !self.has_times() {
                return if name.is_empty() { format!("1 {noun}") } else { name };
            }

            let title = format!("{prefix}1 {noun} of {}", total_time(first.figures.open_ns));
            if let Some(ns) = self.extent_ns(first) {
                return format!("{title}, with later work until at least {}", total_time(ns));
            }

            // A program without a name is known by what it does.
            let steps = self.steps.steps[first.step].calls.iter().copied();
            return match steps.rev().max_by_key(|call| self.steps.calls[*call].time_ns) {
                Some(longest) if name.is_empty() && !self.steps.is_rank_unknown(longest) => {
                    let step = self.title(self.steps.calls[longest].step);
                    format!("{title}; its longest step is {step}")
                }
                _ => title,
            };
        }

        // The roots beyond the limits of the tree have no operation, and so count as the last kind.
        let mut all = self.count_roots(&self.growth.roots, roots.len());
        if let Some((_, count)) = all.last_mut() {
            *count += self.tree.further_roots();
        }

        let counts = drawn.iter().map(|(noun, count)| match all.iter().find(|it| it.0 == *noun) {
            Some((_, all)) if all > count && roots.len() > 1 => {
                format!("{} of {}", units::count(*count), counted(*all, noun))
            }
            _ => counted(*count, noun),
        });
        format!("{prefix}{}", listed(&Vec::from_iter(counts)))
    }

    /// Counts the spans of some roots by what they are, in a chart of `drawn` roots.
    fn count_roots(&self, roots: &[CallId], drawn: usize) -> Vec<(&'static str, u64)> {
        let tree = self.tree;
        let mut counts = vec![("run", 0), ("request", 0), ("call", 0), ("root span", 0)];

        for root in roots.iter().map(|root| &self.steps.calls[*root]) {
            let (operation, count) = (self.steps.operation(root.step), root.arrivals.count);
            let noun = match count {
                _ if tree.has_inner_roots => "call",
                1 if tree.subject == Subject::Run || operation.is_run => "run",
                _ if operation.is_slice || operation.is_store_work => "call",
                _ if tree.left_out.unknown_parents > 0 && (count > 1 || drawn > 1) => "root span",
                _ if operation.is_request || drawn == 1 => "request",
                _ => "call",
            };
            counts.iter_mut().filter(|it| it.0 == noun).for_each(|it| it.1 += count);
        }

        counts.retain(|(_, count)| *count > 0);
        if let [("request", _), (noun @ "call", _)] = &mut counts[..] {
            *noun = "other call";
        }
        counts
    }

    /// Returns the time from the start of a single root span to the last end of a drawn step, in
    /// nanoseconds, if most of that is after the root. Only its own service has its clock.
    fn extent_ns(&self, root: &StepCall<'_>) -> Option<u128> {
        let service = &self.steps.operation(root.step).service;
        let own = self.nodes.keys().filter(|step| self.steps.operation(**step).service == *service);
        let end_ns = own.filter_map(|step| self.steps.steps[*step].figures.end_ns()).max()?;

        let extent_ns = end_ns.saturating_sub(self.tree.contexts[root.context].start_ns).into();
        (extent_ns > root.figures.open_ns * 2).then_some(extent_ns)
    }

    /// Names the drawn roots if they are few, and otherwise their program. A run may have no name.
    fn subject_name(&self, roots: &[CallId]) -> String {
        let roots = self.in_reading_order(roots);
        let roots = Vec::from_iter(roots.iter().map(|root| &self.steps.calls[*root]));
        if self.steps.operation(roots[0].step).is_run {
            return self.program_name().unwrap_or_default();
        }

        // An HTTP method alone names no request.
        let names = distinct(roots.iter().map(|root| self.root_name(root)));
        let is_vague = names.iter().any(|name| name.bytes().all(|it| it.is_ascii_uppercase()));
        let is_run = self.tree.subject == Subject::Run && !self.tree.is_timeless;
        let fits = names.len() == 1 || listed(&names).chars().count() <= MAX_NAMES;
        match self.program_name() {
            // The entry of a run, such as `main`, does not say which program it is.
            Some(program)
                if is_run && !program.to_lowercase().contains(&names[0].to_lowercase()) =>
            {
                format!("{program} · {}", names[0])
            }
            Some(program) if is_vague || !fits => program,
            _ if fits => listed(&names),
            _ => first_names(&names),
        }
    }

    /// Names the drawn services, or else the crate of the first step that has one.
    fn program_name(&self) -> Option<String> {
        // An SDK that was given no name reports `unknown_service`, and the executable if it knows that.
        let services = self.graph.nodes().filter_map(|(id, _)| self.graph.operation_of(id));
        let services = services
            .map(|(name, _)| name.trim_start_matches("unknown_service").trim_start_matches(':'));
        let services = distinct(services.filter(|name| !name.is_empty()).map(str::to_owned));

        if services.is_empty() {
            // The calls are in the order of growth, so the first ones matter most.
            let steps = self.drawn.iter().map(|call| self.steps.calls[*call].step);
            let mut crates =
                steps.filter_map(|it| self.steps.operation(it).module.split("::").next());
            return crates.find(|name| !matches!(*name, "" | "tower_http")).map(str::to_owned);
        }
        if services.len() == 1 || listed(&services).chars().count() <= MAX_NAMES {
            return Some(listed(&services));
        }
        Some(match names::common_start(services.iter().map(String::as_str)) {
            Some(start) => start[..start.len() - 1].to_owned(),
            None => first_names(&services),
        })
    }

    fn root_name(&self, first: &StepCall<'_>) -> String {
        let operation = self.steps.operation(first.step);

        // The title has no cluster around it that would name the type.
        let (title, identity) = (self.title(first.step), &operation.node.identity);
        let has_type =
            matches!(operation.placement, Placement::Found(_)) && identity.ends_with(title);
        if identity.is_empty() {
            return operation.service.clone();
        }
        if has_type { identity.clone() } else { title.to_owned() }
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

        // The time that no step has may all be of one wait.
        let assigned = self.steps.steps.iter().map(|it| it.figures.own_ns + it.figures.queued_ns);
        let is_in_doubt = self.tree.total_ns.saturating_sub(assigned.sum()) > ns;
        if !self.has_times() || is_in_doubt && self.steps.operation(step).is_wait {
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

fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", units::count(count), if count == 1 { "" } else { "s" })
}

/// Returns each name once, in the order of their first occurrences.
fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = HashSet::new();
    names.filter(|name| seen.insert(name.clone())).collect()
}

/// Joins names as in "a, b and c".
fn listed(names: &[String]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// Lists as many of several names as fit a title, but not all.
fn first_names(names: &[String]) -> String {
    let mut text = names[0].clone();
    for name in &names[1..names.len() - 1] {
        if text.len() + name.len() >= MAX_NAMES {
            break;
        }
        text += &format!(", {name}");
    }
    text + ", …"
}
