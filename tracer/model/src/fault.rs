//! Low-level parse errors. A fault has only an offset into the parser's slice;
//! the caller converts that to a position in the input.

use std::borrow::Cow;
use std::fmt;

/// A parse result. The fault is boxed, because results are passed around a lot and faults are rare.
pub type Parsed<T> = Result<T, Box<Fault>>;

/// A parse error.
#[derive(Debug)]
pub struct Fault {
    /// The byte offset at which parsing stopped.
    pub at: usize,
    pub kind: FaultKind,
}

/// The category of a parse error.
#[derive(Debug)]
pub enum FaultKind {
    /// The chunk ended. More bytes may follow in the input.
    Cut,
    /// The bytes are not well-formed.
    Syntax(Cow<'static, str>),
    /// The bytes are well-formed but violate the schema.
    Invalid(Cow<'static, str>),
    /// There is not enough memory.
    OutOfMemory(String),
}

impl Fault {
    pub fn cut(at: usize) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Cut })
    }

    pub fn syntax(at: usize, reason: impl Into<Cow<'static, str>>) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Syntax(reason.into()) })
    }

    pub fn invalid(at: usize, reason: impl Into<Cow<'static, str>>) -> Box<Self> {
        Box::new(Fault { at, kind: FaultKind::Invalid(reason.into()) })
    }

    /// Mentions the input kind if the format does not identify it: a table has the format of the
    /// spans in it.
    pub fn name_kind(&mut self, kind: &str, format: impl ToString) {
        if let (true, FaultKind::Syntax(reason) | FaultKind::Invalid(reason)) =
            (kind != format.to_string(), &mut self.kind)
        {
            *reason = format!("in {kind}, {reason}").into();
        }
    }

    pub fn is_truncated(&self) -> bool {
        matches!(self.kind, FaultKind::Cut)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match &self.kind {
            FaultKind::Cut => "the input is truncated",
            FaultKind::Syntax(reason) | FaultKind::Invalid(reason) => reason.as_ref(),
            FaultKind::OutOfMemory(reason) => reason.as_str(),
        };
        write!(f, "byte {}: {reason}", self.at)
    }
}
