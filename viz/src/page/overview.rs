//! All requests in columnar form, for fast sorting and filtering in the browser.

use std::sync::OnceLock;

use foldhash::{HashMap, HashMapExt as _};
use raftlens_tracer::analysis::Place;
use raftlens_tracer::model::{TraceId, Value};

use super::content::Content;
use super::document::{
    CauseInfo, Cell, Column, DocumentRows as Columns, Op, Overview, Stacks, Work,
};
use super::findings::to_page_findings;
use super::reasons::Reason;
use super::requests::Request;
use super::values::{MAX_CELL, cell, truncate};

/// Maximum number of rows; more would not help, and would slow the browser.
pub(super) const MAX_ROWS: usize = 200_000;
/// Maximum number of filterable attributes.
const MAX_COLUMNS: usize = 100;
/// Maximum distinct values per attribute.
const MAX_VALUES: usize = 50_000;
/// Minimum ID prefix length, in characters.
const MIN_ID: usize = 8;

/// The requests that have a row.
pub(super) struct Rows<'a> {
    pub(super) requests: Vec<&'a Request>,
    /// Sampling interval: one in N normal requests is included.
    sample_interval: usize,
    /// The prefix length at which all IDs are distinct.
    id_length: usize,
    row_of: OnceLock<HashMap<TraceId, u32>>,
}

impl<'a> Rows<'a> {
    /// Selects all slow and failed requests, and as many others as fit.
    pub(super) fn select(page: &'a Content, max_rows: usize) -> Rows<'a> {
        let flagged = page.requests.iter().filter(|request| request.reason.is_some()).count();
        let normal = page.requests.len() - flagged;
        let sample_interval = normal.div_ceil(max_rows.saturating_sub(flagged).max(1)).max(1);
        let mut number = 0;
        let mut has_row = |request: &&Request| {
            number += usize::from(request.reason.is_none());
            request.reason.is_some() || number % sample_interval == 0
        };
        let requests: Vec<_> = page.requests.iter().filter(&mut has_row).collect();
        // Jaeger cannot look a trace up by a prefix.
        let id_length = if page.trace_url.is_some() { usize::MAX } else { id_length(&requests) };
        Rows { requests, sample_interval, id_length, row_of: OnceLock::new() }
    }

    pub(super) fn id(&self, trace: TraceId) -> String {
        let mut id = trace.to_string();
        id.truncate(self.id_length);
        id
    }

    pub(super) fn row(&self, trace: TraceId) -> Option<u32> {
        let all = || (0..).zip(&self.requests).map(|(row, it)| (it.trace_id, row)).collect();
        self.row_of.get_or_init(all).get(&trace).copied()
    }

    /// Returns the sorted rows of some traces, each as its distance from the one before.
    pub(super) fn encode<'t>(&self, traces: impl IntoIterator<Item = &'t TraceId>) -> Vec<u32> {
        let mut rows = Vec::from_iter(traces.into_iter().filter_map(|trace| self.row(*trace)));
        rows.sort_unstable();
        rows.dedup();

        let mut last = 0;
        rows.iter().map(|row| row - std::mem::replace(&mut last, *row)).collect()
    }

    pub(super) fn overview(&self, page: &'a Content) -> Overview<'a> {
        let counted = page.request_counts.iter().map(|bucket| bucket.start_ns);
        let base_ns =
            self.requests.iter().map(|request| request.start_ns).chain(counted).min().unwrap_or(0);
        let mut causes = ReasonInterner::default();
        let mut sentences = ReasonInterner::default();
        let mut places: HashMap<&[Place], usize> = HashMap::new();
        let mut rows = Columns::default();
        for request in &self.requests {
            let reason = request.reason.as_deref();
            rows.id.push(self.id(request.trace_id));
            rows.at.push(request.start_ns - base_ns);
            rows.took.push(request.duration_ns);
            rows.median.push(request.p50_ns.unwrap_or(0));
            rows.op.push(request.operation);
            rows.why.push(reason.map_or(-1, |reason| causes.intern(&reason.cause, reason)));
            rows.sentence
                .push(reason.map_or(-1, |reason| sentences.intern(&reason.sentence, reason)));
            let next = places.len();
            rows.place.push(
                *places.entry(reason.map_or(&[][..], |reason| &reason.at_fault)).or_insert(next),
            );
            rows.slow.push(request.is_slow.into());
            rows.failed.push(request.has_failed.into());
            rows.spans.push(request.spans);
            rows.kept.push(request.is_kept.into());
        }
        let ops = page.operations.list.iter();
        Overview {
            version: page.version,
            title: &page.title,
            base_ns: base_ns.to_string(),
            spans: page.spans,
            requests: page.indexed_requests.unwrap_or(page.requests.len()),
            streamed: page.indexed_requests.is_some(),
            every: self.sample_interval,
            rows,
            all: page.counted(base_ns),
            ops: ops
                .map(|operation| Op { service: &operation.service, name: &operation.name })
                .collect(),
            whys: causes
                .reasons
                .iter()
                .map(|reason| CauseInfo {
                    cause: &reason.cause,
                    title: &reason.title,
                    next: &reason.next,
                    tail: reason.is_tail,
                })
                .collect(),
            sentences: sentences.reasons.iter().map(|reason| &*reason.sentence).collect(),
            limits: page.thresholds.clone(),
            reads: page.reads(),
            log_url: page.log_url.as_deref(),
            trace_url: page.trace_url.as_deref(),
            answers: to_page_findings(&page.findings, self, base_ns),
            baseline: page.baseline_latency.as_ref(),
            budgets: &page.budgets,
            columns: self.columns(),
            notes: &page.notes,
            live: page.live.as_ref(),
        }
    }

    /// The attributes that most requests have and that differ, each as one column.
    fn columns(&self) -> Vec<Column> {
        let mut indices: HashMap<&str, usize> = HashMap::new();
        let mut keys: Vec<Occurrences<'_>> = Vec::new();
        for (row, request) in self.requests.iter().enumerate() {
            for (key, value) in &request.values {
                let at = *indices.entry(key).or_insert(keys.len());
                if at == keys.len() {
                    keys.push(Occurrences { key, rows: 0, values: Vec::new() });
                }
                let Some(known) = keys.get_mut(at) else { continue };
                known.rows += usize::from(known.values.last().is_none_or(|(last, _)| *last != row));
                known.values.push((row, value));
            }
        }
        keys.sort_by_key(|key| std::cmp::Reverse(key.rows));
        keys.iter().filter_map(|key| key.column(self.requests.len())).take(MAX_COLUMNS).collect()
    }

    pub(super) fn work(&self, page: &Content) -> Work {
        let mut work = Work {
            version: page.version,
            start: vec![0],
            op: Vec::new(),
            ns: Vec::new(),
            stacks: Stacks {
                frames: page.operations.frames.list.clone(),
                start: vec![0],
                ..Stacks::default()
            },
        };
        for request in &self.requests {
            for part in &request.work {
                work.op.push(part.operation);
                work.ns.push(part.ns);
            }
            work.start.push(work.op.len() as u32);
            work.stacks.frame.extend(request.stacks.iter().map(|(frame, _)| frame));
            work.stacks.ns.extend(request.stacks.iter().map(|(_, ns)| ns));
            work.stacks.start.push(work.stacks.ns.len() as u32);
        }
        work
    }
}

/// The values of one attribute, by row.
struct Occurrences<'a> {
    key: &'a str,
    /// The number of rows that have it.
    rows: usize,
    values: Vec<(usize, &'a Value)>,
}

impl Occurrences<'_> {
    /// None if all `rows` have the same values, or if there are too many values.
    fn column(&self, rows: usize) -> Option<Column> {
        let mut numbers: HashMap<String, (i32, usize)> = HashMap::new();
        let mut column = Column {
            key: truncate(self.key, MAX_CELL),
            values: Vec::new(),
            of: vec![-1; rows],
            more: Vec::new(),
        };
        for (row, value) in &self.values {
            let cell = cell(value, MAX_CELL);
            let text = match &cell {
                Cell::Text(text) => text.clone(),
                Cell::Whole(number) => number.to_string(),
                Cell::Number(number) => number.to_string(),
            };
            let next = column.values.len();
            let (number, last_row) = numbers.entry(text).or_insert((next as i32, usize::MAX));
            // Values that differ in their type, or behind the cut, are one here.
            if std::mem::replace(last_row, *row) == *row {
                continue;
            }
            if *number as usize == next {
                if next >= MAX_VALUES {
                    return None;
                }
                column.values.push(cell);
            }
            match column.of.get_mut(*row) {
                Some(first @ -1) => *first = *number,
                _ => column.more.push((*row, *number)),
            }
        }
        let is_constant = self.rows + column.more.len() == rows * column.values.len();
        (!is_constant).then_some(column)
    }
}

/// Reasons indexed by text, in order of first occurrence.
#[derive(Default)]
struct ReasonInterner<'a> {
    numbers: HashMap<&'a str, i32>,
    reasons: Vec<&'a Reason>,
}

impl<'a> ReasonInterner<'a> {
    fn intern(&mut self, text: &'a str, reason: &'a Reason) -> i32 {
        let next = self.reasons.len() as i32;
        let number = *self.numbers.entry(text).or_insert(next);
        if number == next {
            self.reasons.push(reason);
        }
        number
    }
}

/// Returns the prefix length at which all IDs are distinct.
fn id_length(requests: &[&Request]) -> usize {
    let mut ids: Vec<u128> = requests.iter().map(|request| request.trace_id.0).collect();
    ids.sort_unstable();
    let same = |pair: &[u128]| match pair {
        [a, b] if a != b => (a ^ b).leading_zeros() as usize / 4,
        _ => 0,
    };
    (ids.windows(2).map(same).max().unwrap_or(0) + 1).max(MIN_ID)
}
