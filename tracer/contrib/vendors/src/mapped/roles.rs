//! Infers which columns hold span names, times and ids, from their keys and values.

use std::collections::{HashMap, HashSet};

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::values::date_ns;
use raftlens_formats::internal::format::{integer, text_of};
use raftlens_model::{Attribute, Value};

use super::rows::{List, Rows, is_input_key};
use crate::generic::durations::stated;
use crate::generic::key_words::Words;
use crate::generic::request_names::is_name;

/// Maximum number of columns: more than spans have, and few enough to compare pairwise.
const MAX_COLUMNS: usize = 256;

/// A field of the rows of a list, at their top or one level down.
pub(super) struct Column<'a> {
    outer: Option<&'a str>,
    key: &'a str,
    pub(super) words: Words,
    /// Its values with their row indices, ascending.
    cells: Vec<(usize, &'a Value)>,
}

impl Column<'_> {
    /// Returns whether most of its values satisfy the predicate.
    pub(super) fn mostly(&self, predicate: impl Fn(&Value) -> bool) -> bool {
        2 * self.cells.iter().filter(|cell| predicate(cell.1)).count() > self.cells.len()
    }

    /// Returns its path in a mapping.
    pub(super) fn path(&self) -> String {
        self.outer.map_or_else(|| self.key.to_owned(), |outer| format!("{outer}.{}", self.key))
    }
}

/// The rows of a list, by column.
pub(super) struct RoleTable<'a> {
    rows: &'a [usize],
    columns: Vec<Column<'a>>,
}

impl<'a> RoleTable<'a> {
    pub(super) fn new(list: &'a List<'a>, all: &Rows<'a>) -> Self {
        let (mut columns, mut indices) = (Vec::new(), HashMap::new());
        let mut add = |row: usize, outer: Option<&'a str>, entry: &'a Attribute| {
            let (key, next) = (&*entry.key, columns.len());
            let is_new = !indices.contains_key(&(outer, key));
            if entry.value.as_str() == Some("") || is_new && next == MAX_COLUMNS {
                return;
            }
            if is_new {
                columns.push(Column { outer, key, words: Words::new(key), cells: Vec::new() });
            }
            let index = *indices.entry((outer, key)).or_insert(next);
            columns[index].cells.push((row, &entry.value));
        };
        for row in &list.rows {
            for entry in all.rows[*row].entries {
                add(*row, None, entry);
                if let Value::Map(inner) = &entry.value
                    && !is_input_key(&entry.key)
                {
                    inner.iter().for_each(|inner| add(*row, Some(&entry.key), inner));
                }
            }
        }
        RoleTable { rows: &list.rows, columns }
    }
}

/// Candidate columns for one role, best first. Different kinds of line may each use their own.
pub(super) type Ranked<'a> = Vec<&'a Column<'a>>;

/// The inferred roles of a list's columns.
pub(super) struct Roles<'a> {
    pub(super) names: Ranked<'a>,
    pub(super) starts: Ranked<'a>,
    pub(super) ends: Ranked<'a>,
    pub(super) durations: Ranked<'a>,
    pub(super) trace: Option<&'a Column<'a>>,
    /// The column of parent references, and the id column that it refers to.
    pub(super) parent: Option<(&'a Column<'a>, &'a Column<'a>)>,
    /// A column that references parents by row index.
    pub(super) parent_index: Option<&'a Column<'a>>,
    /// A column with the nesting depth, for rows that follow their parent.
    pub(super) depth: Option<&'a Column<'a>>,
    /// Whether the columns are specific to work, unlike those of songs, subtitles and meetings.
    pub(super) is_work: bool,
    /// Whether the rows have an operation or a timestamp, unlike a column of measurements.
    pub(super) describes_calls: bool,
}

pub(super) fn is_date(value: &Value) -> bool {
    date_ns(value).is_some()
}

fn is_amount(value: &Value) -> bool {
    number(value).is_some_and(|number| number >= 0.0)
}

fn is_duration(value: &Value) -> bool {
    /// A quarter of an hour in nanoseconds. Larger numbers are epoch timestamps in milliseconds.
    const MAX: f64 = 1e12;
    number(value).is_some_and(|number| (0.0..MAX).contains(&number)) || stated(value).is_some()
}

fn ranked<'a>(
    list: &'a RoleTable<'a>,
    rank: impl Fn(&'a Column<'a>) -> Option<usize>,
) -> Ranked<'a> {
    let mut found: Vec<_> =
        list.columns.iter().filter_map(|column| Some((rank(column)?, column))).collect();
    found.sort_by_key(|(rank, column)| {
        (column.outer.is_some(), *rank, usize::MAX - column.cells.len())
    });
    found.into_iter().map(|ranked| ranked.1).collect()
}

impl<'a> Roles<'a> {
    /// Infers the roles; returns `None` if the rows are not timed calls.
    pub(super) fn infer(list: &'a RoleTable<'a>) -> Option<Self> {
        let is_time =
            |column: &Column<'_>| column.mostly(|value| is_date(value) || is_amount(value));
        let durations = ranked(list, |column| {
            let is_match = column.words.is_duration()
                && !column.words.is_start()
                && column.mostly(is_duration);
            let is_whole =
                column.words.has(&["total"]) || column.words.is(&["duration", "latency"]);
            // A value with a unit, such as `25ms`, is a duration under any name.
            let is_stated = |value: &Value| {
                value.as_str().is_some_and(|text| !text.contains(':')) && stated(value).is_some()
            };
            let is_stated = || column.words.may_be_measured() && column.mostly(is_stated);
            is_match.then_some(usize::from(!is_whole)).or_else(|| is_stated().then_some(2))
        });
        let starts = ranked(list, |column| match &column.words {
            words if words.is_start() => is_time(column).then_some(0),
            words if words.is_end() || words.is_duration() && !column.mostly(is_date) => None,
            words if words.is(&["t", "ts", "offset"]) => is_time(column).then_some(1),
            words => (words.is_time() && column.mostly(is_date)).then_some(1),
        });
        let has_start = starts.first().is_some_and(|column| column.words.is_start());
        let ends = ranked(list, |column| {
            let is_match = column.words.is_end() && !column.words.is_duration_of_work();
            (is_match && (has_start && is_time(column) || column.mostly(is_date))).then_some(0)
        });
        let is_of_sums =
            list.columns.iter().any(|column| column.outer.is_none() && column.words.is_statistic());
        if is_of_sums || durations.is_empty() && (!has_start || ends.is_empty()) {
            return None;
        }
        let names =
            ranked(list, |column| column.words.rank_as_name().filter(|_| column.mostly(is_name)));
        let parent = parent(list);
        // The column that parent references point to is the span id, whatever its name.
        let is_child_list_key =
            |column: &Column<'a>| parent.is_some_and(|(_, ids)| std::ptr::eq(column, ids));
        let is_text = |value: &Value| text_of(value).is_some();
        let traces = ranked(list, |column| {
            column
                .words
                .rank_as_trace()
                .filter(|_| column.mostly(is_text) && !is_child_list_key(column))
        });
        let parent_index = parent.is_none().then(|| parent_index(list)).flatten();
        let (trace, depth) = (traces.first().copied(), depth(list));
        let has_outcome = list
            .columns
            .iter()
            .any(|column| column.words.has(&["status", "error", "success", "ok"]));
        let is_fine =
            |value: &Value| date_ns(value).is_some_and(|time_ns| time_ns % 1_000_000_000 != 0);
        let is_work = durations.iter().any(|column| column.words.is_duration_of_work())
            || starts.iter().chain(&ends).any(|column| column.mostly(is_fine))
            || trace.is_some() && !durations.is_empty()
            || has_outcome && durations.iter().any(|column| column.words.unit().is_some());
        let describes_calls =
            !names.is_empty() || starts.iter().any(|column| column.mostly(is_date));
        Some(Roles {
            names,
            starts,
            ends,
            durations,
            trace,
            parent,
            parent_index,
            depth,
            is_work,
            describes_calls,
        })
    }
}

/// Finds the column of parent references, and the column that resolves most of them.
fn parent<'a>(list: &'a RoleTable<'a>) -> Option<(&'a Column<'a>, &'a Column<'a>)> {
    /// Maximum number of candidate columns tried; few lists have more than one.
    const MAX_TRIED: usize = 4;
    let texts = |column: &'a Column<'a>| column.cells.iter().filter_map(|cell| text_of(cell.1));
    let is_id = |words: &Words| words.is_id() || words.has(&["name", "key", "index", "idx", "seq"]);
    list.columns.iter().filter(|column| column.words.is_parent()).take(MAX_TRIED).find_map(
        |parents| {
            let named: HashSet<String> = texts(parents).collect();
            let ids = ranked(list, |column| {
                let can_be = !column.words.is_parent()
                    && (is_id(&column.words) || column.words.rank_as_name().is_some());
                let own: HashSet<String> = can_be.then(|| texts(column).collect())?;
                let missing = named.difference(&own).count();
                // A trace id may equal its root's id, but occurs in several rows.
                let repeated = column.cells.len() - own.len();
                let has_span_references = column.words.has(&["trace"]) && repeated > 0;
                (missing < named.len() && !has_span_references)
                    .then_some(missing.saturating_mul(list.rows.len()) + repeated)
            });
            Some((parents, *ids.first()?))
        },
    )
}

/// Finds the column in which each row has the index of an earlier row, for rows without ids.
fn parent_index<'a>(list: &'a RoleTable<'a>) -> Option<&'a Column<'a>> {
    let is_earlier = |(row, place): &(usize, &Value)| {
        let own = list.rows.partition_point(|index| index < row);
        integer(place).is_some_and(|index| index <= own as i64)
    };
    let has_ids =
        list.columns.iter().any(|column| column.words.is_id() && !column.words.is_parent());
    list.columns
        .iter()
        .find(|column| !has_ids && column.words.is_parent() && column.cells.iter().all(is_earlier))
}

/// Finds the column that increases by one from a parent to its first child.
fn depth<'a>(list: &'a RoleTable<'a>) -> Option<&'a Column<'a>> {
    list.columns.iter().filter(|column| column.words.has(&["depth", "level", "indent"])).find(
        |column| {
            let depths: Option<Vec<i64>> =
                column.cells.iter().map(|cell| integer(cell.1)).collect();
            depths.is_some_and(|depths| {
                let steps = || depths.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
                matches!(depths.first(), Some(0 | 1))
                    && depths.iter().min() == depths.first()
                    && steps().max() == Some(1)
            })
        },
    )
}
