//! Draws how a read or write reaches the Raft thread: the application's request, the calling task,
//! and the stages of TiKV's read path.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::read_stages::StageRole;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, WaitState};

use super::model::{ActivationKind, Emphasis, Label, MessageKind};
use super::raft::Stores;
use super::wording::timed;
use crate::attribution::raft::attribution::is_store_span;
use crate::attribution::raft::stages::Stages;
use crate::show::waits::noun;
use crate::stats::periods::{Period, hull, length, overlap};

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
        let has_task = stages.propose.is_some() || stages.retry.is_some();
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
        let place = if stages.retry.is_some() { "retries the read".to_owned() } else { place };
        let task = has_task.then(|| stores.add(None, "calling task", &place));
        Callers { root: &traces.spans[read.root], stages, application, client, task }
    }

    /// Returns the time in which the Raft thread or its mailbox had the read.
    fn handed_over(&self, stores: &Stores<'_>) -> Period {
        let read = stores.read;
        let is_before = |state| {
            matches!(state, WaitState::Queue | WaitState::LocalReader | WaitState::EngineSnapshot)
        };
        let first = read.shares.iter().find(|share| !is_before(share.state));
        let proposed_ns = self.stages.propose.map_or(read.end_ns(), |span| span.start_ns);
        let start_ns = first.map_or(proposed_ns, |share| share.from_ns.min(proposed_ns));

        // The retries are the calling task's.
        if let (Some(_), Some(last)) = (self.stages.retry, read.shares.last())
            && last.state == WaitState::Backoff
        {
            return start_ns..last.from_ns.max(start_ns);
        }

        let last = self.stages.apply_reads.map(|(_, span)| span).or(self.stages.propose);
        let last = last.filter(|_| {
            let is_answered = read.facts.is_answered();
            is_answered
                && read.in_state_ns(WaitState::NoAnswer) + read.in_state_ns(WaitState::Unattributed)
                    == 0
        });
        start_ns..last.map_or(read.end_ns(), |span| span.end_ns.min(read.end_ns())).max(start_ns)
    }

    /// Draws the calls up to the Raft thread. The activations so far are the waits of the read.
    pub(super) fn draw_request(&self, stores: &mut Stores<'_>) {
        let (read, home, away) = (stores.read, stores.home, self.handed_over(stores));
        let sequence = &mut stores.sequence;
        if let Some(client) = self.client {
            let ends = (client, self.task.unwrap_or(home));
            sequence.send(ends, read.start_ns..read.start_ns, MessageKind::Request).label =
                Label::new(noun(read));
        }

        let Some(task) = self.task else { return };
        for bar in &mut sequence.activations {
            if overlap(&bar.time_ns, &away) <= length(&bar.time_ns) / 2 {
                bar.lifeline = task;
            }
        }

        let name = self.stages.route.map_or("to the mailbox", |span| &span.name);
        let label = match (self.stages.route, self.stages.retry) {
            (None, Some(_)) => Label::new("first attempt"),
            _ => Label::new(name).with(["to the Raft thread".to_owned()]),
        };
        sequence.send((task, home), away.start..away.start, MessageKind::Request).label = label;
        sequence.activate(task, away, ActivationKind::Wait);
    }

    /// Names the stages, and draws the way back.
    pub(super) fn draw_response(&self, stores: &mut Stores<'_>) {
        self.name_stages(stores);

        let (read, home, back_ns) = (stores.read, stores.home, self.handed_over(stores).end);
        let (sequence, error, end_ns) =
            (&mut stores.sequence, read.facts.error.as_deref(), read.end_ns());
        match (self.task, error) {
            (Some(task), None) if read.facts.waits_in.is_none() => {
                let failure = read.facts.first_error().map(|error| format!("error: {error}"));
                sequence.send((home, task), back_ns..back_ns, MessageKind::Response).label =
                    Label::new(failure.unwrap_or("callback".to_owned()))
            }
            (Some(task), Some(error)) if self.client.is_none() => {
                let bar = sequence.activate(task, end_ns..end_ns, ActivationKind::Work);
                (bar.has_failed, bar.label) = (true, Label::new(error));
            }
            _ => {}
        }

        let Some(client) = self.client else { return };
        let took = self.application.map(|_| format!("after {}", write_duration(read.duration_ns)));
        let label = Label::new(error.unwrap_or("response")).with(took);
        sequence
            .send((self.task.unwrap_or(home), client), end_ns..end_ns, MessageKind::Response)
            .label = label;

        let Some(span) = self.application else { return };
        let time_ns = span.start_ns..span.end_ns;
        sequence.activate(client, time_ns.clone(), ActivationKind::Wait).label =
            timed(&span.operation(), &time_ns);

        // A much longer request would squeeze the read, so the axis only hints at the rest of it.
        if length(&time_ns) / 3 <= read.duration_ns {
            sequence.time_ns = hull(sequence.time_ns.clone(), time_ns);
        }
    }

    fn name_stages(&self, stores: &mut Stores<'_>) {
        let (read, home) = (stores.read, stores.home);
        if self.task.is_none() && read.in_state_ns(WaitState::LocalReader) == 0 {
            return;
        }

        let first = self.root.start_ns..self.handed_over(stores).start;
        let inspect = StageRole::Inspect.name();
        let policy = self.task.is_none().then(|| match StageRole::of(&self.root.name) {
            Some(StageRole::Request) => {
                format!("{inspect}: lease read, served by the local reader")
            }
            _ => "served by the local reader".to_owned(),
        });
        name_stage(
            stores,
            self.task.unwrap_or(home),
            first,
            &self.root.name,
            policy.filter(|_| read.facts.error.is_none() && read.facts.reject.is_none()),
        );

        let outcome = if read.facts.mode.as_deref() == Some("read_local") {
            "lease read"
        } else {
            "ReadIndex"
        };
        let is_inspected = !read.facts.is_write()
            && (read.facts.mode.is_some() || self.stages.read_index.is_some());
        let decision = is_inspected.then(|| format!("{inspect}: {outcome}"));
        for (span, detail) in
            [(self.stages.propose, decision), (self.stages.apply_reads.map(|(_, span)| span), None)]
        {
            if let Some(span) = span {
                name_stage(stores, home, span.start_ns..span.end_ns, &span.name, detail);
            }
        }
    }
}

/// Labels the work on a lifeline during a stage, or adds a bar if the stage took no time.
fn name_stage(
    stores: &mut Stores<'_>,
    lifeline: usize,
    time_ns: Period,
    name: &str,
    detail: Option<String>,
) {
    let sequence = &mut stores.sequence;
    let label =
        if time_ns.is_empty() { Label::new(name) } else { timed(name, &time_ns) }.with(detail);

    let bars = sequence.activations.iter_mut().filter(|bar| {
        (bar.lifeline, bar.kind) == (lifeline, ActivationKind::Work)
            && overlap(&bar.time_ns, &time_ns) > 0
    });
    match bars.max_by_key(|bar| (bar.label.text.is_empty(), overlap(&bar.time_ns, &time_ns))) {
        Some(bar)
            if bar.emphasis == Emphasis::Finding
                || length(&bar.time_ns) / 2 > length(&time_ns) && !bar.label.text.is_empty() =>
        {
            bar.label.details.extend([label.text].into_iter().chain(label.details));
        }
        // The time of the whole stage would be read as that of its short part.
        Some(bar) if length(&bar.time_ns) < length(&time_ns) / 2 => {
            bar.label = Label::new(name).with(label.details);
        }
        Some(bar) => bar.label = label,
        None => sequence.activate(lifeline, time_ns, ActivationKind::Work).label = label,
    }
}
