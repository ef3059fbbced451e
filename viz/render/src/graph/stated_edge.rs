//! An edge of the key `edges` of a recipe.

/// An edge that an author states, because the input does not show it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct StatedEdge {
    /// The name of its tail.
    pub from: String,
    /// The name of its head.
    pub to: String,
    /// Its text; may be empty.
    #[cfg_attr(feature = "serde", serde(default))]
    pub label: String,
}

impl StatedEdge {
    /// Returns its label, which says that it is only stated.
    pub fn text(&self) -> String {
        if self.label.is_empty() { "stated".to_owned() } else { format!("{} (stated)", self.label) }
    }
}
