//! Decides which rows are spans, finds their parents, and groups them into traces.

use std::collections::HashMap;

use super::lists::{Column, List, Lists, Row};
use super::roles::{Ranked, Roles, date_ns};
use crate::format::flat::durations::number;
use crate::format::flat::record::{integer, text_of};
use raftlens_model::Value;

/// A value with its column.
pub(super) type Cell<'a> = (&'a Column<'a>, &'a Value);

/// A row that is a span.
pub(super) struct Call<'a> {
    pub(super) roles: &'a Roles<'a>,
    pub(super) name: Option<Cell<'a>>,
    pub(super) start: Option<Cell<'a>>,
    pub(super) end: Option<Cell<'a>>,
    pub(super) duration: Option<Cell<'a>>,
    /// The row of its parent.
    pub(super) caller: Option<usize>,
    pub(super) trace: Trace,
}

/// The key that the spans of one trace share.
#[derive(Clone)]
pub(super) enum Trace {
    Id(String),
    /// The row of their root span, or the row that encloses them all.
    Row(usize),
}

impl<'a> Call<'a> {
    fn from_row(row: usize, roles: &'a Roles<'a>) -> Option<Self> {
        let cells = |columns: &'a Ranked<'a>| {
            columns.iter().filter_map(move |column| Some((*column, column.value_at(row)?)))
        };
        let start = cells(&roles.starts).next();
        let end = cells(&roles.ends).next();
        // A row of one kind has zeros in the columns of the other.
        let lasted = cells(&roles.durations).find(|cell| number(cell.1) != Some(0.0));
        let duration = lasted.or_else(|| cells(&roles.durations).next());
        let id = roles.trace.and_then(|column| text_of(column.value_at(row)?));
        let trace = id.map_or(Trace::Row(row), Trace::Id);
        let name = cells(&roles.names).next();
        (duration.is_some() || start.is_some() && end.is_some()).then_some(Call {
            roles,
            name,
            start,
            end,
            duration,
            caller: None,
            trace,
        })
    }

    /// Its start and its end, if both are dates.
    pub(super) fn dates_ns(&self) -> Option<(u64, u64)> {
        Some((date_ns(self.start?.1)?, date_ns(self.end?.1)?))
    }
}

/// Returns the span of each row, if it is one. `roles` has the column roles of each list.
pub(super) fn calls<'a>(all: &Lists<'a>, roles: &'a [Option<Roles<'a>>]) -> Vec<Option<Call<'a>>> {
    let of_row = |(at, row): (usize, &Row<'_>)| Call::from_row(at, roles[row.list].as_ref()?);
    let mut calls: Vec<_> = all.rows.iter().enumerate().map(of_row).collect();
    for (list, roles) in all.lists.iter().zip(roles) {
        let Some(roles) = roles else { continue };
        if let Some((callers, ids)) = roles.caller {
            link_by_ids(callers, ids, roles.trace, &mut calls);
        } else if let Some(places) = roles.place_of_caller {
            link_by_places(places, list, &mut calls);
        } else if let Some(depths) = roles.depth {
            link_by_depth(depths, &mut calls);
        }
    }
    link_to_rows_around(all, &mut calls);
    retain_work(all, roles, &mut calls);
    all.lists.iter().for_each(|list| join_within_one(list, &mut calls));
    take_traces_of_roots(&mut calls);
    calls
}

/// Resolves parent references. If several rows match, the closest preceding one wins, or else the
/// first following one.
fn link_by_ids(
    callers: &Column<'_>,
    ids: &Column<'_>,
    trace: Option<&Column<'_>>,
    calls: &mut [Option<Call<'_>>],
) {
    let key = |row: usize, id: &Value| {
        Some((trace.and_then(|column| text_of(column.value_at(row)?)), text_of(id)?))
    };
    let mut rows: HashMap<_, Vec<usize>> = HashMap::new();
    for (row, id) in ids.cells.iter().filter(|cell| calls[cell.0].is_some()) {
        rows.entry(key(*row, id)).or_default().push(*row);
    }
    rows.remove(&None);
    for (row, id) in &callers.cells {
        let (Some(call), Some(alike)) = (&mut calls[*row], rows.get(&key(*row, id))) else {
            continue;
        };
        let before = alike.partition_point(|index| index < row);
        call.caller = alike[..before].iter().rev().chain(alike).copied().find(|index| index != row);
    }
}

fn link_by_places(places: &Column<'_>, list: &List<'_>, calls: &mut [Option<Call<'_>>]) {
    for (row, place) in &places.cells {
        let caller = integer(place)
            .and_then(|row_index| list.rows.get(usize::try_from(row_index).ok()?))
            .copied();
        let caller = caller.filter(|index| index != row && calls[*index].is_some());
        if let Some(call) = &mut calls[*row] {
            call.caller = caller;
        }
    }
}

fn link_by_depth(depths: &Column<'_>, calls: &mut [Option<Call<'_>>]) {
    let mut open: Vec<(i64, usize)> = Vec::new();
    for (row, depth) in &depths.cells {
        let (Some(call), Some(depth)) = (&mut calls[*row], integer(depth)) else { continue };
        open.truncate(open.partition_point(|open| open.0 < depth));
        call.caller = open.last().map(|open| open.1);
        open.push((depth, *row));
    }
}

fn link_to_rows_around(all: &Lists<'_>, calls: &mut [Option<Call<'_>>]) {
    for (at, row) in all.rows.iter().enumerate() {
        let mut around = std::iter::successors(row.around, |index| all.rows[*index].around);
        let caller = around.find(|index| calls[*index].is_some());
        // A nameless row without steps is the whole recording, not a parent.
        let is_named =
            |index: &usize| calls[*index].as_ref().is_some_and(|call| call.name.is_some());
        let caller = caller.filter(|index| all.lists[row.list].has_parts || is_named(index));
        let Some(call) = &mut calls[at] else { continue };
        call.caller = call.caller.or(caller);
        if let (Trace::Row(_), Some(around), true) =
            (&call.trace, row.around, all.lists[row.list].has_parts)
        {
            call.trace = Trace::Row(around);
        }
    }
}

/// Keeps a list's spans only if its columns describe work, or its rows have parents or children.
fn retain_work(all: &Lists<'_>, roles: &[Option<Roles<'_>>], calls: &mut [Option<Call<'_>>]) {
    let is_told =
        |row: usize, call: &Call<'_>| call.roles.describes_calls || all.rows[row].key.is_some();
    let is_work = |it: &Option<Roles<'_>>| {
        it.as_ref().is_some_and(|roles| roles.is_work && roles.describes_calls)
    };
    let mut has_spans: Vec<bool> = roles.iter().map(is_work).collect();
    for (row, call) in calls.iter().enumerate() {
        let Some((call, caller)) = call.as_ref().and_then(|call| Some((call, call.caller?))) else {
            continue;
        };
        let (list, of_caller) = (all.rows[row].list, all.rows[caller].list);
        // Syntax trees have starts and ends too, and albums have songs.
        let is_timed = call.duration.is_some()
            || call.dates_ns().is_some()
            || call.start.is_some_and(|start| start.0.words.is_time());
        if is_timed
            && is_told(row, call)
            && (list == of_caller || all.lists[list].has_parts || has_spans[list])
        {
            (has_spans[list], has_spans[of_caller]) = (true, true);
        }
    }
    for (row, call) in all.rows.iter().zip(calls) {
        call.take_if(|_| !has_spans[row.list]);
        if let Some(call) = call {
            call.caller.take_if(|index| !has_spans[all.rows[*index].list]);
        }
    }
}

/// Groups spans without parent references into one trace if one of them encloses all others.
fn join_within_one(list: &List<'_>, calls: &mut [Option<Call<'_>>]) {
    let dates =
        || list.rows.iter().filter_map(|row| Some((*row, calls[*row].as_ref()?.dates_ns()?)));
    let all = dates().map(|dates| dates.1).reduce(|all, it| (all.0.min(it.0), all.1.max(it.1)));
    let Some((root, _)) = dates().find(|dates| Some(dates.1) == all) else { return };
    for row in &list.rows {
        if let Some(Call { trace: Trace::Row(of), .. }) = &mut calls[*row] {
            *of = root;
        }
    }
}

/// Assigns each span the trace of its root. In a parent cycle, one span becomes the root.
fn take_traces_of_roots(calls: &mut [Option<Call<'_>>]) {
    let mut reached_from = vec![None; calls.len()];
    for first in 0..calls.len() {
        let (mut path, mut trace, mut next) = (Vec::new(), None, Some(first));
        while let Some((row, call)) = next.and_then(|row| Some((row, calls[row].as_mut()?))) {
            trace = Some(call.trace.clone());
            if reached_from[row].is_some() {
                call.caller.take_if(|_| reached_from[row] == Some(first));
                break;
            }
            reached_from[row] = Some(first);
            path.push(row);
            next = call.caller;
        }
        for row in path {
            if let (Some(call), Some(trace)) = (&mut calls[row], &trace) {
                call.trace = trace.clone();
            }
        }
    }
}
