//! The text of `raftlens slow`: the time budgets, the findings, and details on request.

pub mod budget;
pub mod caveats;
mod changes;
mod details;
pub mod findings;
mod limits;
mod log_facts;
mod logs;
mod read_budget;
mod sources;

use std::fmt;

use raftlens_model::sorting::Order as _;

use crate::analysis::Analysis;
use crate::analysis::breakdown::{Breakdown, StoreBreakdown};
use crate::analysis::options::Options;
use crate::results::budget::{Budget, BudgetRow, Population};
use crate::results::figures::{count, duration};
use crate::results::finding::Finding;
use crate::results::tables::GroupBy;
use crate::show::document::{Document, DocumentOptions, PIPE_WIDTH, Style};
use limits::{Limits, SCREEN_LINES};

/// Rows of a budget without `--verbose`, so that the report fits a terminal of 24 lines.
const BRIEF_ROWS: usize = 4;

/// An analysis, and the options that choose what is shown of it.
pub struct Text<'a> {
    pub analysis: &'a Analysis,
    /// Whether to list the statements of a TiDB log by digest.
    pub is_by_digest: bool,
    /// Whether to add the time of all requests by wait state or operation.
    pub has_totals: bool,
}

/// The part of the text on one kind of evidence. Without findings, they come in this order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Store,
    Requests,
    Logs,
}

impl Section {
    fn of(finding: &Finding) -> Section {
        if finding.basis.is_logged() {
            Section::Logs
        } else if finding.is_on_store() {
            Section::Store
        } else {
            Section::Requests
        }
    }
}

impl fmt::Display for Analysis {
    /// Writes the report as `raftlens slow` does, with the warnings at its end.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let style = Style::Text { width: PIPE_WIDTH, has_color: false };
        let mut document = Document::new(DocumentOptions { style, is_verbose: false });
        Text { analysis: self, is_by_digest: false, has_totals: false }.render(&mut document);
        for line in self.warnings() {
            document.warning(line);
        }
        document.fmt(f)
    }
}

impl Text<'_> {
    /// Adds the sections in the order of their first findings.
    pub fn render(&self, document: &mut Document) {
        let report = self.analysis.report();
        let mut sections = [Section::Store, Section::Requests, Section::Logs];
        sections.order_by_key(|section| {
            report.findings.iter().take_while(|finding| Section::of(finding) != *section).count()
        });

        for section in sections {
            let found: Vec<&Finding> =
                report.findings.iter().filter(|finding| Section::of(finding) == section).collect();
            match section {
                Section::Store => self.store(document, &found),
                Section::Requests => self.requests(document, &found),
                Section::Logs => self.logs(document, &found, self.limits(document, &found)),
            }
            document.blank();
        }
        self.closing_notes(document);

        // Even the tightest limits leave the length of a name or a headline to the input.
        let has_only_logs = self.analysis.logs().is_some()
            && report.budgets.iter().all(|budget| self.is_logged(budget));
        if has_only_logs && self.is_one_screen(document) {
            document.truncate(SCREEN_LINES);
        }
    }

    /// Returns whether the user asked for nothing beyond the default report.
    fn is_one_screen(&self, document: &Document) -> bool {
        let options = self.analysis.options();
        let has_tables = self.is_by_digest || self.has_totals || options.group_by != GroupBy::Cause;
        !document.is_verbose()
            && !has_tables
            && options.top <= Options::default().top
            && options.what_if.is_empty()
    }

    /// Returns the widest limits with which the section on logs fits one screen.
    fn limits(&self, document: &Document, found: &[&Finding]) -> Limits {
        if !self.is_one_screen(document) || self.analysis.logs().is_none() {
            return if document.is_verbose() { Limits::NONE } else { Limits::DEFAULT };
        }

        let fits = |limits: &Limits| {
            let mut draft = document.draft();
            self.logs(&mut draft, found, *limits);
            self.closing_notes(draft.blank());
            draft.line_count() <= SCREEN_LINES
        };
        Limits::tightening().find(fits).or(Limits::tightening().last()).unwrap_or(Limits::DEFAULT)
    }

    fn is_logged(&self, budget: &Budget) -> bool {
        budget.population != Population::Requests
            && self.figures(budget).logged as u64 == budget.requests
    }

    fn closing_notes(&self, document: &mut Document) {
        let report = self.analysis.report();
        self.repairs(document);
        caveats::gaps(document, &report.gaps);
        caveats::clock_skew(document, &self.analysis.breakdown().input.clocks);
        caveats::scope(document, report.scope);
        document.point_to_catalog();
    }

    fn budget(&self, document: &mut Document, budget: &Budget) {
        // A row that would print as `<1%` in both columns belongs to `other`.
        let is_visible = |row: &&BudgetRow| {
            row.time_ns >= budget.time_ns / 200 || row.excess_ns > budget.excess_ns / 200
        };
        let visible = budget.rows.iter().take_while(is_visible).take(BRIEF_ROWS).count();
        let top = self.analysis.options().top;
        let rows = if document.is_verbose() { top } else { top.min(visible) };
        document.table(budget::table(
            budget,
            &self.analysis.report().findings,
            rows,
            document.is_verbose(),
        ));
    }

    fn repairs(&self, document: &mut Document) {
        for note in caveats::repair_notes(self.analysis.repairs().clone()) {
            document.note(note);
        }
    }

    /// Returns the figures behind the budget of reads or writes.
    fn figures(&self, budget: &Budget) -> &StoreBreakdown {
        self.analysis.breakdown().store(budget.population)
    }

    /// Returns the budgets of reads and writes in a section, that of the first finding first.
    fn store_budgets(&self, section: Section) -> Vec<&Budget> {
        let mut budgets: Vec<&Budget> = self.analysis.report().budgets.iter().collect();
        budgets.retain(|budget| {
            budget.population != Population::Requests
                && self.is_logged(budget) == (section == Section::Logs)
        });
        budgets.order_by_key(|budget| budget.rows.iter().all(|row| !row.findings.contains(&0)));
        budgets
    }

    /// Adds the section on logs and metrics.
    fn logs(&self, document: &mut Document, found: &[&Finding], limits: Limits) {
        let Some(logged) = self.analysis.logs() else { return };

        // Beside the findings in traces, logs that explain nothing are worth only a note.
        let first = self.analysis.report().first_finding();
        let is_quiet = self.analysis.logged_requests() == 0
            && logged.failed == 0
            && found.iter().all(|finding| finding.is_guideline());
        let is_outranked = first.is_some_and(|finding| Section::of(finding) != Section::Logs);
        if is_quiet && is_outranked && !document.is_verbose() {
            return logs::notes(document, logged, found);
        }

        logs::render(document, self, logged, found, limits);
        let budgets = self.store_budgets(Section::Logs);
        for budget in &budgets {
            if budget.rows.len() > 1 && limits.has_budgets || document.is_verbose() {
                document.heading(format!(
                    "where the time of {} went:",
                    count(budget.requests, budget::noun(budget.population))
                ));
                self.budget(document, budget);
            }
        }
        self.store_details(document, &budgets, self.has_totals);
    }

    /// Adds the section on the traces of a Raft store. The findings follow the first budget.
    fn store(&self, document: &mut Document, found: &[&Finding]) {
        let budgets = self.store_budgets(Section::Store);
        for (at, budget) in budgets.iter().enumerate() {
            budget::summary(document, budget);
            self.budget(document, budget);
            if at == 0 {
                self.causes(document, found);
            }
        }

        if document.is_verbose() && !budgets.is_empty() {
            details::correlated_attributes(
                document,
                &self.analysis.breakdown().reads.correlations,
                self.analysis.options().top,
            );
        }
        self.store_details(document, &budgets, self.has_totals || document.is_verbose());
    }

    fn store_details(&self, document: &mut Document, budgets: &[&Budget], has_totals: bool) {
        for budget in budgets {
            let (store, noun) = (self.figures(budget), budget::noun(budget.population));
            if has_totals {
                details::wait_states(document, store, budget.population);
            }
            details::what_if(document, &store.what_if, noun);
            if store.ungrouped > 0 {
                let (omitted, groups) = (count(store.ungrouped, noun), store.groups.len());
                document
                    .blank()
                    .warning(format!("{omitted} omitted: there are more than {groups} groups"));
            }
        }
    }

    /// Adds the findings on a store, and its slow requests that belong to none.
    fn causes(&self, document: &mut Document, found: &[&Finding]) {
        let Breakdown { reads, writes, .. } = self.analysis.breakdown();
        let options = self.analysis.options();

        document.blank();
        if found.is_empty() {
            document.paragraph(
                match (reads.slow_or_failed + writes.slow_or_failed, writes.requests) {
                    (0, 0) => "no slow or failed reads",
                    (0, _) => "no slow or failed reads or writes",
                    _ => "no statistically significant cause",
                },
            );
        }
        findings::blocks(document, found, options.top);

        for (noun, StoreBreakdown { groups, .. }) in [("read", reads), ("write", writes)] {
            if !groups.is_empty() && (document.is_verbose() || options.group_by != GroupBy::Cause) {
                document
                    .heading(format!("slow and failed {noun}s:"))
                    .table(details::group_table(groups, noun, options));
                continue;
            }

            let tail = groups.iter().filter(|group| {
                !group.stands_out && found.iter().all(|finding| finding.label != group.name)
            });
            let slowest = tail.clone().filter_map(|group| group.slowest.first());
            if let Some(max_ns) = slowest.map(|slowest| slowest.duration_ns).max() {
                let slow: usize = tail.map(|group| group.count).sum();
                let (slow, max) = (count(slow, &format!("slow {noun}")), duration(max_ns));
                document.note(format!(
                    "ordinary latency tail: {slow} outside any finding, max {max}; see --verbose"
                ));
            }
        }
    }

    /// Adds the section on other requests. An input with nothing in it gets this one.
    fn requests(&self, document: &mut Document, found: &[&Finding]) {
        let (report, options) = (self.analysis.report(), self.analysis.options());
        let budget = match report.budget(Population::Requests) {
            Some(budget) => budget,
            None if report.budgets.is_empty() && self.analysis.logs().is_none() => {
                &Budget::default()
            }
            None => return,
        };
        let requests = &self.analysis.breakdown().requests;
        let search = &requests.search;

        if let Some((name, ns)) = requests.store_background_ns.first()
            && self.is_one_screen(document)
        {
            let (spans, longest) = (count(budget.requests, "other root span"), duration(*ns));
            document.note(format!(
                "the stores have {spans}, the longest {name} ({longest}); see --verbose"
            ));
            return;
        }

        // Repairs change the figures, so they follow the budget at once.
        budget::summary(document, budget);
        self.budget(document, budget);
        self.repairs(document);
        caveats::defects(document, &search.defects);

        if search.explained_by_reads > 0 && found.is_empty() {
            document.blank().paragraph("the slow ones waited for the Raft store above");
        }
        findings::render(document, found, search, options.top);

        if document.is_verbose() || budget.p50_ns.is_none() {
            details::thresholds(document, search);
        }
        if document.is_verbose() || self.has_totals {
            details::critical_path(document, requests, options.top);
        }
        details::renamed(document, &requests.renamed);
        let outcomes = requests
            .what_if
            .iter()
            .filter(|outcome| outcome.with > 0 || outcome.what_if.cause().is_none());
        details::what_if(document, &outcomes.cloned().collect::<Vec<_>>(), "request");

        document.blank();
        if found.iter().any(|finding| finding.is_current()) || search.explained_by_reads > 0 {
            return;
        }
        if budget.slow > 0 {
            document.help("`raftlens explain` on the same input shows the slowest request");
        }
        if budget.requests == 0 && options.period().is_some() {
            document.help("no request is in the range of --since and --until, which are in UTC");
        } else if options.baseline.is_none() {
            document
                .help("if all requests are slow, compare with a healthy period: --baseline FILE");
        }
    }
}
