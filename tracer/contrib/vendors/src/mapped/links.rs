//! Finds the parent of each mapped row, and groups the rows into traces.

use std::collections::HashMap;

use raftlens_formats::internal::format::integer;
use raftlens_formats::internal::format::values::date_ns;

use super::rows::{List, Rows};
use crate::mapping::resolve::Resolved;
use crate::mapping::rule::Field;

/// A row that is a span.
pub(super) struct Node<'a> {
    pub(super) record: Resolved<'a>,
    /// The row of its parent.
    pub(super) parent: Option<usize>,
    pub(super) trace: Trace,
}

/// The key that the spans of one trace share.
#[derive(Clone)]
pub(super) enum Trace {
    Id(String),
    /// The row of their root span, or the row that encloses them all.
    Row(usize),
}

impl<'a> Node<'a> {
    /// Returns the unlinked span of a row, if it has times.
    pub(super) fn new(row: usize, record: Resolved<'a>) -> Option<Self> {
        let trace = record.text(Field::TraceId).map_or(Trace::Row(row), Trace::Id);
        record.has_times().then_some(Node { record, parent: None, trace })
    }

    /// Returns its start and its end, if both are dates.
    pub(super) fn dates_ns(&self) -> Option<(u64, u64)> {
        let date = |field| date_ns(self.record.get(field)?);
        Some((date(Field::Start)?, date(Field::End)?))
    }
}

/// Sets the parent and the trace of each node; `nodes` has one element per row.
pub(super) fn link(all: &Rows<'_>, nodes: &mut [Option<Node<'_>>]) {
    link_by_reference((Field::SpanId, Field::ParentId), 0..nodes.len(), nodes);
    for list in &all.lists {
        link_by_reference((Field::Key, Field::ParentKey), list.rows.iter().copied(), nodes);
        link_by_index(list, nodes);
        link_by_depth(list, nodes);
    }
    link_to_enclosing_rows(all, nodes);
    all.lists.iter().for_each(|list| join_under_longest(list, nodes));
    inherit_traces(nodes);
}

/// Resolves references among `rows`, within each trace. If several rows match, the closest preceding
/// one wins, or else the first following one.
fn link_by_reference(
    (own, reference): (Field, Field),
    rows: impl Iterator<Item = usize> + Clone,
    nodes: &mut [Option<Node<'_>>],
) {
    let key = |node: &Option<Node<'_>>, field| {
        let record = &node.as_ref()?.record;
        Some((record.text(field)?, record.text(Field::TraceId)))
    };
    let mut by_key: HashMap<_, Vec<usize>> = HashMap::new();
    for (row, key) in rows.clone().filter_map(|row| Some((row, key(&nodes[row], own)?))) {
        by_key.entry(key).or_default().push(row);
    }
    for row in rows {
        let candidates = key(&nodes[row], reference).and_then(|key| by_key.get(&key));
        let (Some(node), Some(candidates)) = (&mut nodes[row], candidates) else { continue };
        let preceding = &candidates[..candidates.partition_point(|other| *other < row)];
        node.parent = preceding.iter().rev().chain(candidates).copied().find(|other| *other != row);
    }
}

fn link_by_index(list: &List<'_>, nodes: &mut [Option<Node<'_>>]) {
    for row in &list.rows {
        let index =
            nodes[*row].as_ref().and_then(|node| integer(node.record.get(Field::ParentIndex)?));
        let parent = index.and_then(|index| list.rows.get(usize::try_from(index).ok()?));
        let parent = parent.filter(|parent| *parent != row && nodes[**parent].is_some());
        if let (Some(node), Some(parent)) = (&mut nodes[*row], parent) {
            node.parent = Some(*parent);
        }
    }
}

fn link_by_depth(list: &List<'_>, nodes: &mut [Option<Node<'_>>]) {
    let mut stack: Vec<(i64, usize)> = Vec::new();
    for row in &list.rows {
        let Some(node) = &mut nodes[*row] else { continue };
        let Some(depth) = node.record.get(Field::Depth).and_then(integer) else { continue };
        stack.truncate(stack.partition_point(|open| open.0 < depth));
        node.parent = node.parent.or(stack.last().map(|open| open.1));
        stack.push((depth, *row));
    }
}

fn link_to_enclosing_rows(all: &Rows<'_>, nodes: &mut [Option<Node<'_>>]) {
    for (at, row) in all.rows.iter().enumerate() {
        let mut enclosing = std::iter::successors(row.enclosing, |row| all.rows[*row].enclosing);
        let parent = enclosing
            .find_map(|row| Some((row, nodes[row].as_ref()?.record.get(Field::Name).is_some())));
        let Some(node) = &mut nodes[at] else { continue };
        let is_nested = node.record.rule.is_nested;
        // A nameless row without steps is the whole recording, not a parent.
        let parent = parent.filter(|(_, has_name)| is_nested || *has_name);
        node.parent = node.parent.or(parent.map(|(row, _)| row));
        if let (Trace::Row(_), Some(enclosing), true) = (&node.trace, row.enclosing, is_nested) {
            node.trace = Trace::Row(enclosing);
        }
    }
}

/// Puts the spans of a list that have no trace id into one trace, if one of them covers all others.
fn join_under_longest(list: &List<'_>, nodes: &mut [Option<Node<'_>>]) {
    let dates =
        || list.rows.iter().filter_map(|row| Some((*row, nodes[*row].as_ref()?.dates_ns()?)));
    let hull = dates().map(|dates| dates.1).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
    let Some((root, _)) = dates().find(|dates| Some(dates.1) == hull) else { return };
    for row in &list.rows {
        if let Some(Node { trace: Trace::Row(trace), .. }) = &mut nodes[*row] {
            *trace = root;
        }
    }
}

/// Assigns each span the trace of its root. In a parent cycle, one span becomes the root.
fn inherit_traces(nodes: &mut [Option<Node<'_>>]) {
    let mut reached_from = vec![None; nodes.len()];
    for first in 0..nodes.len() {
        let (mut path, mut trace, mut next) = (Vec::new(), None, Some(first));
        while let Some((row, node)) = next.and_then(|row| Some((row, nodes[row].as_mut()?))) {
            trace = Some(node.trace.clone());
            if reached_from[row].is_some() {
                node.parent.take_if(|_| reached_from[row] == Some(first));
                break;
            }
            reached_from[row] = Some(first);
            path.push(row);
            next = node.parent;
        }
        for row in path {
            if let (Some(node), Some(trace)) = (&mut nodes[row], &trace) {
                node.trace = trace.clone();
            }
        }
    }
}
