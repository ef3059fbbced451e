//! Finds the fenced blocks of a Markdown page that only an extension of CommonMark has.
//!
//! MkDocs indents the content of a tab or an admonition, which CommonMark reads as indented code or as a paragraph.
//! MDX and `<details>` put fences into HTML. Azure DevOps and MyST write a fence with colons. All these blocks are
//! found by their lines, outside the code blocks and comments that CommonMark knows.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag};

/// The least number of marks in a fence, by CommonMark.
const MIN_MARKS: usize = 3;
/// What may start each line of a block: indentation, and the marks of a block quote.
const MARGIN: [char; 3] = [' ', '\t', '>'];

/// A fenced block.
pub struct Fenced<'a> {
    /// What follows the opening fence, such as `mermaid`.
    pub info: &'a str,
    /// Its lines without their margin.
    pub text: String,
    /// Its bytes in the page, with the fences and without the last line break.
    pub range: Range<usize>,
}

/// The first line of a block.
struct Opening<'a> {
    /// The length of what precedes the fence, in bytes.
    margin: usize,
    /// The number of block quotes around it.
    quotes: usize,
    fence: &'a str,
    info: &'a str,
}

/// Returns the blocks of the extensions whose info string `is_wanted`, in order.
pub fn of_extensions(page: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Fenced<'_>> {
    let mut lines = lines_outside_code(page).peekable();
    let mut blocks = Vec::new();

    while let Some((start, first)) = lines.next() {
        let Some(opening) = Opening::parse(first) else { continue };

        // Colons also enclose admonitions, which may have charts. Other fences enclose code, which has none.
        let is_wanted = is_wanted(opening.info);
        if !is_wanted && opening.fence.starts_with(':') {
            continue;
        }

        let (mut text, mut end) = (String::new(), start + first.len());
        while let Some((at, line)) =
            lines.next_if(|(at, line)| *at == end && opening.contains(line))
        {
            end = at + line.len();
            if opening.is_closed_by(line) {
                break;
            }
            text.push_str(opening.without_margin(line));
        }

        if is_wanted {
            let range = start + opening.margin..page[..end].trim_end().len();
            blocks.push(Fenced { info: opening.info, text, range });
        }
    }
    blocks
}

/// Iterates over the lines outside CommonMark's fenced blocks and HTML comments, each with its offset.
pub fn lines_outside_code(page: &str) -> impl Iterator<Item = (usize, &str)> {
    let ranges = Parser::new(page).into_offset_iter().filter_map(|(event, range)| match event {
        Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_))) => Some(range),
        Event::Start(Tag::HtmlBlock) if page[range.clone()].trim_start().starts_with("<!--") => {
            Some(range)
        }
        _ => None,
    });
    let mut ranges = ranges.peekable();

    let mut end = 0;
    page.split_inclusive('\n').filter_map(move |line| {
        let start = end;
        end += line.len();

        while ranges.next_if(|range| range.end <= start).is_some() {}
        let is_inside = ranges.peek().is_some_and(|range| range.start < end);
        (!is_inside).then_some((start, line))
    })
}

impl<'a> Opening<'a> {
    fn parse(line: &'a str) -> Option<Opening<'a>> {
        let rest = without_list_marker(line.trim_start_matches(MARGIN));
        let mark = rest.chars().next().filter(|first| matches!(first, '`' | '~' | ':'))?;
        let info = rest.trim_start_matches(mark);
        let fence = &rest[..rest.len() - info.len()];

        // With further backticks, it is inline code.
        if fence.len() < MIN_MARKS || info.contains('`') {
            return None;
        }
        let margin = line.len() - rest.len();
        let quotes = line[..margin].matches('>').count();
        Some(Opening { margin, quotes, fence, info: info.trim() })
    }

    /// Whether a line is still in the block quotes around the fence.
    fn contains(&self, line: &str) -> bool {
        let margin = line.len() - line.trim_start_matches(MARGIN).len();
        line[..margin].matches('>').count() >= self.quotes
    }

    fn is_closed_by(&self, line: &str) -> bool {
        let rest = self.without_margin(line).trim();
        rest.starts_with(self.fence) && rest.chars().all(|mark| self.fence.contains(mark))
    }

    /// Removes the marks of the block quotes, and as much indentation as the fence has.
    fn without_margin<'l>(&self, line: &'l str) -> &'l str {
        let mut rest = line.splitn(self.quotes + 1, '>').last().unwrap_or(line);
        while line.len() - rest.len() < self.margin && rest.starts_with([' ', '\t']) {
            rest = &rest[1..];
        }
        rest
    }
}

fn without_list_marker(text: &str) -> &str {
    let after_number = text.trim_start_matches(|digit: char| digit.is_ascii_digit());
    match after_number.strip_prefix(['-', '*', '+', '.', ')']) {
        Some(rest) if rest.starts_with([' ', '\t']) => rest.trim_start_matches(MARGIN),
        _ => text,
    }
}
