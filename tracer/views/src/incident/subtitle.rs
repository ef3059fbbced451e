//! The parts of a timeline's subtitle that say what a fault did, which requests failed, and whether it shows a sample.

use raftlens_analysis::internal::results::Scope;
use raftlens_analysis::internal::results::figures::{count, date};
use raftlens_analysis::{Analysis, Finding};

use super::model::Requests;
use crate::request_view::Emphasis;

/// Maximum number of errors that are named for one series: as many as fit a line.
const MAX_NAMED_ERRORS: usize = 4;
/// Maximum length of the name of an error, in characters: about half a line.
const MAX_ERROR_CHARS: usize = 80;

/// Returns a sentence on the period and the size of a finding on a traced store.
pub(super) fn of_fault(finding: &Finding) -> String {
    let harm = match (finding.impact.affected, finding.windows_ns.len()) {
        (0, _) => "met no traced request".to_owned(),
        (requests, ..=1) => format!("affected {}", count(requests, "request")),
        (requests, episodes) => {
            format!("affected {} in {episodes} episodes", count(requests, "request"))
        }
    };
    let Some((extent, period)) = finding.extent_ns().zip(finding.describe_period()) else {
        return format!("This fault {harm}.");
    };

    // A period that crosses midnight has its dates already.
    match date(extent.start) {
        day if period.starts_with(&day) => format!("From {period}, this fault {harm}."),
        day => format!("On {day} at {period}, this fault {harm}."),
    }
}

/// Says that the requests of the timeline are a sample, if they are.
pub(super) fn sample(analysis: &Analysis, is_of_cluster: bool) -> Option<String> {
    let report = analysis.report();
    if report.scope != Scope::All || report.budgets.iter().any(|budget| budget.is_tail_sampled) {
        return Some("a sample that favours slow requests".to_owned());
    }

    // The history of a cluster counts every request, however large the input is.
    (analysis.is_streamed() && !is_of_cluster).then(|| "a sample of a large input".to_owned())
}

/// Returns a text such as `51 requests of this finding failed: no_leader (34), leader_changed (17)`.
pub(super) fn failures(requests: &Requests, is_only_series: bool) -> Option<String> {
    let failed = requests.failed.count();
    let subject = match requests.emphasis {
        _ if failed == 0 => return None,
        Emphasis::Finding => format!("{} of this finding", count(failed, "request")),
        Emphasis::Critical => format!("{} of other findings", count(failed, "request")),
        Emphasis::Context if is_only_series => count(failed, "request"),
        Emphasis::Context => count(failed, "other request"),
    };

    let (mut errors, mut unnamed) = (Vec::new(), failed);
    let named = requests.errors.iter().filter(|(name, _)| !name.is_empty());
    for (name, number) in named.take(MAX_NAMED_ERRORS) {
        let name = match name.char_indices().nth(MAX_ERROR_CHARS) {
            Some((end, _)) => format!("{}…", &name[..end]),
            None => name.clone(),
        };
        errors.push(if *number == failed { name } else { format!("{name} ({number})") });
        unnamed -= number;
    }

    if errors.is_empty() {
        return Some(format!("{subject} failed"));
    }
    if unnamed > 0 {
        errors.push(format!("other errors ({unnamed})"));
    }
    Some(format!("{subject} failed: {}", errors.join(", ")))
}
