//! Joins the parts of a condition into at most two lines.

use raftlens_render::internal::{Line, MEASUREMENT_SIZE, wrap_at_spaces};

/// The widths that a label tries, and that of a frame's title, in points. The widest label leaves half of a
/// page to its node.
const LABEL_WIDTHS: [f64; 2] = [260.0, 340.0];
const TITLE_WIDTH: f64 = 520.0;
const MAX_LINES: usize = 2;

/// Returns a condition as the label of an edge.
pub(super) fn condition_lines(parts: &[String]) -> Vec<String> {
    let text = joined(parts);
    let whole = LABEL_WIDTHS.iter().find_map(|width| wrapped(&text, *width));
    whole.unwrap_or_else(|| shortened(parts, LABEL_WIDTHS[LABEL_WIDTHS.len() - 1]))
}

/// Returns a condition as the title of a frame.
pub(super) fn condition_title(parts: &[String]) -> String {
    let whole = wrapped(&joined(parts), TITLE_WIDTH);
    whole.unwrap_or_else(|| shortened(parts, TITLE_WIDTH)).join("\n")
}

/// Returns a condition as one phrase, which a column breaks into lines.
pub(super) fn condition_phrase(parts: &[String]) -> String {
    condition_title(parts).replace('\n', " ")
}

/// Returns the lines of a text, unless they are too many.
fn wrapped(text: &str, width: f64) -> Option<Vec<String>> {
    Some(wrap_at_spaces(text, MEASUREMENT_SIZE, width)).filter(|lines| lines.len() <= MAX_LINES)
}

/// Marks what does not fit by an ellipsis. The first parts go first: the last tell a call from its siblings.
fn shortened(parts: &[String], width: f64) -> Vec<String> {
    let mut text = joined(parts);

    // A remark on `?` alone would say nothing.
    let last = parts.iter().rposition(|part| !part.contains(" ? ")).unwrap_or(0);
    for first in 1..=last {
        text = format!("… and {}", joined(&parts[first..]));
        if let Some(lines) = wrapped(&text, width) {
            return lines;
        }
    }

    let mut lines = wrap_at_spaces(&text, MEASUREMENT_SIZE, width);
    let rest = lines.split_off(MAX_LINES - 1).join(" ");
    lines.push(Line::truncated(&rest, MEASUREMENT_SIZE, width).text);
    lines
}

/// Writes `if a and (b || c), unless d or e`.
fn joined(parts: &[String]) -> String {
    let parts = Vec::from_iter(parts.iter().map(|part| part.split_once(' ').unwrap_or((part, ""))));
    let clauses = parts.chunk_by(|one, next| one.0 == next.0 && matches!(one.0, "if" | "unless"));

    let mut text = String::new();
    let mut previous = "";
    for clause in clauses {
        let keyword = clause[0].0;
        text += match previous {
            "" => "",
            "unless" => ", and ",
            _ => ", ",
        };
        previous = keyword;

        let (word, other_operator) = if keyword == "if" { (" and ", "||") } else { (" or ", "&&") };
        let operands = clause.iter().map(|(_, code)| {
            match clause.len() > 1 && code.contains(other_operator) {
                true => format!("({code})"),
                false => (*code).to_owned(),
            }
        });
        text += &format!("{keyword} {}", Vec::from_iter(operands).join(word));
    }
    text
}
