//! Finds the recipes in a Markdown page, and the image that shows each one's chart.
//!
//! A recipe is a code block of the language `raftlens`, or an HTML comment whose first line is
//! `<!-- raftlens`, which readers do not see.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag};
use raftlens_import::internal::fences;

use super::names::line_at;

const LANGUAGE: &str = "raftlens";

/// A recipe in a page.
#[derive(Clone, Debug, Default)]
pub struct Block {
    /// The TOML.
    pub text: String,
    /// The line of the page on which the TOML starts, from 1.
    pub first_line: usize,
    /// Its bytes in the page, with the fences and without the last line break.
    pub range: Range<usize>,
    /// What continues the quote or list item around it on another line.
    pub prefix: String,
    /// The local SVG image that follows it directly.
    pub image: Option<Image>,
}

/// An image in a page.
#[derive(Clone, Debug)]
pub struct Image {
    /// Its path, relative to the page.
    pub path: String,
    /// Its bytes in the page.
    pub range: Range<usize>,
}

/// Returns the recipes of a page, in order.
pub fn blocks(page: &str) -> Vec<Block> {
    let events: Vec<_> = Parser::new(page).into_offset_iter().collect();
    let mut blocks = Vec::new();
    for (index, (event, range)) in events.iter().enumerate() {
        let Event::Start(tag @ (Tag::CodeBlock(_) | Tag::HtmlBlock)) = event else { continue };
        let mut rest = events[index + 1..].iter();
        let mut content = String::new();
        while let Some((Event::Text(text) | Event::Html(text), _)) = rest.next() {
            content.push_str(text);
        }
        let Some(text) = recipe(tag, &content) else { continue };

        let range = range.start..page[..range.end].trim_end().len();
        blocks.push(Block::new(page, text.to_owned(), range, image(rest.as_slice())));
    }

    for fenced in fences::of_extensions(page, is_recipe) {
        let image = image_after(page, fenced.range.end);
        blocks.push(Block::new(page, fenced.text, fenced.range, image));
    }
    blocks.sort_by_key(|block| block.first_line);
    blocks
}

impl Block {
    fn new(page: &str, text: String, range: Range<usize>, image: Option<Image>) -> Block {
        let line_start = page[..range.start].rfind('\n').map_or(0, |at| at + 1);
        let prefix =
            page[line_start..range.start].replace(|marker| !matches!(marker, '>' | '\t'), " ");
        Block { text, first_line: line_at(page, range.start) + 2, range, prefix, image }
    }
}

/// Whether the info string of a fence is that of a recipe.
fn is_recipe(info: &str) -> bool {
    info.split([' ', ',']).any(|word| word == LANGUAGE)
}

/// Returns the image on the next line with any text, however far that is indented.
fn image_after(page: &str, offset: usize) -> Option<Image> {
    let rest = page[offset..].trim_start_matches([' ', '\t', '\r', '\n', '>']);
    let events = Vec::from_iter(Parser::new(rest.lines().next()?).into_offset_iter());
    let Image { path, range } = image(&events)?;

    let start = page.len() - rest.len();
    Some(Image { path, range: start + range.start..start + range.end })
}

fn recipe<'a>(tag: &Tag<'_>, content: &'a str) -> Option<&'a str> {
    match tag {
        Tag::CodeBlock(CodeBlockKind::Fenced(info)) => is_recipe(info).then_some(content),
        Tag::HtmlBlock => {
            let (first, rest) = content.trim().strip_prefix("<!--")?.split_once('\n')?;
            (first.trim() == LANGUAGE).then(|| rest.trim_end_matches("-->"))
        }
        _ => None,
    }
}

/// Returns the image that `events` start with; it may be inside a link.
fn image(events: &[(Event<'_>, Range<usize>)]) -> Option<Image> {
    let mut inline = events
        .iter()
        .skip_while(|(event, _)| matches!(event, Event::Start(Tag::Paragraph)))
        .peekable();
    let range = inline.peek()?.1.clone();
    inline.next_if(|(event, _)| matches!(event, Event::Start(Tag::Link { .. })));
    let (Event::Start(Tag::Image { dest_url, .. }), _) = inline.next()? else { return None };

    let path = percent_encoding::percent_decode_str(dest_url).decode_utf8().ok()?.into_owned();
    (path.ends_with(".svg") && !path.contains(':') && !path.starts_with('/'))
        .then_some(Image { path, range })
}
