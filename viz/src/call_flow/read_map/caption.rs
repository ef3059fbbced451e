//! Writes the title, the subtitle and the legend of the map.

use raftlens_graph::FlowGraph;
use raftlens_render::internal::{ReportSummary, Tone, units};
use raftlens_tracer::analysis::{Cause, Finding};

use super::stops::Stop;
use super::tally::Tally;
use super::way::Recording;
use super::{CallFlowOptions, MIXED_REQUESTS, ReadMap, View};
use crate::call_flow::sample::SAMPLE;
use crate::canvas::with_arrows;

/// Writes a count with its noun.
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", units::count(count), if count == 1 { "" } else { "s" })
}

fn failures(count: u64) -> String {
    format!("{} failed", if count == 0 { "none".to_owned() } else { units::count(count) })
}

impl Tally {
    fn mean(&self) -> String {
        let mean_ns = self.at(Stop::Request).times.sum_ns() / u128::from(self.count().max(1));
        units::duration(u64::try_from(mean_ns).unwrap_or(u64::MAX))
    }
}

impl ReadMap<'_> {
    pub(super) fn describe(
        &self,
        graph: &mut FlowGraph,
        options: &CallFlowOptions,
        is_diagnosis: bool,
    ) {
        let statement = self
            .finding
            .map(|finding| format!("{}: {}", finding.label, finding.qualified_headline()));
        let statement = statement.map(|text| with_arrows(&text));
        let input =
            Some(options.spans.title.clone()).filter(|title| is_diagnosis && !title.is_empty());

        // An author's title stays in place, and the finding goes below it.
        let mut sentences = Vec::new();
        graph.title = match (&options.title, statement) {
            (Some(title), statement) => {
                sentences.extend(statement.map(|statement| statement + "."));
                title.clone()
            }
            (None, Some(statement)) => statement,
            (None, None) => self.plain_title(graph, options),
        };

        sentences.extend(self.counts(options.title.is_some()));
        sentences
            .extend(largest_share(graph).filter(|_| self.finding.is_none() && !self.is_difference));
        let subtitle = sentences.join(" ");
        graph.annotations.report = Some(Box::new(ReportSummary { subtitle, distribution: None }));

        // All else that a reader may ask stands below the map.
        let mut footer = self.finding.map(|finding| self.details(finding)).unwrap_or_default();
        if self.is_tail_sample {
            graph.title += " (a sample)";
            footer.push(SAMPLE.to_owned());
        }
        footer.extend(self.legend());
        footer.extend(input.map(|input| format!("Input: {input}.")));
        graph.annotations.legend = footer;
    }

    fn plain_title(&self, graph: &FlowGraph, options: &CallFlowOptions) -> String {
        let name = graph.nodes().next().map_or("", |(_, node)| &node.title);
        if self.view() == View::Difference {
            return format!("{name}: before and after");
        }

        // Several kinds of request have no common name.
        let mut title = counted(self.reference.count(), self.noun);
        if name != MIXED_REQUESTS {
            title = format!("{name}: {title}");
        }
        if self.reference.failed() > 0 {
            title += &format!(", {}", failures(self.reference.failed()));
        }
        if let Some(trace) = options.spans.trace_id {
            title += &format!(", trace {trace}");
        }
        title
    }

    /// Counts the reads and their failures. A plain title has done that already.
    fn counts(&self, has_other_title: bool) -> Vec<String> {
        let (reference, subject) = (&self.reference, &self.subject);
        let summary = |tally: &Tally| {
            format!("{}, {}", counted(tally.count(), self.noun), failures(tally.failed()))
        };

        match self.view() {
            View::All if self.finding.is_some() => vec![
                sentence(format!("{}this fault met no recorded {}", self.during(), self.noun)),
                format!("The map has all: {}.", summary(reference)),
            ],
            View::All if has_other_title => vec![format!("{}.", summary(reference))],
            View::All => Vec::new(),
            View::Difference => {
                vec![format!("Before: {}. After: {}.", summary(reference), summary(subject))]
            }
            View::Finding => vec![self.counts_of_finding()],
        }
    }

    fn counts_of_finding(&self) -> String {
        let (others, own) = (&self.reference, &self.subject);
        let (all, slow) = (others.count() + own.count(), own.count() - own.failed());
        let part = format!("{} of {}", units::count(own.count()), counted(all, self.noun));
        if self.finding.is_some_and(|it| it.cause == Some(Cause::LinearizabilityViolation)) {
            return sentence(format!("{}{part} missed a write", self.during()));
        }

        let harm = match (slow, own.failed()) {
            (_, 0) => format!("slowed {part}"),
            (0, _) => format!("made {part} fail"),
            (_, failed) => format!("affected {part}, of which {}", failures(failed)),
        };
        let harm = sentence(format!("{}this fault {harm}", self.during()));

        let subject = if own.count() == 1 { "It" } else { "They" };
        match self.normal.count() {
            // The time of a refusal says nothing.
            _ if self.explained_wait().is_none() => harm,
            0 => format!("{harm} {subject} took {} on average.", own.mean()),
            _ => format!(
                "{harm} {subject} took {} on average, and normal ones {}.",
                own.mean(),
                self.normal.mean()
            ),
        }
    }

    /// Begins a sentence with the period of the finding, if it has one.
    fn during(&self) -> String {
        // A log may lack its timestamps, or a part of them.
        let traced = self.finding.filter(|finding| !finding.basis.is_logged());
        let period = traced.and_then(Finding::describe_period);
        period.map(|period| format!("At {period}, ")).unwrap_or_default()
    }

    /// Returns the chain and the remarks of a finding, and counts those of its requests that are not drawn: the map
    /// has one kind of request, and of a large input only a sample.
    fn details(&self, finding: &Finding) -> Vec<String> {
        // Without a request, only the first line of the evidence says how large the fault was.
        let extent = finding.evidence.first().filter(|_| finding.impact.affected == 0).cloned();
        let chain = finding.chain_line().map(str::to_owned);
        let mut details =
            Vec::from_iter(extent.into_iter().chain(chain).chain(finding.remarks()).map(sentence));

        let undrawn = finding.impact.affected.saturating_sub(self.subject.count());
        if self.view() == View::Finding && undrawn > 0 {
            let all = counted(finding.impact.affected, "request");
            details.push(format!(
                "The finding has {all}, of which {} are drawn.",
                units::count(self.subject.count())
            ));
        }
        details
    }

    fn legend(&self) -> Vec<String> {
        let noun = self.noun.trim_start_matches("logged ");
        let mut legend = vec![format!("Numbers and line widths count {noun}s.")];

        legend.push(match self.recordings[..] {
            [Recording::Stages | Recording::StageNames] => {
                "Bold boxes are stages, and blue ones are waits.".to_owned()
            }
            _ if self.noun.starts_with("logged") => self
                .statement_legend()
                .unwrap_or_else(|| "A log gives the waits, and not their order.".to_owned()),
            _ => "Blue boxes are waits.".to_owned(),
        });
        if self.reference.failed() + self.subject.failed() > 0 {
            legend.push(format!("Failed {noun}s leave to the left."));
        }
        if self.finding.is_some_and(|finding| finding.impact.affected > 0) {
            legend.push("Orange marks the finding.".to_owned());
        }
        legend.push(match self.view() {
            View::All if self.reference.count() == 1 => String::new(),
            View::All => format!("The p50 and p99 are of the {noun}s at that step."),
            View::Finding => format!("Each mean is of the {noun}s at that step; normal ones are in no finding. A dash: none of them had that step."),
            View::Difference => format!("Each mean is over all {noun}s of its column, so a column adds up. A dash: none of them had that step."),
        });
        legend
    }
}

/// Names the row with most of the time.
fn largest_share(graph: &FlowGraph) -> Option<String> {
    let rows = graph.nodes().skip(1).map(|(_, node)| node).filter(|node| node.latency.sum_ns() > 0);
    let largest = rows.max_by_key(|node| node.latency.sum_ns())?;
    let name =
        if largest.tone == Tone::Wrong { "waiting without a response" } else { &largest.title };
    Some(format!("Largest share of the time: {name}."))
}

/// Gives a line of a report its capital and its full stop.
fn sentence(mut text: String) -> String {
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text + "."
}
