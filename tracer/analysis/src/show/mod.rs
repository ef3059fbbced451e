//! Renders an analysis as text. It decides what fits and how it looks, but never which request was slow or why.
//! It reads typed fields, and prints sentences without looking into them.

pub(crate) mod document;
pub(crate) mod text;
