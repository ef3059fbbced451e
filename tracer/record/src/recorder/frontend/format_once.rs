//! Lets the logger and the recorder share one formatting of each field.
//!
//! Formatting runs the host's code, and a value such as that of itertools' `format` panics the second time. So
//! both sides get a wrapper. For the logger, it formats the real value as often as it is asked to, and copies
//! the text that passes through. The recorder then gets that copy, or the real value if nobody has formatted it.
//!
//! Formatting first and giving both the text would change the log: the logger chooses `{:?}` or `{:#?}`, and has
//! no limit on the length.
#![allow(unexpected_cfgs, reason = "`tracing_unstable` is a flag of `tracing`")]

use std::cell::{Cell, RefCell};
use std::fmt::{self, Debug, Write as _};

use tracing::Event;
use tracing::span::{Attributes, Record};

use crate::recorder::frontend::value_set::{Borrowed, MAX_FIELDS, Values, Wrap};
use crate::recorder::memory::fields::{MAX_TEXT_BYTES, truncate};

/// One character more than the recorder keeps, so that it notices a longer text.
const COPY_BYTES: usize = MAX_TEXT_BYTES + char::MAX.len_utf8();

/// The texts of the fields of one span, event or `record` call.
#[derive(Default)]
pub(crate) struct Texts {
    is_reused: Cell<bool>,
}

impl Texts {
    /// Ends the logger's turn: from now on, a value that has been formatted is not formatted again.
    pub(crate) fn reuse(&self) {
        self.is_reused.set(true);
    }
}

/// Calls `act` with a span whose fields are wrapped if `is_shared`.
pub(crate) fn span<R>(
    attributes: &Attributes<'_>,
    is_shared: bool,
    mut act: impl FnMut(&Attributes<'_>, &Texts) -> R,
) -> R {
    let (texts, metadata) = (Texts::default(), attributes.metadata());
    if !is_shared || !needs_wrappers(Values::Span(attributes)) {
        return act(attributes, &texts);
    }

    Values::Span(attributes).rebuild(&texts, &mut |values| {
        let attributes = match attributes.parent() {
            Some(parent) => Attributes::child_of(parent.clone(), metadata, values),
            None if attributes.is_root() => Attributes::new_root(metadata, values),
            None => Attributes::new(metadata, values),
        };
        act(&attributes, &texts)
    })
}

/// Like [`span`], for an event.
pub(super) fn event(event: &Event<'_>, is_shared: bool, mut act: impl FnMut(&Event<'_>, &Texts)) {
    let (texts, metadata) = (Texts::default(), event.metadata());
    if !is_shared || !needs_wrappers(Values::Event(event)) {
        return act(event, &texts);
    }

    Values::Event(event).rebuild(&texts, &mut |values| {
        if event.is_contextual() {
            act(&Event::new(metadata, values), &texts);
        } else {
            act(&Event::new_child_of(event.parent().cloned(), metadata, values), &texts);
        }
    });
}

/// Like [`span`], for further fields of a span.
pub(super) fn record(
    record: &Record<'_>,
    is_shared: bool,
    mut act: impl FnMut(&Record<'_>, &Texts),
) {
    let texts = Texts::default();
    if !is_shared || !needs_wrappers(Values::Record(record)) {
        return act(record, &texts);
    }

    Values::Record(record).rebuild(&texts, &mut |values| act(&Record::new(values), &texts));
}

/// Whether some values need formatting, and can be wrapped without a loss to the logger.
fn needs_wrappers(values: Values<'_>) -> bool {
    let (mut count, mut has_message, mut has_other) = (0, false, false);
    values.for_each(&mut |field, value| {
        count += 1;
        match value {
            Borrowed::Formatted(_) if field.name() == "message" => has_message = true,
            Borrowed::Formatted(_) => has_other = true,
            Borrowed::Typed(_) => {}
        }
    });

    // A structured value of the crate `valuable` looks like a formatted one here, and would reach the logger as text.
    if cfg!(tracing_unstable) && has_other {
        return false;
    }
    (has_message || has_other) && count <= MAX_FIELDS
}

impl Wrap for Texts {
    fn wrap(&self, value: &dyn Debug, next: &mut dyn FnMut(&dyn Debug)) {
        let copy = TextCopy { bytes: [0; COPY_BYTES], length: 0, is_full: false };
        let progress = Cell::new(Progress::Unformatted);
        next(&Wrapper { value, texts: self, progress, copy: RefCell::new(copy) });
    }
}

/// How much of a value's text has passed its wrapper.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Unformatted,
    /// The logger has stopped early, as a filter does at the first mismatch, or has bypassed the copy.
    Partial,
    Complete,
}

/// A value, and the copy of its text.
struct Wrapper<'a> {
    value: &'a dyn Debug,
    texts: &'a Texts,
    progress: Cell<Progress>,
    copy: RefCell<TextCopy>,
}

impl Debug for Wrapper<'_> {
    fn fmt(&self, output: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.progress.get(), self.texts.is_reused.get()) {
            (Progress::Complete, true) => output.write_str(self.copy.borrow().as_str()),
            (Progress::Partial, true) => write!(output, "{}…", self.copy.borrow().as_str()),
            (Progress::Complete, false) => self.value.fmt(output),
            (Progress::Unformatted | Progress::Partial, _) => self.format_and_copy(output),
        }
    }
}

impl Wrapper<'_> {
    fn format_and_copy(&self, output: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.progress.set(Progress::Partial);
        self.copy.borrow_mut().clear();

        // Stable Rust cannot give arbitrary options to another writer, and the logger's output comes first.
        if has_options_besides_alternate(output) {
            return self.value.fmt(output);
        }

        let is_alternate = output.alternate();
        let mut both = CopyingWriter { output, copy: &self.copy };
        if is_alternate {
            write!(both, "{:#?}", self.value)?;
        } else {
            write!(both, "{:?}", self.value)?;
        }
        self.progress.set(Progress::Complete);
        Ok(())
    }
}

fn has_options_besides_alternate(formatter: &fmt::Formatter<'_>) -> bool {
    #[allow(deprecated, reason = "nothing else shows the `x` of `{:x?}`")]
    let flags = formatter.flags().count_ones();

    flags > u32::from(formatter.alternate())
        || formatter.width().is_some()
        || formatter.precision().is_some()
        || formatter.align().is_some()
}

/// The start of a text, on the stack.
struct TextCopy {
    bytes: [u8; COPY_BYTES],
    length: usize,
    is_full: bool,
}

impl TextCopy {
    fn clear(&mut self) {
        (self.length, self.is_full) = (0, false);
    }

    fn push(&mut self, piece: &str) {
        if self.is_full {
            return;
        }

        let fitting = truncate(piece, COPY_BYTES - self.length);
        self.bytes[self.length..][..fitting.len()].copy_from_slice(fitting.as_bytes());
        self.length += fitting.len();
        self.is_full = fitting.len() < piece.len();
    }

    fn as_str(&self) -> &str {
        // It has only whole characters.
        std::str::from_utf8(&self.bytes[..self.length]).unwrap_or_default()
    }
}

/// Writes each piece of a text to the output and to the copy.
struct CopyingWriter<'a, 'b> {
    output: &'a mut fmt::Formatter<'b>,
    copy: &'a RefCell<TextCopy>,
}

impl fmt::Write for CopyingWriter<'_, '_> {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        self.copy.borrow_mut().push(piece);
        self.output.write_str(piece)
    }
}
