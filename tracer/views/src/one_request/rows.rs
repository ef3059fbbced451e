//! Adds up the critical-path breakdown of a request by operation and target.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::ComponentPart;
use raftlens_analysis::internal::attribution::{CriticalPath, PathBreakdown, queue_wait};
use raftlens_analysis::internal::prepare::{label_of, service_of};
use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::{SpanSet, SpanView, Target};

use crate::one_request::results::TimeRow;

/// Where the time of one request went.
#[derive(Clone, Debug)]
pub struct TimeTable {
    /// The critical path.
    pub path: CriticalPath,
    /// Its time by operation and target, the largest row first. The rows add up to the path.
    pub rows: Vec<TimeRow>,
}

/// Adds up the rows of several requests, the largest first. Their shares are of the sum of the requests.
pub fn sum_of_rows<'a>(tables: impl Iterator<Item = &'a TimeTable>) -> Vec<TimeRow> {
    let mut sums: BTreeMap<_, TimeRow> = BTreeMap::new();
    let mut total_ns = 0_u64;

    for row in tables.flat_map(|table| &table.rows) {
        total_ns = total_ns.saturating_add(row.ns);
        let operation = shape(&row.operation).unwrap_or_else(|| row.operation.clone());
        let key = (&row.service, operation.clone(), &row.target, row.part, &row.after);
        let Some(sum) = sums.get_mut(&key) else {
            sums.insert(key, row.clone());
            continue;
        };

        sum.operation = operation;
        sum.calls += row.calls;
        sum.ns = sum.ns.saturating_add(row.ns);
        sum.self_ns = sum.self_ns.saturating_add(row.self_ns);
        sum.is_inferred |= row.is_inferred;
        sum.patterns.retain(|pattern| row.patterns.contains(pattern));
    }

    let mut rows: Vec<TimeRow> = sums.into_values().collect();
    rows.iter_mut().for_each(|row| row.share = row.ns as f64 / total_ns as f64);
    rows.sort_by_key(|row| Reverse(row.ns));
    rows
}

/// What the spans of one row have in common.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RowKey<'a> {
    service: &'a str,
    /// The name without its IDs.
    operation: String,
    target: Option<&'a str>,
    part: ComponentPart,
    /// For a pause, the service and the operation before it.
    after: Option<(&'a str, String)>,
}

/// The rows of one critical-path breakdown, while they are added up.
struct Rows<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
    breakdown: &'a PathBreakdown,
    rows: Vec<TimeRow>,
    places: HashMap<RowKey<'b>, usize, RandomState>,
}

/// Returns the rows of a critical-path breakdown, the largest first. They add up to its duration.
pub fn rows<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &PathBreakdown) -> Vec<TimeRow> {
    let keys = keys(assembly, breakdown);
    let mut sums = Rows { assembly, breakdown, rows: Vec::new(), places: HashMap::default() };

    // Calls off the critical path count too, so that a reader finds the same number in the trace.
    for (node, key) in breakdown.spans.iter().zip(&keys) {
        let row = sums.add(key.clone(), node.span, node.own_ns);
        row.self_ns = row.self_ns.saturating_add(assembly.self_ns(node.span));
    }
    for pause in &breakdown.pauses {
        sums.add_pause(&keys, pause);
    }

    let (mut rows, is_inferred) = (sums.rows, inferred_nodes(assembly, breakdown));
    rows.retain(|row| row.ns > 0);
    for row in &mut rows {
        row.share = row.ns as f64 / breakdown.duration_ns as f64;
        row.is_inferred = breakdown.place(row.span).is_some_and(|at| is_inferred[at]);
        row.spans.sort();
        row.spans.dedup();
        row.calls = row.spans.len() as u64;
    }
    rows.sort_by(|one, other| {
        let key = |row: &TimeRow| (Reverse(row.ns), row.part);
        key(one).cmp(&key(other)).then_with(|| one.name().cmp(&other.name()))
    });
    rows
}

/// Marks the nodes that the critical path reaches only through an inferred parent or wait.
fn inferred_nodes<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &PathBreakdown) -> Vec<bool> {
    let mut is_inferred = vec![false; breakdown.spans.len()];
    for at in breakdown.waits.iter().filter_map(|wait| breakdown.place(wait.work)) {
        is_inferred[at] = true;
    }

    for (at, node) in breakdown.spans.iter().enumerate() {
        let is_inherited = breakdown.parent(at).is_some_and(|parent| is_inferred[parent]);
        is_inferred[at] |= is_inherited || assembly.has_inferred_parent(node.span);
    }
    is_inferred
}

/// Returns the key of each node's own time.
fn keys<'a, S: SpanSet>(assembly: &Assembly<'a, S>, breakdown: &PathBreakdown) -> Vec<RowKey<'a>> {
    let spans = assembly.traces();
    let service =
        |span: usize| spans.view(span).map_or("", |view| service_of(spans, view.resource()));

    let mut keys = Vec::with_capacity(breakdown.spans.len());
    let mut requested_hosts = Vec::new();
    for (at, node) in breakdown.spans.iter().enumerate() {
        let name = operation_of(assembly, node.span);
        let mut key = RowKey {
            service: service(node.span),
            operation: shape(&name).unwrap_or_else(|| name.to_string()),
            target: None,
            part: ComponentPart::SelfTime,
            after: None,
        };

        match (breakdown.callee(spans, at), spans.view(node.span).and_then(SpanView::target)) {
            (Some(server), _) => {
                (key.part, key.target) =
                    (ComponentPart::Transit, Some(service(breakdown.spans[server].span)));
            }
            (None, Some(Target::Named(target))) => key.target = Some(target),
            (None, Some(Target::RequestedHost(host))) => requested_hosts.push((at, host)),
            (None, None) => {}
        }
        keys.push(key);
    }

    // An operation that receives requests for several hosts is a proxy, and those are its callees.
    let mut only_host: HashMap<RowKey<'a>, Option<&str>, RandomState> = HashMap::default();
    for (at, host) in &requested_hosts {
        let known = only_host.entry(keys[*at].clone()).or_insert(Some(host));
        *known = known.filter(|known| known == host);
    }
    for (at, host) in requested_hosts {
        if only_host.get(&keys[at]) == Some(&None) {
            keys[at].target = Some(host);
        }
    }
    keys
}

impl<'b, S: SpanSet> Rows<'_, 'b, S> {
    /// Adds `ns` nanoseconds of a span to its row, and returns that row.
    fn add(&mut self, key: RowKey<'b>, span: usize, ns: u64) -> &mut TimeRow {
        let name = operation_of(self.assembly, span);
        let at = *self.places.entry(key.clone()).or_insert(self.rows.len());
        if at == self.rows.len() {
            self.rows.push(TimeRow {
                service: key.service.to_owned(),
                operation: name.to_string(),
                target: key.target.filter(|target| !target.is_empty()).map(str::to_owned),
                part: key.part,
                has_polls: self.assembly.traces().view(span).is_some_and(SpanView::may_be_poll),
                span,
                ..TimeRow::default()
            });
        }

        // A row keeps the IDs in its name for as long as all its spans have the same.
        let row = &mut self.rows[at];
        if row.operation != *name {
            row.operation = key.operation;
        }

        row.ns += ns;
        row.spans.push(span);
        if ns > row.longest_ns {
            (row.longest_ns, row.span) = (ns, span);
        }
        row
    }

    /// Adds a pause. That of a message is its queue wait, whichever span came before it.
    fn add_pause(
        &mut self,
        keys: &[RowKey<'b>],
        pause: &raftlens_analysis::internal::attribution::Pause,
    ) {
        let (assembly, breakdown) = (self.assembly, self.breakdown);
        let [previous, span] = [pause.after, pause.before].map(|at| breakdown.spans[at].span);
        let kind = |span: usize| assembly.traces().view(span).map(SpanView::kind);

        let mut key = keys[pause.before].clone();
        let is_message = queue_wait(assembly, breakdown, pause.before).is_some()
            || kind(previous) == Some(SpanKind::Producer)
            || kind(span) == Some(SpanKind::Consumer);
        if is_message {
            key.part = ComponentPart::Queue;
        } else {
            let after = &keys[pause.after];
            (key.part, key.target) = (ComponentPart::Pause, None);
            key.after = Some((after.service, after.operation.clone()));
        }

        let row = self.add(key, span, pause.ns);
        if row.span == span {
            row.after = Some(label_of(assembly, previous));
        }
    }
}
