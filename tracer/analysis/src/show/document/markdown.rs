//! Renders a report as GitHub Flavored Markdown, for tickets and pull requests.

use super::{Align, Block, Table};
use crate::show::document::terminal;

pub(super) fn render(blocks: &[Block]) -> String {
    let mut text = String::new();
    let mut was_item = false;
    for block in blocks {
        let rendered = match block {
            Block::Summary(fields) => escape(&fields.join(" · ")),
            Block::Finding { label, headline } => {
                format!("### {}: {}", escape(label), escape(headline))
            }
            Block::Heading(text) => format!("### {}", escape(text.trim_end_matches(':'))),
            Block::Paragraph(text) | Block::Detail(text) => escape(text),
            Block::Item(text) | Block::Line(text) => format!("- {}", escape(text)),
            Block::Code(text) => code_block(&terminal::line(text)),
            // A serialized URL has no spaces or angle brackets.
            Block::Link(url) => format!("trace: <{url}>"),
            Block::Picture(path) => format!(
                "![The first finding](<{}>)",
                terminal::line(path).replace(['<', '>', '\\'], "_")
            ),
            Block::Command { label, command } => {
                format!("{}: {}", escape(label), code_span(&terminal::line(command)))
            }
            Block::Table(table) if table.is_preformatted || !table.has_header() => {
                let (header, body) = table.lines(usize::MAX);
                code_block(&[header, body].concat().join("\n"))
            }
            Block::Table(table) => pipe_table(table),
            Block::Remark(level, text) => format!("**{}:** {}", level.label(), with_code(text)),
            Block::Blank => continue,
        };
        let is_item = matches!(block, Block::Item(_) | Block::Line(_));
        if !(text.is_empty() || is_item && was_item) {
            text.push('\n');
        }
        was_item = is_item;
        text.extend([&rendered, "\n"]);
    }
    text
}

/// Escapes whatever could start markup, HTML, math or an entity. An underscore within a word cannot.
fn escape(text: &str) -> String {
    let characters: Vec<char> = terminal::line(text.trim()).chars().collect();
    let digits = characters.iter().take_while(|character| character.is_ascii_digit()).count();
    let is_word = |at: Option<usize>| {
        at.and_then(|at| characters.get(at)).is_some_and(|character| character.is_alphanumeric())
    };
    let mut escaped = String::new();
    for (at, character) in characters.iter().enumerate() {
        let is_markup = match character {
            '\\' | '`' | '*' | '[' | ']' | '<' | '>' | '|' | '~' | '&' | '#' | '$' => true,
            '_' => !(is_word(at.checked_sub(1)) && is_word(Some(at + 1))),
            // List markers and thematic breaks.
            '-' | '+' => at == 0 && !is_word(Some(1)),
            '.' | ')' => at > 0 && at == digits && !is_word(Some(at + 1)),
            _ => false,
        };
        if is_markup {
            escaped.push('\\');
        }
        escaped.push(*character);
    }
    escaped
}

/// Escapes a text, and keeps the parts between its pairs of backticks as code.
fn with_code(text: &str) -> String {
    let parts: Vec<&str> = text.split('`').collect();
    if parts.len().is_multiple_of(2)
        || parts.iter().skip(1).step_by(2).any(|code| code.trim().is_empty())
    {
        return escape(text);
    }

    // `escape` trims its text, so the spaces beside a code span are added again.
    let part = |(index, part): (usize, &&str)| {
        if index % 2 == 1 {
            return code_span(&terminal::line(part));
        }
        let space = |has_space: bool| if has_space { " " } else { "" };
        format!(
            "{}{}{}",
            space(part.starts_with(' ')),
            escape(part),
            space(part.ends_with(' ') && !part.trim().is_empty())
        )
    };
    parts.iter().enumerate().map(part).collect()
}

/// A run of at least `min` backticks that is longer than any in `text`.
fn fence(text: &str, min: usize) -> String {
    let longest = text.split(|character| character != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(min.max(longest + 1))
}

fn code_span(text: &str) -> String {
    let (fence, space) = (fence(text, 1), if text.contains('`') { " " } else { "" });
    format!("{fence}{space}{text}{space}{fence}")
}

fn code_block(text: &str) -> String {
    let fence = fence(text, 3);
    format!("{fence}text\n{text}\n{fence}")
}

/// A pipe table. It has one header row, so a group's title goes before that of each of its columns.
fn pipe_table(table: &Table) -> String {
    let row = |cells: &[String]| {
        let cells: Vec<String> = cells.iter().map(|cell| escape(cell)).collect();
        format!("| {} |", cells.join(" | "))
    };
    let title = |(at, (title, _)): (usize, &(String, Align))| {
        let group = table.groups.iter().find(|(_, first, last)| (*first..=*last).contains(&at));
        group.map_or_else(|| title.clone(), |(group, ..)| format!("{group} {title}"))
    };
    let titles: Vec<String> = table.columns.iter().enumerate().map(title).collect();
    let rule = |(_, align): &(String, Align)| if *align == Align::Left { "|:--" } else { "|--:" };
    let mut lines = vec![row(&titles), table.columns.iter().map(rule).chain(["|"]).collect()];
    lines.extend(table.rows.iter().map(|cells| row(cells)));
    lines.join("\n")
}
