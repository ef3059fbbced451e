//! Finds the characters that a PNG or PDF would lose, because no font has a glyph for them.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use resvg::usvg::{FallbackSelectionFn, FontResolver, Group, Node};

/// The glyph `.notdef`, which OpenType puts first in every font, and a shaper takes for a missing one.
const NOTDEF: u16 = 0;
/// Maximum number of characters that a message lists: about one line.
const MAX_LISTED: usize = 6;

/// The characters without a glyph. usvg only logs them, and draws nothing in their place.
#[derive(Default)]
pub(super) struct MissingGlyphs(Mutex<BTreeSet<char>>);

impl MissingGlyphs {
    /// Returns usvg's search for a fallback font, which also records where it fails. A text without any glyph is
    /// not in the tree, and shows only here.
    pub(super) fn fallback_selector(&self) -> FallbackSelectionFn<'_> {
        let select = FontResolver::default_fallback_selector();
        Box::new(move |character, used_fonts, fonts| {
            let font = select(character, used_fonts, fonts);
            if font.is_none() {
                self.characters().insert(character);
            }
            font
        })
    }

    /// Adds the characters of the texts in a group. usvg stops its search at the first that it cannot place.
    pub(super) fn add_from(&self, group: &Group) {
        for node in group.children() {
            match node {
                Node::Group(inner) => self.add_from(inner),
                Node::Text(text) => {
                    let glyphs = text.layouted().iter().flat_map(|span| &span.positioned_glyphs);
                    let missing = glyphs.filter(|glyph| glyph.id.0 == NOTDEF);
                    self.characters().extend(missing.flat_map(|glyph| glyph.text.chars()));
                }
                Node::Path(_) | Node::Image(_) => {}
            }
        }
    }

    /// Says what is missing and what to do, if anything is.
    pub(super) fn describe(&self) -> Option<String> {
        let characters = self.characters();
        if characters.is_empty() {
            return None;
        }

        let listed = characters.iter().take(MAX_LISTED);
        let listed = Vec::from_iter(listed.map(|it| format!("{it:?} (U+{:04X})", u32::from(*it))));
        Some(format!(
            "found no font for some characters, such as {}; install a font that has them, or write SVG",
            listed.join(", ")
        ))
    }

    fn characters(&self) -> MutexGuard<'_, BTreeSet<char>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
