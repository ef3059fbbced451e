//! The text of `raftlens slow`: tables, the main findings, and details on request.

mod brief_evidence;
pub(crate) mod budget;
pub(crate) mod causes;
pub(crate) mod caveats;
pub(crate) mod details;
pub(crate) mod extensions;
pub(crate) mod findings;
mod other_requests;
pub(crate) mod read_modes;
mod traced;

use std::fmt;

use crate::analysis::Analysis;
use crate::analysis::breakdown::StoreBreakdown;
use crate::analysis::options::Options;
use crate::results::budget::{Budget, Population};
use crate::results::cause_table::Section;
use crate::results::figures::count;
use crate::results::finding::{Basis, Finding};
use crate::results::tables::GroupBy;
use crate::show::document::{Document, DocumentOptions, PIPE_WIDTH, Style};
pub use brief_evidence::is_brief_evidence;

/// The most lines of a default report on logs: a terminal that is as high as a laptop's screen.
pub const SCREEN_LINES: usize = 50;

/// An analysis, and the options that choose what is shown of it.
pub struct Text<'a> {
    pub analysis: &'a Analysis,
    /// Whether to list the statements of a TiDB log by digest.
    pub is_by_digest: bool,
    /// Whether to add the time of all requests by wait state or operation.
    pub has_totals: bool,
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
        // Without findings, they come in this order.
        let mut sections = [Section::Store, Section::Requests, Section::Logs];
        sections.sort_by_key(|section| {
            report.findings.iter().take_while(|finding| Section::of(finding) != *section).count()
        });

        document.store = self.first_store();
        for section in sections {
            let found = self.findings_of(section);
            match section {
                Section::Store => self.store(document, &found),
                Section::Requests => self.requests(document, &found),
                Section::Logs => extensions::logs().write_section(self, document, &found),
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

    pub fn findings_of(&self, section: Section) -> Vec<&Finding> {
        let all = self.analysis.report().findings.iter();
        all.filter(|finding| Section::of(finding) == section).collect()
    }

    /// Returns the store that the first finding in logs or metrics is about, if that is certain.
    fn first_store(&self) -> Option<String> {
        let (first, logs) = (*self.findings_of(Section::Logs).first()?, self.analysis.logs()?);
        let measured = first.store().measured.as_ref().map(|incident| &incident.store);
        let only = logs.nodes.keys().next().filter(|_| logs.nodes.len() == 1);
        measured.or(only).map(ToString::to_string)
    }

    /// Returns whether the user asked for nothing beyond the default report.
    pub fn is_one_screen(&self, document: &Document) -> bool {
        let options = self.analysis.options();
        let has_tables = self.is_by_digest || self.has_totals || options.group_by != GroupBy::Cause;
        !document.is_verbose()
            && !has_tables
            && options.top <= Options::default().top
            && options.what_if.is_empty()
    }

    fn is_logged(&self, budget: &Budget) -> bool {
        budget.population != Population::Requests
            && self.figures(budget).logged as u64 == budget.requests
    }

    pub fn closing_notes(&self, document: &mut Document) {
        let (report, clocks) = (self.analysis.report(), &self.analysis.breakdown().input.clocks);
        self.repairs(document);
        caveats::gaps(document, &report.gaps);
        caveats::clock_skew(document, clocks);
        caveats::scope(document, report.scope);

        // The catalog adds nothing to a row such as `self time`.
        let first = report.first_finding();
        if first.is_some_and(|first| {
            first.basis != Basis::OneTrace || first.service().pattern.is_some()
        }) {
            document.point_to_catalog();
        }
    }

    pub fn repairs(&self, document: &mut Document) {
        for note in caveats::repair_notes(self.analysis.repairs().clone()) {
            document.note(note);
        }
    }

    /// Returns the figures behind the budget of reads or writes.
    fn figures(&self, budget: &Budget) -> &StoreBreakdown {
        self.analysis.breakdown().store(budget.population)
    }

    /// Returns the budgets of reads and writes in a section.
    pub fn store_budgets(&self, section: Section) -> Vec<&Budget> {
        let mut budgets: Vec<&Budget> = self.analysis.report().budgets.iter().collect();
        budgets.retain(|budget| {
            budget.population != Population::Requests
                && self.is_logged(budget) == (section == Section::Logs)
        });
        budgets
    }

    pub fn store_details(&self, document: &mut Document, budgets: &[&Budget], has_totals: bool) {
        for budget in budgets {
            let (store, noun) = (self.figures(budget), budget::noun(budget.population));
            // The section on logs divides the time of the requests that it counts.
            if let Some(document) = document.if_verbose().filter(|_| !self.is_logged(budget)) {
                budget::in_full(document, budget, self.analysis.options().top);
            }
            if has_totals {
                let agreement = extensions::logs().agreement_label(self.analysis);
                details::wait_states(document, store, budget.population, &agreement);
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
}
