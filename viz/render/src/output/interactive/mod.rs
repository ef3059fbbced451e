//! Adds search, zoom and source links to a standalone chart for the browser.

/// The script creates all of its own UI, so viewers without scripting show none of it.
const CONTROLS: &str = include_str!("controls.js");

/// Adds search, zoom, and each node's callers and source location to an SVG from
/// [`draw`](crate::output::draw::draw). These work when the file is opened in a browser. Other viewers, and pages
/// that embed it as an image, run no scripts and show it unchanged.
pub fn interactive(svg: &str) -> String {
    let Some((chart, rest)) = svg.rsplit_once("</svg>") else { return svg.to_owned() };
    let is_comment = |line: &&str| line.starts_with("//") || line.starts_with("/**");
    let lines =
        CONTROLS.lines().map(str::trim).filter(|line| !line.is_empty() && !is_comment(line));
    let script: Vec<&str> = lines.collect();
    format!("{chart} <script><![CDATA[\n{}\n]]></script>\n</svg>{rest}", script.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_is_appended_to_the_unchanged_chart() {
        let svg = interactive("<svg>\n <text>&lt;/svg&gt;</text>\n</svg>\n");
        assert!(svg.starts_with("<svg>\n <text>&lt;/svg&gt;</text>\n <script>"), "{svg}");
        assert!(svg.ends_with("]]></script>\n</svg>\n"), "{svg}");
        assert_eq!(svg.matches("]]>").count(), 1);
        // The SVG and HTML namespace URIs, which are never fetched.
        assert_eq!(svg.matches("//").count(), 1, "a comment, or something that is loaded");
    }
}
