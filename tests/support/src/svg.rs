//! Reads back what an SVG picture shows.

/// Returns the visible text within the elements of the class `finding`.
pub fn accented(svg: &str) -> String {
    let document = roxmltree::Document::parse(svg).unwrap();
    let is_finding = |node: roxmltree::Node<'_, '_>| {
        node.attribute("class").is_some_and(|class| class.split(' ').any(|name| name == "finding"))
    };
    let texts = document.descendants().filter(|node| node.has_tag_name("text"));
    let texts = texts.filter(|text| text.ancestors().any(is_finding));
    texts.filter_map(|text| text.text()).collect::<Vec<_>>().join("\n")
}
