//! Reads one mention of a node: its ID, bracketed label, class and `@{ … }` metadata.

use super::cursor::Cursor;
use super::error::MAX_TEXT_BYTES;
use super::label::LabelMarkup;
use super::link::read_link;
use super::shape::BRACKETS;
use super::{MermaidError, MermaidErrorKind, MermaidShape};

/// How the shape of a node was written.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum ShapeSyntax {
    Brackets { open: &'static str, close: &'static str },
    Metadata { name: String },
}

impl Default for ShapeSyntax {
    fn default() -> Self {
        ShapeSyntax::Brackets { open: "[", close: "]" }
    }
}

impl ShapeSyntax {
    pub(super) fn shape(&self) -> MermaidShape {
        match self {
            ShapeSyntax::Brackets { open, close } => MermaidShape::from_brackets(open, close),
            ShapeSyntax::Metadata { name } => MermaidShape::from_name(name),
        }
    }
}

/// One occurrence of a node in a statement.
#[derive(Default)]
pub(super) struct Mention<'a> {
    pub(super) id: &'a str,
    pub(super) line: usize,
    pub(super) markup: Option<LabelMarkup>,
    pub(super) syntax: Option<ShapeSyntax>,
    pub(super) class: Option<&'a str>,
}

/// Reads an ID, which is empty if none is next.
pub(super) fn read_id<'a>(cursor: &mut Cursor<'a>) -> &'a str {
    let start = *cursor;
    while let Some(character) = cursor.peek() {
        // Some characters belong to an ID unless they start an arrow, a class or a comment.
        let delimiters = ["--", "-.", "->", "==", ":::", "%%"];
        if character.is_whitespace()
            || character.is_control()
            || "[](){}<>|\";@~".contains(character)
            || delimiters.iter().any(|delimiter| cursor.rest.starts_with(delimiter))
        {
            break;
        }
        cursor.take(character.len_utf8());
    }
    cursor.since(start)
}

pub(super) fn read_mention<'a>(cursor: &mut Cursor<'a>) -> Result<Mention<'a>, MermaidError> {
    let start = *cursor;
    let mut mention = Mention { id: read_id(cursor), line: start.line, ..Mention::default() };

    // At the start of a line, an ID such as `.-a` would be a link from the line before.
    let is_link = !matches!(read_link(&mut Cursor::new(mention.id)), Ok(None));
    if mention.id.is_empty() || is_link {
        return Err(start.error(MermaidErrorKind::MissingNode));
    }
    if mention.id.len() > MAX_TEXT_BYTES {
        return Err(start.error(MermaidErrorKind::TooLong));
    }

    cursor.skip_spaces();
    let bracket = *cursor;
    if let Some((open, closers)) = BRACKETS.into_iter().find(|(open, _)| cursor.eat(open)) {
        let (markup, close) = LabelMarkup::read_enclosed(cursor, bracket, closers)?;
        mention.markup = Some(markup);
        mention.syntax = Some(ShapeSyntax::Brackets { open, close });
    }

    loop {
        if cursor.eat(":::") {
            mention.class = Some(read_id(cursor));
        } else if cursor.rest.starts_with("@{") {
            read_metadata(cursor, &mut mention)?;
        } else {
            return Ok(mention);
        }
    }
}

/// Reads `@{ key: value, … }`, a YAML mapping with commas or line breaks between its entries.
fn read_metadata(cursor: &mut Cursor<'_>, mention: &mut Mention<'_>) -> Result<(), MermaidError> {
    let start = *cursor;
    cursor.eat("@{");

    let mut is_markdown = false;
    loop {
        cursor.take_while(|character| character.is_whitespace() || character == ',');
        if cursor.eat("}") {
            break;
        }

        let key = cursor.take_while(|character| !":,{}\n".contains(character));
        if key.is_empty() && !cursor.rest.starts_with(':') {
            return Err(start.error(MermaidErrorKind::UnclosedBracket("}")));
        }
        cursor.eat(":");
        cursor.skip_spaces();
        let value = match cursor.take_yaml_string()? {
            Some(value) => value,
            None => cursor.take_while(|character| !",{}\n".contains(character)).trim().to_owned(),
        };

        match key.trim().trim_matches(['"', '\'']) {
            "shape" => mention.syntax = Some(ShapeSyntax::Metadata { name: value }),
            "label" if !value.is_empty() => mention.markup = Some(LabelMarkup::from_string(&value)),
            "labelType" => is_markdown = value == "markdown",
            _ => {}
        }
    }

    if let Some(markup) = &mut mention.markup {
        markup.is_markdown |= is_markdown;
    }
    Ok(())
}

impl Cursor<'_> {
    /// Reads and unescapes a single- or double-quoted YAML string, if one is next.
    pub(super) fn take_yaml_string(&mut self) -> Result<Option<String>, MermaidError> {
        let start = *self;
        let Some(quote) = ["\"", "'"].into_iter().find(|quote| self.eat(quote)) else {
            return Ok(None);
        };

        let escapes: &[(&str, char)] = match quote {
            "'" => &[("''", '\'')],
            _ => &[("\\\\", '\\'), ("\\\"", '"'), ("\\n", '\n'), ("\\t", '\t')],
        };
        let mut value = String::new();
        while let Some(character) = self.peek() {
            if let Some((_, unescaped)) = escapes.iter().find(|(escape, _)| self.eat(escape)) {
                value.push(*unescaped);
            } else if self.eat(quote) {
                return Ok(Some(value));
            } else {
                value.push_str(self.take(character.len_utf8()));
            }
        }
        Err(start.error(MermaidErrorKind::UnclosedQuote))
    }
}
