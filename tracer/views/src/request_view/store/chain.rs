//! Draws the recorded fault behind a read, and its consequences, on the lifelines of their stores.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::requests::Chain;
use raftlens_analysis::internal::stats::periods::{intersection, length, overlap};

use super::Stores;
use crate::request_view::wording::timed;
use crate::request_view::{ActivationKind, Emphasis, Label, MessageKind};

/// Whether the read's own waits and messages are too few to show a chain.
pub(super) fn is_needed(stores: &Stores<'_>, chain: &Chain) -> bool {
    let facts = &stores.read.facts;
    let is_answered = facts.is_answered();
    let is_outage =
        matches!(chain.fault.cause, Cause::Partition | Cause::MemberDown | Cause::StoreUnreachable);
    !is_answered || is_outage
}

pub(super) fn draw(stores: &mut Stores<'_>, chain: &Chain) {
    // A read that was rejected at once comes after its chain, so the axis has to start with that.
    let time_ns = &mut stores.view.time_ns;
    for link in chain.links().filter(|link| link.cause != Cause::MemberDown) {
        if overlap(&link.period, time_ns) <= length(&link.period) / 10 {
            time_ns.start = time_ns.start.min(link.period.start);
        }
    }

    for link in chain.links() {
        let Some(lifeline) = stores.lifeline_of(link.store) else { continue };

        // No span has the moment at which a store went down.
        let is_measured = !matches!(link.cause, Cause::MemberDown | Cause::StoreUnreachable);
        let label = match is_measured && link.cause != Cause::LeaderChange {
            true => timed(link.name, &link.period),
            false => Label::new(link.name),
        };

        let period = match link.cause {
            Cause::MemberDown => intersection(&link.period, &stores.view.time_ns),
            _ => link.period.clone(),
        };
        let bar = stores.view.activate(lifeline, period, ActivationKind::Concurrent);
        (bar.label, bar.is_inferred) = (label, !is_measured);
        if *link == chain.fault {
            bar.emphasis = Emphasis::Finding;
        }
    }

    if chain.fault.cause == Cause::Partition {
        let lost = stores.view.messages.iter_mut().filter(|it| it.kind == MessageKind::Lost);
        lost.for_each(|message| message.emphasis = Emphasis::Finding);
    }
}
