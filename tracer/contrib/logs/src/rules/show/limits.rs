//! How much of each part a report on logs shows, so that it fits one screen.

use raftlens_analysis::internal::show::causes::BRIEF_ROWS;

/// The maximum number of each kind of item.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// Rows of the table of slow operations.
    pub(super) operations: usize,
    /// Rows of the table of errors.
    pub(super) errors: usize,
    /// Rows of the table of causes.
    pub(super) causes: usize,
    /// Rows of digests under a finding.
    pub(super) digests: usize,
    /// Cited lines, and notes, of a finding.
    pub(super) evidence: usize,
    /// Other rows and notes: warnings, events, and the figures of each dump.
    pub(super) context: usize,
    /// Whether the time is divided by wait state.
    pub(super) has_budgets: bool,
    /// Findings that are named in a line each. The rest is counted.
    pub(super) other_findings: usize,
    /// Whether a finding with a cause is reported in full after a larger finding without a cause.
    pub(super) has_second_finding: bool,
}

impl Limits {
    /// The limits of `--verbose`.
    pub(super) const NONE: Limits = Limits {
        operations: usize::MAX,
        errors: usize::MAX,
        causes: usize::MAX,
        digests: usize::MAX,
        evidence: usize::MAX,
        context: usize::MAX,
        has_budgets: true,
        other_findings: usize::MAX,
        has_second_finding: true,
    };

    /// The limits without `--verbose`, if the report fits.
    pub(super) const DEFAULT: Limits =
        Limits { errors: 3, causes: BRIEF_ROWS, digests: 5, ..Limits::NONE };

    /// Iterates over ever tighter limits. Details go first, and a second finding last.
    pub(super) fn tightening() -> impl Iterator<Item = Limits> {
        let steps: [fn(&mut Limits); 9] = [
            |limits| (limits.context, limits.evidence) = (7, 4),
            |limits| limits.has_budgets = false,
            |limits| (limits.causes, limits.context) = (4, 3),
            |limits| (limits.evidence, limits.digests) = (2, 3),
            |limits| (limits.errors, limits.causes, limits.context) = (2, 3, 2),
            |limits| (limits.errors, limits.evidence, limits.context) = (1, 1, 1),
            |limits| (limits.operations, limits.digests, limits.causes) = (10, 1, 2),
            |limits| limits.other_findings = 0,
            |limits| (limits.has_second_finding, limits.other_findings) = (false, 1),
        ];
        let tighter = steps.into_iter().scan(Limits::DEFAULT, |limits, step| {
            step(limits);
            Some(*limits)
        });
        [Limits::DEFAULT].into_iter().chain(tighter)
    }
}
