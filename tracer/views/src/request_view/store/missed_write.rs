//! The lifelines of a violation of linearizability: the write, and the later read that lacks it.

use raftlens_analysis::{Cause, MissedWrite};
use raftlens_model::internal::duration::write_duration;

use crate::request_view::wording::{capitalized, timed, trace};
use crate::request_view::{ActivationKind, Emphasis, Label, MessageKind, RequestView};
use crate::waits::mode_label;

/// Draws both requests into a view that has the rows of the read.
pub(super) fn draw(mut view: RequestView, missed: &MissedWrite) -> RequestView {
    let (write, read) = (&missed.write, &missed.period);
    view.time_ns = write.period.start..read.end;

    let writer = view.lifeline("writer");
    let [acknowledging, serving] =
        [write.store, missed.store].map(|store| view.lifeline(&format!("store {store}")));
    let reader = view.lifeline("reader");
    view.lifelines[serving].is_at_fault = true;
    if let Some(election) = &missed.election {
        view.lifelines[acknowledging].role = "new leader".to_owned();
        if election.lost == Some(missed.store) {
            view.lifelines[serving].role = "old leader".to_owned();
        }
    }

    let (start, end) = (write.period.start, write.period.end);
    view.send((writer, acknowledging), start..start, MessageKind::Request).label =
        Label::new("write");
    view.activate(acknowledging, start..end, ActivationKind::Wait).label =
        timed("write", &write.period);
    view.send((acknowledging, writer), end..end, MessageKind::Response).label =
        Label::new(format!("acknowledged at index {}", write.index));

    view.send((reader, serving), read.start..read.start, MessageKind::Request).label =
        Label::new("read");
    let served = view.activate(serving, read.clone(), ActivationKind::Work);
    (served.emphasis, served.label) = (Emphasis::Finding, serving_label(missed));
    let response = view.send((serving, reader), read.end..read.end, MessageKind::Response);
    response.label = Label::new(format!("served at index {}", missed.applied_index));
    response.emphasis = Emphasis::Finding;

    view.title = capitalized(&missed.headline());
    view.subtitle = vec![
        format!("{} (confirmed)", Cause::LinearizabilityViolation.as_str()),
        format!("read: {}", trace(missed.trace_id)),
        format!("write: {}", trace(write.trace_id)),
    ];
    view
}

/// Says how the read was served, and under which lease.
fn serving_label(missed: &MissedWrite) -> Label {
    let lease = missed.lease.map(|(holder, left_ns)| {
        format!("{} left on the lease of store {holder}", write_duration(left_ns))
    });
    Label::new(missed.mode.as_deref().map_or("read".to_owned(), mode_label)).with(lease)
}
