//! Turns the patterns of the slowest request into findings, if there are too few requests to compare.

use raftlens_analysis::internal::attribution::{
    assemble, is_one_way_task, is_store_work, reads_and_writes, request_path,
};
use raftlens_analysis::internal::prepare::{component_of, label_of};
use raftlens_analysis::internal::results::figures::percent;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{
    Basis, Component, ComponentPart, Confidence, Counts, Details, Finding, Impact, Pattern,
    ReasonKind, ServiceDetails, ShareOf,
};
use raftlens_model::TraceSet;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_views::internal::one_request::{TimeReason, failure};

use super::explain;
use crate::tuning::SERVICE_TUNING;

/// Returns the patterns of the slowest request as findings, if there are too few requests to compare.
/// `all_ns` is the time of all requests, in nanoseconds.
pub(crate) fn findings_of_slowest(traces: &TraceSet, requests: u64, all_ns: u64) -> Vec<Finding> {
    if !(1..TUNING.min_median_requests as u64).contains(&requests) {
        return Vec::new();
    }
    let assembly = assemble(traces);
    // The report on Raft requests covers the work of stores, which `requests` does not count.
    let has_stores = !reads_and_writes(&assembly).is_empty()
        || traces.spans.iter().any(|span| span.has(Key::LogEvent));
    let roots = assembly.roots().filter(|root| !(has_stores && is_store_work(&assembly, *root)));
    let roots = roots.filter(|root| !is_one_way_task(&assembly, *root));
    let paths = roots.map(|root| request_path(&assembly, root));
    let slowest = paths.max_by_key(|(path, _)| path.duration_ns());
    let Some((path, _)) = slowest else { return Vec::new() };
    let Some(root) = traces.spans.get(path.root) else { return Vec::new() };
    let context = (requests > 1).then(|| {
        let (name, time) = (label_of(&assembly, path.root), write_duration(path.duration_ns()));
        format!("in the slowest of {requests} requests: {name}, {time}")
    });
    let error = failure(&assembly, path.root).map(|text| format!("error: {text}"));
    let finding = |reason: TimeReason| {
        let component = component_of(&assembly, reason.span);
        let part =
            if reason.kind == ReasonKind::Pause { ComponentPart::Pause } else { component.part };
        Finding {
            basis: Basis::OneTrace,
            at_fault: component_of(&assembly, reason.span).place().into_iter().collect(),
            windows_ns: Vec::from_iter(Some(root.start_ns..root.end_ns)),
            kind: reason.kind,
            label: reason.label(),
            help: reason.help().map(str::to_owned).into_iter().collect(),
            // A share of this one request would contradict those of all requests.
            headline: match requests {
                1 => reason.sentence,
                _ => reason.sentence.replacen(&format!(" ({})", percent(reason.share)), "", 1),
            },
            // Without a comparison, nothing shows that the request was slow.
            confidence: Confidence::Possible,

            component: Component { part, ..component },

            details: Details::Service(ServiceDetails {
                pattern: if let ReasonKind::Pattern(pattern) = reason.kind {
                    Some(pattern)
                } else {
                    None
                },
                ..ServiceDetails::default()
            }),

            impact: Impact {
                excess_ns: reason.ns,
                share: (reason.ns as f64 / all_ns.max(1) as f64).min(1.0),
                share_of: ShareOf::AllTime,
                affected: 1,
                counts: Counts { slow_with: 1, slow: 1, others_with: 0, others: requests - 1 },
                ..Impact::default()
            },

            evidence: error.iter().chain(&context).cloned().chain(reason.evidence).collect(),
            examples: vec![root.trace_id],
            requests: vec![root.trace_id],
            ..Finding::empty()
        }
    };

    // The table of steps has the rows, so only what it cannot show is a finding.
    let mut reasons = explain(&assembly, path.root).reasons;
    reasons.retain(|reason| match reason.kind {
        ReasonKind::Pattern(pattern) => pattern != Pattern::OnTheWay,
        ReasonKind::Pause => reason.share >= SERVICE_TUNING.self_time_share,
        _ => false,
    });
    reasons.sort_by_key(|reason| !reason.explains_largest_row);
    reasons.into_iter().map(finding).collect()
}
