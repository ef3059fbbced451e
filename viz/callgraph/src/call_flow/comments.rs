//! Text taken from a source file: comments, conditions and field declarations.

use raftlens_source::internal::naming::words;
use raftlens_source::internal::outline::TextRange;

/// Most lines of one attribute, or of a statement before a call, that are skipped to find a comment.
const MAX_SKIPPED_LINES: usize = 12;
/// Most lines of the attribute or the macro that makes a span, which has one for each field.
const MAX_STATEMENT_LINES: usize = 40;

/// The lines of a source file.
pub struct SourceText<'a> {
    lines: Vec<&'a str>,
}

/// The first paragraph of a comment.
pub(super) struct Comment {
    /// The line on which the comment ends, from 1.
    pub(super) line: usize,
    pub(super) text: String,
    /// The byte offset at which a Markdown list begins in that text.
    pub(super) list_start: Option<usize>,
}

impl<'a> SourceText<'a> {
    pub fn new(text: &'a str) -> SourceText<'a> {
        SourceText { lines: text.strip_prefix('\u{feff}').unwrap_or(text).lines().collect() }
    }

    /// Returns the trimmed line with this number, from 1.
    fn line(&self, number: usize) -> &'a str {
        number.checked_sub(1).and_then(|index| self.lines.get(index)).map_or("", |line| line.trim())
    }

    /// Returns the code in `range` on one line, without comments, attributes and visibility.
    pub fn code(&self, range: TextRange) -> String {
        let mut code = String::new();
        let mut attribute_depth = 0;
        for number in range.start.0..=range.end.0 {
            let line = self.lines.get((number as usize).wrapping_sub(1)).copied().unwrap_or("");
            let end = if number == range.end.0 { range.end.1 as usize } else { usize::MAX };
            let start = if number == range.start.0 { range.start.1 as usize } else { 0 };
            let part: String = line.chars().take(end).skip(start).collect();
            let mut part = without_comment(&part).trim();
            while attribute_depth > 0 || part.starts_with("#[") {
                let end = part.find(|character| {
                    attribute_depth += i32::from(character == '[') - i32::from(character == ']');
                    character == ']' && attribute_depth == 0
                });
                let Some(end) = end else {
                    part = "";
                    break;
                };
                part = part[end + 1..].trim_start();
            }
            let needs_no_space = part.starts_with(['.', ')', '?']) || code.ends_with('(');
            if !part.is_empty() && !code.is_empty() && !needs_no_space {
                code.push(' ');
            }
            code.push_str(part);
        }
        let visible = code.strip_prefix("pub(").and_then(|rest| Some(rest.split_once(')')?.1));
        visible.or(code.strip_prefix("pub ")).unwrap_or(&code).trim().to_owned()
    }

    /// Returns the lines of code in `range`, without their indentation, comments and empty lines.
    pub(super) fn code_lines(&self, range: TextRange) -> Vec<String> {
        let line = |number: u32| {
            let start = range.start.max((number, 0));
            self.code(TextRange { start, end: range.end.min((number, u32::MAX)) })
        };
        (range.start.0..=range.end.0).map(line).filter(|code| !code.is_empty()).collect()
    }

    /// Returns the comment above the item whose name is on `line`, skipping its attributes.
    pub(super) fn item_comment(&self, line: u32) -> Option<Comment> {
        let mut parent = (line as usize).checked_sub(1)?;
        while !self.line(parent).starts_with("//") && self.line(parent).ends_with(']') {
            let start = (parent.saturating_sub(MAX_SKIPPED_LINES)..=parent)
                .rfind(|at| self.line(*at).starts_with("#["))?;
            parent = start.checked_sub(1)?;
        }
        self.comment_ending_on(parent)
    }

    /// Returns the first paragraph of the doc comment of the item whose name is on `line`.
    pub(super) fn doc_comment(&self, line: u32) -> Option<Comment> {
        // A plain comment may stand between it and the item, or head a whole group of items.
        let mut last = line as usize;
        loop {
            last = last.checked_sub(1).filter(|last| *last > 0)?;
            let text = self.line(last);
            if text.starts_with("///") || text.ends_with("*/") {
                return self.comment_ending_on(last);
            }
            if without_comment(text).trim_end().ends_with(']') {
                let earlier = last.saturating_sub(MAX_STATEMENT_LINES)..=last;
                last = earlier.rev().find(|at| self.line(*at).starts_with("#["))?;
            } else if !text.starts_with("//") {
                return None;
            }
        }
    }

    /// Returns the code from `line` on, on one line, until its brackets are closed.
    pub(super) fn statement(&self, line: u32) -> String {
        let (mut code, mut depth) = (String::new(), 0);
        for number in (line as usize..).take(MAX_STATEMENT_LINES) {
            let text = without_comment(self.line(number));
            code.push_str(text);

            depth += text.matches(['(', '[']).count() as isize;
            depth -= text.matches([')', ']']).count() as isize;
            if depth <= 0 {
                break;
            }
        }
        code
    }

    /// Returns the first line of each attribute of the item whose name is on `line`.
    pub(super) fn attribute_lines(&self, line: u32) -> Vec<u32> {
        let ends_other_code = |at: &u32| {
            let text = without_comment(self.line(*at as usize)).trim_end();
            *at < line && text.ends_with([';', '{', '}'])
        };
        let own = (1..=line).rev().take_while(|at| !ends_other_code(at));
        own.filter(|at| self.line(*at as usize).starts_with("#[")).collect()
    }

    /// Whether no item ends between an attribute on `line` and the item on `item_line`.
    pub(super) fn leads_to_item(&self, line: u32, item_line: u32) -> bool {
        let mut between = (line..item_line).map(|at| without_comment(self.line(at as usize)));
        between.all(|text| !text.trim_end().ends_with([';', '}']))
    }

    /// Returns the comment above the statement that includes `line`.
    pub(super) fn statement_comment(&self, line: u32) -> Option<Comment> {
        // What is above `} else {` belongs to the block that ends there.
        let line = line as usize;
        if self.line(line).starts_with('}') {
            return None;
        }

        let is_boundary = |at: &usize| {
            let text = self.line(*at);
            text.is_empty()
                || text.starts_with("//")
                || without_comment(text).trim_end().ends_with([';', '{', '}', ','])
        };
        self.comment_ending_on((line.saturating_sub(MAX_SKIPPED_LINES)..line).rfind(is_boundary)?)
    }

    fn comment_ending_on(&self, last: usize) -> Option<Comment> {
        let first = if self.line(last).starts_with("//") {
            (1..=last).rev().take_while(|at| self.line(*at).starts_with("//")).last()?
        } else if self.line(last).ends_with("*/") {
            (1..=last)
                .rfind(|at| self.line(*at).contains("/*"))
                .filter(|at| self.line(*at).starts_with("/*"))?
        } else {
            return None;
        };
        let lines = (first..=last).map(|at| {
            self.line(at).trim_end_matches("*/").trim_start_matches(['/', '*', '!']).trim()
        });
        let lines = Vec::from_iter(
            lines.skip_while(|line| line.is_empty()).take_while(|line| !line.is_empty()),
        );

        let text = plain_text(&lines);
        let list_start = lines
            .iter()
            .position(|line| is_list_item(line))
            .map(|at| plain_text(&lines[..at]).len());
        let is_task = ["TODO", "FIXME", "XXX"].iter().any(|marker| text.starts_with(marker));
        let is_code = !self.line(last).starts_with("///")
            && (text.ends_with([';', '{', '}']) || text.ends_with("),"));
        (text.contains(char::is_alphabetic) && !is_task && !is_code).then_some(Comment {
            line: last,
            text,
            list_start,
        })
    }
}

fn is_list_item(line: &str) -> bool {
    let Some((marker, _)) = line.split_once(' ') else { return false };
    let is_number =
        marker.strip_suffix(['.', ')']).is_some_and(|digits| digits.parse::<u8>().is_ok());
    is_number || matches!(marker, "-" | "*" | "+")
}

/// Joins the lines of a comment, without their Markdown.
fn plain_text(lines: &[&str]) -> String {
    let mut text = String::new();
    for line in lines {
        // Chinese and Japanese put no space between lines.
        let is_wide =
            |character: char| unicode_width::UnicodeWidthChar::width(character) == Some(2);
        let is_joined = text.ends_with(is_wide) && line.starts_with(is_wide);
        if !text.is_empty() && !is_joined {
            text.push(' ');
        }
        text.push_str(line);
    }

    // Links to items, code and emphasis. A lone bracket is part of a range.
    if text.matches("[`").count() == text.matches("`]").count() {
        text = text.replace("[`", "").replace("`]", "");
    }
    text.replace('`', "").replace("**", "")
}

/// Returns `line` up to a `//` that is not inside a string.
fn without_comment(line: &str) -> &str {
    let outside =
        line.match_indices("//").find(|(at, _)| line[..*at].matches('"').count().is_multiple_of(2));
    outside.map_or(line, |(at, _)| &line[..at])
}

/// Returns the first sentence of `text`, with its final punctuation.
pub(super) fn first_sentence(text: &str) -> &str {
    let ends_sentence = |&(at, punctuation): &(usize, &str)| {
        let is_abbreviation =
            ["e.g", "i.e", "etc", " vs", ".."].iter().any(|word| text[..at].ends_with(word));
        !punctuation.is_ascii() || (text[at + 1..].starts_with(' ') && !is_abbreviation)
    };
    let end = text.match_indices(['.', '!', '?', '。', '！', '？']).find(ends_sentence);
    end.map_or(text, |(at, punctuation)| &text[..at + punctuation.len()])
}

/// Whether `comment` says no more than `name`, as "Checks the term." does for `check_term`.
pub(super) fn repeats_name(comment: &str, name: &str) -> bool {
    let known = words(name);
    words(comment).iter().all(|word| {
        matches!(word.as_str(), "a" | "an" | "the" | "its")
            || known
                .iter()
                .any(|known| known == word || Some(known.as_str()) == word.strip_suffix('s'))
    })
}

/// Shortens `self.is_open()` to `is_open()`. Fields keep their `self`, since a variable may have the
/// same name.
pub(super) fn without_self(code: &str) -> String {
    let is_name = |character: char| character.is_alphanumeric() || character == '_';
    let mut parts = code.split("self.");
    let mut short = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if short.ends_with(is_name) || !part.trim_start_matches(is_name).starts_with('(') {
            short.push_str("self.");
        }
        short.push_str(part);
    }
    short
}

/// Whether a `!` before some code applies to all of it. Unformatted code has no spaces around its operators.
pub(super) fn is_one_term(code: &str) -> bool {
    let has_comparison = code.contains(['<', '>']) && !code.contains("::<");
    !(code.contains([' ', '=']) || code.contains("||") || code.contains("&&") || has_comparison)
}

/// Returns the opposite of a condition.
pub(super) fn negation(condition: &str) -> String {
    if let Some(positive) = negated_group(condition) {
        return positive.to_owned();
    }

    let is_one_term = is_one_term(condition);
    match (condition.strip_prefix("let "), condition.strip_prefix('!')) {
        (Some(binding), _) => format!("no match: {binding}"),
        (None, Some(positive)) if is_one_term => positive.to_owned(),
        _ if is_one_term => format!("!{condition}"),
        _ => format!("!({condition})"),
    }
}

/// Returns `a || b` for `!(a || b)`; none if anything follows that group.
pub(super) fn negated_group(condition: &str) -> Option<&str> {
    let inner = condition.strip_prefix("!(")?.strip_suffix(')')?;
    let mut depth = 0;
    let stays_inside = |character: char| {
        depth += i32::from(character == '(') - i32::from(character == ')');
        depth >= 0
    };
    inner.chars().all(stays_inside).then_some(inner)
}

/// Splits code into identifiers and other characters. White space and commas, which a formatter
/// changes, are dropped.
pub(super) fn tokens(code: &str) -> impl Iterator<Item = &str> {
    let is_separator = |character: char| !character.is_alphanumeric() && character != '_';
    let pairs = code
        .split_inclusive(is_separator)
        .map(move |part| part.split_at(part.trim_end_matches(is_separator).len()));
    pairs.flat_map(<[&str; 2]>::from).filter(|token| !matches!(token.trim(), "" | ","))
}

/// Returns code without its `/* */` comments.
pub(super) fn without_block_comments(mut code: &str) -> String {
    let mut kept = String::new();
    while let Some((before, rest)) = code.split_once("/*")
        && let Some((_, after)) = rest.split_once("*/")
    {
        kept.push_str(before);
        code = if before.is_empty() || before.ends_with(' ') { after.trim_start() } else { after };
    }
    (kept + code).trim().to_owned()
}
