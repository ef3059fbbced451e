//! The lines of evidence below the headline of a finding.

use raftlens_analysis::{Finding, Pattern, ReasonKind};
use raftlens_model::internal::duration::write_duration;

use super::{Text, list, percent, place, time};
use crate::extract::row::{Detail, Label, Limit};
use crate::render::patterns::pattern_sentence;

impl Text<'_> {
    pub(super) fn evidence(&self, finding: &Finding) -> Vec<String> {
        let Text { cx, candidate, details, .. } = self;
        let mut lines = Vec::new();

        let is_stall = finding.service().pattern == Some(Pattern::Standstill);
        let statement = finding.component.statement.as_ref();
        let statement = statement.filter(|text| !is_stall && !finding.headline.contains(*text));
        lines.extend(statement.map(|text| format!("statement: {text}")));
        lines.extend(self.inferences().into_iter().map(|text| format!("inferred: {text}")));
        lines.extend(self.attributes(finding));

        // A pattern that the headline does not state.
        let own = details.label.as_ref().filter(|label| {
            matches!(label.detail, Detail::None | Detail::Gap(_))
                && !matches!(finding.kind, ReasonKind::Pattern(_))
        });
        let what = cx.data.label(details.key.operation);
        for label in own.into_iter().chain(&details.position) {
            let sentence = pattern_sentence(&what, label, "");
            lines.push(format!("{}: {sentence}", label.pattern.label()));
        }

        if let Some(Label { detail: Detail::Gap(gap), .. }) = &details.label {
            lines.extend(gap.holder().map(|holder| format!("held by {holder}")));
        }
        if !candidate.is_outcome() {
            // A stall or a lock explains the time of the span that happened to be waiting.
            let self_time = details.self_time.filter(|_| details.label.is_none());
            lines.extend(self_time.map(|kind| kind.evidence().to_owned()));
            lines.extend(details.error.as_ref().map(|message| format!("error: {message}")));
        }

        if let [_, others @ ..] = &candidate.effects[..]
            && !others.is_empty()
        {
            let others = others
                .iter()
                .map(|effect| format!("{} +{}", place(cx, effect.key), time(effect.shift_ns)));
            lines.push(format!("also slower: {}", list(others)));
        }
        lines
    }

    /// Returns the further attribute values that select the same calls, or equally slow ones.
    fn attributes(&self, finding: &Finding) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.candidate.more_values.is_empty() {
            let values = self.candidate.more_values.iter();
            let values = values.map(|condition| self.cx.splitter.predicate(*condition).to_string());
            lines.push(format!("the same holds for {}", Vec::from_iter(values).join(", ")));
        }
        if !finding.service().also.is_empty() {
            let values = list(finding.service().also.iter().map(ToString::to_string));
            lines.push(format!("the same calls have {values}"));
        }
        lines
    }

    /// Returns the observations from which a wait was concluded that no span records.
    fn inferences(&self) -> Vec<String> {
        let Text { cx, candidate, details, .. } = self;
        let mut lines = Vec::new();
        if let Some(holder) = &details.holder {
            let (calls, name) = (holder.traces.len(), cx.data.label(holder.operation));
            lines.push(format!("{calls} of these calls resume just when {name} ends"));
        }
        if details.is_awaited {
            lines.push("a concurrent span only waits for it, and resumes when it ends".to_owned());
        }

        lines.extend(match details.label.as_ref().map(|label| &label.detail) {
            Some(Detail::Stall(stall, _)) if stall.has_backlogs => Some(
                "requests start in a burst after each pause; a pause of the only client, or of a \
                 proxy in front, looks the same"
                    .to_owned(),
            ),
            Some(Detail::Stall(..)) => Some(format!(
                "no span started or ended in the pauses; most time was lost in {}",
                place(cx, candidate.key)
            )),
            Some(Detail::Lock(..)) => Some(
                "the waits end just as that transaction does, which had written to the same database"
                    .to_owned(),
            ),
            Some(Detail::Limit(limit, _, holder)) => Some(self.limit(limit, *holder)),
            _ => None,
        });
        lines
    }

    /// Says how a concurrency limit shows, and which requests held most of its slots.
    fn limit(&self, limit: &Limit, holder: u32) -> String {
        let sign = match limit.handoffs {
            Some((fraction, ns)) => format!(
                "{} of the calls that find no free slot start within {} of another one's end",
                percent(fraction),
                write_duration(ns)
            ),
            None => format!(
                "the wait is inside the span: one call completes every {}, however many are open",
                write_duration(limit.work_ns / limit.slots as u64)
            ),
        };

        match limit.is_self_inflicted {
            true => format!("{sign}; held by other calls of the same request"),
            false => {
                format!("{sign}; held mostly by other requests to {}", self.cx.data.label(holder))
            }
        }
    }
}
