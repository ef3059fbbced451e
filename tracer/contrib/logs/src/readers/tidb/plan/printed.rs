//! Parses a printed plan: a table, or vertical format (`\G`).

use super::cells::Delimiter;
use super::{OPERATORS_MAX, Operator};

/// A column of a printed plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Column {
    Id,
    ExpectedRows,
    Rows,
    Task,
    Object,
    Info,
    What,
    Disk,
    Other,
}

impl Column {
    fn from_name(name: &str) -> Column {
        match name.trim().to_ascii_lowercase().replace('_', " ").as_str() {
            "id" => Column::Id,
            // 3.0 has expected rows as `count`.
            "estrows" | "count" => Column::ExpectedRows,
            "actrows" => Column::Rows,
            "task" => Column::Task,
            "access object" => Column::Object,
            "execution info" => Column::Info,
            "operator info" => Column::What,
            "disk" => Column::Disk,
            _ => Column::Other,
        }
    }
}

/// Returns the delimiter and the columns, if a line is a header.
fn header(line: &str) -> Option<(Delimiter, Vec<Column>)> {
    Delimiter::ALL.into_iter().find_map(|delimiter| {
        let cells = delimiter.split(line);
        let columns = Vec::from_iter(cells.iter().map(|cell| Column::from_name(cell)));
        let has = |column| columns.contains(&column);
        let is_header =
            has(Column::Id) && has(Column::Task) && (has(Column::What) || has(Column::Info));
        is_header.then_some((delimiter, columns))
    })
}

/// An operator above the current line of a plan.
#[derive(Debug)]
struct Ancestor {
    printed_depth: usize,
    depth: usize,
    is_last_child: bool,
}

/// Line-by-line parser for a printed plan.
#[derive(Debug, Default)]
pub(super) struct Table {
    columns: Vec<Column>,
    delimiter: Delimiter,
    /// Whether an empty line follows each line, as after a wrong conversion of line ends.
    is_double_spaced: bool,
    /// A row whose cells go on in the next line.
    open: String,
    /// The number of its last line.
    open_line: u64,
    /// The operator being assembled from vertical format.
    vertical: Operator,
    /// The path to the latest operator, from its root.
    path: Vec<Ancestor>,
    pub(super) operators: Vec<Operator>,
    /// Whether the text ends within its last row.
    pub(super) is_cut_off: bool,
}

impl Table {
    /// Parses a line and returns whether it belongs to the table.
    pub(super) fn take(&mut self, line: &str, number: u64) -> bool {
        if self.operators.len() >= OPERATORS_MAX {
            return true;
        }
        if self.columns.is_empty() {
            let Some(found) = header(line) else { return self.take_column(line, number) };
            (self.delimiter, self.columns) = found;
            return true;
        }

        if line.trim().is_empty() {
            self.is_double_spaced |= self.operators.is_empty();
            return self.is_double_spaced || !self.open.is_empty();
        }
        let is_border = ["+-", "--"].iter().any(|start| line.trim_start().starts_with(start))
            && line.contains('+');
        if is_border && self.open.is_empty() {
            return true;
        }
        if self.open.is_empty() && !self.delimiter.may_be_row(line) {
            return false;
        }

        // Rows copied from a narrow window are wrapped over several lines.
        self.open.push_str(line.trim_end_matches(['\r', '\n']));
        self.open_line = number;
        let is_short = self.delimiter.split(&self.open).len() < self.columns.len();
        if !(is_short && self.open.trim_start().starts_with('|')) {
            self.take_open_row();
        }
        true
    }

    /// Adds the operator of the row that has been collected.
    fn take_open_row(&mut self) {
        let mut cells = self.delimiter.split(&std::mem::take(&mut self.open));

        // Between runs of spaces, an empty cell cannot be seen. Most operators access no object.
        if self.delimiter == Delimiter::Spaces
            && let Some(at) = self.columns.iter().position(|column| *column == Column::Object)
            && cells.get(at).is_some_and(|cell| cell.contains("time:") || cell.contains("_task:"))
        {
            cells.insert(at, String::new());
        }

        let mut operator = Operator { line: self.open_line, ..Operator::default() };
        for (column, cell) in self.columns.iter().zip(&cells) {
            operator.set(*column, cell);
        }

        // No cell follows one that is cut off.
        let last_needed = self.columns.iter().position(|column| *column == Column::Info);
        self.is_cut_off = last_needed
            .is_some_and(|at| cells.len() <= at + 1 && cells.len() < self.columns.len())
            && !operator.name.is_empty();
        self.push(operator);
    }

    /// Parses a line of vertical format: ` execution info: time:1.2s, loops:2`.
    fn take_column(&mut self, line: &str, number: u64) -> bool {
        if line.starts_with("***") && line.contains(". row ***") {
            let operator = std::mem::take(&mut self.vertical);
            self.push(operator);
            return true;
        }
        let Some((name, value)) = line.split_once(':') else { return false };
        let column = Column::from_name(name);
        if column == Column::Id {
            self.vertical.line = number;
        }
        self.vertical.set(column, value.strip_prefix(' ').unwrap_or(value));
        column != Column::Other || name.trim() == "memory"
    }

    /// Adds the last operator, at the end of the table.
    pub(super) fn finish(&mut self) {
        if !self.open.is_empty() {
            self.take_open_row();
        }
        let operator = std::mem::take(&mut self.vertical);
        self.push(operator);
    }

    fn push(&mut self, mut operator: Operator) {
        // The rule below the header of a Markdown table has no letters.
        if operator.name.contains(char::is_alphabetic) {
            operator.depth = self.enter(&operator);
            self.operators.push(operator);
        }
    }

    /// Adds an operator to the path, and returns its depth.
    ///
    /// A plan that was copied from a web page may have lost indentation. No sibling follows a last child
    /// (`└─`), so a branch at its depth is its child.
    fn enter(&mut self, operator: &Operator) -> usize {
        let printed_depth = operator.depth;
        while let Some(above) = self.path.last() {
            let is_parent = above.printed_depth < printed_depth
                || above.printed_depth == printed_depth
                    && above.is_last_child
                    && operator.branch.is_some();
            if is_parent {
                break;
            }
            self.path.pop();
        }

        let depth = self.path.last().map_or(printed_depth, |parent| parent.depth + 1);
        let is_last_child = operator.branch == Some('└');
        self.path.push(Ancestor { printed_depth, depth, is_last_child });
        depth
    }
}

impl Operator {
    fn set(&mut self, column: Column, cell: &str) {
        let text = cell.trim();
        match column {
            Column::Id => {
                // Whatever precedes the name is indentation: the lines of the tree, in any encoding.
                let name = cell.trim_start_matches(|sign: char| !sign.is_ascii_alphabetic());
                let indentation = &cell[..cell.len() - name.len()];

                // A cell between bars begins with a blank.
                self.depth = indentation.chars().count() / 2;
                self.branch = indentation.chars().find(|sign| matches!(sign, '├' | '└'));
                name.trim_end().clone_into(&mut self.name);
            }
            Column::ExpectedRows => self.estimated_rows = text.parse().unwrap_or(0.0),
            Column::Rows => self.rows = text.parse().ok(),
            Column::Task => self.is_in_store = !text.is_empty() && text != "root",
            Column::Object => text.clone_into(&mut self.object),
            Column::Info => {
                text.clone_into(&mut self.info);
                // Up to 3.1 the row count is in this cell.
                let rows = text.rsplit_once("rows:").and_then(|(_, rows)| rows.parse().ok());
                self.rows = self.rows.or(rows);
            }
            Column::What => {
                text.clone_into(&mut self.operator_info);
                if self.object.is_empty() {
                    object_in(text).clone_into(&mut self.object);
                }
            }
            Column::Disk => text.clone_into(&mut self.disk),
            Column::Other => {}
        }
    }
}

/// Extracts `table:orders, index:by_day(day)` from the start of the operator info.
pub(super) fn object_in(operator_info: &str) -> &str {
    if !operator_info.starts_with("table:") {
        return "";
    }
    let mut depth = 0_usize;
    for (at, sign) in operator_info.bytes().enumerate() {
        match sign {
            b'(' => depth += 1,
            b')' => depth = depth.saturating_sub(1),
            b',' if depth == 0 => {
                let next = operator_info.get(at + 1..).unwrap_or_default().trim_start();
                if !next.starts_with("index:") && !next.starts_with("partition:") {
                    return operator_info.get(..at).unwrap_or(operator_info);
                }
            }
            _ => {}
        }
    }
    operator_info
}

/// The operators of a printed plan, whose first line has the number 0.
pub(super) fn operators(text: &str) -> Vec<Operator> {
    let mut table = Table::default();
    for (number, line) in (0..).zip(text.lines()) {
        table.take(line, number);
    }
    table.finish();
    table.operators
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRAWN: &str = "\
+------------------+---------+---------+-----------+--------------+-------------------+---------------+--------+------+
| id               | estRows | actRows | task      | access object | execution info   | operator info | memory | disk |
+------------------+---------+---------+-----------+--------------+-------------------+---------------+--------+------+
| Limit_3          | 1.00    | 1       | root      |              | time:1.5s, loops:2 | offset:0     | N/A    | N/A  |
| └─TableReader_4  | 1.00    | 9       | root      |              | time:1.4s, loops:1,
 cop_task: {num: 1} | data:Scan | N/A    | N/A  |
|   └─TableScan_5  | 1.00    | 9       | cop[tikv] | table:carts  | tikv_task:{time:0s} |             | N/A    | N/A  |
+------------------+---------+---------+-----------+--------------+-------------------+---------------+--------+------+
3 rows in set (1.50 sec)
";

    #[test]
    fn a_plan_is_read_in_each_form() {
        let drawn = operators(DRAWN);
        let names: Vec<_> =
            drawn.iter().map(|operator| (operator.depth, &*operator.name)).collect();
        assert_eq!(names, [(0, "Limit_3"), (1, "TableReader_4"), (2, "TableScan_5")]);
        assert_eq!(drawn[1].info, "time:1.4s, loops:1, cop_task: {num: 1}");
        assert_eq!((drawn[2].is_in_store, &*drawn[2].object), (true, "table:carts"));
        let tabs = "\tid\ttask\testRows\toperator info\tactRows\texecution info\tmemory\tdisk\n\
                    \tLimit_3\troot\t1\toffset:0\t1\ttime:1.5s, loops:2\tN/A\tN/A\n\
                    \t└─TableReader_4\troot\t1\tdata:Scan\t9\ttime:1.4s, loops:1\tN/A\tN/A\n";
        let tabs = operators(tabs);
        assert_eq!(
            (tabs[1].depth, tabs[1].rows, &*tabs[1].info),
            (1, Some(9), "time:1.4s, loops:1")
        );
        let vertical = "*************************** 1. row ***************************\n\
                        \x20           id: Limit_3\n          task: root\nexecution info: time:1.5s, loops:2\n\
                        *************************** 2. row ***************************\n\
                        \x20           id: └─TableReader_4\n          task: root\nexecution info: time:1.4s\n";
        let vertical = operators(vertical);
        assert_eq!(vertical.len(), 2);
        assert_eq!((vertical[1].depth, &*vertical[1].name), (1, "TableReader_4"));
    }

    fn depths(plan: &str) -> Vec<usize> {
        operators(plan).iter().map(|operator| operator.depth).collect()
    }

    #[test]
    fn a_table_needs_no_outer_bars() {
        for rule in ["+-----+------+-----+", "------+------+-----"] {
            let plan = format!(
                "id | task | execution info\n{rule}\nSort_1 | root | time:2s\n\
                 └─TableReader_2 | root | time:1s\n(2 rows)\n"
            );

            let found = operators(&plan);
            assert_eq!(depths(&plan), [0, 1]);
            assert_eq!((&*found[1].name, &*found[1].info), ("TableReader_2", "time:1s"));
        }
    }

    #[test]
    fn lost_indentation_makes_no_sibling_of_a_last_child() {
        let plan = |ids: [&str; 6]| {
            let rows = ids.map(|id| format!("| {id} | root | time:1s |\n")).concat();
            format!("| id | task | execution info |\n{rows}")
        };

        let whole = ["Join_1", "├─A_2", "│ └─B_3", "│   └─C_4", "└─D_5", "  └─E_6"];
        let collapsed = ["Join_1", "├─A_2", "│ └─B_3", "│ └─C_4", "└─D_5", "└─E_6"];
        assert_eq!(depths(&plan(whole)), [0, 1, 2, 3, 1, 2]);
        assert_eq!(depths(&plan(collapsed)), [0, 1, 2, 3, 1, 2]);
    }

    #[test]
    fn access_object_is_the_prefix_of_operator_info() {
        assert_eq!(object_in("table:a, index:i(b, c), range:[1,1]"), "table:a, index:i(b, c)");
        assert_eq!(object_in("table:a, keep order:false"), "table:a");
        assert_eq!(object_in("inner join"), "");
    }
}
