//! Renders a report for a terminal or a pipe.

use unicode_width::UnicodeWidthStr as _;

use super::{Block, Level};
use crate::show::document::terminal::line as escape;

/// ANSI SGR parameters. The colours of the labels are those of rustc.
const BOLD: &str = "1";
const DIM: &str = "2";
const RED: &str = "1;31";
const GREEN: &str = "1;32";
const YELLOW: &str = "1;33";
const CYAN: &str = "1;36";

/// Units that are never separated from the number before them.
const UNITS: [&str; 9] = ["ns", "µs", "ms", "s", "min", "KiB", "MiB", "GiB", "UTC"];

pub(super) fn render(blocks: &[Block], width: usize, has_color: bool) -> String {
    let paint = |sgr: &str, text: &str| match has_color && !text.is_empty() {
        true => format!("\x1b[{sgr}m{text}\x1b[0m"),
        false => text.to_owned(),
    };
    // Lines are wrapped before they are painted, because escape sequences have no width.
    let labelled = |label: &str, sgr: &str, text: &str, indent: usize, is_bold: bool| {
        let label = format!("{}:", escape(label));
        let mut lines = wrap(&format!("{label} "), &escape(text), indent, width);
        for (at, line) in lines.iter_mut().enumerate() {
            let (head, rest) = line.split_at(if at == 0 { label.len() } else { 0 });
            *line = paint(sgr, head) + &if is_bold { paint(BOLD, rest) } else { rest.to_owned() };
        }
        lines
    };
    let mut text = String::new();
    for block in blocks {
        let lines = match block {
            Block::Summary(fields) => summary(fields, width),
            Block::Finding { label, headline } => labelled(label, RED, headline, 2, true),
            Block::Heading(text) => {
                wrap("", &escape(text), 2, width).iter().map(|line| paint(BOLD, line)).collect()
            }
            Block::Paragraph(text) => wrap("", &escape(text), 0, width),
            Block::Line(text) => vec![escape(text)],
            Block::Detail(text) => wrap("  ", &escape(text), 4, width),
            Block::Item(text) => wrap("  - ", &escape(text), 4, width),
            Block::Code(text) => vec![format!("  {}", escape(text))],
            Block::Link(url) => vec![format!("  trace: {}", escape(url))],
            Block::Command { label, command } => {
                vec![format!("  {}: {}", escape(label), paint(BOLD, &escape(command)))]
            }
            Block::Table(table) => {
                let (header, body) = table.lines(width.saturating_sub(2));
                let header = header.iter().map(|line| paint(DIM, line));
                header.chain(body).map(|line| format!("  {line}")).collect()
            }
            Block::Remark(level, text) => {
                let sgr = match level {
                    Level::Help => CYAN,
                    Level::Note => GREEN,
                    Level::Warning => YELLOW,
                };
                labelled(level.label(), sgr, text, level.label().len() + 2, false)
            }
            Block::Picture(_) => Vec::new(),
            Block::Blank => vec![String::new()],
        };
        text.extend(lines.iter().flat_map(|line| [line.trim_end(), "\n"]));
    }
    text
}

/// Joins the fields with three spaces, and breaks lines only between fields.
fn summary(fields: &[String], width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for field in fields.iter().map(|field| escape(field)) {
        match lines.last_mut() {
            Some(line) if line.width() + 3 + field.width() <= width => line.extend(["   ", &field]),
            Some(_) => lines.push(format!("  {field}")),
            None => lines.push(field),
        }
    }
    lines
}

/// Greedy word wrap of `text` after `prefix`; later lines are indented by `indent` columns. A word
/// longer than a line, such as a metric name or URL, stays whole so that it can be copied.
pub(super) fn wrap(prefix: &str, text: &str, indent: usize, width: usize) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in text.split(' ') {
        let is_unit = UNITS.contains(&word.trim_end_matches([',', '.', ';', ':', ')']));
        match words.last_mut() {
            Some(last) if is_unit && last.ends_with(|c: char| c.is_ascii_digit()) => {
                last.extend([" ", word]);
            }
            _ => words.push(word.to_owned()),
        }
    }
    let mut lines = Vec::new();
    let mut line = prefix.to_owned();
    for (at, word) in words.iter().enumerate() {
        if at > 0 && !word.is_empty() && line.width() + 1 + word.width() > width {
            lines.push(std::mem::replace(&mut line, " ".repeat(indent)));
        } else if at > 0 {
            line.push(' ');
        }
        line += word;
    }
    lines.push(line);
    lines
}
