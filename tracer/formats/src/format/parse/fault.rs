//! What the parsers of single values say when bytes are not what they should be. A fault knows only
//! its place in the bytes that the parser was given; [`Window`](crate::format::input::window::Window) places it in
//! the input.

use std::borrow::Cow;

use crate::format::Format;

/// The outcome of parsing something. The fault is boxed, since results are passed on a lot and
/// faults are rare.
pub(crate) type Parsed<T> = Result<T, Box<Fault>>;

/// Why something could not be parsed.
#[derive(Debug)]
pub(crate) struct Fault {
    /// The byte at which parsing stopped.
    pub(crate) at: usize,
    pub(crate) kind: FaultKind,
}

/// What was wrong.
#[derive(Debug)]
pub(crate) enum FaultKind {
    /// The bytes ended. More of them may follow in the input.
    Cut,
    /// The bytes are not well-formed.
    Syntax(Cow<'static, str>),
    /// They are well-formed, and not what belongs there.
    Invalid(Cow<'static, str>),
    /// They need more memory than there is.
    NoRoom(String),
}

impl Fault {
    pub(crate) fn cut(at: usize) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Cut })
    }

    pub(crate) fn syntax(at: usize, reason: impl Into<Cow<'static, str>>) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Syntax(reason.into()) })
    }

    pub(crate) fn invalid(at: usize, reason: impl Into<Cow<'static, str>>) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Invalid(reason.into()) })
    }

    /// Says that the bytes up to the fault are no UTF-8, if that is so: the fault may come from there.
    pub(crate) fn name_encoding(&mut self, bytes: &[u8]) {
        /// The longest letter.
        const BEHIND: usize = 4;
        let seen = &bytes[..bytes.len().min(self.at + BEHIND)];
        let is_other = str::from_utf8(seen).is_err_and(|error| error.error_len().is_some());
        if let (true, FaultKind::Syntax(reason) | FaultKind::Invalid(reason)) =
            (is_other, &mut self.kind)
        {
            *reason = format!("{reason}; the text is not UTF-8, so save the file as UTF-8").into();
        }
    }

    /// Says what the input is, where its format does not: a table has the format whose spans it holds.
    pub(crate) fn name_kind(&mut self, kind: &str, format: Format) {
        if let (true, FaultKind::Syntax(reason) | FaultKind::Invalid(reason)) =
            (kind != format.to_string(), &mut self.kind)
        {
            *reason = format!("in {kind}, {reason}").into();
        }
    }

    pub(crate) fn is_cut(&self) -> bool {
        matches!(self.kind, FaultKind::Cut)
    }
}
