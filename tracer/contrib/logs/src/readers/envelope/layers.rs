//! Removes one envelope of a line after another, until the program's own text is left.

use std::borrow::Cow;

use super::document::{End, Index};
use super::json::{Content, Found, Search};
use super::labels::Labels;
use super::large::MAX_VALUE_BYTES;
use super::prefix::{Prefixes, starts_with_time};
use super::sections::{self, Section};
use super::{Context, EnvelopeRecord, Framing, Sink, fields, table};

/// Maximum number of envelopes around one line.
const MAX_ENVELOPES: usize = 12;
/// Maximum number of lines that wait for their next part; each container has at most one.
const MAX_PARTIAL_LINES: usize = 16;

/// The start of a line that a container runtime split.
struct PartialLine {
    labels: Labels,
    depth: usize,
    text: String,
}

/// The state of the envelopes that span several lines.
#[derive(Default)]
pub(super) struct Layers {
    /// The 1-based number of the current input line.
    pub(super) line: u64,
    /// The year of a time that has none.
    pub(super) year: u64,
    prefixes: Prefixes,
    /// The current section, and the number of envelopes around its header.
    section: (Section, usize),
    partial_lines: Vec<PartialLine>,
    /// The labels of the last record, if it had a prefix.
    previous: Option<Labels>,
    /// Whether the next record is a further line of one message.
    is_continuation: bool,
    /// Indexes that are not in use, which keep their memory.
    indexes: Vec<Index>,
}

impl Layers {
    pub(super) fn new(year: u64) -> Layers {
        Layers { line: 1, year, ..Layers::default() }
    }

    /// Passes on one line of text.
    pub(super) fn line(&mut self, text: &str, mut context: Context, sink: &mut dyn Sink) {
        if let Some(footer) = sections::footer_in(text) {
            self.line(&text[..footer], context, sink);
            self.section = Default::default();
            return;
        }
        if let Some(section) = Section::after(text) {
            (self.section, self.previous) = ((section, context.depth), None);
            return;
        }

        let mut text = text;
        if context.depth == self.section.1 {
            self.enter_section(&mut context);
            if self.section.0.has_bullets {
                text = text.strip_prefix("* ").unwrap_or(text);
            }
        }
        if context.depth >= MAX_ENVELOPES {
            return self.emit(text, context, sink);
        }

        if let Some(prefix) = self.prefixes.split(text, context.depth, self.year) {
            let mut context = context.inside(Framing::Prefixed);
            context.labels.override_with(prefix.labels);
            context.time = prefix.time.or(context.time);
            return match prefix.is_partial {
                Some(is_partial) => self.part(prefix.rest, is_partial, context, sink),
                None => self.line(prefix.rest, context, sink),
            };
        }
        if !self.json_line(text, &context, sink) && !self.unnamed_row(text, &context, sink) {
            self.emit(text, context, sink);
        }
    }

    /// Gives a context the labels of the current section.
    pub(super) fn enter_section(&self, context: &mut Context) {
        let labels = &self.section.0.labels;
        if !labels.name().is_empty() {
            context.labels.override_with(labels.clone());
            context.framing = context.framing.max(Framing::Prefixed);
        }
    }

    /// Passes on the records of a line that is one JSON value. Returns whether it has any.
    fn json_line(&mut self, line: &str, context: &Context, sink: &mut dyn Sink) -> bool {
        let text = line.trim_ascii();
        if !matches!(text.as_bytes(), [b'{', .., b'}'] | [b'[', .., b'}', b']']) {
            return false;
        }

        let mut index = self.indexes.pop().unwrap_or_default();
        let is_json = index.read(text.as_bytes()) == End::Complete(text.len());
        let has_records = is_json && self.document(&index, text, context, sink);
        self.indexes.push(index);
        has_records
    }

    /// Passes on the records of an indexed JSON value. Returns whether it has any, or is known to
    /// be no log.
    pub(super) fn document(
        &mut self,
        index: &Index,
        text: &str,
        context: &Context,
        sink: &mut dyn Sink,
    ) -> bool {
        let Some(root) = index.root(text) else { return false };
        let mut search = Search::new(self.year);
        search.value(root, context, &[]);

        let is_done = !search.found.is_empty() || search.has_resource;
        // A record that is the whole value, without added labels, has no envelope.
        if let [Found { offset: 0, content: Content::Record, context: own, .. }] = &search.found[..]
            && own.labels == context.labels
            && let Some(record) = search.found.pop()
        {
            self.emit(&record.text, record.context, sink);
            return true;
        }
        self.found(search.found, text, sink);
        is_done
    }

    /// Passes on what a search found in `document`, which begins on the current line.
    pub(super) fn found(&mut self, all: Vec<Found<'_>>, document: &str, sink: &mut dyn Sink) {
        let (first_line, mut counted) = (self.line, 0);
        for Found { offset, text, context, content } in all {
            let passed = document.as_bytes().get(counted..offset).unwrap_or_default();
            self.line += memchr::memchr_iter(b'\n', passed).count() as u64;
            counted = counted.max(offset);

            let context = context.inside(Framing::Exported);
            match content {
                Content::Record => self.emit(&text, context, sink),
                Content::Lines => self.part(&text, false, context, sink),
                Content::Part => self.part(&text, true, context, sink),
            }
        }
        self.line = first_line;
    }

    /// Passes on the message of a table row. Returns whether it has one.
    pub(super) fn row(
        &mut self,
        cells: &[(&str, &str)],
        outer: &Context,
        sink: &mut dyn Sink,
    ) -> bool {
        let Some((message, context)) = fields::read_row(cells, outer, self.year) else {
            return false;
        };

        let context = context.inside(Framing::Exported);
        match fields::parsed_record(cells, message) {
            Some(record) => self.emit(&record, context, sink),
            None => self.part(cells[message].1, false, context, sink),
        }
        true
    }

    fn unnamed_row(&mut self, line: &str, context: &Context, sink: &mut dyn Sink) -> bool {
        let Some(cells) = table::unnamed(line) else { return false };
        let cells: Vec<(&str, &str)> = cells.iter().map(|cell| ("", &**cell)).collect();
        self.row(&cells, context, sink)
    }

    /// Passes on a message, once all of its parts have come.
    fn part(&mut self, text: &str, is_partial: bool, context: Context, sink: &mut dyn Sink) {
        let is_same =
            |line: &PartialLine| line.depth == context.depth && line.labels == context.labels;
        let text = match self.partial_lines.iter().position(is_same) {
            Some(earlier) => Cow::Owned(self.partial_lines.swap_remove(earlier).text + text),
            None => Cow::Borrowed(text),
        };
        if is_partial
            && text.len() < MAX_VALUE_BYTES
            && self.partial_lines.len() < MAX_PARTIAL_LINES
        {
            let Context { labels, depth, .. } = context;
            return self.partial_lines.push(PartialLine { labels, depth, text: text.into_owned() });
        }

        let text = raftlens_formats::internal::format::of_message(&text);
        let text = text.strip_suffix('\n').unwrap_or(&text);
        let Some((first, others)) = text.split_once('\n') else {
            return self.line(text, context, sink);
        };
        self.line(first, context.clone(), sink);
        for line in others.split('\n') {
            self.is_continuation = true;
            self.line(line, context.clone(), sink);
        }
    }

    /// Passes on the lines whose last part is missing.
    pub(super) fn finish(&mut self, sink: &mut dyn Sink) {
        for PartialLine { labels, depth, text } in std::mem::take(&mut self.partial_lines) {
            self.line(
                &text,
                Context { labels, depth, time: None, framing: Framing::Prefixed },
                sink,
            );
        }
    }

    fn emit(&mut self, text: &str, mut context: Context, sink: &mut dyn Sink) {
        // The line lacks an envelope that the header of its section had.
        if context.depth < self.section.1 {
            self.enter_section(&mut context);
        }
        context.labels.reduce();

        if context.labels.name().is_empty() {
            self.continue_previous(text, &mut context);
        } else if context.depth == 0 || context.framing != Framing::Prefixed {
            self.previous = None;
        } else if self.previous.as_ref() != Some(&context.labels) {
            self.previous = Some(context.labels.clone());
        }

        let is_continuation = std::mem::take(&mut self.is_continuation);
        sink.record(EnvelopeRecord { text, context: &context, line: self.line, is_continuation });
    }

    /// Gives a line without labels those of the line before it, if it is from the same source.
    fn continue_previous(&mut self, text: &str, context: &mut Context) {
        // journald gives its prefix only to the first line of a message.
        let is_further_line =
            context.depth == 0 && !text.starts_with('{') && !starts_with_time(text);
        // The copy of a journal may be mixed with those of a runtime, which name no host.
        let is_of_journal =
            |labels: &Labels| !labels.host.is_empty() && !labels.container.is_empty();

        self.previous
            .take_if(|labels| !(is_further_line || context.depth > 0 && is_of_journal(labels)));
        if let Some(labels) = &self.previous {
            context.labels.clone_from(labels);
        }
    }
}

/// Returns the text that `index` describes. Invalid UTF-8 is replaced, and the text indexed again.
pub(super) fn indexed_text<'a>(index: &mut Index, bytes: &'a [u8]) -> Cow<'a, str> {
    if let Ok(text) = str::from_utf8(bytes) {
        return Cow::Borrowed(text);
    }
    let text = String::from_utf8_lossy(bytes);
    index.read(text.as_bytes());
    text
}
