//! The fixed words of an outline, which a cache stores as text.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// The methods of `Option`, `Result`, map entries and once cells that call their first argument only if
/// there is no value.
pub(crate) const FALLBACKS: [&str; 8] = [
    "unwrap_or_else",
    "or_else",
    "map_or_else",
    "or_insert_with",
    "or_insert_with_key",
    "get_or_insert_with",
    "get_or_init",
    "get_or_try_init",
];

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
