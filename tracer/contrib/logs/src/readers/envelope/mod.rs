//! Removes the envelopes in which tools save logs, and keeps what they say about each line's author.
//!
//! This step knows no program and no vendor. Envelopes are removed from the outside in, so they
//! compose in any order:
//!
//! | envelope | file |
//! |---|---|
//! | line breaks that a terminal added | `wrapped.rs` |
//! | section headers of a dump | `sections.rs` |
//! | line prefixes | `prefix.rs` |
//! | JSON lines and documents | `json.rs` on `document.rs`; `large.rs` streams large ones |
//! | CSV rows | `table.rs` |
//!
//! `fields.rs` finds the message among the fields of an object or row, and `labels.rs` its source.

mod document;
mod fields;
mod json;
mod labels;
mod large;
mod layers;
mod own_time;
pub(crate) mod paths;
mod prefix;
mod sections;
mod table;
mod truncated;
mod unwrapper;
mod wrapped;

use raftlens_formats::internal::format::LogTime;

pub(crate) use labels::Labels;
pub(crate) use own_time::own_time;
pub(crate) use sections::is_cluster_dump;
pub(crate) use truncated::truncation_width;
pub(crate) use unwrapper::{Unwrapper, has_structure};
pub(crate) use wrapped::{Wrapping, begins_record};

/// One line that a program wrote.
pub(crate) struct EnvelopeRecord<'a> {
    pub(crate) text: &'a str,
    pub(crate) context: &'a Context,
    /// The 1-based number of the input line on which its envelope has it.
    pub(crate) line: u64,
    /// Whether it is a further line of the same message.
    pub(crate) is_continuation: bool,
}

/// What the envelopes around a text say about it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Context {
    pub(crate) labels: Labels,
    /// The time of the innermost envelope that has one.
    pub(crate) time: Option<LogTime>,
    pub(crate) framing: Framing,
    /// The number of envelopes that were removed.
    depth: usize,
}

/// How a record was saved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Framing {
    /// As the program wrote it.
    #[default]
    Plain,
    /// After a prefix or in a section, in the order of writing.
    Prefixed,
    /// In JSON or a table, in any order: searches list the newest record first.
    Exported,
}

/// Takes the records of an input.
pub(crate) trait Sink {
    fn record(&mut self, record: EnvelopeRecord<'_>);

    /// Takes the labels of a [group](Labels::group), which followed its records.
    fn name_group(&mut self, _group: u32, _labels: &Labels) {}
}

impl Context {
    /// Returns the context of the text inside one more envelope.
    fn inside(mut self, framing: Framing) -> Context {
        self.framing = self.framing.max(framing);
        self.depth += 1;
        self
    }
}
