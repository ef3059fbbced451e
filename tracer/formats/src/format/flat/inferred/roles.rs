//! Which columns of a list have the names, the times and the ids of spans, by their words and their values.

use std::collections::HashSet;

use super::lists::{Column, List};
use crate::format::flat::durations::{number, stated};
use crate::format::flat::key_words::Words;
use crate::format::flat::record::{integer, text_of};
use crate::format::flat::request_names::is_name;
use crate::format::flat::span_times::{FIRST_NS, LAST_NS};
use crate::format::flat::times::moment;
use raftlens_model::Value;
use raftlens_model::sorting::Order as _;

/// Columns that can play one role, the surest first: lines of several kinds may each have their own.
pub(super) type Ranked<'a> = Vec<&'a Column<'a>>;

/// What the columns of a list are to its spans.
pub(super) struct Roles<'a> {
    pub(super) names: Ranked<'a>,
    pub(super) starts: Ranked<'a>,
    pub(super) ends: Ranked<'a>,
    pub(super) durations: Ranked<'a>,
    pub(super) trace: Option<&'a Column<'a>>,
    /// A column that names callers, and the one that has what it says.
    pub(super) caller: Option<(&'a Column<'a>, &'a Column<'a>)>,
    /// A column that names callers by their places in the list.
    pub(super) place_of_caller: Option<&'a Column<'a>>,
    /// How many calls are around a row, where each stands behind its caller.
    pub(super) depth: Option<&'a Column<'a>>,
    /// Whether it says something that songs, subtitles and meetings do not.
    pub(super) is_work: bool,
    /// Whether it says what was done or when, which a column of measurements does not.
    pub(super) tell_calls: bool,
}

/// The time that a value is, if it is a date at which spans can have been recorded.
pub(super) fn date_ns(value: &Value) -> Option<u64> {
    moment(value).map(|it| it.0).filter(|it| (FIRST_NS..LAST_NS).contains(it))
}

fn is_date(value: &Value) -> bool {
    date_ns(value).is_some()
}

fn is_amount(value: &Value) -> bool {
    number(value).is_some_and(|it| it >= 0.0)
}

fn is_duration(value: &Value) -> bool {
    /// In nanoseconds a quarter of an hour; from here on, numbers are dates in milliseconds.
    const MOST: f64 = 1e12;
    number(value).is_some_and(|it| (0.0..MOST).contains(&it)) || stated(value).is_some()
}

fn ranked<'a>(list: &'a List<'a>, rank: impl Fn(&'a Column<'a>) -> Option<usize>) -> Ranked<'a> {
    let mut found: Vec<_> = list.columns.iter().filter_map(|it| Some((rank(it)?, it))).collect();
    found.order_by_key(|(rank, it)| (it.outer.is_some(), *rank, usize::MAX - it.cells.len()));
    found.into_iter().map(|it| it.1).collect()
}

impl<'a> Roles<'a> {
    /// `None` if the rows of the list are no calls that took time.
    pub(super) fn of(list: &'a List<'a>) -> Option<Self> {
        let is_time = |it: &Column<'_>| it.mostly(|value| is_date(value) || is_amount(value));
        let durations = ranked(list, |it| {
            let is_it = it.words.is_duration() && !it.words.is_start() && it.mostly(is_duration);
            let is_whole = it.words.has(&["total"]) || it.words.is(&["duration", "latency"]);
            // What says its unit itself, as `25ms` does, is a duration under any name.
            let is_stated = |value: &Value| {
                value.as_str().is_some_and(|it| !it.contains(':')) && stated(value).is_some()
            };
            let is_told = || it.words.may_be_measured() && it.mostly(is_stated);
            is_it.then_some(usize::from(!is_whole)).or_else(|| is_told().then_some(2))
        });
        let starts = ranked(list, |it| match &it.words {
            words if words.is_start() => is_time(it).then_some(0),
            words if words.is_end() || words.is_duration() && !it.mostly(is_date) => None,
            words if words.is(&["t", "ts", "offset"]) => is_time(it).then_some(1),
            words => (words.is_time() && it.mostly(is_date)).then_some(1),
        });
        let has_start = starts.first().is_some_and(|it| it.words.is_start());
        let ends = ranked(list, |it| {
            let is_it = it.words.is_end() && !it.words.is_duration_of_work();
            (is_it && (has_start && is_time(it) || it.mostly(is_date))).then_some(0)
        });
        let is_of_sums =
            list.columns.iter().any(|it| it.outer.is_none() && it.words.is_statistic());
        if is_of_sums || durations.is_empty() && (!has_start || ends.is_empty()) {
            return None;
        }
        let names = ranked(list, |it| it.words.rank_as_name().filter(|_| it.mostly(is_name)));
        let caller = caller(list);
        // The id by which callers are named is that of a span, whatever it is called.
        let is_of_spans = |it: &Column<'a>| caller.is_some_and(|(_, ids)| std::ptr::eq(it, ids));
        let is_text = |value: &Value| text_of(value).is_some();
        let traces = ranked(list, |it| {
            it.words.rank_as_trace().filter(|_| it.mostly(is_text) && !is_of_spans(it))
        });
        let place_of_caller = caller.is_none().then(|| place_of_caller(list)).flatten();
        let (trace, depth) = (traces.first().copied(), depth(list));
        let has_outcome =
            list.columns.iter().any(|it| it.words.has(&["status", "error", "success", "ok"]));
        let is_fine = |value: &Value| date_ns(value).is_some_and(|it| it % 1_000_000_000 != 0);
        let is_work = durations.iter().any(|it| it.words.is_duration_of_work())
            || starts.iter().chain(&ends).any(|it| it.mostly(is_fine))
            || trace.is_some() && !durations.is_empty()
            || has_outcome && durations.iter().any(|it| it.words.unit().is_some());
        let tell_calls = !names.is_empty() || starts.iter().any(|it| it.mostly(is_date));
        Some(Roles {
            names,
            starts,
            ends,
            durations,
            trace,
            caller,
            place_of_caller,
            depth,
            is_work,
            tell_calls,
        })
    }
}

/// The column that names callers, with that in which most of them are found.
fn caller<'a>(list: &'a List<'a>) -> Option<(&'a Column<'a>, &'a Column<'a>)> {
    /// Few lists have more than one.
    const MAX_TRIED: usize = 4;
    let texts = |it: &'a Column<'a>| it.cells.iter().filter_map(|cell| text_of(cell.1));
    let is_id = |words: &Words| words.is_id() || words.has(&["name", "key", "index", "idx", "seq"]);
    list.columns.iter().filter(|it| it.words.is_caller()).take(MAX_TRIED).find_map(|callers| {
        let named: HashSet<String> = texts(callers).collect();
        let ids = ranked(list, |it| {
            let can_be =
                !it.words.is_caller() && (is_id(&it.words) || it.words.rank_as_name().is_some());
            let own: HashSet<String> = can_be.then(|| texts(it).collect())?;
            let missing = named.difference(&own).count();
            // The id of a trace may be that of its root, and is in more rows than one.
            let repeated = it.cells.len() - own.len();
            let is_of_trace = it.words.has(&["trace"]) && repeated > 0;
            (missing < named.len() && !is_of_trace)
                .then_some(missing.saturating_mul(list.rows.len()) + repeated)
        });
        Some((callers, *ids.first()?))
    })
}

/// The column of callers in which each row has the place of an earlier one, where rows have no ids.
fn place_of_caller<'a>(list: &'a List<'a>) -> Option<&'a Column<'a>> {
    let is_earlier = |(row, place): &(usize, &Value)| {
        let own = list.rows.partition_point(|it| it < row);
        integer(place).is_some_and(|it| it <= own as i64)
    };
    let has_ids = list.columns.iter().any(|it| it.words.is_id() && !it.words.is_caller());
    list.columns
        .iter()
        .find(|it| !has_ids && it.words.is_caller() && it.cells.iter().all(is_earlier))
}

/// The column that counts up by one from a caller to what it called first.
fn depth<'a>(list: &'a List<'a>) -> Option<&'a Column<'a>> {
    list.columns.iter().filter(|it| it.words.has(&["depth", "level", "indent"])).find(|it| {
        let depths: Option<Vec<i64>> = it.cells.iter().map(|cell| integer(cell.1)).collect();
        depths.is_some_and(|depths| {
            let steps = || depths.windows(2).map(|it| it[1].saturating_sub(it[0]));
            matches!(depths.first(), Some(0 | 1))
                && depths.iter().min() == depths.first()
                && steps().max() == Some(1)
        })
    })
}
