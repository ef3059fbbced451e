//! Finds the code blocks of a Markdown page that hold charts.

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag};
use raftlens_import::internal::fences;

use super::{ChartLanguage, ReadBlock};

/// The tags that start a chart in the templates of Hugo and Jekyll.
const SHORTCODES: [&str; 3] = ["{{<", "{{%", "{%"];

/// Returns the fenced blocks of the languages `mermaid`, `dot` and `graphviz`, in order.
pub(super) fn blocks(page: &str) -> Vec<ReadBlock> {
    let page = without_tabs_after_fences(page);
    let line_breaks = Vec::from_iter(page.match_indices('\n').map(|(at, _)| at));
    let line_after = |fence: usize| line_breaks.partition_point(|at| *at < fence) + 2;

    let mut blocks = Vec::new();
    let mut events = Parser::new(&page).into_offset_iter();
    while let Some((event, range)) = events.next() {
        let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) = event else { continue };
        let Some(language) = language(&info) else { continue };

        let mut text = String::new();
        while let Some((Event::Text(part), _)) = events.next() {
            text.push_str(&part);
        }
        blocks.push(ReadBlock { language, text, first_line: line_after(range.start) });
    }

    for fenced in fences::of_extensions(&page, |info| language(info).is_some()) {
        let Some(language) = language(fenced.info) else { continue };
        let first_line = line_after(fenced.range.start);
        blocks.push(ReadBlock { language, text: fenced.text, first_line });
    }
    blocks.sort_by_key(|block| block.first_line);
    blocks
}

/// Iterates over the lines, from 1, on which an HTML element or a shortcode starts a Mermaid chart.
pub(super) fn lines_of_embedded_charts(page: &str) -> impl Iterator<Item = usize> {
    let starts = fences::lines_outside_code(page).filter(|(_, line)| {
        let line = line.trim_start_matches([' ', '\t', '>']);
        let shortcode = SHORTCODES.iter().find_map(|tag| line.strip_prefix(tag));
        shortcode.is_some_and(|name| name.trim_start().starts_with("mermaid"))
            || line.starts_with('<') && line.contains("class=\"mermaid\"")
    });

    let (mut line, mut counted) = (1, 0);
    starts.map(move |(offset, _)| {
        line += page[counted..offset].matches('\n').count();
        counted = offset;
        line
    })
}

/// Removes the tabs after each fence. CommonMark allows them, but pulldown-cmark would not close the block.
fn without_tabs_after_fences(page: &str) -> String {
    let mut cleaned = String::with_capacity(page.len());
    for line in page.split_inclusive('\n') {
        let (text, white_space) = line.split_at(line.trim_ascii_end().len());
        if text.ends_with("```") || text.ends_with("~~~") {
            cleaned.extend([text, &white_space.replace('\t', "")]);
        } else {
            cleaned.push_str(line);
        }
    }
    cleaned
}

/// Returns the language of a block. Quarto and MyST put its name in braces.
fn language(info: &str) -> Option<ChartLanguage> {
    let name = info.trim_start_matches(['{', '.', ' ']).split([' ', ',', '}']).next()?;
    match name.to_ascii_lowercase().as_str() {
        "mermaid" | "mmd" => Some(ChartLanguage::Mermaid),
        "dot" | "graphviz" | "gv" => Some(ChartLanguage::Dot),
        _ => None,
    }
}
