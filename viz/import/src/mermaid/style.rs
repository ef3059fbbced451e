//! Extracts plain colours from the CSS of `style` and `classDef` statements.

/// Length of the longest CSS colour name, `lightgoldenrodyellow`, in bytes.
const MAX_NAME_BYTES: usize = 20;

/// The colours of a node or subgraph, in Graphviz's notation.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Colors {
    pub(super) fill: Option<String>,
    pub(super) stroke: Option<String>,
    pub(super) text: Option<String>,
}

impl Colors {
    /// Parses declarations such as `fill:#f9f,stroke-width:4px`.
    pub(super) fn parse(css: &str) -> Colors {
        let mut colors = Colors::default();
        for (property, value) in css.split(',').filter_map(|entry| entry.split_once(':')) {
            let color = graphviz_color(value.trim().trim_end_matches("!important").trim_end());
            match property.trim() {
                "fill" => colors.fill = color,
                "stroke" => colors.stroke = color,
                "color" => colors.text = color,
                _ => {}
            }
        }
        colors
    }

    /// Overrides each colour that `other` sets.
    pub(super) fn apply(&mut self, other: &Colors) {
        self.fill = other.fill.clone().or(self.fill.take());
        self.stroke = other.stroke.clone().or(self.stroke.take());
        self.text = other.text.clone().or(self.text.take());
    }
}

/// Converts a hexadecimal or named CSS colour.
fn graphviz_color(value: &str) -> Option<String> {
    let value = value.to_ascii_lowercase();
    if let Some(digits) = value.strip_prefix('#') {
        return match digits.len() {
            _ if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => None,
            3 | 4 => Some(format!("#{}", String::from_iter(digits.chars().flat_map(|d| [d, d])))),
            6 | 8 => Some(value),
            _ => None,
        };
    }

    let is_name = (1..=MAX_NAME_BYTES).contains(&value.len())
        && value.bytes().all(|byte| byte.is_ascii_alphabetic());
    match value.as_str() {
        "none" | "transparent" => Some("transparent".to_owned()),
        "inherit" | "initial" | "unset" | "currentcolor" => None,
        // Graphviz defaults to the X11 names, some of which differ from those of CSS.
        _ => is_name.then(|| format!("/svg/{value}")),
    }
}
