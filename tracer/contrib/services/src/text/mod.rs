//! The section on the requests of services: three tables of what was counted, and then a few findings.

mod operations;
mod stated;
mod steps;
mod table_size;

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{FindingLabel, joined_rows};
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{Text, budget, causes, caveats, details, findings};
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{Budget, CauseTable, Finding, Options, Section, ShareOf};

use crate::text::table_size::TableSize;

/// The lines in which the counts and the three tables end: a terminal of the classic size.
const TABLE_LINES: usize = 25;
/// The most findings without `--verbose`, and the least share of the harm that each must have.
const BRIEF_FINDINGS: usize = 3;
const MIN_HARM: f64 = 0.1;
/// The most warnings without `--verbose`.
const BRIEF_WARNINGS: usize = 3;

/// The text of an analysis, with the methods for this section.
pub(crate) struct RequestsText<'a>(pub(crate) &'a Text<'a>);

impl<'a> std::ops::Deref for RequestsText<'a> {
    type Target = Text<'a>;

    fn deref(&self) -> &Text<'a> {
        self.0
    }
}

impl RequestsText<'_> {
    /// Adds the section, which has these findings.
    pub(crate) fn write(&self, document: &mut Document, budget: &Budget, found: &[&Finding]) {
        let (search, options) =
            (&self.analysis.breakdown().requests.search, self.analysis.options());

        let waited_for_store = found.is_empty() && self.has_waited_for_store(budget);
        self.tables(document, budget, waited_for_store, self.table_size(document, budget));

        // Repairs change the figures, so they follow the tables at once.
        document.blank();
        self.repairs(document);
        caveats::defects(document, &search.defects);
        operations::first_requests(document, budget);
        let limit = if document.is_verbose() { options.top } else { BRIEF_WARNINGS };
        stated::warnings(document, &search.warnings, limit.min(options.top));

        if !waited_for_store {
            self.request_findings(document, budget, found);
        }
        if found.is_empty() || operations::has_notable_longest(budget) {
            operations::longest(document, budget);
        }
        findings::sample_notes(document, search);
        self.request_details(document, budget);
    }

    /// Whether the findings on a Raft store explain most of the slow requests, and most of their lost time.
    fn has_waited_for_store(&self, budget: &Budget) -> bool {
        let search = &self.analysis.breakdown().requests.search;
        if search.explained_by_reads > 0 {
            return true;
        }

        let of_store = self.findings_of(Section::Store);
        let explained_ns: u64 = of_store.iter().map(|finding| finding.impact.excess_ns).sum();
        let is_most = |part: u64, all: u64| all > 0 && part as f64 >= all as f64 * TUNING.agreement;
        is_most(search.with_judged_reads, budget.slow) && is_most(explained_ns, budget.excess_ns)
    }

    /// Returns the size of the tables: what the user asked for, or else the largest that fits.
    fn table_size(&self, document: &Document, budget: &Budget) -> TableSize {
        let top = self.analysis.options().top;
        if self.has_own_size(document) {
            return TableSize::with_rows(top);
        }

        let [larger @ .., smallest] = TableSize::BRIEF.map(|size| size.at_most(top));
        for size in larger {
            let mut draft = document.draft();
            self.tables(&mut draft, budget, false, size);
            if draft.line_count() <= TABLE_LINES {
                return size;
            }
        }
        smallest
    }

    /// Whether `--verbose` or a larger `--top` asks for more than the default report has.
    fn has_own_size(&self, document: &Document) -> bool {
        document.is_verbose() || self.analysis.options().top > Options::default().top
    }

    /// Adds the counts, and the tables of the operations, the failed calls and the steps.
    fn tables(
        &self,
        document: &mut Document,
        budget: &Budget,
        waited_for_store: bool,
        size: TableSize,
    ) {
        let search = &self.analysis.breakdown().requests.search;
        budget::summary(document, &[budget]);

        if waited_for_store {
            document.paragraph("The slow ones waited for the Raft store above.");
        } else if let Some(table) = self.analysis.report().cause_table(Section::Requests) {
            let legend = if budget.has_baseline { " Figures are baseline -> input." } else { "" };
            document.paragraph(self.denominator(table, budget) + legend);
        }

        operations::table(document, budget, size);
        stated::failed_calls(document, &search.failures, budget.has_baseline, size);

        // The section on the store divides that time, and this table would count it again.
        if !waited_for_store {
            steps::table(document, budget, size);
        }
    }

    /// Adds the findings that matter and counts the others; with `--verbose`, the table by cause and all.
    fn request_findings(&self, document: &mut Document, budget: &Budget, found: &[&Finding]) {
        let (report, top) = (self.analysis.report(), self.analysis.options().top);
        let by_cause = report.cause_table(Section::Requests);

        if !found.iter().any(|finding| finding.is_current()) {
            if budget.has_baseline {
                document.blank().paragraph("There is no new finding against the baseline.");
            } else if by_cause.is_some() && budget.slow > 0 {
                let has_others = report.findings.len() > found.len();
                document.blank().paragraph(if has_others {
                    "These requests have no finding of their own."
                } else {
                    "There is no finding: the traces do not show why."
                });
            }
        }

        if document.is_verbose() {
            if let Some(table) = by_cause {
                let rows = causes::table(table, &report.findings, joined_rows(&[budget]), top);
                document.blank().table(rows);
            }
            findings::blocks(document, found, top, by_cause.is_some());
            return;
        }

        let mut shown = found.to_vec();
        if !self.has_own_size(document) {
            shown.retain(|finding| {
                // The harm of a call that was not made is neither time nor a recorded failure.
                let is_unmeasured = finding.label == FindingLabel::FewerCalls.as_str();
                finding.is_current() && (is_unmeasured || harm(finding, by_cause) >= MIN_HARM)
            });
            shown.truncate(BRIEF_FINDINGS);
        }
        shown.truncate(top);
        for finding in &shown {
            findings::block(document, finding, false);
        }

        let rest = found.len() - shown.len();
        if rest == 0 {
            return;
        }
        let noun = if shown.is_empty() { "finding" } else { "more finding" };
        let reason = match (shown.is_empty(), budget.has_baseline) {
            (false, _) => "",
            (true, false) => " with little harm",
            (true, true) => " with little harm, or not new",
        };
        document.blank().paragraph(format!("{}{reason}: --verbose", count(rest, noun)));
    }

    /// Adds the tables of `--verbose`, `--totals` and `--what-if`, and the notes on names and periods.
    fn request_details(&self, document: &mut Document, budget: &Budget) {
        let (requests, options) = (&self.analysis.breakdown().requests, self.analysis.options());

        // Other inputs have them in the table of operations.
        if budget.p50_ns.is_none() {
            details::thresholds(document, &requests.search);
        }
        if document.is_verbose() || self.has_totals {
            details::critical_path(document, requests, options.top);
        }
        details::renamed(document, &requests.renamed);

        details::what_if(document, &requests.what_if, "request");

        self.hint_at_period(document, budget);
    }
}

/// Returns a finding's share of the harm, from 0 to 1: of the lost time or of the failed requests. One
/// without a row in the table by cause has its share of all time or of all requests.
fn harm(finding: &Finding, by_cause: Option<&CauseTable>) -> f64 {
    let Some((row, table)) = finding.impact.row.zip(by_cause) else {
        return if finding.impact.share_of == ShareOf::ExcessTime {
            0.0
        } else {
            finding.impact.share
        };
    };

    let lost = row.lost_ns as f64 / table.total.lost_ns.max(1) as f64;
    let failed = row.failed as f64 / table.total.failed.max(1) as f64;
    lost.max(failed)
}
