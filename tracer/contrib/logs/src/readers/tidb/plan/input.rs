//! Reads `EXPLAIN ANALYZE` output. Each table becomes a statement, with the preceding text as its
//! SQL. The output has no timestamp, so it is dated today.

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::internal::format::{SkipCounts, parse_duration};
use raftlens_model::TraceSet;

use super::super::fields::Field;
use super::super::record::Record;
use super::super::{ReadStatements, Statements};
use super::Plan;
use super::printed::Table;

const DAY_SECONDS: u64 = 86_400;

/// Returns whether `prefix` has an executed plan.
pub(crate) fn is_plan(prefix: &[u8]) -> bool {
    let has = |text: &str| memchr::memmem::find(prefix, text.as_bytes()).is_some();
    (has("operator info") || has("actRows")) && has("execution info") && has("time:")
}

/// Reader for plans. They are small, so all are parsed at the end of the input.
pub(crate) struct PlanReader {
    statements: Statements,
    /// When the day began, in nanoseconds since the Unix epoch.
    day_ns: u64,
}

impl PlanReader {
    /// Creates a reader that dates plans on the day of `now`.
    pub(crate) fn new(now: SystemTime) -> PlanReader {
        let days = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() / DAY_SECONDS;
        let day_ns = days.saturating_mul(DAY_SECONDS * 1_000_000_000);
        PlanReader { statements: Statements::default(), day_ns }
    }

    /// Adds the plan that starts at `first_line`, given the texts before and after it.
    fn take(
        &mut self,
        (text, mut table): (&str, Table),
        first_line: u64,
        [before, after]: [&str; 2],
        traces: &mut TraceSet,
    ) {
        let Some(plan) = Plan::from_field(text) else { return };

        // Without the timers of an operator in TiDB, its requests would pass for time of TiDB itself.
        table.finish();
        if table.is_cut_off {
            self.statements.unread.truncated += 1;
            if plan.operators.last().is_some_and(|last| !last.is_in_store) {
                return;
            }
        }

        // A plan omits what ran during planning. The client's own time is rounded, and so counts only
        // if the plan leaves most of it open.
        let footer = after.lines().next().map(str::trim);
        let waited_ns = footer.and_then(client_ns).filter(|ns| *ns / 2 > plan.took_ns());
        let took_ns = waited_ns.unwrap_or(plan.took_ns());

        let took = format!("{took_ns}ns");
        let mut record = Record::new(first_line);
        record.footer = footer.filter(|_| waited_ns.is_some());
        record.set(Field::Took, &took, 0);
        record.set(Field::Plan, text, 0);
        record.ended_ns = self.day_ns.checked_add(took_ns);
        self.statements.add(&record, &sql(before), traces);
    }
}

/// Parses the last line of the `mysql` client, such as `3 rows in set (1 min 9.35 sec)`, to nanoseconds.
fn client_ns(footer: &str) -> Option<u64> {
    let (_, took) = footer.split_once(" in set")?.1.rsplit_once('(')?;
    let units = [(" hours", "h"), (" hour", "h"), (" min", "m"), (" sec", "s"), (" ", "")];
    let took = took.strip_suffix(')')?.to_owned();
    parse_duration(&units.iter().fold(took, |took, (word, unit)| took.replace(word, unit)))
}

/// Extracts the statement from console output: the text after the last `explain analyze`, without
/// prompts.
fn sql(before: &str) -> String {
    let lines = before.lines().map(|line| line.trim().trim_start_matches("-> "));
    let text = lines.filter(|line| !line.starts_with("+--")).collect::<Vec<_>>().join(" ");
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
        // Offset and line number of the table's start.
        let mut begin: Option<(usize, u64)> = None;
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            let belongs = table.take(line, number);
            match begin {
                None if belongs => begin = Some((at, number)),
                Some((from, first_line)) if !belongs => {
                    let told = text.get(before..from).unwrap_or_default();
                    self.take(
                        (text.get(from..at).unwrap_or_default(), table),
                        first_line,
                        [told, line],
                        traces,
                    );
                    (table, before, begin) = (Table::default(), at, None);
                }
                _ => {}
            }
            at += line.len();
        }
        if let Some((from, first_line)) = begin {
            let told = text.get(before..from).unwrap_or_default();
            self.take(
                (text.get(from..).unwrap_or_default(), table),
                first_line,
                [told, ""],
                traces,
            );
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_statement_precedes_its_plan() {
        let before =
            "mysql> use shop;\nmysql> EXPLAIN ANALYZE select *\n    -> from carts;\n+----+\n";
        assert_eq!(sql(before), "select * from carts;");
        assert_eq!(sql("+----+\n"), "");
    }
}
