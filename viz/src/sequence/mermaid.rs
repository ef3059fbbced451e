//! Writes a sequence diagram in Mermaid's `sequenceDiagram` syntax.
//!
//! Mermaid has an order but no time axis, so a labelled activation becomes a note.

use raftlens_graph::internal::printable;
use raftlens_tracer::sequence::{Emphasis, Label, MessageKind, Sequence};
use raftlens_tracer::sorting::Order as _;

/// Maximum length of a line of text, in characters.
const MAX_LENGTH: usize = 200;
/// The background of the cause: the accent colour, light enough for text in either theme.
const HIGHLIGHT: &str = "rect rgba(234, 88, 12, 0.25)";

/// Returns `sequence` as Mermaid source, which GitHub and GitLab render in Markdown.
pub fn mermaid(sequence: &Sequence) -> String {
    let mut lines = vec![format!("title {}", escaped(&sequence.title))];
    for (at, lifeline) in sequence.lifelines.iter().enumerate() {
        let name = joined([&lifeline.name, &lifeline.role]);
        lines.push(format!("participant p{at} as {name}"));
    }
    // The time, the rank at that time, the message's index, the emphasis and the statement.
    let mut statements = Vec::new();
    for (at, message) in sequence.messages.iter().enumerate() {
        let arrow = match message.kind {
            MessageKind::Response => "-->>",
            MessageKind::Lost => "-x",
            _ => "->>",
        };
        let text = if message.label.text.is_empty() {
            "response".to_owned()
        } else {
            text(&message.label)
        };
        let statement = format!("p{}{arrow}p{}: {text}", message.from, message.to);
        statements.push((message.time_ns.start, Some(at), message.emphasis, statement));
    }
    for bar in sequence.activations.iter().filter(|bar| !bar.label.text.is_empty()) {
        let statement = format!("Note over p{}: {}", bar.lifeline, text(&bar.label));
        statements.push((bar.time_ns.start, None, bar.emphasis, statement));
    }
    // A note follows the message that starts it.
    statements.order_by_key(|(ns, message, ..)| (*ns, message.unwrap_or(usize::MAX)));
    // The last message of each open loop; `None` once it is written. Blocks must nest, so a loop
    // stays open until those that began within it have ended.
    let mut open: Vec<Option<usize>> = Vec::new();
    for (_, message, emphasis, statement) in statements {
        for repeated in sequence.loops.iter().filter(|repeated| Some(repeated.first) == message) {
            let text = repeated.text.strip_prefix("loop: ").unwrap_or(&repeated.text);
            lines.push(format!("loop {}", escaped(text)));
            open.push(Some(repeated.last));
        }
        match emphasis {
            Emphasis::Finding => lines.extend([HIGHLIGHT.to_owned(), statement, "end".to_owned()]),
            _ => lines.push(statement),
        }
        open.iter_mut().filter(|last| **last == message).for_each(|last| *last = None);
        while open.pop_if(|last| last.is_none()).is_some() {
            lines.push("end".to_owned());
        }
    }
    lines.extend(open.iter().map(|_| "end".to_owned()));
    if let Some(last) = sequence.lifelines.len().checked_sub(1) {
        let subtitle = sequence.subtitle.join(" · ");
        let notes = joined([&subtitle].into_iter().chain(&sequence.notes));
        lines.push(format!("Note over p0,p{last}: {notes}"));
    }
    lines.iter().fold("sequenceDiagram\n".to_owned(), |out, line| out + "  " + line + "\n")
}

fn text(label: &Label) -> String {
    joined([&label.text].into_iter().chain(&label.details))
}

fn joined<'a>(lines: impl IntoIterator<Item = &'a String>) -> String {
    let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
    let text = lines.map(|line| escaped(line)).collect::<Vec<_>>().join("<br/>");
    // Mermaid rejects an empty text.
    if text.is_empty() { "#32;".to_owned() } else { text }
}

/// Escapes as entities whatever Mermaid, KaTeX or HTML could read as syntax.
fn escaped(text: &str) -> String {
    let mut out = String::new();
    for (at, character) in printable(text).trim().chars().enumerate() {
        match character {
            _ if at == MAX_LENGTH => return out + "…",
            ' ' | '.' | ',' | '-' | '/' | '(' | ')' | '=' | '+' | '_' | '\'' => out.push(character),
            _ if character.is_ascii_punctuation() => out += &format!("#{};", u32::from(character)),
            _ => out.push(character),
        }
    }
    out
}
