//! PNG and PDF output: text without installed fonts, size limits and errors.

use raftlens_graph::{
    DrawOptions, FlowGraph, FlowNode, PictureError, PictureOptions, draw, pdf, png,
};
use raftlens_render::internal::PictureFonts;
use resvg::tiny_skia::Pixmap;

use crate::fixtures::chart;

/// No font but the built-in one.
fn builtin_font_only(scale: Option<f64>) -> PictureOptions {
    let fonts = PictureFonts { system: false, ..PictureFonts::default() };
    PictureOptions { scale, fonts }
}

fn named(title: &str) -> String {
    let mut graph = FlowGraph::new("");
    let (identity, title) = (title.to_owned(), title.to_owned());
    graph.add_node(FlowNode { identity, title, ..FlowNode::default() });
    draw(&graph, &DrawOptions::default()).unwrap()
}

/// Counts the pixels that are darker than any line or background, which must be text.
fn text_pixels(picture: &[u8]) -> usize {
    let pixels = Pixmap::decode_png(picture).unwrap();
    pixels.pixels().iter().filter(|pixel| pixel.red() < 90 && pixel.blue() < 110).count()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn text_renders_without_installed_fonts_medium_test() {
    for title in ["propose", "Проверка", "εγγραφή", "çà→ñ"] {
        let with = text_pixels(&png(&named(title), &builtin_font_only(None)).unwrap().bytes);
        let without = text_pixels(&png(&named(""), &builtin_font_only(None)).unwrap().bytes);
        assert!(with > without + 100, "{title}: {with} dark pixels, {without} without a title");
    }
}

#[test]
fn a_character_without_a_glyph_is_an_error_that_names_it() {
    for (title, character) in [("요청", '요'), ("read אב", 'ב')] {
        for convert in [png, pdf] {
            let error = convert(&named(title), &builtin_font_only(None)).unwrap_err().to_string();
            assert!(error.contains(character) && error.contains("install a font"), "{error}");
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn scale_is_pixels_per_point_medium_test() {
    let svg = draw(&chart("inspect", false), &DrawOptions::default()).unwrap();
    let size = |scale| {
        let picture = png(&svg, &builtin_font_only(scale)).unwrap();
        assert_eq!(picture.notes, Vec::<String>::new());
        Pixmap::decode_png(&picture.bytes).unwrap().width()
    };
    let (one, three) = (size(Some(1.0)), size(Some(3.0)));
    assert!(three.abs_diff(3 * one) <= 2, "{one} and {three}");
    assert_eq!(size(None), size(Some(2.0)));
}

#[test]
fn pdf_keeps_text_as_text() {
    let svg = draw(&chart("inspect", false), &DrawOptions::default()).unwrap();
    let page = pdf(&svg, &builtin_font_only(None)).unwrap().bytes;
    let has = |word: &str| page.windows(word.len()).any(|part| part == word.as_bytes());
    assert!(page.starts_with(b"%PDF-") && has("RaftlensSans") && has("ToUnicode"));
}

#[test]
#[ignore = "long: a large input"]
fn huge_images_are_scaled_down_or_rejected_long_test() {
    let blank = |side: u32| {
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{side}\" height=\"{side}\">\
             <rect width=\"9\" height=\"9\"/></svg>"
        )
    };
    let small = png(&blank(30_000), &builtin_font_only(None)).unwrap();
    assert!(small.notes[0].contains("0.27"), "{:?}", small.notes);
    assert!(pdf(&blank(30_000), &builtin_font_only(None)).unwrap().notes[0].contains("0.48"));
    for result in [
        png(&blank(400_000), &builtin_font_only(None)),
        pdf(&blank(400_000), &builtin_font_only(None)),
    ] {
        assert!(matches!(result, Err(PictureError::TooLarge { .. })), "{result:?}");
    }
}

#[test]
fn invalid_scale_or_svg_is_rejected() {
    for scale in [0.0, -1.0, f64::NAN, f64::INFINITY, 1e9] {
        let result = png(&named("x"), &builtin_font_only(Some(scale)));
        assert!(matches!(result, Err(PictureError::BadScale(_))), "{result:?}");
    }
    for svg in ["", "<svg", "<html/>"] {
        let result = png(svg, &builtin_font_only(None));
        assert!(matches!(result, Err(PictureError::BadSvg(_))), "{result:?}");
    }
}
