//! All requests in columnar form, for fast sorting and filtering in the browser.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_tracer::model::ArcStr;
use raftlens_tracer::sorting::Order as _;

use super::Page;
use super::answers::answers;
use super::document::{Cell, Column, Op, Overview, Rows as Columns, Why, Work};
use super::reasons::Reason;
use super::requests::Request;
use super::values::{MAX_CELL, cell, shortened};

/// Maximum number of rows; more would not help, and would slow the browser.
pub(super) const MAX_ROWS: usize = 200_000;
/// Maximum number of filterable attributes.
const MAX_COLUMNS: usize = 60;
/// Maximum distinct values per attribute.
const MAX_VALUES: usize = 50_000;
/// Prefixes of attributes that do not describe a request, such as code location and
/// instrumentation.
const SILENT: [&str; 5] = ["code.", "thread.", "telemetry.", "otel.", "busy_ns"];
/// Minimum ID prefix length, in characters.
const MIN_ID: usize = 8;

/// The requests that have a row.
pub(super) struct Rows<'a> {
    pub(super) requests: Vec<&'a Request>,
    /// Sampling interval: one in N normal requests is included.
    every: usize,
    /// The prefix length at which all IDs are distinct.
    id_length: usize,
}

impl<'a> Rows<'a> {
    /// Selects all slow and failed requests, and as many others as fit.
    pub(super) fn of(page: &'a Page, max_rows: usize) -> Rows<'a> {
        let wrong = page.requests.iter().filter(|request| request.reason.is_some()).count();
        let normal = page.requests.len() - wrong;
        let every = normal.div_ceil(max_rows.saturating_sub(wrong).max(1)).max(1);
        let mut number = 0;
        let mut has_row = |request: &&Request| {
            number += usize::from(request.reason.is_none());
            request.reason.is_some() || number % every == 0
        };
        let requests: Vec<_> = page.requests.iter().filter(&mut has_row).collect();
        let id_length = id_length(&requests);
        Rows { requests, every, id_length }
    }

    pub(super) fn id(&self, request: &Request) -> String {
        let mut id = request.trace_id.to_string();
        id.truncate(self.id_length);
        id
    }

    pub(super) fn overview(&self, page: &'a Page) -> Overview<'a> {
        let counted = page.all.iter().map(|bucket| bucket.start_ns);
        let base_ns =
            self.requests.iter().map(|request| request.start_ns).chain(counted).min().unwrap_or(0);
        let mut whys = Numbered::default();
        let mut sentences = Numbered::default();
        let mut rows = Columns::default();
        for request in &self.requests {
            let reason = request.reason.as_deref();
            rows.id.push(self.id(request));
            rows.at.push(request.start_ns - base_ns);
            rows.took.push(request.took_ns);
            rows.op.push(request.operation);
            rows.why.push(reason.map_or(-1, |reason| whys.number(&reason.cause, reason)));
            rows.sentence
                .push(reason.map_or(-1, |reason| sentences.number(&reason.sentence, reason)));
            rows.slow.push(request.is_slow.into());
            rows.failed.push(request.has_failed.into());
            rows.spans.push(request.spans);
            rows.kept.push(request.is_kept.into());
        }
        let ops = page.operations.known.iter();
        Overview {
            version: page.version,
            title: &page.title,
            base_ns: base_ns.to_string(),
            spans: page.spans,
            requests: page.requests.len(),
            every: self.every,
            rows,
            all: page.counted(base_ns),
            ops: ops
                .map(|operation| Op { service: &operation.service, name: &operation.name })
                .collect(),
            whys: whys
                .found
                .iter()
                .map(|reason| Why {
                    cause: &reason.cause,
                    title: &reason.title,
                    next: &reason.next,
                })
                .collect(),
            sentences: sentences.found.iter().map(|reason| &*reason.sentence).collect(),
            limits: page.limits(),
            reads: page.reads(),
            log_url: page.log_url.as_deref(),
            answers: page.answers.as_deref().map(|reasons| answers(reasons, self, base_ns)),
            columns: self.columns(),
            notes: &page.notes,
            live: page.live.as_ref(),
        }
    }

    /// The attributes that most requests have and that differ, each as one column.
    fn columns(&self) -> Vec<Column> {
        let mut found: HashMap<&str, usize> = HashMap::new();
        let mut keys: Vec<(&ArcStr, usize, usize)> = Vec::new();
        for (key, _) in self.requests.iter().flat_map(|request| &request.values) {
            let next = keys.len();
            let at = *found.entry(key).or_insert(next);
            match keys.get_mut(at) {
                Some((_, count, _)) => *count += 1,
                None => keys.push((key, 1, next)),
            }
        }
        let is_silent = |key: &str| SILENT.iter().any(|prefix| key.starts_with(prefix));
        keys.retain(|(key, ..)| !is_silent(key));
        keys.order_by_key(|(_, count, order)| (std::cmp::Reverse(*count), *order));
        let columns = keys.iter().filter_map(|(key, ..)| self.column(key));
        columns.take(MAX_COLUMNS).collect()
    }

    /// None if all requests have the same value.
    fn column(&self, key: &ArcStr) -> Option<Column> {
        let mut numbers: HashMap<String, i32> = HashMap::new();
        let mut values: Vec<Cell> = Vec::new();
        let mut of = Vec::with_capacity(self.requests.len());
        for request in &self.requests {
            let Some((_, value)) = request.values.iter().find(|(known, _)| known == key) else {
                of.push(-1);
                continue;
            };
            let cell = cell(value, MAX_CELL);
            let text = match &cell {
                Cell::Text(text) => text.clone(),
                Cell::Whole(number) => number.to_string(),
                Cell::Number(number) => number.to_string(),
            };
            let next = values.len();
            let number = *numbers.entry(text).or_insert(next as i32);
            if number as usize == next {
                if next >= MAX_VALUES {
                    return None;
                }
                values.push(cell);
            }
            of.push(number);
        }
        let is_same = values.len() < 2 && !of.contains(&-1);
        (!is_same).then(|| Column { key: shortened(key, 120), values, of })
    }

    pub(super) fn work(&self, page: &Page) -> Work {
        let mut work = Work {
            version: page.version,
            start: vec![0],
            op: Vec::new(),
            ns: Vec::new(),
            calls: Vec::new(),
        };
        for it in &self.requests {
            for part in &it.work {
                work.op.push(part.operation);
                work.ns.push(part.ns);
                work.calls.push(part.calls);
            }
            work.start.push(work.op.len() as u32);
        }
        work
    }
}

/// Reasons indexed by text, in order of first occurrence.
#[derive(Default)]
struct Numbered<'a> {
    numbers: HashMap<&'a str, i32>,
    found: Vec<&'a Reason>,
}

impl<'a> Numbered<'a> {
    fn number(&mut self, text: &'a str, reason: &'a Reason) -> i32 {
        let next = self.found.len() as i32;
        let number = *self.numbers.entry(text).or_insert(next);
        if number == next {
            self.found.push(reason);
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
