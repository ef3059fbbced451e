//! Writes a sequence diagram in Mermaid's `sequenceDiagram` syntax.
//!
//! Mermaid has an order but no time axis, so a labelled activation becomes a note with its start and
//! end, beside an activation box. The boxes of overlapping waits overlap.

use std::ops::Range;

use raftlens_model::internal::duration::write_duration;
use raftlens_render::internal::printable;
use raftlens_views::internal::request_view::{Emphasis, Label, MessageKind, RequestView};

const INFERRED: &str = "(inferred)";
/// Maximum length of a line of text, in characters.
const MAX_LENGTH: usize = 200;
/// The background of the cause: the accent colour, light enough for text in either theme.
const HIGHLIGHT: &str = "rect rgba(234, 88, 12, 0.25)";

/// Returns `sequence` as Mermaid source, which GitHub and GitLab render in Markdown.
pub fn mermaid(sequence: &RequestView) -> String {
    let mut lines = vec![format!("title {}", escaped(&sequence.title))];
    for (at, lifeline) in sequence.lifelines.iter().enumerate() {
        let name = joined([&lifeline.name, &lifeline.role]);
        lines.push(format!("participant p{at} as {name}"));
    }

    // The last message of each open loop; `None` once it is written. Blocks must nest, so a loop
    // stays open until those that began within it have ended.
    let mut open: Vec<Option<usize>> = Vec::new();
    for Statement { message, emphasis, text: statement, .. } in statements(sequence) {
        for repeated in sequence.loops.iter().filter(|repeated| Some(repeated.first) == message) {
            lines.push(format!("loop {}", escaped(&repeated.text)));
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

/// One line of the diagram.
struct Statement {
    at_ns: u64,
    /// Its rank at that time: a box ends, messages are sent, and then a box begins.
    rank: u8,
    /// The index of its message.
    message: Option<usize>,
    emphasis: Emphasis,
    text: String,
}

/// Returns the messages, notes and activation boxes in time order.
fn statements(sequence: &RequestView) -> Vec<Statement> {
    let mut all = Vec::new();
    for (at, message) in sequence.messages.iter().enumerate() {
        let (from, to) = (message.from, message.to);
        let head = match message.kind {
            MessageKind::RoundTrip => format!("Note over p{},p{}", from.min(to), from.max(to)),
            MessageKind::Response => format!("p{from}-->>p{to}"),
            MessageKind::Lost => format!("p{from}-xp{to}"),
            _ if message.is_inferred => format!("p{from}--)p{to}"),
            _ => format!("p{from}->>p{to}"),
        };
        let label = match message.kind {
            MessageKind::Response if message.label.text.is_empty() => "response".to_owned(),
            _ => text(&message.label, message.is_inferred.then(|| INFERRED.to_owned())),
        };
        all.push(Statement {
            at_ns: message.time_ns.start,
            rank: 1,
            message: Some(at),
            emphasis: message.emphasis,
            text: format!("{head}: {label}"),
        });
    }

    for bar in sequence.activations.iter().filter(|bar| !bar.label.text.is_empty()) {
        let (Range { start, end }, lifeline) = (bar.time_ns.clone(), bar.lifeline);
        let mut add = |at_ns, rank, emphasis, text| {
            all.push(Statement { at_ns, rank, message: None, emphasis, text })
        };
        let when = match bar.is_inferred {
            true => INFERRED.to_owned(),
            false => format!("{} to {}", offset(sequence, start), offset(sequence, end)),
        };

        if start < end {
            add(start, 2, Emphasis::Critical, format!("activate p{lifeline}"));
            add(end, 0, Emphasis::Critical, format!("deactivate p{lifeline}"));
        }
        add(
            start,
            2,
            bar.emphasis,
            format!(
                "Note over p{lifeline}: {}",
                text(&bar.label, (start < end || bar.is_inferred).then_some(when))
            ),
        );
    }

    all.sort_by_key(|statement| (statement.at_ns, statement.rank));
    all
}

/// Writes a time relative to the start of the request.
fn offset(sequence: &RequestView, ns: u64) -> String {
    let start_ns = sequence.time_ns.start;
    format!("{}{}", if ns < start_ns { "-" } else { "" }, write_duration(ns.abs_diff(start_ns)))
}

fn text(label: &Label, remark: Option<String>) -> String {
    joined([&label.text].into_iter().chain(&label.details).chain(&remark))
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
