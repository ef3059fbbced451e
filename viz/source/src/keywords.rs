//! The fixed words of an outline, which a cache stores as text.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::walk::FALLBACKS;

/// An operator or a method of std. The alias keeps serde from borrowing it from its input.
pub(super) type Keyword = &'static str;

fn find(text: &str) -> Option<Keyword> {
    ["&&", "||"].into_iter().chain(FALLBACKS).find(|known| *known == text)
}

pub(super) fn required<'de, D: Deserializer<'de>>(input: D) -> Result<Keyword, D::Error> {
    find(<&str>::deserialize(input)?).ok_or_else(|| D::Error::custom("unknown keyword"))
}

pub(super) fn optional<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Keyword>, D::Error> {
    #[derive(Deserialize)]
    struct Known(#[serde(deserialize_with = "required")] Keyword);

    Ok(Option::<Known>::deserialize(input)?.map(|known| known.0))
}
