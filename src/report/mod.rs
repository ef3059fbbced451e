//! Builds human-readable reports, and renders them as plain text, coloured text or Markdown.
//!
//! A [`Report`] is a list of blocks. Callers pass plain strings, including text from the input;
//! escaping, wrapping, alignment and colour are applied when it is rendered. The layout follows
//! rustc's diagnostics: a labelled headline, indented details, then `help:` and `note:` lines.

pub(crate) mod figures;
mod markdown;
mod style;
mod table;
mod text;

use style::Style;
pub(crate) use style::{ReportArgs, ReportOptions};
pub(crate) use table::{Align, Table};

use raftlens_tracer::model::TraceId;

use crate::input_names::{backend, to_paste};
use crate::output;

/// The kind of a remark, which is also its label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Level {
    Help,
    Note,
    Warning,
}

impl Level {
    fn label(self) -> &'static str {
        match self {
            Level::Help => "help",
            Level::Note => "note",
            Level::Warning => "warning",
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Block {
    Summary(Vec<String>),
    Finding { label: String, headline: String },
    Heading(String),
    Paragraph(String),
    Line(String),
    Detail(String),
    Item(String),
    Code(String),
    Command { label: String, command: String },
    Table(Table),
    Remark(Level, String),
    Blank,
}

/// A report under construction.
#[derive(Clone, Debug)]
pub(crate) struct Report {
    options: ReportOptions,
    blocks: Vec<Block>,
}

impl Report {
    /// Creates an empty report.
    pub(crate) fn new(options: ReportOptions) -> Self {
        Report { options, blocks: Vec::new() }
    }

    /// Whether the report is to have all details and evidence (`--verbose`).
    pub(crate) fn is_verbose(&self) -> bool {
        self.options.is_verbose
    }

    /// Whether nothing has been added.
    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Adds another report after an empty line, without the remarks that this one has.
    pub(crate) fn append(&mut self, other: Report) -> &mut Self {
        self.blank();
        for block in other.blocks {
            match block {
                Block::Remark(level, text) => self.remark(level, text),
                Block::Blank => self.blank(),
                block => self.push(block),
            };
        }
        self
    }

    fn push(&mut self, block: Block) -> &mut Self {
        self.blocks.push(block);
        self
    }

    /// Adds the line that says what was read. Empty fields are skipped.
    pub(crate) fn summary(&mut self, fields: impl IntoIterator<Item = String>) -> &mut Self {
        let fields = fields.into_iter().filter(|field| !field.is_empty()).collect();
        self.blank().push(Block::Summary(fields))
    }

    /// Starts a finding: `label: headline`.
    pub(crate) fn finding(
        &mut self,
        label: impl Into<String>,
        headline: impl Into<String>,
    ) -> &mut Self {
        self.blank().push(Block::Finding { label: label.into(), headline: headline.into() })
    }

    /// Starts a section that is not a finding.
    pub(crate) fn heading(&mut self, text: impl Into<String>) -> &mut Self {
        self.blank().push(Block::Heading(text.into()))
    }

    /// Adds a wrapped paragraph at the left margin.
    pub(crate) fn paragraph(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Paragraph(text.into()))
    }

    /// Adds a line at the left margin that is never wrapped, for `grep` and for editors.
    pub(crate) fn line(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Line(text.into()))
    }

    /// Adds a wrapped paragraph, indented under a finding or heading.
    pub(crate) fn detail(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Detail(text.into()))
    }

    /// Adds an indented, wrapped list item.
    pub(crate) fn item(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Item(text.into()))
    }

    /// Adds an indented line that is never wrapped, such as SQL or a log line.
    pub(crate) fn code(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Code(text.into()))
    }

    /// Adds an indented command to paste, which is never wrapped: `label: command`.
    pub(crate) fn command(
        &mut self,
        label: impl Into<String>,
        command: impl Into<String>,
    ) -> &mut Self {
        self.push(Block::Command { label: label.into(), command: command.into() })
    }

    /// Adds the `raftlens explain` command for one trace of `inputs`.
    pub(crate) fn example(&mut self, inputs: &[&str], id: TraceId) -> &mut Self {
        self.explain_command("example", inputs, id)
    }

    /// As [`example`](Self::example), under another label.
    pub(crate) fn explain_command(
        &mut self,
        label: &str,
        inputs: &[&str],
        id: TraceId,
    ) -> &mut Self {
        // Jaeger and Tempo cannot look a trace up by a prefix.
        let has_backend = inputs.iter().any(|input| backend(input).is_some());
        let id = if has_backend { id.to_string() } else { figures::short_id(id) };
        self.command(label, format!("raftlens explain {} {id}", to_paste(inputs)))
    }

    /// Adds an indented table, unless it has no rows.
    pub(crate) fn table(&mut self, table: Table) -> &mut Self {
        if table.is_empty() { self } else { self.push(Block::Table(table)) }
    }

    /// Adds an empty line, except at the start or after another. One at the end is not rendered.
    pub(crate) fn blank(&mut self) -> &mut Self {
        match self.blocks.last() {
            None | Some(Block::Blank) => self,
            Some(_) => self.push(Block::Blank),
        }
    }

    /// Adds a `help:` line, unless the report already has it.
    pub(crate) fn help(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Help, text.into())
    }

    /// Adds a `note:` line, unless the report already has it.
    pub(crate) fn note(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Note, text.into())
    }

    /// Adds a `warning:` line, unless the report already has it.
    pub(crate) fn warning(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Warning, text.into())
    }

    fn remark(&mut self, level: Level, text: String) -> &mut Self {
        let is_empty = text.is_empty();
        let remark = Block::Remark(level, text);
        if is_empty || self.blocks.contains(&remark) { self } else { self.push(remark) }
    }

    /// Renders the report. Every line ends with a line feed.
    pub(crate) fn render(&self, style: Style) -> String {
        let blocks = self.blocks.strip_suffix(&[Block::Blank]).unwrap_or(&self.blocks);
        match style {
            Style::Text { width, has_color } => text::render(blocks, width, has_color),
            Style::Markdown => markdown::render(blocks),
        }
    }

    /// Renders the report for a file: in the selected style, but without colour and at a fixed width.
    pub(crate) fn to_file_text(&self) -> String {
        self.render(self.options.style.for_file())
    }

    /// Prints the report to standard output, in the style that the command line selected.
    pub(crate) fn print(&self) {
        output::text(&self.render(self.options.style));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: Style = Style::Text { width: 40, has_color: false };

    fn empty() -> Report {
        Report::new(ReportOptions { style: PLAIN, is_verbose: false })
    }

    fn sample() -> Report {
        let mut table = Table::new([("cause", Align::Left), ("reads", Align::Right)]);
        table.row(["线程", "7"]).row(["a|b", "1200"]);
        let mut report = empty();
        report.summary(["2 reads".to_owned(), String::new(), "p50 1 ms".to_owned()]);
        report.finding("regression", "<b>*x*</b> adds 151 ms to GET /price, since 19:53:27");
        report.table(table).command("example", "raftlens explain `a` f78879d9").blank();
        report.help("add an index").help("add an index").blank();
        report
    }

    #[test]
    fn text_is_wrapped_and_aligned_and_advice_appears_once() {
        let expected = "\
2 reads   p50 1 ms

regression: <b>*x*</b> adds 151 ms to
  GET /price, since 19:53:27
  cause  reads
  线程       7
  a|b     1200
  example: raftlens explain `a` f78879d9

help: add an index
";
        assert_eq!(sample().render(PLAIN), expected);
    }

    #[test]
    fn markdown_escapes_the_input() {
        let expected = "\
2 reads · p50 1 ms

### regression: \\<b\\>\\*x\\*\\</b\\> adds 151 ms to GET /price, since 19:53:27

| cause | reads |
|:--|--:|
| 线程 | 7 |
| a\\|b | 1200 |

example: `` raftlens explain `a` f78879d9 ``

**help:** add an index
";
        assert_eq!(sample().render(Style::Markdown), expected);
    }

    #[test]
    fn only_the_renderer_writes_escape_sequences() {
        let mut report = empty();
        report.warning("\x1b[2J\nforged");
        assert_eq!(report.render(PLAIN), "warning: \\u{1b}[2J\\nforged\n");
        let colored = report.render(Style::Text { width: 40, has_color: true });
        assert_eq!(colored, "\x1b[1;33mwarning:\x1b[0m \\u{1b}[2J\\nforged\n");
    }

    #[test]
    fn a_number_stays_with_its_unit() {
        let mut report = empty();
        report.paragraph(format!("{} 151 ms", "x".repeat(35)));
        assert_eq!(report.render(PLAIN).lines().last(), Some("151 ms"));
    }

    #[test]
    fn the_last_text_column_wraps() {
        let mut table = Table::new([("n", Align::Right), ("what happened", Align::Left)]);
        table.row(["35", "heartbeat acks to store 1 were delayed by the network"]);
        let expected = "   n  what happened\n  35  heartbeat acks to store 1 were\n      \
                        delayed by the network\n";
        assert_eq!(empty().table(table).render(PLAIN), expected);
    }
}
