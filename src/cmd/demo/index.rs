//! The demo's start page, which shows its three uses and links to its files.

/// The page, and the markers of its first and its last figure.
const PAGE: &str = include_str!("index.html");
const OVERVIEW_MARKER: &str = "<!-- overview -->";
const SLOW_READ_MARKER: &str = "<!-- slow read -->";
const SLOW_READ: &str = r#"<a href="slow_read.svg"><img src="slow_read.svg" alt="One slow read, message by message"></a>"#;

/// Returns the page. A run without a slow read has no diagram of one.
///
/// The script of a chart would take the wheel for zooming, and an image runs none. The `overview` has links,
/// so it is inline SVG without a script.
pub(super) fn page(overview: &str, has_slow_read: bool) -> String {
    let element = overview.find("<svg").map_or(overview, |start| &overview[start..]);
    PAGE.replace(SLOW_READ_MARKER, if has_slow_read { SLOW_READ } else { "" })
        .replace(OVERVIEW_MARKER, element)
}
