//! Reads the statements of a flowchart.

use raftlens_layout::internal::Direction;

use super::builder::Builder;
use super::cursor::Cursor;
use super::error::{MAX_BYTES, MAX_TEXT_BYTES};
use super::label::LabelMarkup;
use super::link::read_link;
use super::node::{read_id, read_mention};
use super::style::Colors;
use super::{MermaidChart, MermaidError, MermaidErrorKind, is_flowchart, source};

/// The keywords that Mermaid rejects as a node ID.
const RESERVED: [&str; 6] = ["end", "subgraph", "style", "classDef", "class", "linkStyle"];

/// Parses a flowchart. Unknown statements are skipped, and listed in [`MermaidChart::skipped_lines`].
pub fn parse(text: &str) -> Result<MermaidChart, MermaidError> {
    if text.len() > MAX_BYTES {
        return Err(Cursor::new(text).error(MermaidErrorKind::TooLarge));
    }

    let text = source::preprocess(text.trim_start_matches('\u{feff}'));
    let (front_matter, mut cursor) = source::split_front_matter(&text);
    cursor.skip_trivia();
    if !is_flowchart(cursor.rest) {
        return Err(cursor.error(MermaidErrorKind::NotFlowchart));
    }
    cursor.take_while(source::is_keyword_character);
    let direction = read_direction(&mut cursor);

    let mut parser = MermaidParser { cursor, builder: Builder::default() };
    loop {
        parser.cursor.skip_trivia();
        if parser.cursor.rest.is_empty() {
            return parser.builder.finish(source::title(front_matter), direction);
        }
        if !parser.cursor.eat(";") {
            parser.statement()?;
        }
    }
}

/// Reads the direction in the header, if there is one.
fn read_direction(cursor: &mut Cursor<'_>) -> Direction {
    let mut ahead = *cursor;
    ahead.skip_spaces();
    let direction = match ahead.take_while(|next| next.is_alphanumeric() || "<>^".contains(next)) {
        "LR" | ">" => Direction::LeftRight,
        "RL" | "<" => Direction::RightLeft,
        "BT" | "^" => Direction::BottomUp,
        "TB" | "TD" | "BR" | "v" => Direction::TopDown,
        _ => return Direction::TopDown,
    };
    *cursor = ahead;
    direction
}

struct MermaidParser<'a> {
    cursor: Cursor<'a>,
    builder: Builder<'a>,
}

impl<'a> MermaidParser<'a> {
    fn statement(&mut self) -> Result<(), MermaidError> {
        let start = self.cursor;
        let word = read_id(&mut self.cursor);
        self.cursor.skip_spaces();
        let has_argument =
            self.cursor.peek().is_some_and(|next| next.is_alphanumeric() || "_\":".contains(next));

        match word {
            "subgraph" => self.subgraph(start)?,
            "end" => self.builder.close_subgraph(start)?,
            "style" | "classDef" | "class" => self.styling(word, start.line),
            "linkStyle" => _ = self.arguments(),
            "click" | "direction" if has_argument => _ = self.arguments(),
            "accDescr" if self.cursor.rest.starts_with('{') => {
                if self.cursor.take_through("}").is_none() {
                    return Err(self.cursor.error(MermaidErrorKind::UnclosedBracket("}")));
                }
            }
            _ if is_accessibility_text(start) => _ = self.cursor.take_line(),
            // Two words in a row are no chain, unless the second is an edge ID or the `o` of `o--o`.
            _ if has_argument && !self.is_chain_ahead() => self.skip_unknown(start)?,
            _ => {
                self.cursor = start;
                self.chain()?;
            }
        }
        Ok(())
    }

    fn is_chain_ahead(&self) -> bool {
        let mut ahead = self.cursor;
        ahead.rest.starts_with(":::") || !matches!(read_link(&mut ahead), Ok(None))
    }

    /// Consumes the rest of the statement, up to a line break or an unquoted `;`.
    fn arguments(&mut self) -> &'a str {
        let start = self.cursor;
        loop {
            self.cursor.take_while(|next| !"\n;\"".contains(next));
            if !self.cursor.eat("\"") {
                return self.cursor.since(start).trim();
            }
            self.cursor.take_while(|next| !"\n\"".contains(next));
            self.cursor.eat("\"");
        }
    }

    /// Skips an unknown statement, and its block if it ends with `{`.
    fn skip_unknown(&mut self, start: Cursor<'a>) -> Result<(), MermaidError> {
        let second_word = self.cursor;
        let arguments = self.arguments();

        // With an arrow it is a broken edge, such as one from an ID with a space.
        if ["-->", "---", "==>", ".->"].iter().any(|arrow| arguments.contains(arrow)) {
            let found = second_word.peek().unwrap_or_default();
            return Err(second_word.error(MermaidErrorKind::Unexpected(found)));
        }

        let mut depth = usize::from(arguments.ends_with('{'));
        while depth > 0 {
            self.cursor.skip_trivia();
            if self.cursor.rest.is_empty() {
                return Err(start.error(MermaidErrorKind::UnclosedBracket("}")));
            }
            let line = self.cursor.take_line().trim_end();
            depth = depth + usize::from(line.ends_with('{')) - usize::from(line.starts_with('}'));
        }
        self.builder.skipped_lines.push(start.line);
        Ok(())
    }

    /// Reads the arguments of `style`, `classDef` or `class`.
    fn styling(&mut self, keyword: &str, line: usize) {
        let (names, value) = self.arguments().split_once(char::is_whitespace).unwrap_or_default();
        let value = value.trim_start();

        match keyword {
            "style" if is_id(names) => self.builder.set_style(names, line, &Colors::parse(value)),
            "classDef" if is_id(names) => self.builder.define_classes(names, &Colors::parse(value)),
            "class" if is_id(value) => self.builder.assign_class(names, value),
            _ => self.builder.skipped_lines.push(line),
        }
    }

    /// Reads the header of a subgraph: `id`, `id [title]`, `a title` or `"a title"`.
    fn subgraph(&mut self, start: Cursor<'a>) -> Result<(), MermaidError> {
        let mut name = LabelMarkup::default();
        if self.cursor.rest.starts_with('"') {
            name = LabelMarkup::read_quoted(&mut self.cursor)?;
        }
        name.text.push_str(self.cursor.take_while(|next| !"[;\n".contains(next)));
        let id = name.text.trim().to_owned();

        let bracket = self.cursor;
        if self.cursor.eat("[") {
            let (title, _) = LabelMarkup::read_enclosed(&mut self.cursor, bracket, &["]"])?;
            self.arguments();
            return self.builder.open_subgraph(start, Some(id), &title);
        }

        // A title of one word is also the ID.
        let is_one_word = !id.is_empty() && !id.contains(char::is_whitespace);
        self.builder.open_subgraph(start, is_one_word.then_some(id), &name)
    }

    /// Reads groups of nodes with links between them, such as `a --> b & c --> d`.
    fn chain(&mut self) -> Result<(), MermaidError> {
        let mut sources = self.group()?;
        while let Some(link) = read_link(&mut self.cursor)? {
            self.cursor.skip_trivia();
            let mut ahead = self.cursor;
            let target = read_id(&mut ahead);
            if target.is_empty() || RESERVED.contains(&target) {
                return Err(link.start.error(MermaidErrorKind::MissingTarget));
            }

            let targets = self.group()?;
            self.builder.connect(&sources, &link, &targets)?;
            sources = targets;
        }

        if self.cursor.is_at_statement_end() {
            return Ok(());
        }
        let found = self.cursor.peek().unwrap_or_default();
        Err(self.cursor.error(MermaidErrorKind::Unexpected(found)))
    }

    /// Reads nodes joined by `&`, and returns their indices.
    fn group(&mut self) -> Result<Vec<usize>, MermaidError> {
        let mut nodes = Vec::new();
        loop {
            let mut ahead = self.cursor;
            if RESERVED.contains(&read_id(&mut ahead)) {
                return Err(self.cursor.error(MermaidErrorKind::MissingNode));
            }

            let mention = read_mention(&mut self.cursor)?;
            nodes.extend(self.builder.mention(mention));

            self.cursor.skip_spaces();
            if !self.cursor.eat("&") {
                return Ok(nodes);
            }
            self.cursor.skip_spaces();
        }
    }
}

/// Whether the statement is `accTitle: …` or `accDescr: …`.
fn is_accessibility_text(mut cursor: Cursor<'_>) -> bool {
    let has_keyword = cursor.eat("accTitle") || cursor.eat("accDescr");
    cursor.skip_spaces();
    has_keyword && cursor.eat(":")
}

/// Whether all of `text` is valid as an ID.
fn is_id(text: &str) -> bool {
    (1..=MAX_TEXT_BYTES).contains(&text.len()) && read_id(&mut Cursor::new(text)) == text
}
