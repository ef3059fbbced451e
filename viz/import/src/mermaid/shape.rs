//! Node shapes, and their two notations: brackets and names.

/// The shape of a node. Mermaid's rarer shapes map to the nearest of these.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MermaidShape {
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
const NAMES: [(MermaidShape, &str); 16] = [
    (MermaidShape::Rounded, "rounded event delay half-rounded-rectangle"),
    (MermaidShape::Stadium, "stadium terminal pill"),
    (MermaidShape::Subroutine, "fr-rect subprocess subproc framed-rectangle subroutine"),
    (
        MermaidShape::Cylinder,
        "cyl db database cylinder h-cyl das horizontal-cylinder lin-cyl disk lined-cylinder",
    ),
    (
        MermaidShape::Circle,
        "circle circ sm-circ start small-circle f-circ junction filled-circle cross-circ summary crossed-circle",
    ),
    (MermaidShape::DoubleCircle, "dbl-circ double-circle doublecircle fr-circ stop framed-circle"),
    (MermaidShape::Asymmetric, "odd"),
    (MermaidShape::Rhombus, "diam decision diamond question"),
    (MermaidShape::Hexagon, "hex hexagon prepare"),
    (MermaidShape::Parallelogram, "lean-r lean-right in-out lean-l lean-left out-in"),
    (MermaidShape::Trapezoid, "trap-b priority trapezoid-bottom trapezoid"),
    (MermaidShape::InvertedTrapezoid, "trap-t manual trapezoid-top inv-trapezoid"),
    (MermaidShape::Triangle, "tri extract triangle flip-tri manual-file flipped-triangle"),
    (
        MermaidShape::Document,
        "doc document docs documents st-doc stacked-document tag-doc tagged-document lin-doc lined-document",
    ),
    (
        MermaidShape::Storage,
        "win-pane internal-storage window-pane bow-rect stored-data bow-tie-rectangle datastore data-store folder directory bucket flag paper-tape",
    ),
    (MermaidShape::Text, "text brace comment brace-l brace-r braces"),
];

impl MermaidShape {
    /// Whether the shape stands for a condition.
    pub fn is_decision(self) -> bool {
        matches!(self, MermaidShape::Rhombus | MermaidShape::Hexagon)
    }

    /// Whether the shape stands for data rather than for a step.
    pub fn is_data(self) -> bool {
        matches!(
            self,
            MermaidShape::Cylinder
                | MermaidShape::Document
                | MermaidShape::Parallelogram
                | MermaidShape::Storage
        )
    }

    pub(super) fn from_brackets(open: &str, close: &str) -> MermaidShape {
        match (open, close) {
            ("(((", _) => MermaidShape::DoubleCircle,
            ("((", _) => MermaidShape::Circle,
            ("([", _) => MermaidShape::Stadium,
            ("(-", _) => MermaidShape::Ellipse,
            ("(", _) => MermaidShape::Rounded,
            ("[[", _) => MermaidShape::Subroutine,
            ("[(", _) => MermaidShape::Cylinder,
            ("[/", "\\]") => MermaidShape::Trapezoid,
            ("[\\", "/]") => MermaidShape::InvertedTrapezoid,
            ("[/" | "[\\", _) => MermaidShape::Parallelogram,
            ("{{", _) => MermaidShape::Hexagon,
            ("{", _) => MermaidShape::Rhombus,
            (">", _) => MermaidShape::Asymmetric,
            _ => MermaidShape::Rectangle,
        }
    }

    /// Returns the shape with this name. An unknown name is a rectangle, as Mermaid keeps adding shapes.
    pub(super) fn from_name(name: &str) -> MermaidShape {
        for (shape, names) in NAMES {
            if names.split(' ').any(|known| known == name) {
                return shape;
            }
        }
        MermaidShape::Rectangle
    }
}
