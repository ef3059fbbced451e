//! The lines of evidence below the headline of a finding.

use super::{Text, list, percent, place, time};
use crate::detect::services::compare::candidate::Basis;
use crate::detect::services::compare::regression::added_legs;
use crate::detect::services::extract::row::{Detail, Label};
use crate::detect::services::render::patterns::pattern_sentence;
use crate::results::finding::{Finding, Part, Pattern, ReasonKind};
use raftlens_model::duration::write_duration;

impl Text<'_> {
    pub(super) fn evidence(&self, finding: &Finding) -> Vec<String> {
        let Text { cx, candidate, details, .. } = self;
        let mut lines = Vec::new();
        let is_stall = finding.pattern == Some(Pattern::Standstill);
        let statement = finding.component.statement.as_ref();
        let statement = statement.filter(|text| !is_stall && !finding.headline.contains(*text));
        lines.extend(statement.map(|text| format!("statement: {text}")));
        lines.extend(self.inferences());
        if !candidate.more_values.is_empty() {
            let values = candidate
                .more_values
                .iter()
                .map(|condition| cx.splitter.predicate(*condition).to_string());
            lines.push(format!("the same holds for {}", values.collect::<Vec<_>>().join(", ")));
        }
        if !finding.also.is_empty() {
            lines.push(format!(
                "the same calls have {}",
                list(finding.also.iter().map(ToString::to_string))
            ));
        }
        if let Basis::MissingCalls(missing) = &candidate.basis {
            lines.push(format!(
                "missing: {}",
                list(missing.iter().map(|operation| cx.data.label(*operation)))
            ));
        }
        match &details.label {
            Some(Label { detail: Detail::Stall(stall, _), .. }) if stall.has_backlogs => {
                lines.push("requests start in a burst after each pause; their wait before that is in no span".to_owned());
                lines.push(
                    "a pause of the only client, or of a proxy in front, looks the same".to_owned(),
                );
            }
            Some(Label { detail: Detail::Stall(..), .. }) => {
                lines.push(format!(
                    "no span started or ended in the pauses; most time was lost in {}",
                    place(cx, candidate.key)
                ));
            }
            Some(Label { detail: Detail::Lock(..), .. }) => {
                lines.push("the waits end just as that transaction does, which had written to the same database".to_owned());
            }
            Some(Label { detail: Detail::Limit(limit, _, holder), .. }) => {
                lines.push(match limit.handoffs {
                    Some((fraction, ns)) => format!(
                        "{} of the calls that find no free slot start within {} of another one's end",
                        percent(fraction),
                        write_duration(ns)
                    ),
                    None => format!(
                        "the wait is inside the span: one call completes every {}, however many are open",
                        write_duration(limit.work_ns / limit.slots as u64)
                    ),
                });
                let subject = cx.data.label(details.key.operation);
                lines
                    .extend(details.position.iter().map(|gap| pattern_sentence(&subject, gap, "")));
                lines.push(match limit.is_self_inflicted {
                    true => "held by other calls of the same request".to_owned(),
                    false => format!("held mostly by other requests to {}", cx.data.label(*holder)),
                });
            }
            Some(label) if !matches!(finding.kind, ReasonKind::Pattern(_)) => {
                let (what, other) =
                    (cx.data.label(details.key.operation), cx.data.service(details.key.callee));
                lines.push(format!(
                    "{}: {}",
                    label.pattern.label(),
                    pattern_sentence(&what, label, other)
                ));
            }
            _ => {}
        }
        if let Some(Detail::Gap(gap)) = details.label.as_ref().map(|label| &label.detail) {
            lines.extend(gap.holder().map(|holder| format!("held by {holder}")));
        }
        if !candidate.is_outcome() {
            // A stall or a lock explains the time of the span that happened to be waiting.
            let self_time = details.self_time.filter(|_| details.label.is_none());
            lines.extend(self_time.map(|kind| kind.evidence().to_owned()));
            lines.extend(details.error.as_ref().map(|message| format!("error: {message}")));
            let timeout = details.timeout_ns.map(write_duration);
            lines.extend(timeout.map(|time| {
                format!("the wait is always {time}: a timeout or a retry delay, not work")
            }));
        }
        let legs = self.groups().filter(|_| candidate.key.part == Part::Transit);
        if let Some([request, response]) =
            legs.and_then(|[before, after]| added_legs(cx, [&after, &before]))
        {
            lines.push(format!(
                "+{} before the server span starts, +{} after it ends",
                time(request),
                time(response)
            ));
        }
        if let Some(others) = candidate.effects.get(1..).filter(|others| !others.is_empty()) {
            let others = others
                .iter()
                .map(|effect| format!("{} +{}", place(cx, effect.key), time(effect.shift_ns)));
            lines.push(format!("also slower: {}", list(others)));
        }
        let load = candidate
            .blame
            .as_ref()
            .and_then(|blame| blame.load)
            .filter(|_| candidate.basis != Basis::Global);
        lines.extend(
            load.map(|[from, to]| format!("the load rose too: {from:.1} -> {to:.1} requests/s")),
        );
        lines
    }

    /// Returns what was concluded from the times of other spans.
    fn inferences(&self) -> Vec<String> {
        let Text { cx, details, .. } = self;
        let mut lines = Vec::new();
        if let Some(holder) = &details.holder {
            lines.push(format!(
                "inferred: {} of these calls resume just when {} ends",
                holder.traces.len(),
                cx.data.label(holder.operation)
            ));
        }
        if let Some((operation, [usual, now])) = details.slow_consumer {
            lines.push(format!(
                "the consumer is slower too: {} {} -> {} on average",
                cx.data.label(operation),
                time(usual),
                time(now)
            ));
        }
        if details.is_awaited {
            lines.push(
                "inferred: a concurrent span only waits for it, and resumes when it ends"
                    .to_owned(),
            );
        }
        lines
    }
}
