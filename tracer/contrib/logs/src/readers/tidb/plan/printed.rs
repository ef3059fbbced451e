//! Parses a printed plan: a table with bars, tab-separated cells, or vertical format (`\G`).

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

/// Parses the columns, if the cells are a header.
fn columns(cells: &[&str]) -> Option<Vec<Column>> {
    let columns: Vec<Column> = cells.iter().map(|cell| Column::from_name(cell)).collect();
    let has = |column| columns.contains(&column);
    (has(Column::Id) && has(Column::Task) && (has(Column::What) || has(Column::Info)))
        .then_some(columns)
}

/// The cells of a line: between bars, or with tabs in between.
fn cells(line: &str) -> Vec<&str> {
    let line = line.trim_end_matches(['\r', '\n']);

    // The result of `tidb_decode_plan()` is a single cell with tabs in it.
    let has_tabs = line.matches('\t').count() > line.matches('|').count();
    if has_tabs {
        return line.split('\t').collect();
    }

    // Some clients draw bars only between the cells.
    let Some(inner) = line.trim().strip_prefix('|') else { return line.split('|').collect() };
    inner.strip_suffix('|').unwrap_or(inner).split('|').collect()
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
    /// A row whose cells go on in the next line.
    open: String,
    /// The operator being assembled from vertical format.
    vertical: Operator,
    /// The path to the latest operator, from its root.
    path: Vec<Ancestor>,
    pub(super) operators: Vec<Operator>,
}

impl Table {
    /// Parses a line and returns whether it belongs to the table.
    pub(super) fn take(&mut self, line: &str, number: u64) -> bool {
        if self.operators.len() >= OPERATORS_MAX {
            return true;
        }
        if self.columns.is_empty() {
            let found = columns(&cells(line));
            let is_found = found.is_some();
            self.columns = found.unwrap_or_default();
            return is_found || self.take_column(line, number);
        }
        let is_border = ["+-", "--"].iter().any(|start| line.trim_start().starts_with(start))
            && line.contains('+');
        if is_border && self.open.is_empty() {
            return true;
        }
        let is_row = line.contains(['|', '\t']);
        if !is_row && self.open.is_empty() {
            return false;
        }
        // Rows copied from a narrow window are wrapped over several lines.
        self.open.push_str(line.trim_end_matches(['\r', '\n']));
        let row = std::mem::take(&mut self.open);
        let found = cells(&row);
        if found.len() < self.columns.len() && row.trim_start().starts_with('|') {
            self.open = row;
            return true;
        }
        let mut operator = Operator { line: number, ..Operator::default() };
        for (column, cell) in self.columns.iter().zip(found) {
            operator.set(*column, cell);
        }
        self.push(operator);
        true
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

    /// Returns the operators at the end of the table.
    pub(super) fn finish(&mut self) -> Vec<Operator> {
        let operator = std::mem::take(&mut self.vertical);
        self.push(operator);
        std::mem::take(self).operators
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

        let depth = printed_depth.max(self.path.last().map_or(0, |parent| parent.depth + 1));
        let is_last_child = operator.branch == Some('└');
        self.path.push(Ancestor { printed_depth, depth, is_last_child });
        depth
    }
}

impl Operator {
    fn set(&mut self, column: Column, cell: &str) {
        let is_branch = |character: char| matches!(character, ' ' | '│' | '├' | '└' | '─');
        let text = cell.trim();
        match column {
            Column::Id => {
                let branches =
                    cell.trim_end().chars().take_while(|character| is_branch(*character)).count();
                // A cell between bars begins with a blank.
                self.depth = branches / 2;
                self.branch = text.chars().find(|character| matches!(character, '├' | '└'));
                self.name = text.trim_start_matches(is_branch).to_owned();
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
    table.finish()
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
