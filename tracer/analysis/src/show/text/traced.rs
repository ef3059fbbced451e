//! The section on the traces of a Raft store: a line of counts, one table, and the first finding.

use raftlens_model::internal::duration::write_duration as duration;

use super::{Text, budget, causes, details, findings, read_modes};
use crate::analysis::{Budget, CauseTable, Finding, Section, ShareOf};
use crate::results::cause::Cause;
use crate::results::figures::count;
use crate::results::parts::joined_rows;
use crate::results::tables::GroupBy;
use crate::show::document::Document;

impl Text<'_> {
    /// Adds the section on the traces of a Raft store.
    pub(super) fn store(&self, document: &mut Document, found: &[&Finding]) {
        let (budgets, options) = (self.store_budgets(Section::Store), self.analysis.options());
        if budgets.is_empty() {
            return;
        }

        // A wrong result comes before the delays.
        let is_violation = |it: &&Finding| it.cause == Some(Cause::LinearizabilityViolation);
        let (violations, found): (Vec<&Finding>, Vec<&Finding>) =
            found.iter().copied().partition(is_violation);
        budget::summary(document, &budgets);
        for violation in violations {
            findings::block(document, violation, false);
            document.blank();
        }

        let has_table = self.opening(document, &budgets, &found);
        findings::blocks(document, &found, options.top, has_table);
        read_modes::add(document, budgets[0]);

        for budget in &budgets {
            let (groups, noun) = (&self.figures(budget).groups, budget::noun(budget.population));
            if !groups.is_empty() && (document.is_verbose() || options.group_by != GroupBy::Cause) {
                let table = details::group_table(groups, noun, options);
                document.heading(format!("slow and failed {noun}s:")).table(table);
            }
        }
        if let Some(document) = document.if_verbose() {
            let correlations = &self.analysis.breakdown().reads.correlations;
            details::correlated_attributes(document, correlations, options.top);
        }
        self.store_details(document, &budgets, self.has_totals || document.is_verbose());
    }

    /// Adds the one table of a store. Returns whether that is the table by cause. It is
    /// the time of all requests if nothing was lost, or if normal requests have the first finding too.
    fn opening(&self, document: &mut Document, budgets: &[&Budget], found: &[&Finding]) -> bool {
        let (report, first) = (self.analysis.report(), budgets[0]);
        let lead = found.iter().find(|finding| finding.is_current());
        let by_cause = report.cause_table(Section::Store).filter(|_| match lead {
            Some(lead) => {
                lead.impact.share_of != ShareOf::AllTime
                    && (lead.impact.row.is_some() || !first.has_baseline)
            }
            None => !first.has_baseline,
        });

        let Some(table) = by_cause else {
            if budgets.iter().any(|budget| budget.slow > 0) {
                document.paragraph(self.analysis.slow_rule(Section::Store, first));
            }
            if lead.is_none() && first.has_baseline {
                document.paragraph("There is no new finding against the baseline.");
            } else if lead.is_none() {
                document.paragraph("There are no slow or failed requests.");
            }
            document.blank().table(budget::average(first));
            return false;
        };

        let top = self.analysis.options().top;
        let limit = if document.is_verbose() { top } else { top.min(causes::BRIEF_ROWS) };
        let rows = causes::table(table, &report.findings, joined_rows(budgets), limit);
        document.paragraph(self.denominator(table, first));
        document.blank().table(rows);
        true
    }

    /// Says which requests a table divides, and what they lost in all.
    pub fn denominator(&self, table: &CauseTable, first: &Budget) -> String {
        let (definition, lost) =
            (self.analysis.slow_rule(table.section, first), duration(table.total.lost_ns));

        match first.p50_ns {
            // A backend has counted all requests, but returned only some.
            None => format!("{definition} Shares of lost time are from a sample."),
            Some(_) if first.has_baseline => {
                format!("{definition} All requests together lost {lost} against the baseline.")
            }
            Some(_) if table.total.lost_ns == 0 && first.slow + first.delayed == 0 => {
                "No request was slow.".to_owned()
            }
            Some(_) if first.delayed > 0 => {
                let delayed = count(first.delayed, "request");
                format!("{definition} These, and {delayed} that a finding delays, lost {lost}.")
            }
            // A store counts a failed request as failed only, however long it took.
            Some(_)
                if table.section == Section::Store
                    && table.total.failed == table.total.requests =>
            {
                format!("No successful request was slow. The failed ones lost {lost} in all.")
            }
            Some(_) if table.total.failed > 0 => {
                format!("{definition} Slow and failed requests lost {lost} in all.")
            }
            Some(_) => format!("{definition} These lost {lost} in all."),
        }
    }
}
