//! Writes the title, the subtitle and the legend of the map.

use raftlens_graph::internal::{ReportSummary, units};
use raftlens_graph::{FlowGraph, Tone};
use raftlens_tracer::analysis::Finding;

use crate::call_flow::sample::SAMPLE;
use crate::canvas::with_arrows;

use super::stops::Stop;
use super::tally::Tally;
use super::way::Recording;
use super::{CallFlowOptions, MIXED_REQUESTS, ReadMap, View};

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
        let statement =
            self.finding.map(|finding| format!("{}: {}", finding.label, finding.headline));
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

        // Without a request, only this line says how large the fault was.
        if let Some(finding) = self.finding.filter(|finding| finding.affected == 0) {
            sentences.extend(finding.evidence.first().cloned().map(sentence));
        }
        sentences.extend(self.counts(options.title.is_some()));
        sentences.extend(
            self.finding.and_then(Finding::chain_line).map(|chain| sentence(chain.to_owned())),
        );
        sentences
            .extend(self.finding.map(|finding| format!("Confidence: {}.", finding.confidence)));
        sentences
            .extend(largest_share(graph).filter(|_| self.finding.is_none() && !self.is_difference));
        sentences.extend(self.size());
        sentences.extend(input.map(|input| format!("Input: {input}.")));
        if self.is_tail_sample {
            graph.title += " (a sample)";
            sentences.push(SAMPLE.to_owned());
        }

        let subtitle = sentences.join(" ");
        graph.annotations.report = Some(Box::new(ReportSummary { subtitle, distribution: None }));
        graph.annotations.legend = self.legend();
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
            View::All if self.finding.is_some() => vec![format!(
                "This finding has none of the recorded {}s, so the map has all: {}.",
                self.noun,
                summary(reference)
            )],
            View::All if has_other_title => vec![format!("{}.", summary(reference))],
            View::All => Vec::new(),
            View::Difference => {
                vec![format!("Before: {}. After: {}.", summary(reference), summary(subject))]
            }
            View::Finding => self.counts_of_finding(),
        }
    }

    fn counts_of_finding(&self) -> Vec<String> {
        let (others, own) = (&self.reference, &self.subject);
        let (all, slow) = (others.count() + own.count(), own.count() - own.failed());

        let harm = match (slow, own.failed()) {
            (1, 0) => "was slow, and none failed".to_owned(),
            (_, 0) => "were slow, and none failed".to_owned(),
            (0, _) => "failed".to_owned(),
            (_, failed) => {
                format!("were harmed: {} slow and {}", units::count(slow), failures(failed))
            }
        };
        // The others may be slow or fail too, so the count names its scope.
        let share = format!("{} of {}", units::count(own.count()), counted(all, self.noun));
        let count = format!("In this finding, {share} {harm}.");

        let subject = if own.count() == 1 { "It" } else { "They" };
        let times = match others.count() {
            0 => format!("{subject} took {} on average.", own.mean()),
            _ => format!(
                "{subject} took {} on average, and the others {}.",
                own.mean(),
                others.mean()
            ),
        };

        match others.failed() {
            0 => vec![count, times],
            failed => vec![count, times, format!("Of the others, {}.", failures(failed))],
        }
    }

    /// Gives the size of the finding as the report does, and counts its requests that the map lacks: that has one kind
    /// of request, and of a large input only a sample.
    fn size(&self) -> Option<String> {
        let finding = self.finding.filter(|_| self.view() == View::Finding)?;
        let size = finding.size().unwrap_or_else(|| counted(finding.affected, "request"));

        Some(match finding.affected.saturating_sub(self.subject.count()) {
            0 => format!("The finding has {size}."),
            undrawn => {
                format!("The finding has {size}; the map lacks {} of them.", units::count(undrawn))
            }
        })
    }

    fn legend(&self) -> Vec<String> {
        let noun = self.noun.trim_start_matches("logged ");
        let mut legend = vec![format!("Numbers and line widths count {noun}s.")];

        legend.push(match self.recordings[..] {
            [Recording::Stages] => "Bold boxes are stages, and blue ones are waits.".to_owned(),
            _ if self.noun.starts_with("logged") => {
                "A log gives the waits, and not their order.".to_owned()
            }
            _ => "Blue boxes are waits.".to_owned(),
        });
        if self.reference.failed() + self.subject.failed() > 0 {
            legend.push(format!("Failed {noun}s leave to the left."));
        }
        if self.finding.is_some_and(|finding| finding.affected > 0) {
            legend.push("Orange marks the finding.".to_owned());
        }
        legend.push(match self.view() {
            View::All if self.reference.count() == 1 => String::new(),
            View::All => format!("The p50 and p99 are of the {noun}s at that step."),
            _ => format!("Each mean is over all {noun}s of its column, so a column adds up. A dash: none of them had that step."),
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
