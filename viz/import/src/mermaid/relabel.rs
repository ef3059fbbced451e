//! Writes the statement that adds a line to the label of a node.

use raftlens_render::internal::printable;

use super::label::{LabelMarkup, tag_start};
use super::node::ShapeSyntax;
use super::source::is_keyword_character;
use super::{MermaidChart, MermaidNode};

/// The names of the shapes that Mermaid draws without their label.
const SHAPES_WITHOUT_LABEL: &str = "sm-circ start small-circle fr-circ stop framed-circle fork join \
    hourglass collate bolt com-link lightning-bolt f-circ junction filled-circle cross-circ summary \
    crossed-circle";

impl MermaidNode {
    /// Whether Mermaid draws the label of this node, and so the line that [`MermaidChart::relabel`] adds.
    pub fn shows_label(&self) -> bool {
        if self.is_subgraph {
            return false;
        }
        let ShapeSyntax::Metadata { name } = &self.syntax else { return true };
        !SHAPES_WITHOUT_LABEL.split(' ').any(|known| known == name)
    }
}

impl MermaidChart {
    /// Returns one line of Mermaid, without a line break, to append to the chart. It declares `node`
    /// again, with `text` as one more line of its label. It is empty if there is no such node.
    ///
    /// A declaration outside all subgraphs keeps the subgraph, classes and style of the node.
    pub fn relabel(&self, node: usize, text: &str) -> String {
        let Some(node) = self.nodes.get(node) else { return String::new() };
        let is_markdown = node.markup.as_ref().is_some_and(|markup| markup.is_markdown);
        let written = node.markup.as_ref().map_or_else(|| escape(&node.id), quotable);
        let label = format!("{written}<br>{}", escape(text));

        let id = &node.id;
        let mut statement = match &node.syntax {
            ShapeSyntax::Brackets { open, close } if is_markdown => {
                format!("{id}{open}\"`{label}`\"{close}")
            }
            ShapeSyntax::Brackets { open, close } => format!("{id}{open}\"{label}\"{close}"),
            ShapeSyntax::Metadata { name } => {
                let label = label.replace('\\', "\\\\");
                let label_type = if is_markdown { ", labelType: markdown" } else { "" };
                format!("{id}@{{ shape: {}, label: \"{label}\"{label_type} }}", shape_value(name))
            }
        };

        // Mermaid deletes the last `;` of a line that looks like CSS, which would break an entity.
        if statement.contains("style") || statement.contains("classDef") {
            statement.push(';');
        }
        statement
    }
}

/// Returns the name of a shape as a YAML value. Only a misspelt name needs quotes.
fn shape_value(name: &str) -> String {
    if name.chars().all(is_keyword_character) {
        return name.to_owned();
    }
    format!("\"{}\"", escape(name))
}

/// Returns the author's markup in a form that is safe within quotes and before a `<br>`.
fn quotable(markup: &LabelMarkup) -> String {
    let mut text = markup.single_line().replace('"', "#quot;");
    if text.starts_with('`') {
        // After the quote, a backtick would start a Markdown string.
        text.replace_range(..1, "#96;");
    }

    // An unclosed tag would swallow the `<br>`.
    let (closed, rest) = text.split_at(text.rfind('>').unwrap_or(0));
    if tag_start(rest).is_some() {
        return format!("{closed}{}", rest.replace('<', "#lt;"));
    }
    text
}

/// Replaces each character that Mermaid, Markdown or HTML could interpret with a numeric entity.
fn escape(text: &str) -> String {
    let text = printable(text);
    let mut out = String::with_capacity(text.len());
    for (offset, character) in text.char_indices() {
        let (before, after) = (&text[..offset], &text[offset + character.len_utf8()..]);
        let is_literal = match character {
            // Mermaid takes any line that contains `direction LR` for that statement.
            _ if character.is_whitespace() => !before.ends_with("direction"),
            '_' => {
                before.ends_with(char::is_alphanumeric) && after.starts_with(char::is_alphanumeric)
            }
            ':' => !after.starts_with("fa-") && !after.starts_with('/'),
            '%' => !after.starts_with('%'),
            // Mermaid uses these two in its placeholders for entities.
            '\u{fb02}' | '¶' => false,
            _ => !character.is_ascii_punctuation() || ".,/()+-?'".contains(character),
        };

        if is_literal {
            out.push(character);
        } else {
            out.push_str(&format!("#{};", u32::from(character)));
        }
    }
    out
}
