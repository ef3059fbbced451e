//! Draws how a read or write reaches the Raft thread: the application's request, and the calling task.

use raftlens_analysis::internal::attribution::{Attribution, Stages, is_store_span};
use raftlens_analysis::internal::stats::periods::{Period, hull, length, overlap};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Span, WaitState};

use super::Stores;
use super::bars::StoreBar;
use crate::jaeger_export::BarKind;
use crate::request_view::wording::timed;
use crate::request_view::{ActivationKind, Label, MessageKind};
use crate::waits::noun;

/// The lifelines to the left of the stores.
pub(super) struct Callers<'a> {
    root: &'a Span,
    stages: Stages<&'a Span>,
    /// The root span of the application's request.
    application: Option<&'a Span>,
    /// The lifeline of the application, or of an untraced client.
    client: Option<usize>,
    /// The lifeline of the task that handed the read to the Raft thread.
    task: Option<usize>,
    /// The time in which the Raft thread or its mailbox had the read.
    handed_over: Period,
}

impl<'a> Callers<'a> {
    /// Adds the lifelines. An untraced client is drawn only if it adds information.
    pub(super) fn add(
        stores: &mut Stores<'_>,
        assembly: &Assembly<'a>,
        is_alone: bool,
    ) -> Callers<'a> {
        let (read, traces) = (stores.read, assembly.traces());
        let stages = Stages::new(assembly, read.root);
        let top =
            std::iter::successors(assembly.parent(read.root), |at| assembly.parent(*at)).last();
        let application = top.map(|at| &traces.spans[at]).filter(|span| !is_store_span(*span));

        let has_socket_wait =
            read.shares.first().is_some_and(|share| share.state == WaitState::Queue);
        let has_task = stages.propose.is_some();
        let client = match application {
            Some(span) => {
                let service = traces
                    .resources
                    .get(span.resource as usize)
                    .and_then(|resource| resource.service_name());
                Some(stores.add(None, "application", service.unwrap_or_default()))
            }
            None if has_socket_wait || !has_task && (is_alone || read.facts.error.is_some()) => {
                Some(stores.add(None, "client", ""))
            }
            None => None,
        };

        let place = read.facts.store.map(|store| format!("on store {store}")).unwrap_or_default();
        let task = has_task.then(|| stores.add(None, "calling task", &place));
        let handed_over = handed_over(read, &stages);
        Callers { root: &traces.spans[read.root], stages, application, client, task, handed_over }
    }

    /// Returns those of an attempt that a client sent. All of its stages are drawn on its store.
    pub(super) fn of_attempt(assembly: &Assembly<'a>, attempt: &Attribution) -> Callers<'a> {
        let (root, stages) =
            (&assembly.traces().spans[attempt.root], Stages::new(assembly, attempt.root));
        let handed_over = attempt.start_ns..attempt.end_ns();
        Callers { root, stages, application: None, client: None, task: None, handed_over }
    }

    /// Returns the lifeline of the calling task, if a bar took place there.
    pub(super) fn lifeline_of(&self, bar: &StoreBar) -> Option<usize> {
        let is_on_raft_thread =
            matches!(StageRole::of(&bar.name), Some(StageRole::Propose | StageRole::ApplyReads));
        let is_own = bar.parent.is_none()
            && matches!(bar.kind, BarKind::Stage | BarKind::Interval(_))
            && !is_on_raft_thread
            && overlap(&bar.time_ns, &self.handed_over) <= length(&bar.time_ns) / 2;
        self.task.filter(|_| is_own)
    }

    /// Draws the bar of the whole request, and returns its index.
    pub(super) fn draw_root(&self, stores: &mut Stores<'_>) -> usize {
        let (lifeline, time_ns) = (self.task.unwrap_or(stores.home), self.root.time_ns());
        let label = match StageRole::of(&self.root.name) {
            Some(StageRole::Request) => timed(&self.root.name, &time_ns),
            // The title says all about the span of any other store.
            _ => Label::default(),
        };

        stores.view.activate(lifeline, time_ns, ActivationKind::Wait).label = label;
        stores.view.activations.len() - 1
    }

    /// Draws the calls up to the Raft thread, before all other messages.
    pub(super) fn draw_request(&self, stores: &mut Stores<'_>) {
        let (read, home, view) = (stores.read, stores.home, &mut stores.view);
        let later = std::mem::take(&mut view.messages);

        if let Some(client) = self.client {
            let ends = (client, self.task.unwrap_or(home));
            view.send(ends, read.start_ns..read.start_ns, MessageKind::Request).label =
                Label::new(noun(read));
        }

        if let Some(task) = self.task {
            let name = self.stages.route.map_or("to the mailbox", |span| &span.name);
            let label = Label::new(name).with(["to the Raft thread".to_owned()]);
            let at_ns = self.handed_over.start;
            view.send((task, home), at_ns..at_ns, MessageKind::Request).label = label;
        }
        view.messages.extend(later);
    }

    /// Draws the way back.
    pub(super) fn draw_response(&self, stores: &mut Stores<'_>) {
        let (read, home, back_ns) = (stores.read, stores.home, self.handed_over.end);
        let (view, error, end_ns) = (&mut stores.view, read.facts.error.as_deref(), read.end_ns());
        match (self.task, error) {
            (Some(task), None) if read.facts.waits_in.is_none() => {
                let failure = read.facts.first_error().map(|error| format!("error: {error}"));
                view.send((home, task), back_ns..back_ns, MessageKind::Response).label =
                    Label::new(failure.unwrap_or("callback".to_owned()))
            }
            (Some(task), Some(error)) if self.client.is_none() => {
                let bar = view.activate(task, end_ns..end_ns, ActivationKind::Work);
                (bar.has_failed, bar.label) = (true, Label::new(error));
            }
            _ => {}
        }

        let Some(client) = self.client else { return };
        let took = self.application.map(|_| format!("after {}", write_duration(read.duration_ns)));
        let label = Label::new(error.unwrap_or("response")).with(took);
        view.send((self.task.unwrap_or(home), client), end_ns..end_ns, MessageKind::Response)
            .label = label;

        let Some(span) = self.application else { return };
        let time_ns = span.start_ns..span.end_ns;
        view.activate(client, time_ns.clone(), ActivationKind::Wait).label =
            timed(&span.operation(), &time_ns);

        // A much longer request would squeeze the read, so the axis only hints at the rest of it.
        if length(&time_ns) / 3 <= read.duration_ns {
            view.time_ns = hull(view.time_ns.clone(), time_ns);
        }
    }
}

/// Returns the time in which the Raft thread or its mailbox had the read.
fn handed_over(read: &Attribution, stages: &Stages<&Span>) -> Period {
    let is_before = |state| {
        matches!(state, WaitState::Queue | WaitState::LocalReader | WaitState::EngineSnapshot)
    };
    let first = read.shares.iter().find(|share| !is_before(share.state));
    let proposed_ns = stages.propose.map_or(read.end_ns(), |span| span.start_ns);
    let start_ns = first.map_or(proposed_ns, |share| share.from_ns.min(proposed_ns));

    let last = stages.apply_reads.map(|(_, span)| span).or(stages.propose);
    let last = last.filter(|_| {
        let is_answered = read.facts.is_answered();
        is_answered
            && read.in_state_ns(WaitState::NoAnswer) + read.in_state_ns(WaitState::Unattributed)
                == 0
    });
    start_ns..last.map_or(read.end_ns(), |span| span.end_ns.min(read.end_ns())).max(start_ns)
}
