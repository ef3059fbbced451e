//! The hooks by which logs and vendor formats take part in reading, beyond their rows in the table of kinds.
//!
//! | step | hooks, in the order of their calls | caller |
//! |---|---|---|
//! | detection | `better_kind`, or `fallback_kind`, `last_kind` and `searching_kind` | `detect/mod.rs` |
//! | look-alikes | `finds_spans` | `detect/look_alikes.rs` |
//! | advice for a rejected input | `has_span_keys`, `lacks_header` | `detect/unsupported.rs` |
//! | a format that the user names | `mapping_names`, `mapping`, `mapped_kind` | `detect/input_format.rs` |
//! | preparing an input | `truncation_width` | `normalized_log.rs` |
//! | several files | `join_members`, `file_set` | `stream/members.rs`, `files.rs` |
//!
//! The default of each hook does nothing, so the standard formats are read without any extension.

use super::builder::AnyMapping;
use super::detect::Kind;
use super::error::FormatError;
use super::files::{FileList, FileSet};
use super::input::archive::Member;
use super::probe::prefix::InputPrefix;

/// A family of readers: the logs, or the vendor formats. Each `prefix` is the start of an input.
///
/// If a hook returns an `Option`, the first extension that returns `Some` decides.
pub trait Extension: Sync {
    /// Returns its kinds of input, in the order of its slots in `extensions.rs`.
    fn kinds(&self) -> &'static [&'static Kind];

    /// Returns a kind that finds more spans in an input than the kind that the table has detected.
    fn better_kind(&self, _detected: &Kind, _prefix: &[u8]) -> Option<&'static Kind> {
        None
    }

    /// Returns a kind for an input that the table has rejected with `error`, as by inferring its fields.
    fn fallback_kind(&self, _prefix: &[u8], _error: &FormatError) -> Option<&'static Kind> {
        None
    }

    /// Returns a kind for an input for which no extension has a fallback, such as the log of an unknown program.
    fn last_kind(&self, _prefix: &[u8], _error: &FormatError) -> Option<&'static Kind> {
        None
    }

    /// Returns the kind that searches a whole input for known lines, after its prefix was rejected.
    fn searching_kind(&self) -> Option<&'static Kind> {
        None
    }

    /// Returns whether this extension finds spans in JSON that only looks like a standard format. The standard
    /// reader then declines that input.
    fn finds_spans(&self, _json: &[u8]) -> bool {
        false
    }

    /// Returns whether a rejected JSON object has the keys of a span. The error then says which values it needs.
    fn has_span_keys(&self, _input: &InputPrefix<'_>) -> bool {
        false
    }

    /// Returns whether a rejected table has rows of spans, but no header. The error then asks for one.
    fn lacks_header(&self, _input: &InputPrefix<'_>) -> bool {
        false
    }

    /// Returns the names of this extension's built-in mappings.
    fn mapping_names(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the built-in mapping that has one of those names.
    fn mapping(&self, _name: &str) -> Option<AnyMapping> {
        None
    }

    /// Returns the kind that reads an input by a mapping, which is built in or the user's own.
    fn mapped_kind(&self, _mapping: &AnyMapping, _prefix: &[u8]) -> Option<&'static Kind> {
        None
    }

    /// Returns the width in characters at which the lines of an input were cut, if they were.
    fn truncation_width(&self, _prefix: &[u8]) -> Option<usize> {
        None
    }

    /// Joins or drops members of an archive before they are read.
    fn join_members(&self, members: Vec<Member>) -> Vec<Member> {
        members
    }

    /// Returns the state that files share if they are read together, such as the names of their nodes.
    fn file_set(&self, _files: &FileList) -> Option<Box<dyn FileSet>> {
        None
    }
}
