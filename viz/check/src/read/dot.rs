//! Converts a DOT graph to the model of a hand-written chart.

use std::path::PathBuf;

use raftlens_import::internal::from_dot::DotOptions;
use raftlens_import::internal::parse::{
    Document, DocumentLimits, DotError, DotErrorKind, Edge, LayeredAttributes,
};
use raftlens_import::internal::preprocess::Source;
use raftlens_import::internal::{ChartError, convert, from_dot, parse, preprocess};
use raftlens_render::internal::{Cell, FlowNode, Shape};

use super::budget::{self, Budget};
use super::{BlockError, Parsed};
use crate::figures::{DotLabel, Labels};
use crate::model::{Meaning, ModelRole, WrittenChart, WrittenEdge, WrittenNode};

/// Reads a chart, and adds the files that it includes to `included`.
pub(super) fn read(
    text: &str,
    options: &DotOptions,
    budget: &mut Budget,
    included: &mut Vec<PathBuf>,
) -> Result<Parsed, BlockError> {
    let of_dot = |error| block_error(error, options);
    let source =
        preprocess::run(text.to_owned(), options.file.as_deref(), &options.include, budget.bytes);
    let source = source.map_err(of_dot)?;
    budget.spend_bytes(source.text.len())?;
    included.extend(source.included_files());

    // The graph itself counts as a subgraph.
    let limits = DocumentLimits { nodes: budget.nodes + 1, edges: budget.edges };
    let document = parse::document_within(&source, limits).map_err(of_dot)?;
    budget.spend_elements(document.nodes.len(), document.edges.len())?;

    // Each node and edge gets its own copy of the attributes that it shares so far.
    let of_nodes = document.nodes.iter().map(|node| &node.attributes);
    for attributes in of_nodes.chain(document.edges.iter().map(|edge| &edge.attributes)) {
        budget.spend_bytes(attributes.text_length())?;
    }

    if !document.is_directed {
        return Err(BlockError::new(1, ChartError::Undirected));
    }
    let chart = convert::chart(&document).map_err(|error| BlockError::new(1, error))?;

    let (authored, lines) = (from_dot::graph(&document), source.lines());
    let nodes = document.nodes.iter().zip(authored.nodes()).map(|(node, (_, drawn))| {
        let has_label = node.attributes.get("label").is_some_and(|label| &*label.text != r"\N");
        written_node(drawn, has_label, lines.at(node.offset))
    });
    let nodes = Vec::from_iter(nodes);
    let edges =
        Vec::from_iter(document.edges.iter().map(|it| written_edge(it, lines.at(it.offset))));

    let labels = Vec::from_iter(authored.nodes().map(|(_, node)| DotLabel::new(node)));
    let labels = Labels::Dot { labels, macros: source.macros.clone() };
    let end = end_of_statements(text, &source, &document);
    let picture = from_dot::restore_call_tree(&document, authored);

    let mut skipped = Vec::new();
    if document.more_graphs > 0 {
        skipped.push((lines.at(document.end), "skipped the graphs after the first"));
    }
    Ok(Parsed {
        chart: WrittenChart { chart, line: 1, nodes, edges, picture: picture.into() },
        labels,
        end,
        skipped,
    })
}

fn block_error(
    DotError { file, line, column, fault }: DotError,
    options: &DotOptions,
) -> BlockError {
    let own_file = options.file.as_ref().map(|path| path.display().to_string());
    let included = file.filter(|file| Some(file) != own_file.as_ref());

    let error = match fault {
        DotErrorKind::TooMany { .. } | DotErrorKind::TooManyArrows { .. } => budget::exceeded(),
        fault => BlockError::new(line, fault),
    };
    BlockError { included, line, column, ..error }
}

fn written_node(node: &FlowNode, has_label: bool, line: usize) -> WrittenNode {
    let Some(authored) = &node.authored else { return WrittenNode::default() };

    let role = match authored.shape {
        _ if authored.look.is_invisible => ModelRole::Ignored,
        Shape::Point => ModelRole::Ignored,
        Shape::Diamond | Shape::Hexagon => ModelRole::Decision,
        Shape::Cylinder | Shape::Note | Shape::Parallelogram => ModelRole::Symbol,
        _ => ModelRole::Step,
    };
    let label = if has_label { first_field(&authored.cell) } else { Vec::new() };
    WrittenNode { line, label, binding: None, role }
}

/// Returns the lines of the first field that has any text. The further fields of a record describe that one.
fn first_field(cell: &Cell) -> Vec<String> {
    let lines = cell.lines.iter().map(|line| line.text.replace('\u{a0}', " ").trim().to_owned());
    let lines = Vec::from_iter(lines.filter(|line| !line.is_empty()));
    if !lines.is_empty() {
        return lines;
    }
    let mut fields = cell.grid.iter().map(|part| first_field(&part.cell));
    fields.find(|lines| !lines.is_empty()).unwrap_or_default()
}

fn written_edge(edge: &Edge, line: usize) -> WrittenEdge {
    let has = |key: &str, words: &[&str]| has_word(&edge.attributes, key, words);
    let meaning = if has("style", &["invis"]) {
        Meaning::Invisible
    } else if has("class", &["data"]) || has("style", &["dashed"]) {
        Meaning::Dashed
    } else if has("class", &["call"]) {
        Meaning::Call
    } else if has("style", &["dotted"]) {
        Meaning::Dashed
    } else if has("dir", &["none", "both"]) || has("arrowhead", &["none"]) && !has("dir", &["back"])
    {
        Meaning::Undirected
    } else {
        Meaning::Arrow
    };

    let (mut from, mut to) = (edge.tail.node, edge.head.node);
    if has("dir", &["back"]) && meaning != Meaning::Call {
        (from, to) = (to, from);
    }
    let has_label = edge.attributes.get("label").is_some_and(|label| !label.text.trim().is_empty());
    WrittenEdge { from, to, line, meaning, has_label }
}

fn has_word(attributes: &LayeredAttributes, key: &str, words: &[&str]) -> bool {
    let value = attributes.get(key).map_or("", |value| &value.text);
    value.split([',', ' ']).any(|word| words.contains(&word))
}

/// Returns the length of `text` without the graph's closing brace and the white space before that.
fn end_of_statements(text: &str, source: &Source, document: &Document) -> Option<usize> {
    let (file, line, column) = source.location(document.end);
    if source.files.first().is_some_and(|own| *own != file) {
        return None;
    }

    let start: usize = text.split_inclusive('\n').take(line - 1).map(str::len).sum();
    let own_line = text.get(start..)?.lines().next()?;

    // A line with a macro has no exact columns.
    let at_column = own_line.char_indices().nth(column - 1).filter(|(_, it)| *it == '}');
    let brace = at_column.map(|(at, _)| at).or_else(|| own_line.rfind('}'))?;
    Some(text[..start + brace].trim_ascii_end().len())
}
