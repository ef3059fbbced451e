//! Renames a store's own spans and attributes to those of the span convention.

use std::str::FromStr;

use raftlens_model::internal::view::Key;
use raftlens_model::{ArcStr, TraceSet, Value};

use crate::prepare::roles::{NEUTRAL_NAMES, neutral_role};

/// Lets existing spans play the roles of the Raft span convention without code changes.
///
/// The text form is a comma-separated list of `CONVENTION_NAME=YOUR_NAME`, for span names and
/// attribute names alike:
///
/// ```
/// # mod raftlens_tracer { pub mod analysis { pub use raftlens_analysis::*; } }
/// use raftlens_tracer::analysis::SpanMapping;
///
/// let mapping: SpanMapping = "raft.read=get,raft.apply_wait=wait_applied,raft.store_id=node".parse()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpanMapping {
    /// Pairs of an existing span name and its name in the convention.
    spans: Vec<(ArcStr, ArcStr)>,
    /// The same for attribute names.
    attributes: Vec<(ArcStr, ArcStr)>,
}

/// An error in the text form of a [`SpanMapping`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SpanMappingError {
    /// An entry is not two names joined by `=`.
    #[error("{0:?} is not of the form CONVENTION_NAME=YOUR_NAME, such as raft.read=get")]
    Malformed(String),
    /// The left side of an entry is not in the convention.
    #[error(
        "{0:?} is not in the Raft span convention; use an attribute such as raft.store_id, or one of {names}",
        names = NEUTRAL_NAMES.map(|(name, _)| name).join(", ")
    )]
    UnknownName(String),
}

impl FromStr for SpanMapping {
    type Err = SpanMappingError;

    fn from_str(text: &str) -> Result<Self, SpanMappingError> {
        let mut mapping = SpanMapping::default();
        for entry in text.split(',') {
            let names = entry.split_once('=').map(|(to, from)| (to.trim(), from.trim()));
            let Some((to, from)) = names.filter(|(_, from)| !from.is_empty()) else {
                return Err(SpanMappingError::Malformed(entry.to_owned()));
            };
            let renames = match (neutral_role(to), Key::of(to)) {
                (Some(_), _) => &mut mapping.spans,
                (None, Some(_)) => &mut mapping.attributes,
                (None, None) => return Err(SpanMappingError::UnknownName(to.to_owned())),
            };
            renames.push((from.into(), to.into()));
        }
        Ok(mapping)
    }
}

impl SpanMapping {
    /// Renames the spans and attributes. A renamed attribute that holds an integer as text becomes
    /// an integer, because tracing-opentelemetry records `u64` fields as text.
    pub fn apply(&self, traces: &mut TraceSet) {
        let renamed = |renames: &[(ArcStr, ArcStr)], name: &ArcStr| {
            renames.iter().find(|(from, _)| from == name).map(|(_, to)| to.clone())
        };
        for span in &mut traces.spans {
            if let Some(name) = renamed(&self.spans, &span.name) {
                span.name = name;
            }
            for attribute in &mut span.attributes {
                let Some(key) = renamed(&self.attributes, &attribute.key) else { continue };
                attribute.key = key;
                if let Some(number) = attribute.value.as_str().and_then(|text| text.parse().ok()) {
                    attribute.value = Value::Int(number);
                }
            }
        }
    }
}
