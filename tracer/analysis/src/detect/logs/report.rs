//! The findings in the logs of a whole input, ranked by the time that they account for.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_formats::logs::details::{ERROR_LEVEL, UNIDENTIFIED_MEMBER};
use raftlens_formats::logs::{EventKind, UNKNOWN_PROGRAM, rank};
use raftlens_model::ArcStr;
use raftlens_model::sketch::Sketch;
use raftlens_model::sorting::Order as _;

use super::cluster::Logs;
use super::events::Window;
use super::summary::{CauseKey, CauseTotals, key_of};
use super::{event_findings, hashicorp, routine, tables};
use crate::account::logs::HASHICORP;
use crate::results::cause::{Cause, CauseId};
use crate::results::confidence::Confidence;
use crate::results::dates::DateStyle;
use crate::results::evidence::Evidence;
use crate::results::log_facts::dated_hull;
use crate::results::logs::{
    Diagnosis, DigestTotals, LogFinding, LogReport, RecordKind, WarningGroup,
};

/// A finding cites further lines for its cause up to this total.
const EVIDENCE_MAX: usize = 8;

impl LogReport {
    /// Builds the report from the [`Logs`] of an analysis's reads and of its writes. The findings of
    /// the metrics are still missing.
    pub(crate) fn of_logs(reads: &Logs, writes: &Logs) -> LogReport {
        let mut report = LogReport { dumps: reads.dumps().len(), ..LogReport::default() };
        if !reads.yearless_files.is_empty() {
            report.date_style = DateStyle::WithoutYear;
        }
        let summaries = [&reads.summary, &writes.summary];
        report.add_members(reads, summaries.iter().flat_map(|summary| &summary.nodes));
        report.add_requests(reads, summaries.iter().flat_map(|summary| summary.causes.values()));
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

    /// Says what the logs cover, if the selected period has none of their lines.
    fn check_period(&mut self, logs: &Logs) {
        let of_logs = logs.subjects().filter_map(|node| node.period());
        let covered = of_logs.map(|log| (log.from_ns, log.to_ns)).reduce(hull);
        let Some((from_ns, to_ns)) = covered.filter(|_| self.period_ns.is_none()) else { return };

        self.is_period_empty = true;
        let covered = self.date_style.time_range(from_ns, to_ns);
        self.limits
            .push(format!("--since and --until select no log line; the logs cover {covered}"));
    }

    /// Lists the nodes by store. `of_requests` has the name and the store of those that served any.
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

    fn add_requests<'a>(&mut self, logs: &Logs, causes: impl Iterator<Item = &'a CauseTotals>) {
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
                finding.diagnosis.ask_for_missing_log(&totals.store, logs);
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
            finding.digests.order_by_key(|digest| Reverse(digest.durations.sum_ns()));
            totals
                .digests
                .iter()
                .for_each(|(key, digest)| digests.entry(key).or_default().push(digest));
        }

        self.findings.extend(findings.into_values().map(LogFinding::with_other_nodes));
        self.digests.extend(digests.into_values().filter_map(merge_digests));
        self.digests.order_by_key(|digest| Reverse(digest.durations.sum_ns()));
    }

    /// Adds the findings that need no request. One whose cause is known already adds only its evidence.
    fn add_events(&mut self, logs: &Logs) {
        let has_requests = !self.findings.is_empty();
        let of_problems = hashicorp::selected_problems(logs).map(|problem| {
            LogFinding::new(
                problem.diagnosis.clone().with_advice(HASHICORP, ""),
                1,
                problem.time_ns,
            )
            .during([problem.window])
        });
        let mut of_problems: Vec<LogFinding> = of_problems.collect();
        of_problems.order_by_key(|finding| Reverse(finding.time_ns));
        let has_problems = !of_problems.is_empty();
        let (of_events, notes) = event_findings::findings(logs, has_requests);
        self.notes = notes;
        for new in of_problems.into_iter().chain(of_events) {
            let (cause, line) = (new.diagnosis.cause, new.diagnosis.evidence.first());
            let cites = |old: &Evidence| {
                line.is_some_and(|line| {
                    line.has_line() && line.location() == old.location() && line.is_same_record(old)
                })
            };
            let is_cited = self.findings.iter().any(|old| old.diagnosis.evidence.iter().any(cites));
            match self.findings.iter_mut().find(|old| old.diagnosis.cause == cause) {
                Some(old) => old.merge(new),
                None if is_cited => {}
                None => self.findings.push(new),
            }
        }

        // A transfer or a shutdown that delayed a request was no routine work.
        if self.findings.iter().all(|finding| finding.diagnosis.cause != Cause::LeaderChange) {
            self.notes.extend(routine::notes(logs));
        }
        for finding in &mut self.findings {
            let mut seen = BTreeSet::new();
            finding.diagnosis.members.retain(|member| seen.insert(member.clone()));
        }

        // Otherwise the order is that of the events, in which causes come before their symptoms.
        if has_requests || has_problems {
            self.findings.order_by_key(|finding| {
                // However sure it is where requests waited, that does not say why.
                let Diagnosis { cause, confidence, .. } = finding.diagnosis;
                let confidence = if cause.is_coarse() { Confidence::Possible } else { confidence };
                Reverse(confidence.discount(finding.time_ns))
            });
        }
    }

    /// Adds the clusters whose metrics have time, and the notes on all.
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

    /// Says what would show more than the input does.
    pub(crate) fn input_limits(&self) -> Vec<String> {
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

impl LogFinding {
    pub(crate) fn new(diagnosis: Diagnosis, count: u64, time_ns: u64) -> LogFinding {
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

    /// Names the other nodes whose requests waited alike, if the headline names only that of the slowest.
    fn with_other_nodes(mut self) -> LogFinding {
        let nodes: BTreeSet<&str> = self.waits.iter().map(|(_, node)| &**node).collect();
        let named = self.diagnosis.summary.split(' ').next().unwrap_or_default();
        if self.diagnosis.is_not_shown() && nodes.len() > 1 && nodes.contains(named) {
            let others = Vec::from_iter(nodes.into_iter().filter(|node| *node != named));
            self.diagnosis.summary += &format!("; the same on {}", others.join(", "));
        }
        self
    }

    /// Returns the total duration of its requests, in nanoseconds.
    pub(crate) fn requests_ns(&self) -> u64 {
        u64::try_from(self.durations.values().map(Sketch::sum_ns).sum::<u128>()).unwrap_or(u64::MAX)
    }

    /// Adds the times of its events.
    pub(super) fn during(mut self, events: impl IntoIterator<Item = Window>) -> LogFinding {
        for event in events {
            self.bursts.add(event.from_ns..event.to_ns);
        }
        self
    }

    /// Adds the requests of a finding that has only a symptom of its cause.
    pub(crate) fn absorb(&mut self, other: &LogFinding) {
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

    /// Adds the evidence of events for the same cause.
    pub(crate) fn merge(&mut self, other: LogFinding) {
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
        self.diagnosis_of(cause.into())
    }

    pub(crate) fn diagnosis_of(&self, cause: CauseId) -> Option<&Diagnosis> {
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
    parts.order_by_key(|part| part.durations.sum_ns());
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
                first: node.cite(event, ""),
            });
            group.is_error |= event.has_tag(ERROR_LEVEL);
            group.count = group.count.saturating_add(event.count);
            group.period_ns = hull(group.period_ns, period_ns);
        }
    }
    let mut groups: Vec<WarningGroup> = groups.into_values().collect();
    groups.order_by_key(|group| Reverse((group.is_error, group.count)));
    groups
}
