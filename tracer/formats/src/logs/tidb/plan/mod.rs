//! The plan of a statement that ran: its operators with how long each took, as `EXPLAIN ANALYZE` prints them
//! (`written.rs`) and as the slow log carries them (`encoded.rs`, and from 6.2 on also `binary.rs`).
//!
//! An operator's time has that of the operators below it, so what is left is its own. Those that ask
//! stores tell what they waited for there, in words that become fields of the slow log (`requests.rs`).

mod binary;
mod encoded;
mod input;
mod requests;
mod written;

pub(crate) use input::{PlanReader, is_plan};

use super::fields::Field;
use super::statement::{Part, Says};
use crate::logs::time::parse_duration;
use raftlens_model::StoreStep;
use raftlens_model::duration::write_duration;

/// Plans with more operators are cut off.
const OPERATORS_MAX: usize = 2_000;
/// So many times more rows than expected, and at least so many, are worth a word.
const ROWS_TIMES: f64 = 100.0;
const ROWS_MIN: u64 = 10_000;
/// So much of what an operator does is told.
const TOLD_BYTES_MAX: usize = 160;

/// An operator.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::logs) struct Operator {
    /// How far it is below the first one.
    depth: usize,
    /// What it is called, such as `HashJoin_23`.
    name: String,
    /// It ran in a store, and not in TiDB.
    is_in_store: bool,
    /// Rows that TiDB had expected of it, and that it gave.
    expected_rows: f64,
    rows: Option<u64>,
    /// What it reads, such as `table:orders, index:by_day(day)`.
    object: String,
    /// What it does.
    what: String,
    /// What it counted while it ran.
    info: String,
    /// The line that tells it.
    line: u64,
}

impl Operator {
    /// How long it took with all below it, if that was measured in TiDB.
    fn took_ns(&self) -> Option<u64> {
        if self.is_in_store && !requests::asks_stores(&self.info) {
            return None;
        }
        let (_, behind) = self.info.split_once("time:")?;
        parse_duration(behind.split(',').next()?)
    }

    /// `HashJoin_23 (inner join, equal:[eq(a, b)])`.
    fn words(&self) -> String {
        let what = if self.object.is_empty() { &self.what } else { &self.object };
        match beginning(what) {
            "" => self.name.clone(),
            what => format!("{} ({what})", self.name),
        }
    }

    /// The same with what it counted.
    pub(super) fn says(&self) -> String {
        format!("{}: {}", self.words(), beginning(&self.info))
    }
}

/// A plan with its operators, each before those that it calls.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::logs) struct Plan {
    operators: Vec<Operator>,
}

impl Plan {
    /// The plan in a field of the slow log, or in a column of `cluster_slow_query`.
    pub(super) fn of_field(text: &str) -> Option<Plan> {
        let packed = |function| text.strip_prefix(function)?.strip_prefix("('")?.split('\'').next();
        let operators = if let Some(packed) = packed("tidb_decode_plan") {
            encoded::operators(packed)?
        } else if let Some(packed) = packed("tidb_decode_binary_plan") {
            binary::operators(&encoded::unpacked(packed)?)
        } else {
            written::operators(text)
        };
        Some(Plan { operators }).filter(|plan| !plan.operators.is_empty())
    }

    /// How long all of it took.
    pub(super) fn took_ns(&self) -> u64 {
        self.operators.first().and_then(Operator::took_ns).unwrap_or(0)
    }

    /// Whether it does nothing but to ask for single rows.
    pub(super) fn only_gets(&self) -> bool {
        self.operators.iter().all(|it| it.name.contains("Point_Get"))
    }

    /// How long each operator took itself, if all of them together had `took_ns`.
    fn own_ns(&self, took_ns: u64) -> Vec<u64> {
        let mut callers = Vec::with_capacity(self.operators.len());
        let mut below_ns = vec![0_u64; self.operators.len()];
        let mut path: Vec<usize> = Vec::new();
        for (at, operator) in self.operators.iter().enumerate() {
            while path.last().is_some_and(|it| self.operators[*it].depth >= operator.depth) {
                path.pop();
            }
            // A common table expression stands behind the plan that reads it.
            let reads_it = |it: &Operator| it.what.contains(&format!("data:{}", operator.name));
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
        let mut given_ns = vec![0_u64; self.operators.len()];
        let mut own_ns = Vec::with_capacity(self.operators.len());
        for (at, operator) in self.operators.iter().enumerate() {
            let given = match callers[at] {
                None if at == 0 => took_ns,
                None => 0,
                Some(caller) => {
                    // What ran side by side shares the time that passed.
                    let (whole, sum) = (given_ns[caller], below_ns[caller].max(1));
                    let ns = operator.took_ns().unwrap_or(0);
                    if sum <= whole { ns } else { share(ns, whole, sum) }
                }
            };
            given_ns[at] = given;
            own_ns.push(given.saturating_sub(below_ns[at]));
        }
        own_ns
    }

    /// The parts of the time of the statement that it was made for, which took `took_ns`.
    pub(super) fn parts(&self, took_ns: u64, least_ns: u64) -> Vec<Part<'_>> {
        let mut parts = Vec::new();
        for (at, own_ns) in self.own_ns(took_ns).into_iter().enumerate() {
            let Some(operator) = self.operators.get(at).filter(|_| own_ns >= least_ns) else {
                continue;
            };
            if requests::asks_stores(&operator.info) {
                parts.extend(requests::parts(self, at, own_ns));
                continue;
            }
            parts.push(Part::of_operator(StoreStep::Operator, own_ns, operator));
        }
        parts
    }

    /// How much of one thing the stores counted for it.
    pub(super) fn count(&self, field: Field) -> u64 {
        requests::count(&self.operators, field)
    }

    /// What of it took longest, and on which store: the slowest one is `store`, if the plan names none.
    pub(super) fn longest(&self, store: &str) -> Option<String> {
        let took_ns = self.took_ns();
        let own = self.own_ns(took_ns);
        let (at, ns) = own.iter().enumerate().max_by_key(|(_, ns)| **ns)?;
        let (own, took) = (write_duration(*ns), write_duration(took_ns));
        let operator = self.operators.get(at)?;
        let store = match operator.info.split_once("store: ") {
            Some((_, named)) => named.split([',', '}']).next().unwrap_or_default(),
            None if requests::asks_stores(&operator.info) => store,
            None => "",
        };
        let on = if store.is_empty() { "" } else { ", slowest on " };
        let words = operator.words();
        (*ns > 0).then(|| format!("{own} of {took} were spent in {words}{on}{store}"))
    }

    /// Where far more rows came than were expected.
    pub(super) fn surprise(&self) -> Option<String> {
        let surprises = self.operators.iter().filter_map(|it| {
            let rows = it.rows.filter(|rows| *rows >= ROWS_MIN)?;
            let times = rows as f64 / it.expected_rows.max(1.0);
            (times >= ROWS_TIMES).then_some((times, rows, it))
        });
        let (_, rows, it) = surprises.max_by(|one, two| one.0.total_cmp(&two.0))?;
        let (name, expected) = (it.words(), it.expected_rows.max(1.0));
        Some(format!("{name} gave {rows} rows where {expected:.0} had been expected"))
    }
}

/// As much of a text as is worth telling.
fn beginning(text: &str) -> &str {
    let mut end = text.len().min(TOLD_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.get(..end).unwrap_or_default()
}

/// The share that `ns` of `sum` has in `whole`.
fn share(ns: u64, whole: u64, sum: u64) -> u64 {
    u64::try_from(u128::from(ns) * u128::from(whole) / u128::from(sum.max(1))).unwrap_or(u64::MAX)
}

impl<'a> Part<'a> {
    /// A part that an operator tells.
    fn of_operator(step: StoreStep, ns: u64, operator: &'a Operator) -> Part<'a> {
        Part {
            step,
            ns,
            reason: operator.name.clone(),
            store: "",
            region: 0,
            line: operator.line,
            says: Says::Operator(operator),
            is_inside: false,
        }
    }
}
