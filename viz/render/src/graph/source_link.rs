//! Links from a node to its source line, built from a URL template such as
//! `https://example.org/blob/main/{file}#L{line}`.

use crate::graph::flow_graph::FlowNode;

/// Allowed URL schemes. Charts are opened in browsers, so executable schemes are excluded.
const SCHEMES: &[&str] =
    &["http", "https", "file", "vscode", "vscodium", "idea", "jetbrains", "zed"];

/// Maximum path length in bytes; no system has longer file paths.
const MAX_LENGTH: usize = 4_096;

/// The link of `node`: its file put into `template`, or the plain file without one.
///
/// `None` without a file, and when the result would not be a plain link.
pub(crate) fn source_link(node: &FlowNode, template: Option<&str>) -> Option<String> {
    let is_path = |file: &&str| !file.is_empty() && file.len() <= MAX_LENGTH;
    let file = node.file.as_deref().filter(is_path)?;
    let line = node.line.map(|line| line.to_string()).unwrap_or_default();
    let link = match template {
        Some(template) => template.replace("{file}", file).replace("{line}", &line),
        None => file.to_owned(),
    };
    sanitize_link(&link)
}

/// Sanitizes a link; returns `None` if a browser would execute it.
pub(crate) fn sanitize_link(link: &str) -> Option<String> {
    let link: String = link.chars().map(percent_encode).collect();
    (link.len() <= MAX_LENGTH && has_safe_scheme(&link)).then_some(link)
}

/// Percent-encodes characters that would end or break a link.
fn percent_encode(character: char) -> String {
    match character {
        ' ' | '"' | '<' | '>' | '\\' | '`' | '{' | '}' | '|' | '^' => {
            format!("%{:02X}", u32::from(character))
        }
        character if character.is_control() => format!("%{:02X}", u32::from(character)),
        character => character.to_string(),
    }
}

/// Whether a link is relative or has one of the known schemes.
fn has_safe_scheme(link: &str) -> bool {
    match link.find([':', '/', '?', '#']) {
        Some(at) if link[at..].starts_with(':') => {
            SCHEMES.iter().any(|scheme| scheme.eq_ignore_ascii_case(&link[..at]))
        }
        Some(_) | None => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(file: &str, template: Option<&str>) -> Option<String> {
        let node = FlowNode { file: Some(file.to_owned()), line: Some(7), ..FlowNode::default() };
        source_link(&node, template)
    }

    #[test]
    fn template_is_filled_and_the_default_is_the_path() {
        assert_eq!(link("src/a b.rs", None).unwrap(), "src/a%20b.rs");
        let template = Some("https://example.org/{file}#L{line}");
        assert_eq!(link("src/a.rs", template).unwrap(), "https://example.org/src/a.rs#L7");
    }

    #[test]
    fn nothing_executable_becomes_a_link() {
        for file in ["javascript:alert(1)", "JavaScript:x", "data:text/html,x", "vbscript:x"] {
            assert_eq!(link(file, None), None, "{file}");
        }
        assert_eq!(link("\u{1}javascript:x", None), None);
        assert!(link("src/a:b.rs", None).is_some());
    }
}
