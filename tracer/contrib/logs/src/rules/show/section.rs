//! Fits the section on logs and metrics into the text report.

use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{SCREEN_LINES, Text};
use raftlens_analysis::{Finding, Section};

use super::limits::Limits;
use super::text;

/// The methods that this crate adds to [`Text`].
pub(crate) trait TextExt: Sized {
    /// Adds the section, with as much detail as fits.
    fn fitted_logs(&self, document: &mut Document, found: &[&Finding]);

    /// Returns the widest limits with which the section on logs fits one screen.
    fn limits(&self, document: &Document, found: &[&Finding]) -> Limits;

    /// Adds the section on logs and metrics.
    fn logs(&self, document: &mut Document, found: &[&Finding], limits: Limits);
}

impl TextExt for Text<'_> {
    fn fitted_logs(&self, document: &mut Document, found: &[&Finding]) {
        let limits = self.limits(document, found);
        self.logs(document, found, limits);
    }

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

    fn logs(&self, document: &mut Document, found: &[&Finding], limits: Limits) {
        let Some(logged) = self.analysis.logs() else { return };

        // Beside the findings in traces, logs that explain nothing are worth only a note.
        let first = self.analysis.report().first_finding();
        let is_quiet = self.analysis.logged_requests() == 0
            && logged.failed == 0
            && found.iter().all(|finding| finding.is_guideline());
        let is_outranked = first.is_some_and(|finding| Section::of(finding) != Section::Logs);
        if is_quiet && is_outranked && !document.is_verbose() {
            return text::notes(document, logged, found);
        }

        text::render(document, self, logged, found, limits);
        let budgets = self.store_budgets(Section::Logs);
        self.store_details(document, &budgets, self.has_totals);
    }
}
