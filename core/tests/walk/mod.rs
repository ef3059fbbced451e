//! Checks a documented call chain against the code. The chain is a Markdown table with one row per
//! file, listing functions that call one another.

/// The cells of a table row.
pub(crate) fn cells(line: &str) -> Option<Vec<&str>> {
    let row = line.trim().strip_prefix('|')?.strip_suffix('|')?;
    Some(row.split('|').map(str::trim).collect())
}

/// One row of the call chain.
pub(crate) struct Step<'a> {
    pub(crate) file: &'a str,
    pub(crate) functions: Vec<&'a str>,
    /// The previous row only enqueued work, so it does not call this one.
    is_behind_queue: bool,
}

pub(crate) fn walk(page: &str) -> Vec<Step<'_>> {
    let rows = page.lines().filter_map(cells).filter(|cells| cells.len() == 3);
    let steps = rows.filter(|cells| cells[1].ends_with(".rs`")).map(|cells| Step {
        file: cells[1].trim_matches('`'),
        functions: cells[2].split(',').map(|name| name.trim().trim_matches('`')).collect(),
        is_behind_queue: cells[0].starts_with("queue"),
    });
    steps.collect()
}

/// The bodies of all functions with this name.
fn bodies<'a>(text: &'a str, function: &str) -> Vec<&'a str> {
    let signatures = ["(", "<"].map(|end| format!("fn {function}{end}"));
    let found = signatures.iter().flat_map(|signature| text.match_indices(signature.as_str()));
    let body = |(at, _): (usize, &str)| {
        let line = text[..at].rfind('\n').map_or(0, |end| end + 1);
        let indent = text[line..].len() - text[line..].trim_start().len();
        let end = text[at..].find(&format!("\n{}}}\n", " ".repeat(indent)))?;
        Some(&text[at..at + end])
    };
    found.filter_map(body).collect()
}

fn calls(body: &str, function: &str) -> bool {
    let is_call = |(at, _): (usize, &str)| {
        body[..at].ends_with(['.', ':', ' ', '(', '!']) && !body[..at].ends_with("fn ")
    };
    body.match_indices(&format!("{function}(")).any(is_call)
}

/// The differences between the call chain and the code.
pub(crate) fn walk_faults(
    steps: &[Step<'_>],
    read: impl Fn(&str) -> Option<String>,
) -> Vec<String> {
    let mut so_far: Vec<String> = Vec::new();
    let mut faults = Vec::new();
    for Step { file, functions, is_behind_queue } in steps {
        let Some(text) = read(file) else {
            faults.push(format!("there is no file {file}"));
            continue;
        };
        for (place, function) in functions.iter().enumerate() {
            let found = bodies(&text, function);
            if found.is_empty() {
                faults.push(format!("{file} has no function {function}"));
                continue;
            }
            let is_called = match place {
                0 => so_far.is_empty() || so_far.iter().any(|before| calls(before, function)),
                _ => so_far.last().is_some_and(|before| calls(before, function)),
            };
            if !(is_called || place == 0 && *is_behind_queue) {
                faults.push(format!("{file}: what comes before does not call {function}"));
            }
            so_far.push(found.join("\n"));
        }
    }
    faults
}

#[test]
fn a_wrong_walk_is_noticed() {
    let read = |file: &str| {
        let text = "impl A {\n    fn a(&self) {\n        self.b();\n    }\n\n    fn b(&self) {\n    }\n\n    \
                    fn c(&self) {\n    }\n}\n";
        (file == "a.rs").then(|| text.to_owned())
    };
    let faults =
        |row: &str| walk_faults(&walk(&format!("| x | `a.rs` | `a` |\n{row}\n")), read).len();
    assert_eq!(faults("| | `a.rs` | `b` |"), 0);
    assert_eq!(faults("| queue: x | `a.rs` | `c` |"), 0);
    assert_eq!(faults("| | `a.rs` | `c` |"), 1, "nobody calls it");
    assert_eq!(faults("| | `a.rs` | `b`, `c` |"), 1, "nor does the one before");
    assert_eq!(faults("| | `a.rs` | `d` |"), 1);
    assert_eq!(faults("| | `b.rs` | `b` |"), 1);
}
