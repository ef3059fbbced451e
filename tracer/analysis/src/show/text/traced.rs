//! The sections on traces: a line of counts, one table, and the first finding.

use super::{Text, budget, causes, caveats, details, findings, operations, stated};
use crate::analysis::{Basis, Budget, CauseTable, Finding, Population, Section, ShareOf};
use crate::results::figures::{count, duration};
use crate::results::label::FindingLabel;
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
        let has_table = self.opening(document, Section::Store, &budgets, found);
        findings::blocks(document, found, options.top, has_table);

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

    /// Adds the section on other requests. An input with nothing in it gets this one.
    pub(super) fn requests(&self, document: &mut Document, found: &[&Finding]) {
        let (report, options) = (self.analysis.report(), self.analysis.options());
        let requests = &self.analysis.breakdown().requests;
        let search = &requests.search;

        if let Some((name, ns)) = requests.store_background_ns.first()
            && requests.received > 0
            && self.is_one_screen(document)
        {
            let (spans, longest) = (count(requests.received, "other root span"), duration(*ns));
            document.note(format!(
                "the stores have {spans}, the longest {name} ({longest}); see --verbose"
            ));
            return;
        }

        let budget = match report.budget(Population::Requests) {
            Some(budget) => budget,
            None if report.budgets.is_empty() && self.analysis.logs().is_none() => {
                &Budget::default()
            }
            None => return,
        };

        // A table would count the time of the store's requests again, in their callers.
        let has_table = if search.explained_by_reads > 0 && found.is_empty() {
            budget::summary(document, &[budget]);
            document.paragraph("The slow ones waited for the Raft store above.");
            false
        } else {
            self.opening(document, Section::Requests, &[budget], found)
        };

        // Repairs change the figures, so they follow the table at once.
        self.repairs(document);
        caveats::defects(document, &search.defects);
        operations::first_requests(document, budget);
        stated::tables(document, search, found, options.top);
        findings::blocks(document, found, options.top, has_table);

        // A finding on one trace or on the traffic mix leaves open which operation is slow.
        let is_cause = |finding: &&Finding| {
            finding.is_current()
                && finding.basis != Basis::OneTrace
                && finding.label != FindingLabel::TrafficMix.as_str()
        };
        let has_cause = search.explained_by_reads > 0 || found.iter().any(is_cause);
        if let Some(document) = document.if_verbose() {
            operations::table(document, budget, options.top);
        } else if !has_cause || !has_table && budget.operations.len() > 1 {
            let rows = options.top.min(operations::BRIEF_ROWS);
            operations::table(document, budget, rows);
        }
        if !has_cause || operations::has_notable_longest(budget) {
            operations::longest(document, budget);
        }
        findings::remarks(document, search, options.top);

        if let Some(document) = document.if_verbose() {
            budget::in_full(document, budget, options.top);
        }
        // Other inputs have them in the table of operations.
        if budget.p50_ns.is_none() {
            details::thresholds(document, search);
        }
        if document.is_verbose() || self.has_totals {
            details::critical_path(document, requests, options.top);
        }
        details::renamed(document, &requests.renamed);
        let mut outcomes = requests.what_if.clone();
        outcomes.retain(|outcome| outcome.with > 0 || outcome.what_if.cause().is_none());
        details::what_if(document, &outcomes, "request");

        document.blank();
        if budget.requests == 0 && options.period().is_some() {
            document.help("no request is in the range of --since and --until, which are in UTC");
        }
    }

    /// Adds the counts and the one table of a section. Returns whether that is the table by cause. It is
    /// the time of all requests if nothing was lost, or if normal requests have the first finding too.
    fn opening(
        &self,
        document: &mut Document,
        section: Section,
        budgets: &[&Budget],
        found: &[&Finding],
    ) -> bool {
        let (report, first) = (self.analysis.report(), budgets[0]);
        let lead = found.iter().find(|finding| finding.is_current());
        let by_cause = report.cause_table(section).filter(|_| match lead {
            Some(lead) => {
                lead.share_of != ShareOf::AllTime && (lead.row.is_some() || !first.has_baseline)
            }
            None => !first.has_baseline,
        });
        budget::summary(document, budgets);

        let Some(table) = by_cause else {
            let has_slow = budgets.iter().any(|budget| budget.slow > 0);
            if has_slow {
                document.paragraph(self.analysis.slow_rule(section, first));
            }
            match lead {
                None if first.has_baseline => {
                    document.paragraph("Nothing is new against the baseline.")
                }
                None if section == Section::Store => {
                    document.paragraph("There are no slow or failed requests.")
                }
                _ => document,
            };

            // An average over several operations is the time of no request.
            if first.operations.len() <= 1 {
                document.blank().table(budget::average(first));
            }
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
    fn denominator(&self, table: &CauseTable, first: &Budget) -> String {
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
                format!(
                    "{definition} The table also has {delayed} that a finding delays. In all, they lost {lost}."
                )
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
