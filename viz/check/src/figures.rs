//! Adds the figures of a run to the text of a chart, and removes them again.
//!
//! No byte of the author's changes. The figures are a block between two comments at the end of the chart, which
//! declares each node that ran again, with one more line in its label.

use raftlens_import::internal::mermaid::MermaidChart;
use raftlens_import::internal::preprocess::Macros;
use raftlens_render::internal::{DotAttribute, FlowNode, Latency, Shape, escape, units};

use super::findings::Findings;
use super::read::{ChartEnd, ChartFile, ChartLanguage, ReadPlace};

/// The first and the last line of a block, in Mermaid and in DOT.
const MERMAID_MARKS: [&str; 2] = [
    "%% raftlens figures: `raftlens draw --chart` replaces this block",
    "%% end of raftlens figures",
];
const DOT_MARKS: [&str; 2] = [
    "/* raftlens figures: `raftlens draw --chart` replaces this block */",
    "/* end of raftlens figures */",
];

/// What it takes to declare the nodes of a chart again.
#[derive(Debug)]
pub(super) enum Labels {
    Mermaid(MermaidChart),
    Dot { labels: Vec<DotLabel>, macros: Macros },
}

/// The label of a DOT node, with its escapes.
#[derive(Debug)]
pub(super) struct DotLabel {
    node: String,
    text: String,
    is_html: bool,
    is_record: bool,
}

/// A text without its figures.
pub(super) struct Stripped {
    pub(super) text: String,
    /// For each block: the line of `text` after which it stood, and the number of its lines.
    removed: Vec<(usize, usize)>,
}

impl Stripped {
    /// Returns the number that a line had in the text with figures.
    pub(super) fn line_in_file(&self, line: usize) -> usize {
        let before = self.removed.iter().take_while(|(after, _)| *after < line);
        line + before.map(|(_, count)| count).sum::<usize>()
    }
}

/// Removes each block of figures, with the line break before it.
pub(super) fn strip(text: &str) -> Stripped {
    let mut stripped = Stripped { text: String::with_capacity(text.len()), removed: Vec::new() };
    let (mut rest, mut line) = (text, 1);

    while let Some(block) = first_block(rest) {
        let kept = &rest[..block.start];
        stripped.text.push_str(kept);
        line += kept.matches('\n').count();

        stripped.removed.push((line, rest[block.clone()].matches('\n').count()));
        rest = &rest[block.end..];
    }
    stripped.text.push_str(rest);
    stripped
}

/// Returns the first block that has its last line. If an author has deleted that line, what follows up to the
/// next block may be theirs, and must stay.
fn first_block(text: &str) -> Option<std::ops::Range<usize>> {
    let starts = text.match_indices('\n').filter_map(|(line_break, _)| {
        let line = text[line_break + 1..].trim_start_matches([' ', '\t', '>']);
        let marks =
            [MERMAID_MARKS, DOT_MARKS].into_iter().find(|[first, _]| line.starts_with(first))?;
        Some((line_break, marks[1]))
    });

    let mut starts = starts.peekable();
    while let Some((line_break, last)) = starts.next() {
        let next_start = starts.peek().map_or(text.len(), |(next, _)| *next);
        let Some(offset) = text[line_break..next_start].find(last) else { continue };

        let end = line_break + offset + last.len();
        return Some(line_break - usize::from(text[..line_break].ends_with('\r'))..end);
    }
    None
}

/// Returns the line of figures of a node: `20× · p50 1.19 ms`.
pub(super) fn line(calls: u64, latency: &Latency) -> String {
    let count = format!("{}×", units::count(calls));
    match latency.p50_ns() {
        Some(ns) if latency.count() == 1 => format!("{count} · {}", units::duration(ns)),
        Some(ns) => format!("{count} · p50 {}", units::duration(ns)),
        None => count,
    }
}

impl ChartFile {
    /// Returns the author's text, without any figures.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the file with the figures of each of its charts. Returns `None` if a chart ends in an included
    /// file, so that this one has no place for them.
    pub fn with_figures(&self, findings: &[Findings]) -> Option<String> {
        let first_line = self.text.split_inclusive('\n').next().unwrap_or("");
        let line_break = if first_line.ends_with("\r\n") { "\r\n" } else { "\n" };

        let (mut text, mut copied) = (String::new(), 0);
        for (end, findings) in self.ends.iter().zip(findings) {
            let statements = statements(end, findings);
            if statements.is_empty() {
                continue;
            }

            let ReadPlace { offset, margin, indentation } = end.place.as_ref()?;
            text.push_str(self.text.get(copied..*offset)?);
            copied = *offset;

            // The further lines of a statement are within a string, which an indentation would change.
            for statement in statements {
                let statement = match self.language {
                    ChartLanguage::Markdown => {
                        statement.replace('\n', &format!("{line_break}{margin}"))
                    }
                    _ => statement,
                };
                text.extend([line_break, margin, indentation, &statement]);
            }
        }
        text.push_str(&self.text[copied..]);
        Some(text)
    }
}

/// Returns the statements of a block with its comments; none if no node has run.
fn statements(end: &ChartEnd, findings: &Findings) -> Vec<String> {
    let mut statements = Vec::new();
    for (node, found) in findings.nodes.iter().enumerate().filter(|(_, found)| found.calls > 0) {
        let figures = line(found.calls, &found.latency);
        match &end.labels {
            Labels::Mermaid(chart) if !chart.nodes[node].shows_label() => {}
            Labels::Mermaid(chart) => statements.push(chart.relabel(node, &figures)),
            Labels::Dot { labels, .. } => statements.push(labels[node].statement(&figures)),
        }
    }

    // A statement that repeats one of our comments would hide its block from the next run.
    let marks = [MERMAID_MARKS, DOT_MARKS].concat();
    statements.retain(|statement| !marks.iter().any(|mark| statement.contains(mark)));
    if statements.is_empty() {
        return statements;
    }

    // The names and labels are already expanded, and a second expansion could change them.
    if let Labels::Dot { macros, .. } = &end.labels {
        let names = macros.names_to_undefine(&statements.join("\n"));
        statements.splice(0..0, names.iter().map(|name| format!("#undef {name}")));
    }

    let [first, last] =
        if matches!(end.labels, Labels::Dot { .. }) { DOT_MARKS } else { MERMAID_MARKS };
    statements.insert(0, first.to_owned());
    statements.push(last.to_owned());
    statements
}

impl DotLabel {
    /// Returns the label of a node that was read from DOT.
    pub(super) fn new(node: &FlowNode) -> DotLabel {
        let authored = node.authored.as_deref();
        let label = authored
            .and_then(|it| it.attributes.iter().find(|attribute| attribute.name == "label"));
        DotLabel {
            node: node.identity.clone(),
            text: label.map_or(r"\N", |label| &label.value).to_owned(),
            is_html: label.is_some_and(|label| label.is_html && !label.value.is_empty()),
            is_record: matches!(
                authored.map(|it| it.shape),
                Some(Shape::Record | Shape::RoundRecord)
            ),
        }
    }

    /// Returns a statement that gives its node this label with one more line.
    fn statement(&self, line: &str) -> String {
        let DotAttribute { value, is_html, .. } = self.with_line(line);
        let label = if is_html { format!("<{value}>") } else { escape::raw(&value) };
        format!("{} [label={label}];", escape::id(&self.node))
    }

    /// Returns this label with one more line, which must need no escapes.
    pub(super) fn with_line(&self, line: &str) -> DotAttribute {
        let value =
            if self.is_html { html_with_line(&self.text, line) } else { self.text_with_line(line) };
        DotAttribute { name: "label".to_owned(), value, is_html: self.is_html }
    }

    fn text_with_line(&self, line: &str) -> String {
        let end = if self.is_record { end_of_first_field(&self.text) } else { self.text.len() };
        let (title, rest) = self.text.split_at(end);
        let title = title.trim_end();

        let has_break =
            [r"\n", r"\l", r"\r"].iter().any(|it| title.ends_with(it)) && !title.contains(r"\\");
        let line_break = if has_break || title.is_empty() { "" } else { r"\n" };
        format!("{title}{line_break}{line}{rest}")
    }
}

/// Returns the end of the first field of a record that has any text, in bytes.
fn end_of_first_field(label: &str) -> usize {
    let (mut has_text, mut is_in_port, mut is_escaped) = (false, false, false);
    for (at, character) in label.char_indices() {
        match character {
            _ if is_escaped => (has_text, is_escaped) = (true, false),
            '\\' => is_escaped = true,
            '|' | '}' if has_text => return at,
            '<' | '>' => is_in_port = character == '<',
            '{' | '}' | '|' => {}
            _ => has_text |= !is_in_port && !character.is_whitespace(),
        }
    }
    label.len()
}

/// Adds a line to an HTML label. A table gets it in its first cell that has any text.
fn html_with_line(label: &str, line: &str) -> String {
    let lower_case = label.to_ascii_lowercase();
    if !lower_case.contains("<table") {
        return format!("{label}<BR/>{line}");
    }

    for (end, _) in lower_case.match_indices("</td") {
        let cell = lower_case[..end].rsplit("<td").next().unwrap_or("");
        if !cell.contains("<img") && !cell.contains("</table") && !cell.trim_end().ends_with("\">")
        {
            return format!("{}<BR/>{line}{}", &label[..end], &label[end..]);
        }
    }
    label.to_owned()
}
