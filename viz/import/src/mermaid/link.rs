//! Reads a link: the arrow between two groups of nodes, with its ID and label.

use super::cursor::Cursor;
use super::error::MAX_TEXT_BYTES;
use super::label::LabelMarkup;
use super::node::read_id;
use super::{MermaidEdge, MermaidError, MermaidErrorKind};

pub(super) struct MermaidLink<'a> {
    pub(super) start: Cursor<'a>,
    /// The `e1` of `e1@-->`.
    pub(super) id: Option<&'a str>,
    /// The edge to create for each pair of nodes, without its endpoints.
    pub(super) edge: MermaidEdge,
}

#[derive(Clone, Copy, PartialEq)]
enum Stroke {
    Normal,
    Thick,
    Dotted,
    Invisible,
}

/// An arrow without its tail marker.
struct Arrow {
    stroke: Stroke,
    /// `>`, `x` or `o`.
    head: Option<char>,
}

/// The tokens that open a label within an arrow, as in `-- label -->`.
const LABEL_OPENERS: [(&str, Stroke); 3] =
    [("--", Stroke::Normal), ("==", Stroke::Thick), ("-.", Stroke::Dotted)];

/// Reads a link if one is next, which may be on a later line. Otherwise consumes nothing.
pub(super) fn read_link<'a>(
    cursor: &mut Cursor<'a>,
) -> Result<Option<MermaidLink<'a>>, MermaidError> {
    let mut ahead = *cursor;
    ahead.skip_trivia();
    let start = ahead;

    let name = read_id(&mut ahead);
    let id = ahead.eat("@").then_some(name);
    if id.is_none() {
        ahead = start;
    }

    let tail = ["<", "x", "o"].into_iter().find(|marker| ahead.eat(marker));
    let (arrow, markup) = if let Some(arrow) = read_arrow(&mut ahead) {
        (arrow, read_piped_label(&mut ahead)?)
    } else if let Some((_, stroke)) = LABEL_OPENERS.iter().find(|(opener, _)| ahead.eat(opener)) {
        read_inline_label(&mut ahead, start, *stroke)?
    } else {
        return Ok(None);
    };
    if markup.text.len() > MAX_TEXT_BYTES {
        return Err(start.error(MermaidErrorKind::TooLong));
    }

    // Mermaid draws a tail marker only if it mirrors the head.
    let is_bidirectional = matches!(
        (tail, arrow.head),
        (Some("<"), Some('>')) | (Some("x"), Some('x')) | (Some("o"), Some('o'))
    );
    let label = markup.lines().join("\n");
    let edge = MermaidEdge {
        line: start.line,
        label: (!label.is_empty()).then_some(label),
        is_dotted: arrow.stroke == Stroke::Dotted,
        is_thick: arrow.stroke == Stroke::Thick,
        is_invisible: arrow.stroke == Stroke::Invisible,
        is_directed: arrow.head.is_some() && !is_bidirectional,
        is_bidirectional,
        ..MermaidEdge::default()
    };
    *cursor = ahead;
    Ok(Some(MermaidLink { start, id, edge }))
}

/// Reads a complete arrow of any length, such as `-->`, `===` or `-..-x`, if one is next.
fn read_arrow(cursor: &mut Cursor<'_>) -> Option<Arrow> {
    let mut ahead = *cursor;
    let first = ahead.peek().filter(|first| "-=~.".contains(*first))?;
    let is_dotted = first == '.' || ahead.eat("-.");
    let length = ahead.take_while(|next| next == if is_dotted { '.' } else { first }).len();
    if is_dotted && !ahead.eat("-") {
        return None;
    }

    let stroke = match first {
        _ if is_dotted => Stroke::Dotted,
        '=' => Stroke::Thick,
        '~' => Stroke::Invisible,
        _ => Stroke::Normal,
    };
    let head = ahead.peek().filter(|head| stroke != Stroke::Invisible && ">xo".contains(*head));
    if head.is_some() {
        ahead.take(1);
    }

    // A solid arrow has at least three characters: `--` alone opens a label.
    if !is_dotted && length + usize::from(head.is_some()) < 3 {
        return None;
    }
    *cursor = ahead;
    Some(Arrow { stroke, head })
}

/// Reads `|label|` if it is next.
fn read_piped_label(cursor: &mut Cursor<'_>) -> Result<LabelMarkup, MermaidError> {
    cursor.skip_trivia();
    let start = *cursor;
    if !cursor.eat("|") {
        return Ok(LabelMarkup::default());
    }
    Ok(LabelMarkup::read_enclosed(cursor, start, &["|"])?.0)
}

/// Reads the `label -->` of `-- label -->`; `start` is the position of the link.
fn read_inline_label<'a>(
    cursor: &mut Cursor<'a>,
    start: Cursor<'a>,
    stroke: Stroke,
) -> Result<(Arrow, LabelMarkup), MermaidError> {
    let mut markup = LabelMarkup::read_quoted(cursor)?;
    while let Some(character) = cursor.peek() {
        let mut ahead = *cursor;
        if let Some(arrow) = read_arrow(&mut ahead).filter(|arrow| arrow.stroke == stroke) {
            *cursor = ahead;
            return Ok((arrow, markup));
        }

        // No arrow starts later in this run, and consuming all of it keeps the search linear.
        markup.text.push_str(cursor.take_while(|next| next == character));
    }
    Err(start.error(MermaidErrorKind::UnclosedArrow))
}
