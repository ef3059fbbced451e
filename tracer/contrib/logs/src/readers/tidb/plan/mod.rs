//! The execution plan of a statement with its operator timings, from `EXPLAIN ANALYZE`
//! (`printed.rs`) or the slow log (`encoded.rs` and, from 6.2 on, `binary.rs`).
//!
//! An operator's time includes that of its children; the remainder is its self time. Operators that
//! send store requests also report their timers (`statistics.rs`), which divide that further
//! (`requests.rs`).

mod binary;
mod cells;
mod encoded;
mod input;
mod printed;
mod requests;
mod statistics;

pub(crate) use input::{PlanReader, is_plan};
pub(in crate::readers) use requests::Reader;

use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::internal::text::byte_prefix;

use super::fields::Field;
use super::record::Record;
use super::request_times::{share, sum};
use super::statement::{Evidence, Phase};
use statistics::{Statistics, Timer};

/// Maximum number of operators; longer plans are truncated.
const OPERATORS_MAX: usize = 2_000;
/// A cardinality misestimate is reported from this ratio of actual to estimated rows, and this
/// minimum number of rows.
const ROWS_TIMES: f64 = 100.0;
const ROWS_MIN: u64 = 10_000;
/// Maximum length of the reported operator info, in bytes.
const INFO_BYTES_MAX: usize = 160;

/// An operator of an execution plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::readers) struct Operator {
    /// Depth below the root operator.
    depth: usize,
    /// The corner before its id in a printed plan: `└` for a last child, and otherwise `├`.
    branch: Option<char>,
    /// The operator id, such as `HashJoin_23`.
    name: String,
    /// Whether it ran in a store rather than in TiDB.
    is_in_store: bool,
    /// Estimated and actual row counts.
    estimated_rows: f64,
    rows: Option<u64>,
    /// The access object, such as `table:orders, index:by_day(day)`.
    object: String,
    /// The operator info.
    operator_info: String,
    /// The execution info: runtime statistics.
    info: String,
    statistics: Statistics,
    /// What it wrote to disk, such as `412.7 MB` or `N/A`.
    disk: String,
    /// Its line number.
    line: u64,
}

impl Operator {
    /// Returns its duration including children, if TiDB measured it.
    fn took_ns(&self) -> Option<u64> {
        // Before `tikv_task`, a store's own time had the same name.
        if self.is_in_store && !self.statistics.has_requests() {
            return None;
        }
        self.statistics.get(Timer::Operator)
    }

    fn is_in_tiflash(&self) -> bool {
        self.info.contains("tiflash_task")
    }

    /// Formats the operator as `HashJoin_23 (inner join, equal:[eq(a, b)])`.
    fn words(&self) -> String {
        let operator_info = if self.object.is_empty() { &self.operator_info } else { &self.object };
        match abbreviate(operator_info) {
            "" => self.name.clone(),
            operator_info => format!("{} ({operator_info})", self.name),
        }
    }

    /// Formats the operator with its runtime statistics.
    pub(super) fn evidence(&self) -> String {
        format!("{}: {}", self.words(), abbreviate(&self.info))
    }
}

/// The time of an operator without its children, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct SelfTime {
    /// As the operator measured it, on any number of threads.
    measured_ns: u64,
    /// Its part of the statement's duration.
    given_ns: u64,
}

/// An execution plan, with its operators in pre-order.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::readers) struct Plan {
    operators: Vec<Operator>,
}

impl Plan {
    /// The plan in a field of the slow log, or in a column of `cluster_slow_query`.
    pub(super) fn from_field(text: &str) -> Option<Plan> {
        let compressed =
            |function| text.strip_prefix(function)?.strip_prefix("('")?.split('\'').next();
        let mut operators = if let Some(compressed) = compressed("tidb_decode_plan") {
            encoded::operators(compressed)?
        } else if let Some(compressed) = compressed("tidb_decode_binary_plan") {
            binary::operators(&encoded::decompress(compressed)?)
        } else {
            printed::operators(text)
        };
        for operator in &mut operators {
            operator.statistics = Statistics::parse(&operator.info);
        }
        Some(Plan { operators }).filter(|plan| !plan.operators.is_empty())
    }

    /// Returns the total duration in nanoseconds.
    pub(super) fn took_ns(&self) -> u64 {
        let roots = [0].into_iter().chain(self.subqueries());
        roots.filter_map(|at| self.operators.get(at)?.took_ns()).fold(0, u64::saturating_add)
    }

    /// Returns the first timed operator of each further tree. A subquery runs before the main tree,
    /// whereas a common table expression is part of the time of its reader.
    fn subqueries(&self) -> Vec<usize> {
        let top = self.operators.first().map_or(0, |first| first.depth);
        let (mut roots, mut is_wanted) = (Vec::new(), false);
        for (at, operator) in self.operators.iter().enumerate().skip(1) {
            if operator.depth <= top {
                is_wanted = operator.name.contains("SubQuery");
            }
            if is_wanted && operator.took_ns().is_some() {
                roots.push(at);
                is_wanted = false;
            }
        }
        roots
    }

    /// Returns whether the plan consists only of point gets without statistics, as they were up to 4.0.
    pub(super) fn is_untimed_get(&self) -> bool {
        self.took_ns() == 0
            && self.operators.iter().all(|operator| operator.name.contains("Point_Get"))
    }

    /// Returns each operator's self time, scaled to a total of `took_ns`.
    fn self_times(&self, took_ns: u64) -> Vec<SelfTime> {
        let mut callers = Vec::with_capacity(self.operators.len());
        let mut below_ns = vec![0_u64; self.operators.len()];
        let mut path: Vec<usize> = Vec::new();
        for (at, operator) in self.operators.iter().enumerate() {
            while path.last().is_some_and(|index| self.operators[*index].depth >= operator.depth) {
                path.pop();
            }
            // A common table expression follows the plan that reads it.
            let reads_it =
                |other: &Operator| other.operator_info.contains(&format!("data:{}", operator.name));
            let known = self.operators.get(..at).unwrap_or_default();
            let caller = path.last().copied().or_else(|| known.iter().position(reads_it));
            callers.push(caller);
            if let Some(ns) = operator.took_ns() {
                path.push(at);
                if let Some(sum) = caller.and_then(|caller| below_ns.get_mut(caller)) {
                    *sum = sum.saturating_add(ns);
                }
            }
        }
        let (subqueries, all_ns) = (self.subqueries(), self.took_ns());
        let mut given_ns = vec![0_u64; self.operators.len()];
        let mut self_times = Vec::with_capacity(self.operators.len());
        for (at, operator) in self.operators.iter().enumerate() {
            let given = match callers[at] {
                None if at == 0 && subqueries.is_empty() => took_ns,
                None if at == 0 || subqueries.contains(&at) => {
                    share(operator.took_ns().unwrap_or(0), took_ns, all_ns)
                }
                None => 0,
                Some(caller) => {
                    // Concurrent operators share the wall time.
                    let caller_ns = self.operators[caller].took_ns().unwrap_or(0);
                    let ns = operator.took_ns().unwrap_or(0);
                    share(ns, given_ns[caller], caller_ns.max(below_ns[caller]))
                }
            };
            given_ns[at] = given;

            let whole_ns = operator.took_ns().unwrap_or(0);
            let measured_ns = whole_ns.saturating_sub(below_ns[at]);
            self_times
                .push(SelfTime { measured_ns, given_ns: share(measured_ns, given, whole_ns) });
        }
        self_times
    }

    fn reader(&self, at: usize) -> Reader<'_> {
        Reader::new(&self.operators[at], &self.operators[at + 1..])
    }

    /// Returns the phases of the plan within `took_ns`. `statement` has the fields of its record.
    ///
    /// The operators that take less than `min_ns` have one phase for each step together: a table may have
    /// hundreds of partitions, each with its reader.
    pub(super) fn phases<'a>(
        &'a self,
        took_ns: u64,
        min_ns: u64,
        statement: &Record<'a>,
    ) -> Vec<Phase<'a>> {
        let (mut phases, mut pooled) = (Vec::new(), Vec::new());
        for (at, time) in self.self_times(took_ns).into_iter().enumerate() {
            if time.given_ns == 0 {
                continue;
            }

            let own = self.reader(at).phases(time, statement);
            if time.given_ns >= min_ns {
                phases.extend(own);
            } else {
                pool(own, &mut pooled);
            }
        }
        phases.extend(pooled);
        phases
    }

    /// Returns the sum of the waits and the work that its requests report, in nanoseconds.
    pub(super) fn reported_ns(&self) -> u64 {
        let timed = (0..self.operators.len()).filter(|at| self.operators[*at].took_ns().is_some());
        let times = timed.map(|at| self.reader(at).times());
        sum(times.flat_map(|times| [times.backoff_ns, times.wait_ns, times.process_ns]))
    }

    /// Returns how much of its duration can be the wait for pessimistic locks, in nanoseconds.
    pub(super) fn locking_ns(&self) -> u64 {
        let times = self.operators.iter().zip(self.self_times(self.took_ns()));
        sum(times
            .map(|(operator, time)| operator.write_fields().ns(Field::Locks).min(time.given_ns)))
    }

    /// Returns the details of the slowest request for pessimistic locks; empty if it has none.
    pub(super) fn slowest_lock_request(&self) -> &str {
        let details =
            self.operators.iter().map(|operator| operator.write_fields().text(Field::LockRpc));
        details.into_iter().find(|text| !text.is_empty()).unwrap_or_default()
    }

    /// Returns the total of a store counter.
    pub(super) fn count(&self, field: Field) -> u64 {
        let total = requests::count(&self.operators, field);
        if total > 0 || field != Field::ProcessedKeys {
            return total;
        }

        // Without `scan_detail`, each row of a scan in TiKV was a key.
        let scans =
            self.operators.iter().filter(|it| it.name.contains("Scan") && !it.is_in_tiflash());
        scans.filter_map(|scan| scan.rows).fold(0, u64::saturating_add)
    }

    /// Describes the slowest operator and its store. `store` is the slowest store if the plan names
    /// none.
    pub(super) fn longest(&self, store: &str) -> Option<String> {
        let took_ns = self.took_ns();
        let own = self.self_times(took_ns).into_iter().map(|time| time.given_ns);
        let (at, ns) = own.enumerate().max_by_key(|(_, ns)| *ns)?;
        let (own, took) = (write_duration(ns), write_duration(took_ns));
        let operator = self.operators.get(at)?;
        let store = match operator.info.split_once("store: ") {
            Some((_, named)) => named.split([',', '}']).next().unwrap_or_default(),
            None if operator.statistics.has_requests() => store,
            None => "",
        };
        let on = if store.is_empty() { "" } else { ", slowest on " };
        let words = operator.words();
        (ns > 0).then(|| format!("{own} of {took} were spent in {words}{on}{store}"))
    }

    /// Returns the index and row count of the operator whose rows were underestimated most.
    fn worst_estimate(&self) -> Option<(usize, u64)> {
        let misestimates = self.operators.iter().enumerate().filter_map(|(index, operator)| {
            let rows = operator.rows.filter(|rows| *rows >= ROWS_MIN)?;
            let ratio = rows as f64 / operator.estimated_rows.max(1.0);
            (ratio >= ROWS_TIMES).then_some((ratio, index, rows))
        });
        misestimates
            .max_by(|one, two| one.0.total_cmp(&two.0))
            .map(|(_, index, rows)| (index, rows))
    }

    /// Describes an operator that returned far more rows than estimated.
    pub(super) fn misestimate(&self) -> Option<String> {
        let (index, rows) = self.worst_estimate()?;
        let operator = self.operators.get(index)?;
        let (name, expected) = (operator.words(), operator.estimated_rows.max(1.0));
        Some(format!("{name} gave {rows} rows where {expected:.0} had been expected"))
    }

    /// Describes the first operator that wrote its rows to disk.
    pub(super) fn spill(&self) -> Option<String> {
        let has_bytes = |disk: &str| disk.contains(|digit| matches!(digit, '1'..='9'));
        let operator = self.operators.iter().find(|operator| has_bytes(&operator.disk))?;
        Some(format!("{} spilled {} to disk", operator.name, abbreviate(&operator.disk)))
    }
}

/// Truncates `text` for display.
fn abbreviate(text: &str) -> &str {
    byte_prefix(text, INFO_BYTES_MAX)
}

/// Adds the innermost phases of one operator to those of the same step in `pooled`.
fn pool<'a>(phases: Vec<Phase<'a>>, pooled: &mut Vec<Phase<'a>>) {
    let mut phases = phases.into_iter().peekable();
    while let Some(phase) = phases.next() {
        if !phase.is_subphase && phases.peek().is_some_and(|next| next.is_subphase) {
            continue;
        }

        let Some(known) = pooled.iter_mut().find(|known| known.step == phase.step) else {
            pooled.push(Phase { is_subphase: false, ..phase });
            continue;
        };
        known.ns += phase.ns;
        known.is_scaled |= phase.is_scaled;
        if known.step != StoreStep::Backoff && known.reason != phase.reason {
            StoreStep::SEVERAL.clone_into(&mut known.reason);
        }
    }
}

impl<'a> Phase<'a> {
    /// Creates a phase with an operator as its evidence.
    fn from_operator(step: StoreStep, ns: u64, operator: &'a Operator) -> Phase<'a> {
        Phase {
            step,
            ns,
            reason: operator.name.clone(),
            store: "",
            region: 0,
            line: operator.line,
            evidence: Evidence::Operator(operator),
            is_subphase: false,
            is_scaled: false,
        }
    }
}
