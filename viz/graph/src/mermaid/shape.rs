//! Node shapes, and their two notations: brackets and names.

/// The shape of a node. Mermaid's rarer shapes map to the nearest of these.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Shape {
    #[default]
    Rectangle,
    Rounded,
    Stadium,
    Subroutine,
    Cylinder,
    Circle,
    DoubleCircle,
    Ellipse,
    Asymmetric,
    Rhombus,
    Hexagon,
    Parallelogram,
    Trapezoid,
    InvertedTrapezoid,
    Triangle,
    Document,
    /// Stored data that is not drawn as a cylinder.
    Storage,
    /// Text without an outline.
    Text,
}

/// Each opening bracket with its closing brackets. A bracket precedes those that are its prefix.
pub(super) const BRACKETS: [(&str, &[&str]); 13] = [
    ("(((", &[")))"]),
    ("((", &["))"]),
    ("([", &["])"]),
    ("(-", &["-)"]),
    ("(", &[")"]),
    ("[[", &["]]"]),
    ("[(", &[")]"]),
    ("[/", &["/]", "\\]"]),
    ("[\\", &["\\]", "/]"]),
    ("[", &["]"]),
    ("{{", &["}}"]),
    ("{", &["}"]),
    (">", &["]"]),
];

/// The names and aliases for `@{ shape: … }`, from the table of shapes in Mermaid's manual.
const NAMES: [(Shape, &str); 16] = [
    (Shape::Rounded, "rounded event delay half-rounded-rectangle"),
    (Shape::Stadium, "stadium terminal pill"),
    (Shape::Subroutine, "fr-rect subprocess subproc framed-rectangle subroutine"),
    (
        Shape::Cylinder,
        "cyl db database cylinder h-cyl das horizontal-cylinder lin-cyl disk lined-cylinder",
    ),
    (
        Shape::Circle,
        "circle circ sm-circ start small-circle f-circ junction filled-circle cross-circ summary crossed-circle",
    ),
    (Shape::DoubleCircle, "dbl-circ double-circle doublecircle fr-circ stop framed-circle"),
    (Shape::Asymmetric, "odd"),
    (Shape::Rhombus, "diam decision diamond question"),
    (Shape::Hexagon, "hex hexagon prepare"),
    (Shape::Parallelogram, "lean-r lean-right in-out lean-l lean-left out-in"),
    (Shape::Trapezoid, "trap-b priority trapezoid-bottom trapezoid"),
    (Shape::InvertedTrapezoid, "trap-t manual trapezoid-top inv-trapezoid"),
    (Shape::Triangle, "tri extract triangle flip-tri manual-file flipped-triangle"),
    (
        Shape::Document,
        "doc document docs documents st-doc stacked-document tag-doc tagged-document lin-doc lined-document",
    ),
    (
        Shape::Storage,
        "win-pane internal-storage window-pane bow-rect stored-data bow-tie-rectangle datastore data-store folder directory bucket flag paper-tape",
    ),
    (Shape::Text, "text brace comment brace-l brace-r braces"),
];

impl Shape {
    /// Whether the shape stands for a condition.
    pub(crate) fn is_decision(self) -> bool {
        matches!(self, Shape::Rhombus | Shape::Hexagon)
    }

    /// Whether the shape stands for data rather than for a step.
    pub(crate) fn is_data(self) -> bool {
        matches!(self, Shape::Cylinder | Shape::Document | Shape::Parallelogram | Shape::Storage)
    }

    pub(super) fn from_brackets(open: &str, close: &str) -> Shape {
        match (open, close) {
            ("(((", _) => Shape::DoubleCircle,
            ("((", _) => Shape::Circle,
            ("([", _) => Shape::Stadium,
            ("(-", _) => Shape::Ellipse,
            ("(", _) => Shape::Rounded,
            ("[[", _) => Shape::Subroutine,
            ("[(", _) => Shape::Cylinder,
            ("[/", "\\]") => Shape::Trapezoid,
            ("[\\", "/]") => Shape::InvertedTrapezoid,
            ("[/" | "[\\", _) => Shape::Parallelogram,
            ("{{", _) => Shape::Hexagon,
            ("{", _) => Shape::Rhombus,
            (">", _) => Shape::Asymmetric,
            _ => Shape::Rectangle,
        }
    }

    /// Returns the shape with this name. An unknown name is a rectangle, as Mermaid keeps adding shapes.
    pub(super) fn from_name(name: &str) -> Shape {
        for (shape, names) in NAMES {
            if names.split(' ').any(|known| known == name) {
                return shape;
            }
        }
        Shape::Rectangle
    }
}
