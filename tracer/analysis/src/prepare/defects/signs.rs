//! The sign of each defect in an assembled trace.

use std::collections::BTreeMap;

use raftlens_model::internal::assemble::{Assembly, Place};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::profile::is_inferred;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanId, SpanKind, TraceId};

use super::{Defect, DefectKind, DefectOccurrence, Repair};
use crate::prepare::names::label_of;

const MS: u64 = 1_000_000;
/// No span lasts ten years. One that seems to has an unset time, or a negative duration stored as
/// an unsigned number.
const IMPOSSIBLE_NS: u64 = 10 * 365 * 86_400_000 * MS;
/// Shortest idle poll: clocks that NTP keeps in sync differ by less.
const MIN_POLL_NS: u64 = 10 * MS;
/// Work that starts this long after its parent ended is no cleanup.
const LATE_NS: u64 = 1_000 * MS;
/// Fewest late spans of a leak. A scheduled job or its retries are fewer.
const MIN_LEAKED: usize = 5;
/// "Far longer" is this many times as long.
const FAR: u64 = 10;
/// Fewest siblings that must nest: of two parallel calls, one often lies within the other.
const MIN_DEPTH: usize = 3;
/// Parallel tasks are started within this time of each other, in nanoseconds.
const SPAWN_NS: u64 = MS / 10;
/// Shortest time over which orphans show an open parent: the default export delay of the SDKs.
const EXPORT_DELAY_NS: u64 = 5_000 * MS;

/// The start, the end and the index of each span with one missing parent.
type Orphans = Vec<(u64, u64, usize)>;

/// Returns the defects of a span set, in time linear in its spans.
pub(crate) fn find<S: SpanSet>(assembly: &Assembly<'_, S>) -> Vec<DefectOccurrence> {
    let (signs, mut found) = (Signs { assembly }, Vec::new());
    for (at, span) in assembly.traces().views().enumerate() {
        let children = assembly.children(at).len();
        if assembly.place(at) == Place::Ring {
            let about = (DefectKind::ParentCycle, at, span.duration_ns());
            let description = "is its own ancestor, and is analysed as a root span";
            found.extend(signs.occurrence(about, description, Vec::new()));
        }
        if is_invalid(span) {
            found.extend(signs.invalid_duration(at));
            continue;
        }
        if span.duration_ns() >= MIN_POLL_NS && span.kind() != SpanKind::Server {
            found.extend(signs.idle_poll(at));
        }
        if children >= MIN_DEPTH {
            found.extend(signs.leaked_context(at).or_else(|| signs.flat_hierarchy(at)));
        }
    }
    found.extend(signs.open_parents());
    found
}

fn is_invalid<'a>(span: impl SpanView<'a>) -> bool {
    span.end_ns() < span.start_ns() || span.duration_ns() >= IMPOSSIBLE_NS
}

struct Signs<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
}

impl<'b, S: SpanSet> Signs<'_, 'b, S> {
    fn view(&self, at: usize) -> Option<S::View<'b>> {
        self.assembly.traces().view(at)
    }

    /// Returns the children of a span whose times are valid, earliest first.
    fn children(&self, at: usize) -> impl Iterator<Item = (usize, S::View<'b>)> {
        let all = self.assembly.children(at).iter().filter_map(|at| Some((*at, self.view(*at)?)));
        all.filter(|(_, child)| !is_invalid(*child))
    }

    /// Builds an occurrence whose description starts with the span's name.
    fn occurrence(
        &self,
        (kind, span, size_ns): (DefectKind, usize, u64),
        description: &str,
        repairs: Vec<(usize, Repair)>,
    ) -> Option<DefectOccurrence> {
        let view =
            self.view(span).filter(|view| !view.has(Key::Store) && !view.has(Key::LogRequest))?;
        let name = label_of(self.assembly, span);
        let (description, example) = (format!("{name} {description}"), view.trace_id());
        let operation = shape(&name).unwrap_or(name);
        let defect = Defect { kind, operation, description, count: 1, example, size_ns };
        Some(DefectOccurrence { span, defect, repairs })
    }

    fn invalid_duration(&self, at: usize) -> Option<DefectOccurrence> {
        let span = self.view(at)?;
        let (start_ns, end_ns) = (span.start_ns(), span.end_ns());
        let first_ns = self.children(at).map(|(_, child)| child.start_ns()).min();
        let last_ns = self.children(at).map(|(_, child)| child.end_ns()).max();
        let from_start = Repair::Times(start_ns, last_ns.unwrap_or(0).max(start_ns));
        let (what, repair) = match end_ns {
            0 => ("has no end time".to_owned(), from_start),
            _ if end_ns < start_ns => {
                (format!("ends {} before it starts", write_duration(start_ns - end_ns)), from_start)
            }
            _ if start_ns < IMPOSSIBLE_NS && end_ns < u64::MAX / 2 => {
                let repair = Repair::Times(first_ns.unwrap_or(end_ns).min(end_ns), end_ns);
                ("has no start time".to_owned(), repair)
            }
            _ => (
                "lasts for years, as a negative duration stored as unsigned does".to_owned(),
                from_start,
            ),
        };
        let about = (DefectKind::InvalidDuration, at, start_ns.saturating_sub(end_ns));
        self.occurrence(about, &format!("{what}; its own time is not counted"), vec![(at, repair)])
    }

    /// Clock skew would move the whole span and its children. An idle poll ends when the message
    /// arrives, and all that it does with the message comes after that.
    fn idle_poll(&self, at: usize) -> Option<DefectOccurrence> {
        let span = self.view(at)?;
        let linked = self.assembly.follows(at).iter().map(|link| link.from);
        let senders = linked.chain(self.assembly.parent(at)).filter_map(|at| self.view(at));
        let producers = senders.filter(|sender| sender.kind() == SpanKind::Producer);
        let producer = producers.min_by_key(|producer| producer.start_ns())?;
        let lead_ns = producer.start_ns().checked_sub(span.start_ns())?;
        let rest_ns = span.end_ns().checked_sub(producer.start_ns())?;
        let work_ns = self.children(at).map(|(_, child)| child.start_ns()).min();
        let name = span.name().to_ascii_lowercase();
        let is_poll = name.contains("receive") || name.contains("poll");
        let is_idle = lead_ns >= MIN_POLL_NS
            && work_ns.is_none_or(|ns| ns >= producer.start_ns())
            && (is_poll || lead_ns / FAR >= rest_ns || work_ns.is_some() && lead_ns >= rest_ns);
        let start_ns = producer.end_ns().min(work_ns.unwrap_or(u64::MAX)).min(span.end_ns());
        let lead = write_duration(is_idle.then_some(lead_ns)?);
        let description = format!(
            "starts {lead} before the message was sent: the consumer was idle, and that time is not counted"
        );
        let start_ns = start_ns.max(producer.start_ns());
        let mut repairs = vec![(at, Repair::Times(start_ns, span.end_ns()))];
        repairs.extend(self.without_idle_time(at, start_ns - span.start_ns()));
        self.occurrence((DefectKind::IdlePoll, at, lead_ns), &description, repairs)
    }

    /// Takes the idle time of a poll from the spans around it that begin with it, such as the body of a loop.
    fn without_idle_time(&self, poll: usize, idle_ns: u64) -> Vec<(usize, Repair)> {
        let (mut repairs, mut inner) = (Vec::new(), poll);
        while let Some(at) = self.assembly.parent(inner)
            && let Some((outer, child)) = self.view(at).zip(self.view(inner))
            && matches!(
                outer.kind(),
                SpanKind::Internal | SpanKind::Unspecified | SpanKind::Consumer
            )
            && outer.resource() == child.resource()
            && self.assembly.children(at).first() == Some(&inner)
            && outer.start_ns() <= child.start_ns()
            && child.end_ns() <= outer.end_ns()
        {
            repairs.push((at, Repair::Times(outer.start_ns() + idle_ns, outer.end_ns())));
            inner = at;
        }
        repairs
    }

    /// Background work keeps busy until it is done, and a workflow's steps are not calls. Leaked
    /// spans are scattered, with long idle times between them.
    fn leaked_context(&self, at: usize) -> Option<DefectOccurrence> {
        let parent = self.view(at).filter(|span| span.kind() != SpanKind::Producer)?;
        let late_ns = parent.end_ns().saturating_add(LATE_NS);
        self.view(*self.assembly.children(at).last()?).filter(|last| last.start_ns() >= late_ns)?;
        let is_suspect = |child: S::View<'b>| match child.kind() {
            SpanKind::Server => true,
            SpanKind::Consumer => false,
            SpanKind::Client | SpanKind::Producer => child.resource() == parent.resource(),
            _ => child.resource() == parent.resource() && parent.kind() == SpanKind::Server,
        };
        let late = self
            .children(at)
            .filter(|(_, child)| child.start_ns() >= late_ns && is_suspect(*child));
        let late: Vec<_> = late.collect();
        let [first_ns, last_ns] = [late.first()?, late.last()?].map(|(_, it)| it.start_ns());
        let busy_ns = late.iter().fold(0_u64, |sum, (_, it)| sum.saturating_add(it.duration_ns()));
        let spread_ns = last_ns.saturating_sub(first_ns);
        if late.iter().filter(|(_, child)| !child.has_failed()).count() < MIN_LEAKED
            || spread_ns < LATE_NS.max(parent.duration_ns().saturating_mul(FAR))
            || busy_ns > spread_ns / 2
        {
            return None;
        }
        // A server span is a request of its own.
        let repairs = late.iter().flat_map(|(at, child)| match child.kind() {
            SpanKind::Server => vec![(*at, Repair::Parent(None))],
            _ => {
                self.assembly.descendants(*at).into_iter().map(|at| (at, Repair::Remove)).collect()
            }
        });
        let [from, to] = [first_ns, last_ns].map(|ns| write_duration(ns - parent.end_ns()));
        let description = format!(
            "has {} child spans that start {from} to {to} after it ended; they are taken for work of other requests, and are not counted as its time",
            late.len()
        );
        self.occurrence((DefectKind::LeakedContext, at, spread_ns), &description, repairs.collect())
    }

    /// Parallel calls overlap in any way, start together, and often have one name. Nested ones form
    /// a laminar family, in which each span is mostly covered by those within it.
    fn flat_hierarchy(&self, at: usize) -> Option<DefectOccurrence> {
        let resource = self.view(at)?.resource();
        // The enclosing siblings of the current one, outermost first.
        let mut around: Vec<(usize, S::View<'b>)> = Vec::new();
        let (mut repairs, mut deepest) = (Vec::new(), None);
        for (index, child) in self.children(at) {
            while around.last().is_some_and(|(_, outer)| outer.end_ns() <= child.start_ns()) {
                around.pop();
            }
            if let Some((outer_index, outer)) = around.last() {
                let is_nested = child.end_ns() <= outer.end_ns()
                    && matches!(outer.kind(), SpanKind::Internal | SpanKind::Unspecified)
                    && [outer.resource(), child.resource()] == [resource; 2]
                    && self.assembly.children(*outer_index).is_empty()
                    && outer.name() != child.name()
                    && !is_inferred(child);
                if !is_nested {
                    return None;
                }
                repairs.push((index, Repair::Parent(Some(outer.span_id()))));
            }
            around.push((index, child));
            if let Some([(first, top), (_, middle), (_, inner)]) = around.last_chunk::<MIN_DEPTH>()
                && inner.start_ns().saturating_sub(top.start_ns()) >= 2 * SPAWN_NS
                && middle.duration_ns() >= top.duration_ns() / 2
                && inner.duration_ns() >= middle.duration_ns() / 2
            {
                let outermost = around.first().map_or(*first, |entry| entry.0);
                deepest = deepest.max(Some((around.len(), inner.duration_ns(), outermost, index)));
            }
        }
        let (_, ns, outer, inner) = deepest?;
        let [outer, inner] =
            [outer, inner].map(|at| self.view(at).map(|span| span.name().to_string()));
        let description = format!(
            "has children that nest in time, such as {} inside {}; they are analysed as nested calls",
            inner?, outer?
        );
        self.occurrence((DefectKind::FlatHierarchy, at, ns), &description, repairs)
    }

    /// Server spans with one missing parent only have a caller that is not traced.
    fn open_parents(&self) -> Vec<DefectOccurrence> {
        let mut families: BTreeMap<(TraceId, SpanId), Orphans> = BTreeMap::new();
        for at in self.assembly.orphans() {
            if let Some(span) = self.view(at)
                && let Some(parent) = span.parent_span_id()
                && span.kind() != SpanKind::Server
                && span.sampling().is_none()
                && !is_invalid(span)
            {
                let member = (span.start_ns(), span.end_ns(), at);
                families.entry((span.trace_id(), parent)).or_default().push(member);
            }
        }
        let occurrence = |((_, parent), members): ((TraceId, SpanId), Orphans)| {
            let (start_ns, _, first) = *members.iter().min()?;
            let ns = members.iter().map(|member| member.1).max()? - start_ns;
            let others = (members.len() > 1 && ns >= EXPORT_DELAY_NS).then(|| members.len() - 1)?;
            let description = format!(
                "and {others} more share one missing parent ({parent}) over {}",
                write_duration(ns)
            );
            self.occurrence((DefectKind::OpenParent, first, ns), &description, Vec::new())
        };
        families.into_iter().filter_map(occurrence).collect()
    }
}
