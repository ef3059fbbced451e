//! Mappings: TOML files that say where a format keeps its spans and their fields.
//!
//! `syntax` parses a file into [`rule`]s, and [`mod@print`] writes them back. [`resolve`] applies a
//! rule to one record.

pub mod print;
pub mod resolve;
pub mod rule;
mod syntax;

use std::sync::Arc;

use raftlens_formats::InputFormat;
use raftlens_formats::internal::format::Builder;

use rule::{Field, PerField, Rule};

pub use syntax::{MappingError, MappingErrorKind};

/// A description of a JSON or CSV format: the path to its spans, and the path and unit of each
/// field.
///
/// It is parsed from TOML with [`str::parse`], and [`Display`](std::fmt::Display) writes it back.
/// `docs/mappings.md` in the repository describes all keys.
///
/// # Examples
///
/// ```
/// use raftlens_formats::internal::format;
/// use raftlens_vendors::mapping::Mapping;
/// use raftlens_formats::ReadOptions;
///
/// let mapping: Mapping = r#"
///     [[spans]]
///     name = "job"
///     start = { path = "t", unit = "ms" }
///     duration = { path = "d", unit = "us" }
/// "#
/// .parse()?;
/// let csv = "job,t,d\nbackup,1790000000000,250\n";
/// let stream = format::stream_as(csv.as_bytes(), &mapping.into(), ReadOptions::default())?;
/// let (report, _notices) = stream.read_to_end();
/// assert_eq!(report.traces.spans[0].duration_ns(), 250_000);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    /// Whether the rules only translate some fields, and the generic reader finds the records and
    /// all other fields.
    pub is_partial: bool,
    /// The `[[spans]]` tables. The first one that matches a record applies.
    pub rules: Vec<Rule>,
    /// The `[[hints]]` tables. All that match a span apply; for each field, the first value wins.
    pub hints: Vec<Rule>,
    /// The `[[envelopes]]` tables, which apply like the hints.
    pub envelopes: Vec<Rule>,
    /// The hints that concern each field, so that a lookup for a span does not scan all of them.
    pub hints_by_field: PerField<Vec<Rule>>,
}

impl Mapping {
    /// Returns the mapping that the user gave for the input of a builder.
    pub(crate) fn given(builder: &Builder) -> Option<Arc<Mapping>> {
        builder.mapping.clone()?.downcast().ok()
    }
}

impl From<Mapping> for InputFormat {
    fn from(mapping: Mapping) -> InputFormat {
        InputFormat::with_mapping(Arc::new(mapping))
    }
}

impl Mapping {
    /// Derives `hints_by_field` from `hints`.
    pub fn index_hints(&mut self) {
        for (field, _) in Field::ALL {
            let concerns = |hint: &&Rule| {
                hint.maps(field) || field == Field::Duration && hint.duration_unit.is_some()
            };
            self.hints_by_field[field] = self.hints.iter().filter(concerns).cloned().collect();
        }
    }
}
