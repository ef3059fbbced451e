//! What an outline records about state and values: the uses of fields, and which step takes the result
//! of which.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::outline::NameId;

/// A named field of a struct.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Field {
    /// Its struct.
    pub owner: NameId,
    /// Its index in [`DataType::fields`](crate::outline::DataType::fields).
    pub position: usize,
    /// The types of the source that its value consists of.
    pub holds: Vec<NameId>,
}

/// What a step does with a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    Read,
    /// Assigns it or a part of it.
    Write,
    /// Borrows it mutably, which may be to read it: `Pin::new(&mut self.receiver)`.
    Borrow,
    /// Calls a method on it; this is the first step of that call.
    Receiver(usize),
}

/// A value that one step takes from another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Flow {
    pub from: Origin,
    /// The last variable that held the value; none if it is passed on directly.
    pub variable: Option<Arc<str>>,
    /// The steps of the call that takes it. A call through a trait has several.
    pub to: Range<usize>,
    pub input: Input,
}

/// Where a value comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// The steps of the call that returns it, or the step that builds it.
    Steps(Range<usize>),
    /// A parameter, counted from the last. It is recorded only where it initializes a field.
    Parameter(usize),
}

/// The place at which a step takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// The receiver of a method, or the right side of an assignment.
    Operand,
    /// An argument, counted from the last, so that `a.f(b)` and `A::f(a, b)` agree.
    Argument(usize),
    /// A field in a struct expression.
    Field(NameId),
}

/// A literal `true` or `false` that a call passes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Flag {
    /// The steps of the call.
    pub call: Range<usize>,
    /// The argument, counted from the last.
    pub argument: usize,
    pub value: bool,
}
