//! The wording of findings: label, headline, evidence and help.

mod evidence;

use std::collections::BTreeSet;

use raftlens_analysis::internal::results::figures::{count, dated_time_range};
use raftlens_analysis::internal::results::{FindingLabel, Window};
use raftlens_analysis::{
    ComponentPart, Details as FindingDetails, Finding, Pattern, Predicate, ReasonKind, Test,
};
use raftlens_model::internal::duration::write_duration;

use super::advice;
use super::details::Details;
use super::patterns::{Callee, label_help, pattern_help, pattern_sentence};
use crate::compare::candidate::{Basis, Candidate, Context, Suspects};
use crate::compare::effect::Effect;
use crate::compare::missing_calls::MissingCall;
use crate::compare::periods::Periods;
use crate::extract::busy_time::SelfTime;
use crate::extract::row::{Detail, Label};
use crate::extract::series::{ComponentKey, Observation};
use crate::keys;
use crate::render::losses::Counted;
use crate::tuning::SERVICE_TUNING;

/// Most attributes, components or operations in one list.
const LISTED_MAX: usize = 4;

fn time(ns: f64) -> String {
    write_duration(ns.max(0.0) as u64)
}

fn percent(fraction: f64) -> String {
    let decimals = usize::from(fraction > 0.0 && fraction < 0.095);
    format!("{:.decimals$}%", fraction * 100.0)
}

fn list(items: impl ExactSizeIterator<Item = String>) -> String {
    let more = items.len().saturating_sub(LISTED_MAX);
    let listed = items.take(LISTED_MAX).collect::<Vec<_>>().join(", ");
    if more > 0 { format!("{listed} and {more} more") } else { listed }
}

/// Names a component, such as `pricing GET /price (self time)`.
pub(super) fn place(cx: &Context<'_>, key: ComponentKey) -> String {
    let label = cx.data.label(key.operation);
    match key.part {
        _ if key == ComponentKey::REQUEST => "requests".to_owned(),
        ComponentPart::SelfTime => match cx.data.backend(key.operation) {
            Some(backend) => format!("{label} (in {backend})"),
            None => format!("{label} (self time)"),
        },
        ComponentPart::Transit => format!("{label} (transit to {})", cx.data.service(key.callee)),
        ComponentPart::Queue => format!("{label} (queue wait)"),
        ComponentPart::Pause => format!("{label} (pause before it)"),
        ComponentPart::Request => label,
    }
}

/// Writes the label, headline, evidence and help of a finding.
pub(super) fn describe(
    cx: &Context<'_>,
    (candidate, details): (&Candidate, &Details),
    counted: &Counted,
    finding: &mut Finding,
) {
    let text = Text { cx, candidate, details, counted };
    let (label, headline) = text.headline(finding);
    let window = finding.service().window.map(|window| when(cx, window)).unwrap_or_default();
    let holder = details
        .holder
        .as_ref()
        .map(|holder| format!(", waiting for {}", cx.data.label(holder.operation)))
        .unwrap_or_default();
    (finding.label, finding.headline) = (label.as_str(), format!("{headline}{holder}{window}"));
    let versions = text.versions(finding);
    if let FindingDetails::Service(service) = &mut finding.details
        && let (Some(table), Some(versions)) = (&mut service.table, versions)
    {
        table
            .columns
            .iter_mut()
            .zip(versions)
            .for_each(|(name, version)| *name += &format!(" ({version})"));
    }
    finding.evidence = text.evidence(finding);

    // Transit time says where the time went and not why, so no step follows from it.
    let pattern = finding
        .service()
        .pattern
        .filter(|pattern| !candidate.is_outcome() && *pattern != Pattern::OnTheWay);
    let other = if details.holder.is_some() {
        Some("look for a lock or a thread that both use, and release it before the slow step")
    } else if candidate.is_absence() {
        Some(advice::FEWER_CALLS)
    } else if details.blocking == Some(SelfTime::Busy) {
        Some(
            "that span computes or blocks on an async worker: move it to spawn_blocking or a thread",
        )
    } else if details.blocking.is_some() {
        Some(
            "look for a blocking call on an async worker (tokio-console), and check CPU throttling",
        )
    } else {
        details.waited_for_worker().then_some(advice::NO_FREE_WORKER)
    };

    let callee = Callee::new(&finding.component);
    let of_pattern = pattern.map(|pattern| match &details.label {
        Some(label) => label_help(label, callee),
        None => pattern_help(pattern, callee),
    });
    let of_query = (finding.component.statement.is_some() && !candidate.is_outcome())
        .then_some("run EXPLAIN ANALYZE on the statement; look for a missing index, a changed plan or lock waits");
    finding.help.extend(other.or(of_pattern).or(of_query).map(str::to_owned));
}

/// Returns the clause for a period, with its date if the input is longer than a day.
fn when(cx: &Context<'_>, window: Window) -> String {
    const DAY_NS: u64 = 86_400_000_000_000;

    let rows = cx.data.current();
    let length_ns = rows
        .first()
        .zip(rows.last())
        .map_or(0, |(first, last)| last.start_ns.abs_diff(first.start_ns));
    match window.until_ns {
        _ if length_ns < DAY_NS => format!(", {window}"),
        Some(until_ns) => format!(", {}", dated_time_range(window.since_ns, until_ns)),
        None => format!(", since {}", dated_time_range(window.since_ns, window.since_ns)),
    }
}

fn everything_is_slower(effect: &Effect) -> String {
    let [before, after] = effect.latency.map(|group| write_duration(group.p50_ns));
    format!("everything is slower, and no service stands out: p50 {before} -> {after}")
}

/// Compares the calls per request in two periods.
fn more_calls(subject: &str, [before, after]: [f64; 2], condition: &str) -> (FindingLabel, String) {
    if before == 0.0 {
        return (
            FindingLabel::NewCall,
            format!("{subject}, {after:.2} calls per request{condition}"),
        );
    }
    let digits = if after < 1.0 { 2 } else { 1 };
    let change = format!("{before:.digits$} -> {after:.digits$} calls per request");
    (FindingLabel::MoreCalls, format!("{subject} {change}{condition}"))
}

/// Compares the numbers of an operation's spans that lack a call.
fn fewer_calls(cx: &Context<'_>, subject: &str, missing: &MissingCall) -> String {
    let [[lacking, all], [lacking_before, all_before]] = missing.spans;
    let given = missing.given.map(|operation| cx.data.label(operation));

    let others = if missing.is_any { ", or any other operation," } else { "" };
    let lack = format!("does not call {}{others}", cx.data.label(missing.callee));
    let among = given.map(|label| format!(" that call {label}")).unwrap_or_default();
    format!(
        "{subject} {lack} in {lacking} of {all} spans{among}; {lacking_before} of {all_before} in the baseline"
    )
}

struct Text<'a> {
    cx: &'a Context<'a>,
    candidate: &'a Candidate,
    details: &'a Details,
    counted: &'a Counted,
}

impl Text<'_> {
    fn headline(&self, finding: &Finding) -> (FindingLabel, String) {
        let Text { cx, candidate, details, .. } = self;
        if let Some(rates) = candidate.rates {
            return (FindingLabel::Errors, self.errors(finding, rates));
        }

        let subject = cx.data.label(details.key.operation);
        let predicate = finding.service().predicate.as_ref();
        let condition = predicate.map(|predicate| format!(" for {predicate}")).unwrap_or_default();
        let change =
            if candidate.is_burst() { FindingLabel::Burst } else { FindingLabel::Regression };

        match (&candidate.basis, &details.label, candidate.effects.first()) {
            (Basis::Global, _, Some(effect)) => (change, everything_is_slower(effect)),
            (Basis::Regression, _, Some(effect)) if candidate.pattern.is_none() => {
                (change, self.regression(finding, effect))
            }
            (_, Some(label), _) if matches!(finding.kind, ReasonKind::Pattern(_)) => {
                let sentence = self.pattern(finding, &subject, label);
                (FindingLabel::Pattern(label.pattern), sentence + &condition)
            }
            (Basis::FewerCalls(missing), ..) => {
                (FindingLabel::FewerCalls, fewer_calls(cx, &subject, missing))
            }
            (Basis::MoreCalls(counts), ..) => more_calls(&subject, *counts, &condition),
            (.., Some(effect)) if finding.kind == ReasonKind::Changed => {
                (change, self.regression(finding, effect))
            }
            (.., Some(effect)) => match predicate {
                Some(predicate) => self.subset(predicate, effect),
                None if effect.key == ComponentKey::REQUEST => {
                    (FindingLabel::SlowRequests, self.slow_requests(effect))
                }
                None => {
                    // That the time passed in transit is in the name of the step.
                    let pattern = details.pattern.filter(|pattern| *pattern != Pattern::OnTheWay);
                    let label = pattern.map_or(FindingLabel::Outliers, FindingLabel::Pattern);
                    (label, self.outliers(&self.place(candidate.key), effect))
                }
            },
            _ => (FindingLabel::SlowRequests, subject + &condition),
        }
    }

    /// Describes the median occurrence of a pattern.
    fn pattern(&self, finding: &Finding, subject: &str, label: &Label) -> String {
        let data = self.cx.data;
        let holder = match label.detail {
            Detail::Lock(_, holder) => data.label(holder),
            _ => String::new(),
        };
        let mut sentence = pattern_sentence(subject, label, &holder);
        if let Some(operation) = self.details.running {
            sentence += &format!(", while {} ran", data.label(operation));
        }

        // The figure is that of the requests which its row counts, and most others may have lost far less.
        let counted = finding.impact.row.map_or(0, |row| row.requests + row.shared_requests);
        if label.pattern == Pattern::Retries && (1..finding.impact.affected / 2).contains(&counted)
        {
            sentence += &format!(" to {}", count(counted, "slow request"));
        }
        sentence
    }

    /// Compares the calls of an instance or with an attribute with the others.
    fn subset(&self, predicate: &Predicate, effect: &Effect) -> (FindingLabel, String) {
        let is_instance = keys::is_instance(&predicate.key);
        let label = if is_instance { FindingLabel::SlowInstance } else { FindingLabel::SlowSubset };
        let place = self.place(effect.key);

        // The figures are those of all these values.
        let values = match self.candidate.more_values.len() {
            0 => predicate.to_string(),
            more => format!("{predicate} or {}", count(more, "more value")),
        };

        // Outliers take their attribute from a merged candidate, and keep their own figures.
        if self.candidate.basis == Basis::Outliers {
            return (label, format!("{}; associated with {values}", self.outliers(&place, effect)));
        }

        // If only some of those calls are slow, their median does not show it.
        let [others_ns, own_ns] = effect.latency.map(|group| group.p50_ns as f64);
        if own_ns - others_ns < effect.shift_ns / 2.0 {
            return (
                label,
                format!("{values} adds {} on average to {place}", time(effect.shift_ns)),
            );
        }
        (label, format!("{values} slows {place}: median {} -> {}", time(others_ns), time(own_ns)))
    }

    /// Compares the requests above a threshold with the others.
    fn slow_requests(&self, effect: &Effect) -> String {
        let [others, own] = effect.latency;
        let [before, after] = effect.latency.map(|group| write_duration(group.p50_ns));
        let change = match self.mean_loss(effect) {
            Some(loss) => format!("lose {loss}"),
            None => format!("take {after} instead of {before}"),
        };

        let (all, place) = (own.count + others.count, self.place(self.candidate.key));
        format!("{} of {all} requests {change}; they lose the most time in {place}", own.count)
    }

    /// Compares the slow calls of a component with the others.
    fn outliers(&self, place: &str, effect: &Effect) -> String {
        let [before, after] = effect.latency.map(|group| write_duration(group.p50_ns));
        let [others, count] = effect.latency.map(|group| group.count);
        let all = count + others;
        match self.mean_loss(effect) {
            Some(loss) => format!("{place} loses {loss} in {count} of {all} calls"),
            None => {
                format!("{place} takes {after} in {count} of {all} calls, {before} in the others")
            }
        }
    }

    /// Describes the lost time per call, if the two medians account for less than half of it: a few calls then
    /// have most.
    fn mean_loss(&self, effect: &Effect) -> Option<String> {
        let [others, own] = effect.latency;
        let mean_ns = self.counted.total_ns() / own.count.max(1) as f64;
        let is_hidden = (own.p50_ns.saturating_sub(others.p50_ns) as f64) < mean_ns / 2.0;
        is_hidden.then(|| {
            format!("{} on average (p99 latency {})", time(mean_ns), write_duration(own.p99_ns))
        })
    }

    /// Names a component, or its wait for a worker thread if that is where its time went.
    fn place(&self, key: ComponentKey) -> String {
        if key == self.details.key && self.details.waited_for_worker() {
            return format!("{} (wait for a worker thread)", self.cx.data.label(key.operation));
        }
        place(self.cx, key)
    }

    fn errors(&self, finding: &Finding, rates: [f64; 2]) -> String {
        let subject = self.cx.data.label(self.details.key.operation);
        let [before, after] = rates.map(percent);
        let callee = finding
            .service()
            .suspects
            .first()
            .filter(|suspect| **suspect != finding.component.service);
        let callee = callee.map(|callee| format!(" -> {callee}")).unwrap_or_default();
        let rate = match (&finding.service().predicate, &self.candidate.basis) {
            (Some(predicate), _) => format!("{after} for {predicate} ({before} otherwise)"),
            (None, Basis::Regression) => format!("{before} -> {after}"),
            (None, _) => after,
        };
        let error = self.details.error.as_ref().map(|message| format!(": {message}"));
        format!("{subject}{callee}: error rate {rate}{}", error.unwrap_or_default())
    }

    fn regression(&self, finding: &Finding, effect: &Effect) -> String {
        let Text { cx, candidate, .. } = self;
        let Suspects { services, is_caller } = candidate.suspects.clone().unwrap_or_default();
        let (mut service, added) = (services.join(" -> "), time(effect.shift_ns));
        let mut condition = finding
            .service()
            .predicate
            .as_ref()
            .map(|predicate| format!(" for {predicate}"))
            .unwrap_or_default();
        if let Some([_, version]) = self.versions(finding) {
            service = format!("{service} {version}");
            condition = if finding
                .service()
                .predicate
                .as_ref()
                .is_some_and(|predicate| keys::is_service_version(&predicate.key))
            {
                String::new()
            } else {
                condition
            };
        }
        let operation = cx.data.distinct_name(effect.key.operation);
        let transit = match self.details.is_unanswered {
            true => "without a server span",
            false => "of network or queue time",
        };
        let sentence = match effect.key.part {
            ComponentPart::Transit if services.len() > 1 => {
                format!("{service}: +{added} {transit} per call")
            }
            ComponentPart::Transit if is_caller => {
                format!("calls from {service}: +{added} {transit}")
            }
            ComponentPart::Transit => format!("calls to {service}: +{added} {transit}"),
            ComponentPart::Queue => {
                format!("messages wait {added} longer for {service} {operation}")
            }
            ComponentPart::SelfTime if self.details.waited_for_worker() => {
                format!("{service} {operation} waits {added} longer for a worker thread")
            }
            ComponentPart::SelfTime | ComponentPart::Request | ComponentPart::Pause => match cx
                .data
                .backend(effect.key.operation)
            {
                Some(backend) => format!("{service} {operation} takes {added} longer in {backend}"),
                None => format!("{service} adds {added} of self time to {operation}"),
            },
        };
        format!("{}{}{condition}", sentence.trim_start(), self.further_steps(effect.key))
    }

    /// Returns the clause for the other steps that have a real part of the row of a regression. A sentence
    /// on the transit time of a service is about all its calls already.
    fn further_steps(&self, first: ComponentKey) -> String {
        let least_ns = self.counted.total_ns() * SERVICE_TUNING.noticeable_share;

        let mut further = Vec::new();
        for Effect { key, .. } in &self.candidate.effects {
            let is_transit_too =
                (key.part, first.part) == (ComponentPart::Transit, ComponentPart::Transit);
            let is_large = self.counted.lost_ns.get(key).is_some_and(|ns| *ns > least_ns);
            if *key != first && is_large && !is_transit_too {
                further.push(*key);
            }
        }

        let verb = match further.len() {
            0 => return String::new(),
            1 => "is",
            _ => "are",
        };
        format!(", and {} {verb} slower too", list(further.iter().map(|key| place(self.cx, *key))))
    }

    /// Returns the reference's and the target's calls of the main component.
    fn groups(&self) -> Option<[Vec<Observation>; 2]> {
        let Text { cx, candidate, .. } = self;
        let series = cx.series.get(candidate.effects.first()?.key)?;
        if candidate.suspects.is_none() {
            let claimed: BTreeSet<(u32, u32)> =
                candidate.claims.iter().map(|claim| (claim.row, claim.call)).collect();
            return Some(
                series
                    .current()
                    .iter()
                    .partition::<Vec<_>, _>(|observation| {
                        !claimed.contains(&(observation.row, observation.call))
                    })
                    .into(),
            );
        }
        let periods = match candidate.window {
            Some(window) if !cx.data.has_baseline() => Periods::Window(window, &[]),
            _ => Periods::Baseline,
        };
        let [target, reference] = periods.split(cx.data, series);
        Some([reference.into_owned(), target.into_owned()])
    }

    /// Returns the blamed service's version before and after, if it changed.
    fn versions(&self, finding: &Finding) -> Option<[String; 2]> {
        let data = self.cx.data;
        let [service] = &finding.service().suspects[..] else { return None };
        let version = |observation: &Observation| {
            let row = data.row(observation.row);
            let call = row.call(observation.call)?;
            let mut ends = std::iter::once(call).chain(row.call(call.callee));
            let own = ends.find(|end| data.service(end.operation) == service)?;
            data.attributes
                .find(row.process_ids(own), keys::is_service_version)
                .map(|id| data.attributes.text(id))
        };
        let [before, after] = self.groups()?.map(|group| {
            let mut all: Vec<String> = group.iter().filter_map(version).collect();
            all.sort_unstable();
            all
        });
        let deployed = finding
            .service()
            .predicate
            .as_ref()
            .filter(|predicate| keys::is_service_version(&predicate.key));
        let new = match deployed.map(|predicate| &predicate.test) {
            Some(Test::Equals(version)) => version,
            _ => after.get(after.len() / 2)?,
        };
        let known = before.iter().filter(|version| *version == new).count();
        let old = before.get(before.len() / 2).filter(|_| {
            (known as f64) < before.len() as f64 * SERVICE_TUNING.max_early_version_share
        })?;
        Some([old.clone(), new.clone()])
    }
}
