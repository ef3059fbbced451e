//! Reads the attributes that locate a slice of a profile: its thread or task, and its module.

use crate::conventions::FILE;
use crate::{Span, Value};

/// The attribute with the thread of a span.
pub const THREAD: &str = "thread.id";
/// The attribute with the ID of an async operation in Chrome's format.
pub const TASK: &str = "chrome.id";
/// The attribute with the category in Chrome's format. tracing-chrome writes the module there.
pub const CATEGORY: &str = "chrome.category";

/// Returns the module of a span that tracing-chrome wrote.
pub fn module_of(span: &Span) -> Option<&str> {
    span.text(CATEGORY).filter(|module| module.contains("::") || span.attribute(FILE).is_some())
}

/// Whether a span may be one poll of a future. In its threaded style, tracing-chrome writes a slice
/// each time that a span is entered.
pub(crate) fn may_be_poll(span: &Span) -> bool {
    module_of(span).is_some() && span.attribute(TASK).is_none()
}

/// Returns the thread of a span, or else its async operation.
pub fn lane_of(span: &Span) -> Option<&Value> {
    span.attribute(THREAD).or_else(|| span.attribute(TASK))
}
