//! Converts a finished SVG to PNG or PDF in pure Rust.
//!
//! Requires the `png` or `pdf` feature. Both convert the SVG from [`draw`](crate::output::draw::draw), so all
//! formats look the same. PDF keeps text as text but loses tooltips and links.

mod fonts;
mod missing_glyphs;

use resvg::tiny_skia::{Pixmap, Transform};
use resvg::usvg::{self, Tree};
use thiserror::Error;

pub use fonts::PictureFonts;
use missing_glyphs::MissingGlyphs;

/// Maximum pixels in a PNG: 256 MB during rendering, at four bytes each.
const MAX_PIXELS: f64 = 64.0e6;
/// Longest side of a PNG in pixels; many programs open none that is longer.
const MAX_SIDE: f64 = 32_000.0;
/// Longest side of a page in points, by the PDF reference (version 1.7, annex C).
#[cfg(feature = "pdf")]
const MAX_PAGE: f64 = 14_400.0;
/// Minimum scale; below it text is illegible, so rendering fails.
const MIN_SCALE: f64 = 0.1;
/// Default pixels per SVG point: sharp on high-DPI screens.
const DEFAULT_SCALE: f64 = 2.0;

/// Options for converting SVG to PNG or PDF.
#[derive(Clone, Debug, Default)]
pub struct PictureOptions {
    /// For PNG, pixels per SVG point (default 2). For PDF, page size as a multiple of the SVG's
    /// size (default 1).
    pub scale: Option<f64>,
    /// Font sources.
    pub fonts: PictureFonts,
}

/// A rendered PNG or PDF.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Picture {
    /// The file contents.
    pub bytes: Vec<u8>,
    /// User-facing notes on any deviation from the request.
    pub notes: Vec<String>,
}

/// A PNG or PDF conversion failure.
#[derive(Debug, Error)]
pub enum PictureError {
    /// The scale is not a positive number.
    #[error("invalid scale {0}: expected a number from 0.1 to 100, such as 2")]
    BadScale(f64),
    /// The image would be illegible at any supported size.
    #[error(
        "the chart is {width:.0} x {height:.0} points, too large for {format}: draw fewer nodes, \
         or write SVG"
    )]
    TooLarge {
        /// `PNG` or `PDF`.
        format: &'static str,
        /// Width of the SVG.
        width: f64,
        /// Height of the SVG.
        height: f64,
    },
    /// The input is not valid SVG.
    #[error("the SVG could not be read: {0}")]
    BadSvg(String),
    /// No font has some of the characters, or encoding the file failed.
    #[error("the {format} could not be written: {reason}")]
    NotWritten {
        /// `PNG` or `PDF`.
        format: &'static str,
        /// Those characters, or the encoder's error message.
        reason: String,
    },
}

/// Renders `svg` as a PNG with its own background, in the light theme.
///
/// An image above 64 million pixels is scaled down, with a note.
///
/// # Errors
/// Fails if the scale is not a positive number, the image is too large to stay legible, no font has one
/// of its characters, or `svg` is not valid SVG.
pub fn png(svg: &str, options: &PictureOptions) -> Result<Picture, PictureError> {
    let requested = checked_scale(options.scale.unwrap_or(DEFAULT_SCALE))?;
    let tree = parse(svg, options, "PNG")?;
    let (width, height) = size_of(&tree);
    let by_side = MAX_SIDE / width.max(height);
    let by_area = (MAX_PIXELS / (width * height)).sqrt();
    let (scale, notes) = fit_scale(requested, by_side.min(by_area), "PNG", width, height)?;
    let pixels = |side: f64| (side * scale).round().max(1.0) as u32;
    let too_large = || PictureError::TooLarge { format: "PNG", width, height };
    let mut pixmap = Pixmap::new(pixels(width), pixels(height)).ok_or_else(too_large)?;
    let transform = Transform::from_scale(scale as f32, scale as f32);
    resvg::render(&tree, transform, &mut pixmap.as_mut());
    let written = pixmap.encode_png();
    let not_written = |error: &dyn ToString| PictureError::NotWritten {
        format: "PNG",
        reason: error.to_string(),
    };
    Ok(Picture { bytes: written.map_err(|error| not_written(&error))?, notes })
}

/// Renders `svg` as a one-page PDF with selectable, searchable text.
///
/// A page is at most 14,400 points wide or high; a larger image is scaled down, with a note.
///
/// # Errors
/// Same as [`png`].
#[cfg(feature = "pdf")]
pub fn pdf(svg: &str, options: &PictureOptions) -> Result<Picture, PictureError> {
    let requested = checked_scale(options.scale.unwrap_or(1.0))?;
    let tree = parse(svg, options, "PDF")?;
    let (width, height) = size_of(&tree);
    let max_scale = MAX_PAGE / width.max(height);
    let (scale, notes) = fit_scale(requested, max_scale, "PDF", width, height)?;
    // 72 points to the inch: more dots to the inch make a smaller page.
    let page = svg2pdf::PageOptions { dpi: (72.0 / scale) as f32 };
    let bytes = svg2pdf::to_pdf(&tree, svg2pdf::ConversionOptions::default(), page)
        .map_err(|error| PictureError::NotWritten { format: "PDF", reason: error.to_string() })?;
    Ok(Picture { bytes, notes })
}

fn checked_scale(scale: f64) -> Result<f64, PictureError> {
    if (MIN_SCALE..=100.0).contains(&scale) {
        Ok(scale)
    } else {
        Err(PictureError::BadScale(scale))
    }
}

fn parse(svg: &str, options: &PictureOptions, format: &'static str) -> Result<Tree, PictureError> {
    let missing = MissingGlyphs::default();
    let mut svg_options =
        usvg::Options { fontdb: options.fonts.database(), ..usvg::Options::default() };
    svg_options.font_resolver.select_font = options.fonts.selector();
    svg_options.font_resolver.select_fallback = missing.fallback_selector();
    // Our SVGs have no external references, and other SVGs must not load any.
    svg_options.image_href_resolver.resolve_string = Box::new(|_, _| None);
    let tree = Tree::from_str(svg, &svg_options)
        .map_err(|error| PictureError::BadSvg(error.to_string()))?;

    missing.add_from(tree.root());
    match missing.describe() {
        Some(reason) => Err(PictureError::NotWritten { format, reason }),
        None => Ok(tree),
    }
}

fn size_of(tree: &Tree) -> (f64, f64) {
    let size = tree.size();
    (f64::from(size.width()).max(1.0), f64::from(size.height()).max(1.0))
}

/// Returns the requested scale, or the largest that fits, with a note.
fn fit_scale(
    requested: f64,
    max_scale: f64,
    format: &'static str,
    width: f64,
    height: f64,
) -> Result<(f64, Vec<String>), PictureError> {
    if requested <= max_scale {
        return Ok((requested, Vec::new()));
    }
    if max_scale < MIN_SCALE {
        return Err(PictureError::TooLarge { format, width, height });
    }
    let note = format!(
        "the chart is {width:.0} x {height:.0} points, so the {format} is rendered at scale {max_scale:.2} \
         instead of {requested}"
    );
    Ok((max_scale, vec![note]))
}
