//! The field types with which serde reads a Zipkin span.
//!
//! Producers write `null` for a missing value of any type, quote numbers, and leave IDs unquoted. Strings are
//! borrowed from the input unless they have escapes.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use crate::format::parse::ids::{ForeignId, hexadecimal};
use crate::format::parse::number::{Integer, exact_integer};
use crate::format::parse::plain::{Plain, Text};

/// Initial capacity, which suffices for the tags of most spans.
const COMMON_TAGS: usize = 16;

impl Plain<'_> {
    /// Returns the error for a field that must not have this value.
    #[cold]
    fn unexpected<E: Error>(&self, expected: &str) -> E {
        let found = match self {
            Plain::Text(text) => Unexpected::Str(text),
            Plain::Other(serde_json::Value::Object(_)) => Unexpected::Map,
            Plain::Other(serde_json::Value::Array(_)) => Unexpected::Seq,
            Plain::Other(scalar) => Unexpected::Other(&scalar.to_string()),
        };
        E::invalid_value(found, &expected)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Plain<'a> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_any(PlainVisitor)
    }
}

struct PlainVisitor;

impl<'de> Visitor<'de> for PlainVisitor {
    type Value = Plain<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
        Ok(Plain::Text(text.into()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Plain::Text(text.to_owned().into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Plain::Other(number.into()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Plain::Other(number.into()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        Ok(Plain::Other(number.into()))
    }

    fn visit_bool<E>(self, truth: bool) -> Result<Self::Value, E> {
        Ok(Plain::Other(truth.into()))
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Plain::default())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        Deserialize::deserialize(SeqAccessDeserializer::new(list)).map(Plain::Other)
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<Self::Value, A::Error> {
        Deserialize::deserialize(MapAccessDeserializer::new(object)).map(Plain::Other)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Text<'a> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        match Plain::deserialize(input)? {
            Plain::Text(text) => Ok(Text(text)),
            Plain::Other(serde_json::Value::Null) => Ok(Text::default()),
            Plain::Other(serde_json::Value::Number(number)) if !number.is_f64() => {
                Ok(Text(number.to_string().into()))
            }
            other => Err(other.unexpected("a string")),
        }
    }
}

/// Reads an integer, which may be quoted, or written as `5.0`.
#[inline]
pub(super) fn optional_integer<'de, D: Deserializer<'de>, T: Integer>(
    input: D,
) -> Result<Option<T>, D::Error> {
    let value = Plain::deserialize(input)?;
    let wide = match &value {
        Plain::Other(serde_json::Value::Null) => return Ok(None),
        Plain::Other(serde_json::Value::Number(number)) => {
            number.as_i128().or_else(|| exact_integer(number.as_f64()?))
        }
        Plain::Text(text) if text.is_empty() => Some(0),
        Plain::Text(text) => text.parse().ok(),
        Plain::Other(_) => None,
    };

    let number = wide.and_then(|wide| T::try_from(wide).ok());
    number.map(Some).ok_or_else(|| value.unexpected(T::NAME))
}

/// Reads an ID in any notation. A trace ID has up to 32 hexadecimal digits, and a span ID 16.
#[inline]
pub(super) fn id<'de, const DIGITS: usize, D: Deserializer<'de>>(
    input: D,
) -> Result<ForeignId<'de>, D::Error> {
    let Text(text) = Text::deserialize(input)?;
    Ok(hexadecimal(text.as_bytes(), DIGITS).map_or(ForeignId::Text(text), ForeignId::Number))
}

/// Reads a list without its `null` elements.
pub(super) fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    input: D,
) -> Result<Vec<T>, D::Error> {
    let list = Option::<Vec<Option<T>>>::deserialize(input)?;
    Ok(list.into_iter().flatten().flatten().collect())
}

/// Reads tags in the order of the file.
pub(super) fn tags<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<Vec<(Text<'de>, Plain<'de>)>, D::Error> {
    input.deserialize_any(TagsVisitor)
}

struct TagsVisitor;

impl<'de> Visitor<'de> for TagsVisitor {
    type Value = Vec<(Text<'de>, Plain<'de>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of tags")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Vec::new())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::with_capacity(COMMON_TAGS);
        while let Some(entry) = object.next_entry()? {
            all.push(entry);
        }
        Ok(all)
    }
}
