//! Detects time in which no instrumented code ran: transit, queue waits, and the gap before a
//! span's first query, where requests wait for a pooled connection.

use raftlens_model::SpanKind;

use super::Detector;
use crate::detect::services::extract::row::{Label, Row};
use crate::results::finding::{Part, Pattern};
use crate::tuning::TUNING;

/// The detector of waits.
pub(super) struct Waits;

impl Detector for Waits {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        let least_ns = row.least_label_ns();
        for (at, call) in row.calls.iter().enumerate().filter(|entry| entry.1.path_ns >= least_ns) {
            let pattern = match call.part {
                Part::Transit => Pattern::OnTheWay,
                Part::Queue => Pattern::Queue,
                Part::SelfTime | Part::Request | Part::Pause => {
                    let first = row.children(call).first();
                    let query = first.filter(|child| {
                        child.kind == SpanKind::Client && child.children.is_empty()
                    });
                    let gap_ns =
                        query.map_or(0, |query| query.start_ns.saturating_sub(call.start_ns));
                    // Even a free connection takes a few milliseconds to check out on a busy host.
                    if gap_ns >= least_ns.max(TUNING.simultaneous_ns) {
                        labels.push(Label::new(
                            Pattern::BeforeFirstCall,
                            at,
                            gap_ns.min(call.path_ns),
                        ));
                    }
                    continue;
                }
            };
            let peers_ns = row.call(call.callee).map_or(0, |callee| callee.duration_ns);
            labels.push(Label { peers_ns, ..Label::new(pattern, at, call.path_ns) });
        }
    }
}
