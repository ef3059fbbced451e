//! Reads the charts of a DOT, Mermaid or Markdown file, without the figures that an earlier run has added.

mod bindings;
mod budget;
mod dot;
mod file_lines;
mod markdown;
mod mermaid;

use std::path::{Path, PathBuf};

use raftlens_import::internal::from_dot::DotOptions;
use thiserror::Error;

use super::figures::{Labels, strip};
use super::model::WrittenChart;
use budget::Budget;
use file_lines::FileLines;

/// The language of a file with charts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChartLanguage {
    /// One Graphviz graph.
    Dot,
    /// One Mermaid flowchart.
    Mermaid,
    /// A page with code blocks in those languages.
    Markdown,
}

/// A file with hand-written charts.
#[derive(Debug)]
#[non_exhaustive]
pub struct ChartFile {
    /// The language of the whole file.
    pub language: ChartLanguage,
    /// Its charts, in order.
    pub charts: Vec<WrittenChart>,
    /// What was not read, each with its line.
    pub skipped: Vec<(usize, String)>,
    /// The blocks of a page that are not valid.
    pub errors: Vec<ReadChartError>,
    /// The files that its charts include.
    pub included: Vec<PathBuf>,
    /// The author's text.
    pub(super) text: String,
    /// For each chart: where its figures go, and how they are written.
    pub(super) ends: Vec<ChartEnd>,
}

/// The end of a chart's last statement in its file.
#[derive(Debug)]
pub(super) struct ChartEnd {
    /// None if that statement is in an included file.
    pub(super) place: Option<ReadPlace>,
    pub(super) labels: Labels,
}

/// A position in a file at which lines can be added to a chart.
#[derive(Debug)]
pub(super) struct ReadPlace {
    /// In bytes.
    pub(super) offset: usize,
    /// What starts each line of the chart in Markdown: the indentation of a list, and the marks of a quote.
    pub(super) margin: String,
    /// The indentation of a statement within the chart.
    pub(super) indentation: String,
}

/// Why a chart cannot be read.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{file}: line {line}, column {column}: {reason}")]
pub struct ReadChartError {
    pub(super) file: String,
    /// From 1.
    pub(super) line: usize,
    pub(super) column: usize,
    pub(super) reason: String,
}

/// The text of one chart, and its place in its file.
struct ReadBlock {
    language: ChartLanguage,
    text: String,
    /// The line of the file on which `text` starts, from 1.
    first_line: usize,
}

/// A chart whose lines are those of its block.
struct Parsed {
    chart: WrittenChart,
    labels: Labels,
    /// The length of the block up to the end of its last statement, in bytes.
    end: Option<usize>,
    skipped: Vec<(usize, &'static str)>,
}

/// An error at a line and column of a block, or of a file that it includes.
struct BlockError {
    included: Option<String>,
    line: usize,
    column: usize,
    reason: String,
    /// Whether the file is too large, so that its other blocks are not read either.
    is_over_budget: bool,
}

impl BlockError {
    fn new(line: usize, reason: impl ToString) -> BlockError {
        BlockError {
            included: None,
            line,
            column: 1,
            reason: reason.to_string(),
            is_over_budget: false,
        }
    }
}

impl ChartLanguage {
    /// Returns the language that the extension of a file stands for.
    pub fn of_path(path: &Path) -> Option<ChartLanguage> {
        match path.extension()?.to_str()?.to_ascii_lowercase().as_str() {
            "dot" | "gv" => Some(ChartLanguage::Dot),
            "mmd" | "mermaid" => Some(ChartLanguage::Mermaid),
            "md" | "markdown" | "mdx" => Some(ChartLanguage::Markdown),
            _ => None,
        }
    }

    /// Tells Mermaid from DOT. Both have the keyword `graph`, but only DOT has a brace directly after it and a name.
    fn of_text(text: &str) -> ChartLanguage {
        let is_dot = |line: &str| {
            line.starts_with("graph") && line.split(';').next().is_some_and(|it| it.contains('{'))
        };
        match raftlens_import::internal::mermaid::is_flowchart(text) && !text.lines().any(is_dot) {
            true => ChartLanguage::Mermaid,
            false => ChartLanguage::Dot,
        }
    }
}

impl ChartFile {
    /// Reads a file. Its extension selects the language, or else its first keyword does.
    ///
    /// # Errors
    /// Fails if the charts are too large together, or if a DOT or Mermaid file is not valid, with the line and
    /// column. A page has its invalid blocks in `errors` instead.
    pub fn read(text: &str, options: &DotOptions) -> Result<ChartFile, ReadChartError> {
        let name = options.file.as_ref().map_or("chart".into(), |path| path.to_string_lossy());
        let stripped = strip(text);

        let language = options.file.as_deref().and_then(ChartLanguage::of_path);
        let language = language.unwrap_or_else(|| ChartLanguage::of_text(&stripped.text));
        let blocks = match language {
            ChartLanguage::Markdown => markdown::blocks(&stripped.text),
            _ => vec![ReadBlock { language, text: stripped.text.clone(), first_line: 1 }],
        };

        let (charts, skipped, ends) = (Vec::new(), Vec::new(), Vec::new());
        let text = stripped.text.clone();
        let mut file = ChartFile {
            language,
            charts,
            skipped,
            errors: Vec::new(),
            included: Vec::new(),
            text,
            ends,
        };
        let lines = FileLines::new(&stripped);

        let mut budget = Budget::new();
        for block in &blocks {
            let Err(error) = file.add(block, &lines, options, &mut budget) else { continue };
            if language != ChartLanguage::Markdown || error.is_over_budget {
                return Err(lines.locate(block, error, &name));
            }
            file.errors.push(lines.locate(block, error, &name));
        }

        if language == ChartLanguage::Markdown {
            let reason =
                "skipped: a chart in HTML or in a shortcode is not read; put it in a code block";
            let unread = markdown::lines_of_embedded_charts(&stripped.text);
            file.skipped
                .extend(unread.map(|line| (stripped.line_in_file(line), reason.to_owned())));
        }
        Ok(file)
    }

    fn add(
        &mut self,
        block: &ReadBlock,
        lines: &FileLines<'_>,
        options: &DotOptions,
        budget: &mut Budget,
    ) -> Result<(), BlockError> {
        let line_in_file = |line: usize| lines.number(block, line);
        let is_in_page = self.language == ChartLanguage::Markdown;
        let is_mermaid = block.language == ChartLanguage::Mermaid;

        if bindings::asks_to_skip(&block.text) {
            self.skipped.push((line_in_file(1), "skipped, as its comment asks".to_owned()));
            return Ok(());
        }
        if is_in_page
            && is_mermaid
            && !raftlens_import::internal::mermaid::is_flowchart(&block.text)
        {
            let kind = raftlens_import::internal::mermaid::diagram_type(&block.text)
                .unwrap_or("an empty block");
            self.skipped.push((line_in_file(1), format!("skipped: {kind} is not a flowchart")));
            return Ok(());
        }

        let Parsed { mut chart, labels, end, skipped } = if is_mermaid {
            mermaid::read(&block.text, budget)?
        } else {
            dot::read(&block.text, options, budget, &mut self.included)?
        };
        bindings::apply(&block.text, &mut chart)?;

        chart.line = line_in_file(1);
        chart.nodes.iter_mut().for_each(|node| node.line = line_in_file(node.line));
        chart.edges.iter_mut().for_each(|edge| edge.line = line_in_file(edge.line));
        self.skipped
            .extend(skipped.into_iter().map(|(line, what)| (line_in_file(line), what.to_owned())));

        let place = end.and_then(|end| lines.end_in_file(block, end));
        self.ends.push(ChartEnd { place, labels });
        self.charts.push(chart);
        Ok(())
    }
}
