//! Delayed acknowledgements: an answer that comes in two packets, whose sender waits before the second
//! until the first is acknowledged, which systems do late. Nobody works in that time, whatever was asked
//! for; one call in ten or so has it wherever a server sends like that.

use std::ops::RangeInclusive;

use super::request::Request;
use raftlens_model::SpanKind;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

/// So long Linux delays an acknowledgement.
pub(crate) const DELAY_NS: u64 = 40_000_000;
/// How long an answer is on its way then, with what else that takes.
const ANSWERED_NS: RangeInclusive<u64> = 39_000_000..=50_000_000;

/// Takes delayed acknowledgements out of the time of a request. Returns the places of the calls that had
/// one.
pub(crate) fn leave_out<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    request: &mut Request,
) -> Vec<usize> {
    let spans = assembly.traces();
    let is_late = |at: usize| {
        let below = request.spans.get(at).filter(|it| it.own_ns >= *ANSWERED_NS.start())?;
        let client = spans.view(below.span).filter(|it| it.kind() == SpanKind::Client)?;
        let mut called = request.called(at).filter_map(|(_, it)| spans.view(it.span));
        let server = called.find(|it| it.kind() == SpanKind::Server)?;
        Some(ANSWERED_NS.contains(&client.end_ns().saturating_sub(server.end_ns())))
    };
    let late: Vec<usize> =
        (0..request.spans.len()).filter(|at| is_late(*at) == Some(true)).collect();
    for at in &late {
        if let Some(below) = request.spans.get_mut(*at) {
            below.own_ns = below.own_ns.saturating_sub(DELAY_NS);
        }
    }
    request.duration_ns = request.duration_ns.saturating_sub(DELAY_NS * late.len() as u64);
    late
}
