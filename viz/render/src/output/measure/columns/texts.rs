//! The widths that a text can be set in, and the title of a frame.

use raftlens_layout::internal::{FRAME_PADDING, Point, Size};

use crate::graph::flow_graph::{Cluster, Flowchart};
use crate::graph::style::{CLUSTER_SIZE, MEASUREMENT_SIZE};
use crate::graph::text::{Line, longest_piece, wrap_pinned};
use crate::output::measure::compact::{BASELINE, PlacedText, Role};
use crate::output::measure::{BOLD_WIDENING, embolden};

/// The widths of prose, in points: about 20, 27 and 56 characters.
const PROSE: Widths = Widths { least: 105.0, good: 140.0, ideal: 290.0 };
/// The same for a name. Up to the first two it stays on one line, and beyond the last it always breaks.
const NAME: Widths = Widths { least: 80.0, good: 125.0, ideal: 250.0 };
/// The longest part of a name that is never broken, in points: about 27 characters.
const MAX_PIECE: f64 = 160.0;
/// The height of a line in a title, the room above its first line, and the gap before its detail, in points.
const TITLE_LINE: f64 = 14.0;
const TITLE_TOP: f64 = 5.0;
const DETAIL_GAP: f64 = 7.0;

/// The widths at which some texts are legible, easy to read, and need no further room, in points.
#[derive(Clone, Copy, Default)]
pub(super) struct Widths {
    pub(super) least: f64,
    pub(super) good: f64,
    pub(super) ideal: f64,
}

impl Widths {
    pub(super) fn fixed(width: f64) -> Widths {
        Widths { least: width, good: width, ideal: width }
    }

    pub(super) fn of_prose(text: &str, size: f64) -> Widths {
        let mut widths = PROSE.at_most(Line::new(text, size).width);
        widths.add(Widths::fixed(longest_piece(text, size).min(MAX_PIECE)));
        widths
    }

    /// A name takes at most three lines, and should take at most two. Its lines are never quite full.
    pub(super) fn of_name(text: &str, size: f64) -> Widths {
        let whole = Line::new(text, size).width;
        let mut widths = NAME.at_most(whole);
        widths
            .add(Widths { least: whole / 2.6, good: whole / 1.75, ideal: 0.0 }.at_most(NAME.ideal));
        widths.add(Widths::fixed(longest_piece(text, size).min(MAX_PIECE)));
        widths
    }

    pub(super) fn at_most(self, limit: f64) -> Widths {
        self.map(|width| width.min(limit))
    }

    /// Adds a padding, and rounds up to whole points.
    pub(super) fn padded(self, padding: f64) -> Widths {
        self.map(|width| (width + padding).ceil())
    }

    pub(super) fn map(self, change: impl Fn(f64) -> f64) -> Widths {
        Widths { least: change(self.least), good: change(self.good), ideal: change(self.ideal) }
    }

    /// Makes room for another text too.
    pub(super) fn add(&mut self, other: Widths) {
        self.least = self.least.max(other.least);
        self.good = self.good.max(other.good).max(self.least);
        self.ideal = self.ideal.max(other.ideal).max(self.good);
    }
}

/// The title of a frame: a name in bold, and for a case its count or its condition.
pub(super) struct FrameTitle {
    name: String,
    detail: String,
}

impl FrameTitle {
    pub(super) fn of(graph: &Flowchart, cluster: &Cluster) -> FrameTitle {
        let mut lines = graph.cluster_title_lines(cluster).into_iter();
        let name = lines.next().unwrap_or_default();
        FrameTitle { name, detail: Vec::from_iter(lines).join(" · ") }
    }

    pub(super) fn widths(&self) -> Widths {
        let mut widths = Widths::of_prose(&self.name, CLUSTER_SIZE * BOLD_WIDENING);
        widths.add(Widths::of_prose(&self.detail, MEASUREMENT_SIZE));

        let name = Line::new(&self.name, CLUSTER_SIZE * BOLD_WIDENING).width;
        let on_one_line = name + DETAIL_GAP + Line::new(&self.detail, MEASUREMENT_SIZE).width;
        widths.add(Widths { ideal: on_one_line.min(PROSE.ideal), ..Widths::default() });
        widths.padded(0.0)
    }

    /// Returns its texts within `width` points, relative to the corner of the frame, and their size.
    pub(super) fn wrap(&self, width: f64) -> (Vec<PlacedText>, Size) {
        let mut names = wrap_pinned(&self.name, CLUSTER_SIZE, width / BOLD_WIDENING);
        names.iter_mut().for_each(embolden);
        let details = wrap_pinned(&self.detail, MEASUREMENT_SIZE, width);

        let (mut texts, mut size) = (Vec::new(), Size::default());
        let mut add = |role: Role, line: Line, indent: Option<f64>| {
            size.height += if indent.is_none() { TITLE_LINE } else { 0.0 };
            let (x, y) = (indent.unwrap_or(0.0), size.height - TITLE_LINE * (1.0 - BASELINE));
            size.width = size.width.max(x + line.width);
            texts.push(PlacedText {
                role,
                line,
                at: Point { x: FRAME_PADDING + x, y: TITLE_TOP + y },
            });
        };

        // A short detail follows the name on its line.
        let after_name = names.last().map(|last| last.width + DETAIL_GAP);
        let indent = match &details[..] {
            [only] => after_name.filter(|x| x + only.width <= width),
            _ => None,
        };
        names.into_iter().for_each(|line| add(Role::Name, line, None));
        details.into_iter().for_each(|line| add(Role::Note, line, indent));

        size.height += 2.0;
        (texts, size)
    }
}
