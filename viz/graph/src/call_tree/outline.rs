//! Lists a tree of calls as indented text, from which an author chooses the steps of a chart.

use std::fmt::Write as _;

/// Depth at which the indentation stops growing, so that the text of a long chain stays linear in size.
const MAX_INDENT: usize = 60;

/// What an outline says of one call.
pub struct Row<Call> {
    pub is_drawn: bool,
    /// The columns before the indentation, with their padding.
    pub figures: String,
    /// Its name, as the options take it, and any remarks. Without one, it has no line.
    pub text: Option<String>,
    /// The calls below it, each with the number of levels that it is indented by.
    pub callees: Vec<(usize, Call)>,
}

/// Writes the rows of some roots and of all below them, depth first.
pub fn write<Call>(roots: Vec<Call>, mut row_of: impl FnMut(Call) -> Row<Call>) -> String {
    let mut outline = String::new();
    let mut open = Vec::from_iter(roots.into_iter().rev().map(|root| (0, root)));
    while let Some((depth, call)) = open.pop() {
        let Row { is_drawn, figures, text, callees } = row_of(call);
        open.extend(callees.into_iter().rev().map(|(levels, callee)| (depth + levels, callee)));

        if let Some(text) = text {
            let (mark, indent) =
                (if is_drawn { '*' } else { ' ' }, "  ".repeat(depth.min(MAX_INDENT)));
            let _ = writeln!(outline, "{mark} {figures}{indent}{text}");
        }
    }

    outline
}
