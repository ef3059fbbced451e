//! Fonts for PNG and PDF: a bundled font for most text, with system fonts as the fallback for other
//! scripts.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;

use resvg::usvg::{FontFamily, FontResolver, FontSelectionFn, FontStyle, fontdb};

use crate::graph::style::PRIMARY_FAMILY;

/// A subset of Liberation Sans (Latin, Greek, Cyrillic) with the metrics used for measurement. It
/// makes text render on machines without fonts, and identically everywhere.
static BUNDLED_FONT: &[u8] = include_bytes!("../../../fonts/RaftlensSans.ttf");
/// The same subset in bold.
static BUNDLED_BOLD: &[u8] = include_bytes!("../../../fonts/RaftlensSans-Bold.ttf");
/// Its family name, which differs from the original's as the licence requires.
const BUNDLED_FAMILY: &str = "Raftlens Sans";

/// Font sources for PNG and PDF.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PictureFonts {
    /// Whether to use system fonts for scripts that the built-in font lacks.
    pub system: bool,
    /// Additional font directories.
    pub folders: Vec<PathBuf>,
    /// A font family that replaces the built-in one, e.g. `DejaVu Serif`.
    pub family: Option<String>,
}

impl Default for PictureFonts {
    fn default() -> Self {
        PictureFonts { system: true, folders: Vec::new(), family: None }
    }
}

impl PictureFonts {
    /// All fonts that may be used; never empty.
    pub(super) fn database(&self) -> Arc<fontdb::Database> {
        let mut fonts = fontdb::Database::new();
        fonts.load_font_data(BUNDLED_FONT.to_vec());
        if self.system {
            fonts.load_system_fonts();
        }
        for dir in &self.folders {
            fonts.load_fonts_dir(dir);
        }
        drop_styled_faces(&mut fonts);
        fonts.load_font_data(BUNDLED_BOLD.to_vec());
        // This is every element's last fallback, and the system's default may name a missing
        // family.
        fonts.set_sans_serif_family(BUNDLED_FAMILY);
        fonts.set_serif_family(BUNDLED_FAMILY);
        Arc::new(fonts)
    }

    /// Returns the font selection function.
    pub(super) fn selector(&self) -> FontSelectionFn<'static> {
        let family = self.family.clone();
        let default_selector = FontResolver::default_font_selector();
        Box::new(move |font, fonts| {
            let first = match font.families().first() {
                Some(FontFamily::Named(name)) => Some(name.as_str()),
                _ => None,
            };
            // No italic face is built in.
            let is_upright = font.style() == FontStyle::Normal;
            let wanted = match &family {
                Some(family) => Some(family.as_str()),
                None if first == Some(PRIMARY_FAMILY) && is_upright => Some(BUNDLED_FAMILY),
                None => None,
            };
            let found = wanted.and_then(|name| {
                let families = [fontdb::Family::Name(name)];
                let weight = fontdb::Weight(font.weight());
                fonts.query(&fontdb::Query {
                    families: &families,
                    weight,
                    ..fontdb::Query::default()
                })
            });
            found.or_else(|| default_selector(font, fonts))
        })
    }
}

/// Removes bold and italic faces from families that have a regular one.
///
/// A missing glyph is taken from the first face that has it, which may be bold, whereas most text
/// is regular.
fn drop_styled_faces(fonts: &mut fontdb::Database) {
    let is_regular = |face: &fontdb::FaceInfo| {
        (face.weight, face.style) == (fontdb::Weight::NORMAL, fontdb::Style::Normal)
    };
    let family = |face: &fontdb::FaceInfo| face.families.first().map(|(name, _)| name.clone());
    let regular: HashSet<_> = fonts.faces().filter(|face| is_regular(face)).map(family).collect();
    let styled: Vec<fontdb::ID> = fonts
        .faces()
        .filter(|face| !is_regular(face) && regular.contains(&family(face)))
        .map(|face| face.id)
        .collect();
    for id in styled {
        fonts.remove_face(id);
    }
}
