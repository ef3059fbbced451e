//! What `EXPLAIN ANALYZE` answered, as an input: each table becomes a statement, with what stands before it as
//! its text. It says no time, and is taken to be of today.

use std::time::{SystemTime, UNIX_EPOCH};

use super::super::fields::Field;
use super::super::record::Record;
use super::super::{ReadStatements, Statements};
use super::Plan;
use super::written::Table;
use crate::logs::Unread;
use raftlens_model::TraceSet;

const DAY_SECONDS: u64 = 86_400;

/// Whether `prefix` has a plan that ran.
pub(crate) fn is_plan(prefix: &[u8]) -> bool {
    let has = |text: &str| memchr::memmem::find(prefix, text.as_bytes()).is_some();
    has("operator info") && has("execution info") && has("time:")
}

/// Reads plans, all at the end: they are small.
pub(crate) struct PlanReader {
    statements: Statements,
    /// When the day began, in nanoseconds since the Unix epoch.
    day_ns: u64,
}

impl PlanReader {
    /// A reader of what was answered on the day of `now`.
    pub(crate) fn new(now: SystemTime) -> PlanReader {
        let days = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() / DAY_SECONDS;
        let day_ns = days.saturating_mul(DAY_SECONDS * 1_000_000_000);
        PlanReader { statements: Statements::default(), day_ns }
    }

    /// Takes a plan that begins in this line, with what stood before it.
    fn take(&mut self, text: &str, first_line: u64, before: &str, traces: &mut TraceSet) {
        let Some(plan) = Plan::of_field(text) else { return };
        let took_ns = plan.took_ns();
        let took = format!("{took_ns}ns");
        let mut record = Record::new(first_line);
        record.set(Field::Took, &took, 0);
        record.set(Field::Plan, text, 0);
        record.ended_ns = self.day_ns.checked_add(took_ns);
        self.statements.add(&record, &sql(before), traces);
    }
}

/// The statement among lines of a console: behind the last `explain analyze`, without prompts.
fn sql(before: &str) -> String {
    let lines = before.lines().map(|line| line.trim().trim_start_matches("-> "));
    let text = lines.collect::<Vec<_>>().join(" ");
    let small = text.to_ascii_lowercase();
    let behind = small.rfind("explain analyze").map(|at| at + "explain analyze".len());
    behind.and_then(|at| text.get(at..)).unwrap_or_default().trim().to_owned()
}

impl ReadStatements for PlanReader {
    fn advance(&mut self, _bytes: &[u8], _traces: &mut TraceSet, _max: usize) -> (usize, bool) {
        (0, true)
    }

    fn finish(&mut self, rest: &[u8], traces: &mut TraceSet) {
        let text = String::from_utf8_lossy(rest);
        let (mut table, mut at, mut before) = (Table::default(), 0, 0);
        // Where the table begins, and in which line.
        let mut begin: Option<(usize, u64)> = None;
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            let belongs = table.take(line, number);
            match begin {
                None if belongs => begin = Some((at, number)),
                Some((from, first_line)) if !belongs => {
                    let told = text.get(before..from).unwrap_or_default();
                    self.take(text.get(from..at).unwrap_or_default(), first_line, told, traces);
                    (table, before, begin) = (Table::default(), at, None);
                }
                _ => {}
            }
            at += line.len();
        }
        if let Some((from, first_line)) = begin {
            let told = text.get(before..from).unwrap_or_default();
            self.take(text.get(from..).unwrap_or_default(), first_line, told, traces);
        }
        self.statements.finish(traces);
    }

    fn batch_is_taken(&mut self) {
        self.statements.batch_is_taken();
    }

    fn take_unread(&mut self) -> Unread {
        self.statements.take_unread()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_statement_stands_before_its_plan() {
        let before =
            "mysql> use shop;\nmysql> EXPLAIN ANALYZE select *\n    -> from carts;\n+----+\n";
        assert_eq!(sql(before), "select * from carts; +----+");
        assert_eq!(sql("+----+\n"), "");
    }
}
