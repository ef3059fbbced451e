//! The demo's start page, which shows its three uses and links to its files.

/// The page. Its last figure is at the marker.
const PAGE: &str = include_str!("index.html");
const MARKER: &str = "<!-- slow read -->";
const SLOW_READ: &str =
    r#"<object data="slow_read.svg" aria-label="One slow read, message by message"></object>"#;

/// Returns the page. A run without a slow read has no diagram of one.
pub(super) fn page(has_slow_read: bool) -> String {
    PAGE.replace(MARKER, if has_slow_read { SLOW_READ } else { "" })
}
