//! The findings in the logs of a whole input, ranked by the time that they account for.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::{
    DateStyle, Diagnosis, DigestTotals, Evidence, HASHICORP, LogFinding, LogReport, RecordKind,
    WarningGroup, dated_hull,
};
use raftlens_analysis::{Cause, Confidence};
use raftlens_model::ArcStr;
use raftlens_model::sketch::Sketch;

use super::cluster::Logs;
use super::events::Window;
use super::summary::{CauseKey, CauseTotals, key_of};
use super::{event_findings, hashicorp, incidents, tables};
use crate::readers::details::{ERROR_LEVEL, UNIDENTIFIED_MEMBER};
use crate::readers::{EventKind, UNKNOWN_PROGRAM, rank};
use crate::rules::diagnosis::DiagnosisExt as _;

/// A finding cites further lines for its cause up to this total.
const EVIDENCE_MAX: usize = 8;

/// The methods that this crate adds to [`LogReport`].
pub(crate) trait LogReportExt: Sized {
    /// Builds the report from the [`Logs`] of an analysis's reads and of its writes. The findings of
    /// the metrics are still missing.
    fn of_logs(reads: &Logs, writes: &Logs) -> LogReport;

    /// Says what the logs cover, if the selected period has none of their lines.
    fn check_period(&mut self, logs: &Logs);

    /// Lists the nodes by store. `of_requests` has the name and the store of those that served any.
    fn add_members<'a>(
        &mut self,
        logs: &'a Logs,
        of_requests: impl Iterator<Item = (&'a ArcStr, &'a ArcStr)>,
    );

    /// Adds the durations and the digests of some causes, and returns their findings.
    fn add_totals<'a>(&mut self, causes: impl Iterator<Item = &'a CauseTotals>) -> Vec<LogFinding>;

    /// Adds the findings in events, whatever requests were logged, and ranks all findings.
    fn add_events(&mut self, logs: &Logs);

    /// Adds a finding in events, unless another one tells it already. One without a cause never tells one
    /// with a cause, although it may cite its line.
    fn add_finding(&mut self, new: LogFinding);

    /// Adds the clusters whose metrics have time, and the notes on all.
    fn add_clusters(&mut self, logs: &Logs);

    /// Says what would show more than the input does.
    fn input_limits(&self) -> Vec<String>;
}

impl LogReportExt for LogReport {
    fn of_logs(reads: &Logs, writes: &Logs) -> LogReport {
        let mut report = LogReport { dumps: reads.dumps().len(), ..LogReport::default() };
        if !reads.yearless_files.is_empty() {
            report.date_style = DateStyle::WithoutYear;
        }
        let summaries = [&reads.summary, &writes.summary];
        report.add_members(reads, summaries.iter().flat_map(|summary| &summary.nodes));
        let causes = summaries.iter().flat_map(|summary| summary.causes.values());
        report.findings = report.add_totals(causes);
        for (kind, durations) in summaries.iter().flat_map(|summary| &summary.ordinary) {
            report.durations.entry(*kind).or_default().merge(durations);
            report.ordinary.merge(durations);
        }
        report.traced = reads.traced.clone();
        let failures = reads.all().flat_map(|node| node.all(EventKind::FAILED_REQUEST));
        let failures = failures
            .filter(|event| reads.is_selected(event.window(), None))
            .map(|event| event.count);
        report.failed_with_duration = reads.summary.failed + writes.summary.failed;
        report.failed = failures.fold(report.failed_with_duration, u64::saturating_add);
        let slowest = summaries.iter().filter_map(|summary| summary.slowest.as_ref());
        report.slowest = slowest.max_by_key(|request| request.example.slowness()).cloned();
        report.facts = reads.facts();
        report.bursts = report.facts.bursts.len();
        let selected = reads.period.unwrap_or(Window::ALL);
        let of_logs = reads.subjects().filter_map(|node| node.period());
        let of_logs =
            of_logs.map(|log| (log.from_ns.max(selected.from_ns), log.to_ns.min(selected.to_ns)));
        let of_logs = of_logs.filter(|(from_ns, to_ns)| from_ns <= to_ns);
        let of_requests = summaries.iter().filter_map(|summary| summary.period_ns.clone());
        let of_requests = of_requests.reduce(dated_hull).map(|period| (period.start, period.end));
        report.period_ns = of_requests.or_else(|| of_logs.reduce(hull));
        report.check_period(reads);
        report.add_events(reads);
        report.warnings = warnings(reads);
        report.limits.extend(mixed_members(reads));
        report.add_clusters(reads);
        report
    }

    fn check_period(&mut self, logs: &Logs) {
        let of_logs = logs.subjects().filter_map(|node| node.period());
        let covered = of_logs.map(|log| (log.from_ns, log.to_ns)).reduce(hull);
        let Some((from_ns, to_ns)) = covered.filter(|_| self.period_ns.is_none()) else { return };

        self.is_period_empty = true;
        let covered = self.date_style.time_range(from_ns, to_ns);
        self.limits
            .push(format!("--since and --until select no log line; the logs cover {covered}"));
    }

    fn add_members<'a>(
        &mut self,
        logs: &'a Logs,
        of_requests: impl Iterator<Item = (&'a ArcStr, &'a ArcStr)>,
    ) {
        let mut stores: BTreeMap<&ArcStr, &ArcStr> = BTreeMap::new();
        for (name, store) in
            of_requests.chain(logs.all().map(|node| (&node.name.name, &node.store)))
        {
            let known = stores.entry(name).or_insert(store);
            if rank(store) >= rank(known) {
                *known = store;
            }
        }

        let has_known = stores.values().any(|store| ***store != *UNKNOWN_PROGRAM);
        for (name, store) in stores {
            let is_member = !logs.aliases.contains(name) && **name != *UNIDENTIFIED_MEMBER;
            if is_member && !(has_known && **store == *UNKNOWN_PROGRAM) {
                *self.nodes.entry(store.clone()).or_default() += 1;
                self.members.entry(store.clone()).or_default().push(name.clone());
            }
        }
    }

    fn add_totals<'a>(&mut self, causes: impl Iterator<Item = &'a CauseTotals>) -> Vec<LogFinding> {
        let mut findings: BTreeMap<CauseKey, LogFinding> = BTreeMap::new();
        let mut digests: BTreeMap<&ArcStr, Vec<&DigestTotals>> = BTreeMap::new();
        for totals in causes.filter(|totals| !totals.is_stand_in) {
            let finding = findings
                .entry(key_of(&totals.diagnosis, &totals.store))
                .or_insert_with(|| LogFinding::new(totals.diagnosis.clone(), 0, 0));
            if finding.example.as_ref().is_none_or(|old| old.slowness() < totals.example.slowness())
            {
                (finding.diagnosis, finding.example) =
                    (totals.diagnosis.clone(), Some(totals.example.clone()));
            }
            for (kind, durations) in &totals.durations {
                finding.durations.entry(*kind).or_default().merge(durations);
                self.durations.entry(*kind).or_default().merge(durations);
                finding.count += durations.count();
                let total_ns = u64::try_from(durations.sum_ns()).unwrap_or(u64::MAX);
                finding.time_ns = finding.time_ns.saturating_add(total_ns);
            }
            finding.failed += totals.failed;
            finding.bursts.merge(&totals.bursts);
            finding.waits.extend(totals.waits.iter().cloned());
            finding.digests.extend(totals.digests.values().cloned());
            finding.digests.sort_by_key(|digest| Reverse(digest.durations.sum_ns()));
            totals
                .digests
                .iter()
                .for_each(|(key, digest)| digests.entry(key).or_default().push(digest));
        }

        self.digests.extend(digests.into_values().filter_map(merge_digests));
        self.digests.sort_by_key(|digest| Reverse(digest.durations.sum_ns()));
        findings.into_values().map(LogFinding::with_other_nodes).collect()
    }

    fn add_events(&mut self, logs: &Logs) {
        let mut of_incidents = self.add_totals(incidents::summarize(logs).causes.values());
        for problem in hashicorp::selected_problems(logs) {
            let diagnosis = problem.diagnosis.clone().with_advice(HASHICORP, "");
            let finding = LogFinding::new(diagnosis, 1, problem.time_ns);
            of_incidents.push(finding.during([problem.window]));
        }
        of_incidents.sort_by_key(|finding| Reverse(finding.weight_ns()));
        for finding in of_incidents {
            self.add_finding(finding);
        }

        let (of_table, notes) = event_findings::findings(logs);
        self.notes = notes;
        let first_of_table = self.findings.len();
        for finding in of_table {
            self.add_finding(finding);
        }
        for finding in &mut self.findings {
            let mut seen = BTreeSet::new();
            finding.diagnosis.members.retain(|member| seen.insert(member.clone()));
        }

        // The table has causes before their symptoms, so each of its findings weighs as much as the next.
        let mut ranked = Vec::from_iter(self.findings.drain(..).map(|own| (own.weight_ns(), own)));
        for at in (first_of_table + 1..ranked.len()).rev() {
            ranked[at - 1].0 = ranked[at - 1].0.max(ranked[at].0);
        }
        ranked.sort_by_key(|(weight_ns, _)| Reverse(*weight_ns));
        self.findings.extend(ranked.into_iter().map(|(_, finding)| finding));
    }

    fn add_finding(&mut self, new: LogFinding) {
        let can_tell =
            |old: &LogFinding| !old.diagnosis.is_not_shown() || new.diagnosis.is_not_shown();
        let is_same =
            |old: &LogFinding| can_tell(old) && old.diagnosis.cause == new.diagnosis.cause;
        if let Some(at) = self.findings.iter().position(is_same) {
            return self.findings[at].merge(new);
        }

        let line = new.diagnosis.evidence.first().filter(|line| line.has_line());
        let is_its_line = |cited: &Evidence| {
            line.is_some_and(|own| own.location() == cited.location() && own.is_same_record(cited))
        };
        let cites =
            |old: &LogFinding| can_tell(old) && old.diagnosis.evidence.iter().any(is_its_line);
        if !self.findings.iter().any(cites) {
            self.findings.push(new);
        }
    }

    fn add_clusters(&mut self, logs: &Logs) {
        let measured = logs.measured();
        self.clusters
            .extend(measured.iter().filter(|cluster| cluster.period_ns.is_some()).cloned());
        if self.clusters.is_empty() && !logs.scraped.is_empty() {
            self.limits.push(
                "the metrics are of hosts or containers only; add those of the store".to_owned(),
            );
        }

        let mut seen = BTreeSet::new();
        let notes = measured.iter().flat_map(|cluster| &cluster.notes);
        self.limits.extend(notes.filter(|note| seen.insert(*note)).cloned());

        let of_dumps = measured.iter().filter(|cluster| cluster.period_ns.is_none());
        self.has_troubled_dump =
            of_dumps.flat_map(|cluster| &cluster.members).any(|member| member.has_trouble);
    }

    fn input_limits(&self) -> Vec<String> {
        let mut limits = Vec::new();
        for store in self.nodes.keys().filter(|_| self.findings.is_empty()) {
            let has_requests = self.durations.keys().any(|kind| *kind != RecordKind::Event);
            let topics = [("no_requests", !has_requests), ("no_metrics", self.dumps == 0)];
            let help = topics
                .into_iter()
                .filter(|(_, applies)| *applies)
                .filter_map(|(topic, _)| tables::help(store, "", topic));
            limits.extend(help.flat_map(|help| help.lines.iter().cloned()));
        }

        limits.dedup();
        limits
    }
}

/// The methods that this crate adds to [`LogFinding`].
pub(crate) trait LogFindingExt: Sized {
    fn new(diagnosis: Diagnosis, count: u64, time_ns: u64) -> Self;

    /// Names the other nodes whose requests waited alike, if the headline names only that of the slowest.
    fn with_other_nodes(self) -> LogFinding;

    /// Returns the time by which it is ranked, in nanoseconds.
    fn weight_ns(&self) -> u64;

    /// Returns the total duration of its requests, in nanoseconds.
    fn requests_ns(&self) -> u64;

    /// Adds the times of its events.
    fn during(self, events: impl IntoIterator<Item = Window>) -> LogFinding;

    /// Adds the requests of a finding that has only a symptom of its cause.
    fn absorb(&mut self, other: &LogFinding);

    /// Adds the evidence of events for the same cause.
    fn merge(&mut self, other: LogFinding);
}

impl LogFindingExt for LogFinding {
    fn new(diagnosis: Diagnosis, count: u64, time_ns: u64) -> Self {
        let (durations, digests, waits, bursts) = Default::default();
        LogFinding {
            diagnosis,
            durations,
            count,
            time_ns,
            example: None,
            digests,
            failed: 0,
            waits,
            bursts,
        }
    }

    fn with_other_nodes(mut self) -> LogFinding {
        let nodes: BTreeSet<&str> = self.waits.iter().map(|(_, node)| &**node).collect();
        let named = self.diagnosis.summary.split(' ').next().unwrap_or_default();
        if self.diagnosis.is_not_shown() && nodes.len() > 1 && nodes.contains(named) {
            let others = Vec::from_iter(nodes.into_iter().filter(|node| *node != named));
            self.diagnosis.summary += &format!("; the same on {}", others.join(", "));
        }
        self
    }

    fn weight_ns(&self) -> u64 {
        // A stated fault without a duration, such as a refused certificate, ranks like a failed request.
        let Diagnosis { cause, confidence, .. } = self.diagnosis;
        if self.time_ns == 0 && confidence == Confidence::Confirmed {
            return event_findings::FAILURE_NS;
        }

        // However sure it is where requests waited, that does not say why.
        let confidence = if cause.is_coarse() { Confidence::Possible } else { confidence };
        confidence.discount(self.time_ns)
    }

    fn requests_ns(&self) -> u64 {
        u64::try_from(self.durations.values().map(Sketch::sum_ns).sum::<u128>()).unwrap_or(u64::MAX)
    }

    fn during(mut self, events: impl IntoIterator<Item = Window>) -> LogFinding {
        for event in events {
            self.bursts.add(event.from_ns..event.to_ns);
        }
        self
    }

    fn absorb(&mut self, other: &LogFinding) {
        for (kind, durations) in &other.durations {
            self.durations.entry(*kind).or_default().merge(durations);
        }
        self.count = self.count.saturating_add(other.count);
        self.failed = self.failed.saturating_add(other.failed);
        self.time_ns = self.time_ns.saturating_add(other.time_ns);
        self.bursts.merge(&other.bursts);

        // The example is the slowest of all its requests, and its line is cited first.
        if let (Some(own), Some(example)) = (&mut self.example, &other.example)
            && own.slowness() < example.slowness()
        {
            own.clone_from(example);
            let line = other.diagnosis.evidence.iter().find(|cited| cited.has_line());
            self.diagnosis = self.diagnosis.clone().cite_first(line.cloned());
        }
    }

    fn merge(&mut self, other: LogFinding) {
        let is_outage = self.example.is_none() && self.count > 0 && other.count > 0;
        if is_outage {
            self.count = self.count.saturating_add(other.count);
            self.bursts.merge(&other.bursts);
        }
        self.time_ns = self.time_ns.max(other.time_ns);
        let room = EVIDENCE_MAX.saturating_sub(self.diagnosis.evidence.len());
        // The caller removes repeated members once, which keeps thousands of merges linear.
        let mut members = std::mem::take(&mut self.diagnosis.members);
        members.extend(other.diagnosis.members);
        let cited = self.diagnosis.clone().cite(other.diagnosis.evidence.into_iter().take(room));
        self.diagnosis = Diagnosis { members, ..cited };
    }
}

impl Logs {
    /// Returns the diagnosis of the slowest request with this cause.
    pub fn diagnosis(&self, cause: Cause) -> Option<&Diagnosis> {
        self.diagnosis_of(cause)
    }

    pub(crate) fn diagnosis_of(&self, cause: Cause) -> Option<&Diagnosis> {
        let all = self.summary.causes.values();
        let totals = all.filter(|totals| totals.diagnosis.id.counted_as() == cause);
        totals.max_by_key(|totals| totals.example.duration_ns).map(|totals| &totals.diagnosis)
    }
}

/// Returns a note if the lines of several members are mixed in one file, without labels.
fn mixed_members(logs: &Logs) -> Option<String> {
    let mixed = logs.all().find(|node| *node.name.name == *UNIDENTIFIED_MEMBER)?;
    Some(format!(
        "{} mixes the lines of several members without a pod or host, so they cannot be told apart; \
         export the pod name with each line (kubectl logs --prefix), or one file per member",
        mixed.name.line(0)
    ))
}

fn hull(one: (u64, u64), two: (u64, u64)) -> (u64, u64) {
    (one.0.min(two.0), one.1.max(two.1))
}

/// Merges the totals of one digest under several causes.
fn merge_digests(mut parts: Vec<&DigestTotals>) -> Option<DigestTotals> {
    parts.sort_by_key(|part| part.durations.sum_ns());
    let mut merged = parts.pop()?.clone();
    for part in parts {
        merged.durations.merge(&part.durations);
        merged.wait_ns = merged.wait_ns.saturating_add(part.wait_ns);
    }
    Some(merged)
}

fn warnings(logs: &Logs) -> Vec<WarningGroup> {
    let mut groups: BTreeMap<&ArcStr, WarningGroup> = BTreeMap::new();
    for node in logs.subjects() {
        for event in node
            .all(EventKind::WARNING)
            .iter()
            .filter(|event| logs.is_selected(event.window(), None))
        {
            let Some(template) = &event.message else { continue };
            let period_ns = (event.start_ns, event.end_ns);
            let group = groups.entry(template).or_insert_with(|| WarningGroup {
                template: template.clone(),
                count: 0,
                period_ns,
                is_error: false,
                near_slow_requests: 0,
                first: node.cite(event, ""),
            });
            group.is_error |= event.has_tag(ERROR_LEVEL);
            group.count = group.count.saturating_add(event.count);
            let near = logs.slow_times.harmful_lines(node, event);
            group.near_slow_requests = group.near_slow_requests.saturating_add(near);
            group.period_ns = hull(group.period_ns, period_ns);
        }
    }
    let mut groups: Vec<WarningGroup> = groups.into_values().collect();
    groups.sort_by_key(|group| Reverse((group.is_error, group.count)));
    groups
}
