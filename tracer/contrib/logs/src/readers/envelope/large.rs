//! Streams a JSON document that is too large to index at once.
//!
//! Only the objects and arrays that are too large themselves stay open here. Each of their members is
//! indexed and searched like a small document.

use super::document::{self, DocumentKind, End, Index, Value};
use super::fields::{self, Fit, Metadata};
use super::json::{self, Search};
use super::layers::Layers;
use super::{Context, Sink};

/// A JSON value of up to this many bytes is indexed whole. It is also the longest line.
pub(super) const MAX_VALUE_BYTES: usize = 4 << 20;

/// An object or array whose end is still to come.
struct Frame {
    is_object: bool,
    /// What the objects around it, and its own fields so far, say about its records.
    context: Context,
    /// The column names of the table that it belongs to.
    columns: Vec<String>,
    /// Whether it is a part of a Kubernetes resource.
    is_ignored: bool,
}

/// The open objects and arrays, outermost first.
#[derive(Default)]
pub(super) struct LargeDocument {
    frames: Vec<Frame>,
    /// The number of objects that were opened.
    groups: u32,
}

impl LargeDocument {
    pub(super) fn is_open(&self) -> bool {
        !self.frames.is_empty()
    }

    /// Enters the object or array that begins with `bracket`.
    pub(super) fn open(&mut self, bracket: u8) {
        let outer = self.frames.last();
        let mut frame = Frame {
            is_object: bracket == b'{',
            context: outer.map(|outer| outer.context.clone()).unwrap_or_default(),
            columns: outer.map(|outer| outer.columns.clone()).unwrap_or_default(),
            is_ignored: outer.is_some_and(|outer| outer.is_ignored),
        };
        if frame.is_object {
            self.groups = self.groups.saturating_add(1);
            frame.context.labels.group = self.groups;
        }
        self.frames.push(frame);
    }

    /// Reads the next member or bracket of `bytes`, and returns its length.
    ///
    /// # Errors
    /// Returns [`End::Cut`] if more input is needed. After [`End::Invalid`], the document is closed.
    pub(super) fn step(
        &mut self,
        bytes: &[u8],
        is_end: bool,
        index: &mut Index,
        layers: &mut Layers,
        sink: &mut dyn Sink,
    ) -> Result<usize, End> {
        let is_separator = |byte: &&u8| byte.is_ascii_whitespace() || **byte == b',';
        if let spaces @ 1.. = bytes.iter().take_while(is_separator).count() {
            return Ok(spaces);
        }
        if matches!(bytes.first(), Some(b'}' | b']')) {
            self.close(sink);
            return Ok(1);
        }

        let outcome = self.member(bytes, is_end, index, layers, sink);
        if let Err(End::Invalid(_)) = outcome {
            self.frames.clear();
        }
        outcome
    }

    fn close(&mut self, sink: &mut dyn Sink) {
        let Some(Frame { is_object: true, context, .. }) = self.frames.pop() else { return };
        let (group, mut labels) = (context.labels.group, context.labels);
        labels.reduce();
        sink.name_group(group, &labels);
    }

    fn member(
        &mut self,
        bytes: &[u8],
        is_end: bool,
        index: &mut Index,
        layers: &mut Layers,
        sink: &mut dyn Sink,
    ) -> Result<usize, End> {
        let is_object = self.frames.last().is_some_and(|frame| frame.is_object);
        let (key, start) = if is_object { key_of(bytes)? } else { ("", 0) };
        let rest = &bytes[start..];

        let is_container = matches!(rest.first(), Some(b'{' | b'['));
        let length = match index.read(rest) {
            End::Complete(length) => length,
            End::Cut if !is_container || !is_end && rest.len() < MAX_VALUE_BYTES => {
                return Err(End::Cut);
            }
            // Of a value that is large, cut off or damaged, the intact members are still of use.
            _ if is_container && self.frames.len() < document::MAX_DEPTH => {
                self.open(rest[0]);
                return Ok(start + 1);
            }
            _ => return Err(End::Invalid(start)),
        };

        let text = super::layers::indexed_text(index, &rest[..length]);
        if let Some((frame, value)) = self.frames.last_mut().zip(index.root(&text)) {
            let mut search = Search::new(layers.year);
            frame.search(key, value, &mut search, layers.year);
            layers.found(search.found, &text, sink);
        }
        Ok(start + length)
    }
}

impl Frame {
    /// Searches a complete member, and keeps what it says about the others.
    fn search<'a>(&mut self, key: &str, value: Value<'a>, search: &mut Search<'a>, year: u64) {
        self.is_ignored |= key == "apiVersion" && json::is_resource_version(value);
        if self.is_ignored {
            return;
        }

        let is_line = value.kind() == DocumentKind::String
            && (!self.is_object
                || matches!(fields::fit(key, value.raw()), Some(Fit::NameAndShape(_))));
        if is_line {
            return search.lines(value, self.context.clone());
        }
        search.value(value, &self.context, &self.columns);

        if self.is_object && search.found.is_empty() {
            let mut metadata = Metadata::new(year);
            json::describe(&mut metadata, "", key, value, 2);
            self.context.labels.override_with(metadata.labels);
            self.columns =
                json::column_names(key, value).unwrap_or(std::mem::take(&mut self.columns));
        }
    }
}

/// Returns the key at the start of `bytes`, and the offset of its value.
fn key_of(bytes: &[u8]) -> Result<(&str, usize), End> {
    let key = document::string(bytes, 0)?;
    let is_value = |byte: &u8| !byte.is_ascii_whitespace() && *byte != b':';
    let spaces = bytes[key.end + 1..].iter().position(is_value).ok_or(End::Cut)?;
    Ok((str::from_utf8(&bytes[key.clone()]).unwrap_or_default(), key.end + 1 + spaces))
}
