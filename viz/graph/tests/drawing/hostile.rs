//! Hostile names in every field of a graph: the SVG must be well-formed and have no executable
//! content.

use raftlens_graph::{DrawOptions, Heat, draw};

use crate::labelled::labelled;

fn hostile() -> Vec<String> {
    let mut all: Vec<String> = [
        "</title><script>alert(1)</script>",
        "\"><image href=x onerror=alert(1)>",
        "' onload='alert(1)",
        "<![CDATA[</svg>]]>&amp;&#0;&#x1f;&entity;",
        "<!DOCTYPE x [<!ENTITY a \"b\">]>-->]]>",
        "javascript:alert(1)",
        "JaVaScRiPt\u{1}:alert(1)",
        "data:text/html,<script>1</script>",
        "</style><style>*{background:url(javascript:1)}",
        "\0\u{1}\u{8}\u{b}\u{1b}[2J\u{7f}\u{85}\u{fffe}\u{ffff}\n\r\t",
        "\u{202e}gnp.exe\u{202d}\u{2067}\u{2066}\u{200f}\u{feff}",
        "{file}{line}%s%n\\\\",
    ]
    .map(str::to_owned)
    .to_vec();
    all.push("<x>".repeat(350_000));
    all.push(format!("a{}", "\u{301}".repeat(500_000)));
    all.push("👩\u{200d}".repeat(150_000));
    all
}

const KNOWN: [&str; 10] =
    ["svg", "title", "desc", "style", "g", "a", "rect", "path", "text", "tspan"];

/// Returns executable content, and characters that reorder or break the surrounding text.
fn violations(svg: &str) -> Vec<String> {
    let mut violations = Vec::new();
    let xml = roxmltree::Document::parse(svg).unwrap();
    for node in xml.descendants().filter(|node| node.is_element()) {
        let name = node.tag_name().name();
        if !KNOWN.contains(&name) {
            violations.push(format!("element {name}"));
        }
        for attribute in node.attributes() {
            let value = attribute.value().trim().to_lowercase();
            let runs =
                ["javascript:", "data:", "vbscript:"].iter().any(|item| value.starts_with(item));
            if attribute.name().starts_with("on") || attribute.name() == "href" && runs {
                violations.push(format!("attribute {}={value}", attribute.name()));
            }
        }
    }
    let is_bad = |item: char| matches!(item, '\0'..='\u{8}' | '\u{b}'..='\u{1f}' | '\u{202a}'..='\u{202e}' | '\u{fffe}' | '\u{ffff}');
    violations.extend(svg.chars().find(|item| is_bad(*item)).map(|item| format!("{item:?}")));
    violations
}

#[test]
#[ignore = "medium: slow without optimization"]
fn hostile_names_give_well_formed_inert_svg_medium_test() {
    for text in hostile() {
        for source_url in [None, Some("{file}#{line}".to_owned())] {
            let options = DrawOptions { source_url, heat: Heat::P99, ..DrawOptions::default() };
            let svg = draw(&labelled(&text), &options).unwrap();
            let start: String = text.chars().take(40).collect();
            assert_eq!(violations(&svg), Vec::<String>::new(), "{start:?}");
            // A tooltip line has up to 4,000 characters, and escaping can expand each to four or
            // five.
            assert!(svg.len() < 1_500_000, "{start:?} made {} bytes", svg.len());
        }
    }
}

#[test]
fn executable_content_is_detected() {
    let svg = |inside: &str| format!("<svg>{inside}</svg>");
    for bad in ["<script/>", "<g onload=''/>", "<a href='javascript:1'/>", "\u{202e}"] {
        assert!(!violations(&svg(bad)).is_empty(), "{bad}");
    }
    assert!(violations(&svg("<a href='src/a.rs'/>")).is_empty());
}
