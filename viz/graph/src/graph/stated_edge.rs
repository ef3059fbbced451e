//! An edge of the key `edges` of a recipe.

/// An edge that an author states, because the input does not show it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(
    feature = "stored-words",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct StatedEdge {
    pub(crate) from: String,
    pub(crate) to: String,
    #[cfg_attr(feature = "stored-words", serde(default))]
    pub(crate) label: String,
}

impl StatedEdge {
    /// Returns its label, which says that it is only stated.
    pub(crate) fn text(&self) -> String {
        if self.label.is_empty() { "stated".to_owned() } else { format!("{} (stated)", self.label) }
    }
}
