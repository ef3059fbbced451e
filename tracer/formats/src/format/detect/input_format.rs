//! The caller's choice of a reader, which overrides detection.

use std::str::FromStr;
use std::sync::Arc;

use super::kinds::Kind;
use crate::extensions::{EXTENSIONS, KINDS, missing_features};
use crate::format::builder::AnyMapping;
use crate::format::file_format::Format;
use crate::format::probe::prefix::InputPrefix;

/// The format in which to read an input: detected (the default), a [`Format`], any reader by its
/// [name](Self::names), or a mapping.
#[derive(Clone, Debug, Default)]
pub struct InputFormat(Choice);

#[derive(Clone, Debug, Default)]
enum Choice {
    #[default]
    Detect,
    Format(Format),
    /// The id of a [`Kind`].
    Reader(&'static str),
    Mapping(AnyMapping),
}

/// The error for an unknown name of an [`InputFormat`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown input format {0:?}; expected one of: {names}{missing}", names = InputFormat::names().join(", "), missing = missing_features())]
pub struct UnknownInputFormat(pub String);

impl InputFormat {
    /// Returns the names that [`FromStr`] accepts, in alphabetical order.
    pub fn names() -> Vec<&'static str> {
        let mappings = EXTENSIONS.iter().flat_map(|extension| extension.mapping_names());
        let mut names: Vec<_> = KINDS.iter().copied().map(|kind| kind.id).chain(mappings).collect();
        names.sort();
        names.dedup();
        names
    }

    /// Returns whether the format is left to detection.
    pub fn is_detected(&self) -> bool {
        matches!(self.0, Choice::Detect)
    }

    /// Returns the standard format, if one was chosen.
    pub(crate) fn format(&self) -> Option<Format> {
        if let Choice::Format(format) = self.0 { Some(format) } else { None }
    }

    /// Reads by a mapping of the feature `vendors`.
    pub fn with_mapping(mapping: AnyMapping) -> InputFormat {
        InputFormat(Choice::Mapping(mapping))
    }

    pub(crate) fn mapping(&self) -> Option<AnyMapping> {
        if let Choice::Mapping(mapping) = &self.0 { Some(Arc::clone(mapping)) } else { None }
    }

    /// Returns the chosen kind, in the variant that fits `prefix`.
    pub(crate) fn kind(&self, prefix: &[u8]) -> Option<&'static Kind> {
        let id = match &self.0 {
            Choice::Detect => return None,
            Choice::Format(format) => {
                return KINDS.iter().copied().find(|kind| kind.id == format.name());
            }
            Choice::Reader(id) => *id,
            Choice::Mapping(mapping) => {
                return EXTENSIONS
                    .iter()
                    .find_map(|extension| extension.mapped_kind(mapping, prefix));
            }
        };
        let prefix = InputPrefix::new(prefix);
        let variants = || KINDS.iter().copied().filter(|kind| kind.id == id);
        variants().skip(1).find(|kind| (kind.recognizes)(&prefix)).or_else(|| variants().next())
    }
}

impl From<Format> for InputFormat {
    fn from(format: Format) -> Self {
        InputFormat(Choice::Format(format))
    }
}

impl FromStr for InputFormat {
    type Err = UnknownInputFormat;

    fn from_str(name: &str) -> Result<Self, UnknownInputFormat> {
        let kind = KINDS.iter().copied().find(|kind| kind.id == name);
        let reader = kind.map(|kind| InputFormat(Choice::Reader(kind.id)));
        reader
            .or_else(|| {
                EXTENSIONS
                    .iter()
                    .find_map(|extension| extension.mapping(name))
                    .map(InputFormat::with_mapping)
            })
            .ok_or_else(|| UnknownInputFormat(name.to_owned()))
    }
}
