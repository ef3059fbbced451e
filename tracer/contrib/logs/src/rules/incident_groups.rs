//! Lists the incidents of metrics among the groups of slow writes, where programs look for them.
//!
//! No finding rests on this. It fills the released `groups` of the JSON and `ReadTotals::groups`,
//! which name the cause even in an input without requests.

use raftlens_analysis::Explanation;
use raftlens_analysis::internal::attribution::{Attribution, EVENT, Facts, Logged};
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::TraceId;

use super::cluster::Logs;
use super::complete;
use crate::rules::attribution::details::Detail;
use crate::rules::diagnosis::DiagnosisExt as _;

/// Returns the entry of each incident in its group, and keeps its diagnosis for [`Logs::diagnosis`].
pub(crate) fn entries(logs: &mut Logs) -> Vec<(Attribution, Explanation)> {
    let incidents: Vec<_> = logs.measured_incidents().cloned().collect();

    let mut entries = Vec::new();
    for incident in incidents {
        let Some(first) = incident.evidence.first() else { continue };
        let logged =
            Logged { store: incident.store.clone(), node: first.node.clone(), ..Logged::default() };

        // A dump has no time, so the size of its group is the time that was lost.
        let period_ns = incident.period_ns.clone().unwrap_or(0..incident.excess_ns);
        let entry = Attribution {
            retried: Vec::new(),
            root: 0,
            trace_id: TraceId(0),
            start_ns: period_ns.start,
            duration_ns: period_ns.end.saturating_sub(period_ns.start),
            shares: Vec::new(),
            facts: Facts {
                mode: Some(EVENT.into()),
                logged: Some(Box::new(logged.clone())),
                ..Facts::default()
            },
        };

        let diagnosis = complete(Diagnosis::of_incident(&incident), &entry, &logged);
        let explanation = diagnosis.to_explanation(&entry.facts);
        logs.summary.add(&entry, &logged, Detail::default(), diagnosis, true);
        entries.push((entry, explanation));
    }
    entries
}
