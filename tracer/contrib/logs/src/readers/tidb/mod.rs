//! Converts TiDB's slow statements to traces, from the slow log of versions 3 to 8 or from the
//! system tables derived from it (`rows.rs`).
//!
//! A log record starts with `# Time: `, followed by lines of fields (`record.rs`, `fields.rs`),
//! some with nested details (`details.rs`), and then the SQL text. The fields yield a latency
//! breakdown (`statement.rs`), which becomes spans (`spans.rs`). The logged execution plan
//! (`plan/`) has finer timers of the reads (`request_times.rs`), and can also be read on its own.

mod details;
pub(super) mod fields;
pub(super) mod plan;
pub(super) mod reader;
pub(super) mod record;
mod request_times;
mod rows;
mod spans;
pub(super) mod statement;
mod store_request;

use memchr::memchr_iter;
use raftlens_formats::internal::format::{SkipCounts, parse_time_field};
use raftlens_model::{NodeEvent, TraceSet};

use crate::readers::records::identity::Identity;
use crate::readers::records::node::EventRecord;
use crate::readers::syntax::brackets::Pair;
use fields::Field;
use record::{Record, continues, next_statement, take_fields};
use spans::{ReaderState, Slowest, Stores};

pub(crate) use plan::{PlanReader, is_plan};

pub(crate) use rows::{RowsReader, are_rows};

/// Service name of TiDB.
const SERVICE: &str = "TiDB";
/// Maximum statement length in bytes; the rest is skipped.
const STATEMENT_BYTES_MAX: usize = 4 << 20;
/// Maximum number of servers per input; further ones are merged.
const SERVERS_MAX: usize = 1_000;
/// The upper bits of a TSO timestamp are milliseconds since 1970.
const TIMESTAMP_SHIFT: u32 = 18;

/// Whether `prefix` has statements of TiDB's slow log.
pub(crate) fn is_slow_log(prefix: &[u8]) -> bool {
    /// Fields that MySQL's slow log does not have.
    const OWN: [&str; 5] =
        ["# Txn_start_ts: ", "# Parse_time: ", "# Digest: ", "# Num_cop_tasks: ", "# Cop_"];
    next_statement(prefix).is_some()
        && OWN.iter().any(|own| memchr::memmem::find(prefix, own.as_bytes()).is_some())
}

/// A server whose statements are read.
struct Server {
    instance: String,
    identity: Identity,
    /// End time and line number of its first statement, and end time of its last.
    first: (u64, u64),
    last_ns: u64,
}

/// Converts statements from any source to traces.
#[derive(Default)]
pub(crate) struct Statements {
    servers: Vec<Server>,
    stores: Stores,
    slowest: Slowest,
    unread: SkipCounts,
}

impl Statements {
    /// Adds the trace of a statement; one without a time or a duration is counted as skipped.
    pub(super) fn add(&mut self, record: &Record<'_>, sql: &str, traces: &mut TraceSet) {
        // Borders and footers of a table have no digits in these columns.
        let has_digits = |field| record.text(field).contains(|char: char| char.is_ascii_digit());
        let is_statement = [Field::Took, Field::StartTs, Field::Digest].into_iter().any(has_digits)
            || record.text(Field::Time).contains(':');
        let is_added = self.try_add(record, sql, traces).is_some();
        self.unread.skipped += usize::from(is_statement && !is_added);
        self.unread.truncated += usize::from(is_added && record.has_truncated_plan());
    }

    /// Returns the counts of unusable statements since the last call.
    pub(super) fn take_skipped(&mut self) -> SkipCounts {
        std::mem::take(&mut self.unread)
    }

    fn try_add(&mut self, record: &Record<'_>, sql: &str, traces: &mut TraceSet) -> Option<()> {
        let took_ns = record.ns(Field::Took);
        let logged = parse_time_field(record.text(Field::Time), 1970).map(|log_time| log_time.ns);
        let logged = record.ended_ns.or(logged);
        // An excerpt of the log may lack the record's first line.
        let parse_step_start =
            || (record.number(Field::StartTs) >> TIMESTAMP_SHIFT).checked_mul(1_000_000);
        let end_ns = logged
            .or_else(|| parse_step_start().filter(|time_ns| *time_ns > 0)?.checked_add(took_ns))?;
        if took_ns == 0 || took_ns > end_ns {
            return None;
        }
        let instance = record.text(Field::Instance);
        let known = self.servers.iter().position(|server| server.instance == instance);
        let at = known.unwrap_or_else(|| {
            if self.servers.len() < SERVERS_MAX {
                self.servers.push(Server {
                    instance: instance.to_owned(),
                    identity: Identity::new(
                        SERVICE,
                        Some(instance).filter(|name| !name.is_empty()),
                    ),
                    first: (end_ns, record.first_line),
                    last_ns: end_ns,
                });
            }
            self.servers.len() - 1
        });
        let server = self.servers.get_mut(at)?;
        server.last_ns = server.last_ns.max(end_ns);
        let known = ReaderState {
            identity: &mut server.identity,
            stores: &mut self.stores,
            slowest: &mut self.slowest,
        };
        spans::statement(record, sql, (end_ns - took_ns, end_ns), known, traces);
        Some(())
    }

    /// Adds a statement from the server log, which uses the same field names, with its timestamp
    /// and line number.
    pub(super) fn add_fields(
        &mut self,
        fields: &[Pair<'_>],
        at_ns: u64,
        line: u64,
        traces: &mut TraceSet,
    ) {
        let took = store_request::took(fields);
        let mut record = Record::new(line);
        for (name, value) in fields {
            if let Some(field) = Field::from_name(name) {
                record.set(field, value, 0);
                record.names.extend(took.is_some().then_some((field, &**name)));
            }
        }
        if let Some(took) = &took {
            store_request::complete(&mut record, took);
        }
        record.ended_ns = Some(at_ns).filter(|at_ns| *at_ns > 0);
        self.add(&record, record.text(Field::Query), traces);
    }

    /// Emits the time range of each server's log.
    pub(super) fn finish(&mut self, traces: &mut TraceSet) {
        for server in &mut self.servers {
            let (start_ns, line) = server.first;
            let range_ns = (start_ns.min(server.last_ns), server.last_ns);
            let log = EventRecord::new(NodeEvent::Log, range_ns, line);
            crate::readers::records::spans::event(&mut server.identity, &log, traces);
        }
        self.servers.clear();
    }

    /// Resets the resource indices after a batch was emitted.
    pub(super) fn reset_batch(&mut self) {
        self.servers.iter_mut().for_each(|server| server.identity.reset_resource());
        self.stores.forget();
    }
}

/// An incremental reader of statements.
pub(crate) trait ReadStatements: Send {
    /// Reads complete statements of `bytes` until there are `spans_max` spans. Returns the bytes
    /// consumed and whether more input is needed.
    fn advance(&mut self, bytes: &[u8], traces: &mut TraceSet, spans_max: usize) -> (usize, bool);

    /// Reads the last statement at the end of the input.
    fn finish(&mut self, rest: &[u8], traces: &mut TraceSet);

    /// Resets the resource indices after a batch was emitted.
    fn reset_batch(&mut self);

    /// Returns the counts of unusable statements since the last call.
    fn take_skipped(&mut self) -> SkipCounts;
}

/// Incremental reader for the slow log.
#[derive(Default)]
pub(crate) struct SlowLogReader {
    statements: Statements,
    /// Number of lines consumed.
    lines: u64,
    /// Number of spans in an earlier batch, used to preallocate the next.
    batch_spans: usize,
}

impl ReadStatements for SlowLogReader {
    fn advance(&mut self, bytes: &[u8], traces: &mut TraceSet, spans_max: usize) -> (usize, bool) {
        self.batch_spans = self.batch_spans.max(traces.spans.len());
        if traces.spans.is_empty() {
            traces.spans.reserve(self.batch_spans);
        }
        let mut at = 0;
        while traces.spans.len() < spans_max {
            let rest = bytes.get(at..).unwrap_or_default();
            match self.read_statement(rest, rest.len() > STATEMENT_BYTES_MAX, traces) {
                Some(taken) if taken > 0 => at += taken,
                _ => return (at, true),
            }
        }
        self.batch_spans = traces.spans.len();
        (at, false)
    }

    fn finish(&mut self, rest: &[u8], traces: &mut TraceSet) {
        let mut rest = rest;
        while let Some(taken) = self.read_statement(rest, true, traces).filter(|taken| *taken > 0) {
            rest = rest.get(taken..).unwrap_or_default();
        }
        self.statements.finish(traces);
    }

    fn reset_batch(&mut self) {
        self.statements.reset_batch();
    }

    fn take_skipped(&mut self) -> SkipCounts {
        self.statements.take_skipped()
    }
}

impl SlowLogReader {
    /// Reads `bytes` up to the next statement. Returns the bytes consumed, or `None` if the
    /// statement may continue.
    fn read_statement(
        &mut self,
        bytes: &[u8],
        is_end: bool,
        traces: &mut TraceSet,
    ) -> Option<usize> {
        let mut record = Record::new(self.lines + 1);
        let (mut fields_bytes, mut fields_lines) = take_fields(bytes, &mut record);
        let mut behind = bytes.get(fields_bytes..).unwrap_or_default();
        let mut next = next_statement(behind);
        let mut is_rejoined = false;
        let rejoin;
        if fields_lines > 0
            && let Some(at) = next
            && continues(behind.get(at..).unwrap_or_default())
        {
            is_rejoined = true;
            rejoin = record::rejoin(bytes, fields_bytes);
            record = Record::new(self.lines + 1);
            take_fields(&rejoin.text, &mut record);
            (fields_bytes, fields_lines) = rejoin.taken;
            behind = bytes.get(fields_bytes..).unwrap_or_default();
            next = next_statement(behind);
        }
        let text_bytes = next.or(is_end.then_some(behind.len()))?;
        let text = behind.get(..text_bytes).unwrap_or_default();
        self.lines += fields_lines + memchr_iter(b'\n', text).count() as u64;
        self.statements.unread.rejoined += usize::from(is_rejoined);
        if fields_lines > 0 {
            let text = text.get(..text.len().min(STATEMENT_BYTES_MAX)).unwrap_or_default();
            let shown = text.get(..text.len().min(4_096)).unwrap_or_default();
            let sql = String::from_utf8_lossy(shown);
            self.statements.add(&record, without_use(&sql), traces);
        }
        Some(fields_bytes + text_bytes)
    }
}

/// Strips the `use shop;` that precedes a statement after a database change.
fn without_use(sql: &str) -> &str {
    let sql = sql.trim();
    let is_use = sql.get(..4).is_some_and(|prefix| prefix.eq_ignore_ascii_case("use "));
    let behind = sql.split_once(";\n").map(|(_, behind)| behind.trim());
    behind.filter(|sql| is_use && !sql.is_empty()).unwrap_or(sql)
}
