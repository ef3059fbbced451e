//! Builds human-readable reports, and renders them as plain text, coloured text or Markdown.
//!
//! A [`Document`] is a list of blocks. Callers pass plain strings, including text from the input;
//! escaping, wrapping, alignment and colour are applied when it is rendered. The layout follows
//! rustc's diagnostics: a labelled headline, indented details, then `help:` and `note:` lines.

mod markdown;
pub(crate) mod table;
pub(crate) mod terminal;
mod text;

use raftlens_model::TraceId;

use crate::report::catalog;

pub(crate) use crate::results::figures;
pub use table::{Align, Table};

/// Line width when standard output is not a terminal, in columns; rustfmt's default.
pub const PIPE_WIDTH: usize = 100;

/// The format of a report and its level of detail.
#[derive(Clone, Copy, Debug)]
pub struct DocumentOptions {
    pub style: Style,
    pub is_verbose: bool,
}

/// The output format of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Text wrapped to `width` columns, optionally with ANSI colours.
    Text { width: usize, has_color: bool },
    /// GitHub Flavored Markdown.
    Markdown,
}

impl Style {
    /// The same format, independent of the terminal.
    pub fn for_file(self) -> Style {
        match self {
            Style::Text { .. } => Style::Text { width: PIPE_WIDTH, has_color: false },
            Style::Markdown => Style::Markdown,
        }
    }
}

/// The parts of the `raftlens explain` command that shows one trace of the same analysis.
#[derive(Clone, Debug)]
pub struct ExplainCommand {
    /// The inputs, quoted for a shell.
    pub inputs: String,
    /// The options that decide which requests are slow, each after a space.
    pub options: String,
    /// Whether an input is a backend; Jaeger and Tempo cannot look a trace up by a prefix.
    pub needs_full_id: bool,
    /// The address of a trace in the backend's UI, up to its ID.
    pub trace_url: Option<String>,
}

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
    Link(String),
    Picture(String),
    Table(Table),
    Remark(Level, String),
    Blank,
}

/// A report under construction.
#[derive(Clone, Debug)]
pub struct Document {
    options: DocumentOptions,
    blocks: Vec<Block>,
    /// Without it, examples are trace IDs.
    pub explain: Option<ExplainCommand>,
    /// The store that the first finding is about, if it is known.
    pub(crate) store: Option<String>,
}

impl Document {
    /// Creates an empty report.
    pub fn new(options: DocumentOptions) -> Self {
        Document { options, blocks: Vec::new(), explain: None, store: None }
    }

    /// Whether the report is to have all details and evidence (`--verbose`).
    pub fn is_verbose(&self) -> bool {
        self.options.is_verbose
    }

    /// Returns the document, to add what only `--verbose` shows.
    pub fn if_verbose(&mut self) -> Option<&mut Self> {
        self.is_verbose().then_some(self)
    }

    fn push(&mut self, block: Block) -> &mut Self {
        self.blocks.push(block);
        self
    }

    /// Adds the line that says what was read. Empty fields are skipped.
    pub fn summary(&mut self, fields: impl IntoIterator<Item = String>) -> &mut Self {
        let fields = fields.into_iter().filter(|field| !field.is_empty()).collect();
        self.blank().push(Block::Summary(fields))
    }

    /// Starts a finding: `label: headline`.
    pub fn finding(&mut self, label: impl Into<String>, headline: impl Into<String>) -> &mut Self {
        self.blank().push(Block::Finding { label: label.into(), headline: headline.into() })
    }

    /// Starts a section that is not a finding.
    pub fn heading(&mut self, text: impl Into<String>) -> &mut Self {
        self.blank().push(Block::Heading(text.into()))
    }

    /// Adds a wrapped paragraph at the left margin.
    pub fn paragraph(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Paragraph(text.into()))
    }

    /// Adds a line at the left margin that is never wrapped, for `grep` and for editors.
    pub fn line(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Line(text.into()))
    }

    /// Adds a wrapped paragraph, indented under a finding or heading.
    pub fn detail(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Detail(text.into()))
    }

    /// Adds an indented, wrapped list item.
    pub fn item(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Item(text.into()))
    }

    /// Adds an indented line that is never wrapped, such as SQL or a log line.
    pub fn code(&mut self, text: impl Into<String>) -> &mut Self {
        self.push(Block::Code(text.into()))
    }

    /// Adds an indented command to paste, which is never wrapped: `label: command`.
    pub fn command(&mut self, label: impl Into<String>, command: impl Into<String>) -> &mut Self {
        self.push(Block::Command { label: label.into(), command: command.into() })
    }

    /// Adds the command that explains one trace, and its link.
    pub fn example(&mut self, label: &str, id: TraceId) -> &mut Self {
        let Some(ExplainCommand { inputs, options, needs_full_id, .. }) = &self.explain else {
            return self.command(label, format!("trace {id}"));
        };
        let digits = if *needs_full_id { id.to_string() } else { figures::short_id(id) };
        let command = format!("raftlens explain {inputs} {digits}{options}");
        self.command(label, command).link(id)
    }

    /// Adds the link to a trace, if the input is a backend with a UI.
    pub fn link(&mut self, id: TraceId) -> &mut Self {
        match self.explain.as_ref().and_then(|explain| explain.trace_url.as_ref()) {
            Some(prefix) => self.push(Block::Link(format!("{prefix}{id}"))),
            None => self,
        }
    }

    /// Embeds a picture file in Markdown, below the first table. Text has no pictures.
    pub fn picture(&mut self, path: impl Into<String>) -> &mut Self {
        let table = self.blocks.iter().position(|block| matches!(block, Block::Table(_)));
        self.blocks.insert(
            table.map_or(self.blocks.len(), |index| index + 1),
            Block::Picture(path.into()),
        );
        self
    }

    /// Adds an indented table, unless it has no rows.
    pub fn table(&mut self, table: Table) -> &mut Self {
        if table.is_empty() { self } else { self.push(Block::Table(table)) }
    }

    /// Adds an empty line, except at the start or after another. One at the end is not rendered.
    pub fn blank(&mut self) -> &mut Self {
        match self.blocks.last() {
            None | Some(Block::Blank) => self,
            Some(_) => self.push(Block::Blank),
        }
    }

    /// Adds a `help:` line, unless the report already has it.
    pub fn help(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Help, text.into())
    }

    /// Adds the command that explains the label of the first finding, if the report has one.
    pub fn point_to_catalog(&mut self) -> &mut Self {
        let label = self.blocks.iter().find_map(|block| match block {
            Block::Finding { label, .. } => Some(label.as_str()),
            _ => None,
        });
        let Some(label) = label else { return self };

        let label =
            label.strip_prefix("cause[").and_then(|rest| rest.strip_suffix(']')).unwrap_or(label);
        let store = self
            .store
            .as_deref()
            .and_then(catalog::store)
            .filter(|_| catalog::find(label).is_some());
        let store = store
            .map(|store| format!(" --store {}", catalog::short_name(store)))
            .unwrap_or_default();
        self.help(format!(
            "`raftlens cause {label}{store}` explains this finding, and how to confirm a fix"
        ))
    }

    /// Adds a `note:` line, unless the report already has it.
    pub fn note(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Note, text.into())
    }

    /// Adds a `warning:` line, unless the report already has it.
    pub fn warning(&mut self, text: impl Into<String>) -> &mut Self {
        self.remark(Level::Warning, text.into())
    }

    fn remark(&mut self, level: Level, text: String) -> &mut Self {
        let is_empty = text.is_empty();
        let remark = Block::Remark(level, text);
        if is_empty || self.blocks.contains(&remark) { self } else { self.push(remark) }
    }

    /// Renders the report. Every line ends with a line feed.
    pub fn render(&self, style: Style) -> String {
        let blocks = self.blocks.strip_suffix(&[Block::Blank]).unwrap_or(&self.blocks);
        match style {
            Style::Text { width, has_color } => text::render(blocks, width, has_color),
            Style::Markdown => markdown::render(blocks),
        }
    }

    /// Returns an empty report with the same settings, to measure a part of this one.
    pub fn draft(&self) -> Document {
        Document { explain: self.explain.clone(), ..Document::new(self.options) }
    }

    /// Returns its number of lines in a pipe. Unlike its own style, that does not depend on the terminal.
    pub fn line_count(&self) -> usize {
        self.render(Style::Text { width: PIPE_WIDTH, has_color: false }).lines().count()
    }

    /// Removes blocks from the end until it has at most this many lines, and says so in the last.
    pub(crate) fn truncate(&mut self, lines_max: usize) {
        if self.line_count() <= lines_max {
            return;
        }

        self.push(Block::Paragraph("the rest of the report: --verbose".to_owned()));
        while self.line_count() > lines_max && self.blocks.len() > 2 {
            self.blocks.remove(self.blocks.len() - 2);
        }
    }

    /// Renders the report for a file: in the selected style, but without colour and at a fixed width.
    pub fn to_file_text(&self) -> String {
        self.render(self.options.style.for_file())
    }
}

impl std::fmt::Display for Document {
    /// Writes it in its own style.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.render(self.options.style))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: Style = Style::Text { width: 40, has_color: false };

    fn empty() -> Document {
        Document::new(DocumentOptions { style: PLAIN, is_verbose: false })
    }

    fn sample() -> Document {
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
