//! Measures a node in a column: its name, its line of figures and its notes, and below a rule its code.

use raftlens_layout::internal::{Point, SizedNode};

use super::texts::Widths;
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{Flowchart, NodeId, NodeKind};
use crate::graph::style::{CODE_SIZE, MEASUREMENT_SIZE, TITLE_SIZE};
use crate::graph::text::{Line, code_lines, wrap_pinned};
use crate::output::measure::compact::{BASELINE, PlacedText, Role, joined};
use crate::output::measure::{
    BOLD_WIDENING, MAX_FIELDS, NodeText, PAD_X, SHAPE_PADDING, TITLE_LINE, embolden, with_fields,
};

/// The padding beside and above the texts, and the height of a line below the name, in points.
const SIDE_PADDING: f64 = 7.0;
const TOP_PADDING: f64 = 5.0;
const NOTE_LINE: f64 = 13.0;
/// The greatest widths of a line of figures, code or a field, in points. The first two are a column of a page.
const UNBROKEN: Widths = Widths { least: 150.0, good: 190.0, ideal: 300.0 };

/// What a node says.
pub(super) struct NodeWords<'a> {
    qualifier: &'a str,
    name: &'a str,
    is_bold: bool,
    /// The database, the count with the time, and the number of undrawn callees. Each stays on one line.
    figures: Vec<String>,
    notes: Vec<&'a str>,
    quote: &'a str,
    fields: &'a [String],
    /// The width that its shape takes from its texts, in points.
    padding: f64,
    pub(super) widths: Widths,
}

/// The lines of a node.
pub(super) struct NodeLines {
    /// Each row has one text, or a qualifier with a name.
    rows: Vec<Vec<(Role, Line)>>,
    quote: Vec<Line>,
    fields: Vec<Line>,
    padding: f64,
}

impl<'a> NodeWords<'a> {
    pub(super) fn of(graph: &'a Flowchart, id: NodeId) -> NodeWords<'a> {
        let (node, context) = (graph.node(id), graph.timings.contexts.get(&id));
        let is_wait = graph.annotations.mark(&node.identity) == Some(Mark::Wait);
        let has_plain_sides = !is_wait && !matches!(node.kind, NodeKind::Case | NodeKind::Variable);

        let mut words = NodeWords {
            qualifier: context.map_or("", |context| &context.qualifier),
            name: &node.title,
            is_bold: graph.emphasis.finding_nodes.contains(&id),
            figures: describe::figures(graph, id),
            notes: node.note.iter().flat_map(|note| note.split('\n')).collect(),
            quote: context.map_or("", |context| &context.quote),
            fields: match &node.kind {
                NodeKind::Struct { fields } => &fields[..fields.len().min(MAX_FIELDS)],
                _ => &[],
            },
            padding: 2.0 * (SIDE_PADDING + if has_plain_sides { 0.0 } else { SHAPE_PADDING }),
            widths: Widths::default(),
        };
        words.widths = words.text_widths().padded(words.padding);
        words
    }

    fn name_size(&self) -> f64 {
        if self.is_bold { TITLE_SIZE * BOLD_WIDENING } else { TITLE_SIZE }
    }

    fn text_widths(&self) -> Widths {
        let width = |text: &str, size: f64| Line::new(text, size).width;
        let ideal = |width: f64| Widths { ideal: width.min(UNBROKEN.ideal), ..Widths::default() };

        let mut widths = Widths::of_name(self.name, self.name_size());
        widths.add(Widths::of_name(self.qualifier, TITLE_SIZE));
        let qualified = width(self.qualifier, TITLE_SIZE) + width(self.name, self.name_size());
        widths.add(ideal(qualified.min(UNBROKEN.good)));

        for figure in &self.figures {
            widths.add(UNBROKEN.at_most(width(figure, MEASUREMENT_SIZE)));
        }
        widths.add(ideal(width(&joined(&self.figures), MEASUREMENT_SIZE)));

        for note in &self.notes {
            widths.add(Widths::of_prose(note, MEASUREMENT_SIZE));
        }
        for line in code_lines(self.quote, CODE_SIZE, f64::INFINITY) {
            widths.add(UNBROKEN.at_most(line.width));
        }
        for field in self.fields {
            widths.add(UNBROKEN.at_most(field_width(&Line::new(field, MEASUREMENT_SIZE))));
        }
        widths
    }

    /// Breaks its texts into lines for a node of at most `width` points.
    pub(super) fn wrap(&self, width: f64) -> NodeLines {
        let room = width - self.padding;
        let mut rows = self.name_rows(room);

        let notes = self.figure_lines(room).into_iter();
        let notes = notes.chain(self.notes.iter().map(|note| (*note).to_owned()));
        for note in notes {
            let lines = wrap_pinned(&note, MEASUREMENT_SIZE, room);
            rows.extend(lines.into_iter().map(|line| vec![(Role::Note, line)]));
        }

        let mut fields =
            Vec::from_iter(self.fields.iter().map(|it| Line::new(it, MEASUREMENT_SIZE)));
        for field in fields.iter_mut().filter(|field| field_width(field) > room) {
            *field = Line::truncated(&field.text, MEASUREMENT_SIZE, room);
        }
        let quote = code_lines(self.quote, CODE_SIZE, room);
        NodeLines { rows, quote, fields, padding: self.padding }
    }

    /// Returns the qualifier and the name: on one line if they fit, and else above each other.
    fn name_rows(&self, room: f64) -> Vec<Vec<(Role, Line)>> {
        let qualifiers = wrap_pinned(self.qualifier, TITLE_SIZE, room);
        let mut names = wrap_pinned(self.name, TITLE_SIZE, room * TITLE_SIZE / self.name_size());
        if self.is_bold {
            names.iter_mut().for_each(embolden);
        }

        let mut all = Vec::from_iter(qualifiers.into_iter().map(|line| (Role::Qualifier, line)));
        all.extend(names.into_iter().map(|line| (Role::Name, line)));
        if all.len() == 2 && all[0].0 == Role::Qualifier && row_width(&all) <= room {
            return vec![all];
        }
        all.into_iter().map(|text| vec![text]).collect()
    }

    /// Returns the figures on as few lines as hold them.
    fn figure_lines(&self, room: f64) -> Vec<String> {
        let mut lines: Vec<String> = Vec::new();
        for figure in self.figures.iter() {
            let longer = lines.last().map(|last| joined(&[last.clone(), figure.clone()]));
            match longer.filter(|line| Line::new(line, MEASUREMENT_SIZE).width <= room) {
                Some(line) => _ = lines.last_mut().map(|last| *last = line),
                None => lines.push(figure.clone()),
            }
        }
        lines
    }
}

/// Returns the width that the row of a field needs beside the padding of other texts, in points.
fn field_width(field: &Line) -> f64 {
    field.width + 2.0 * (PAD_X - SIDE_PADDING)
}

/// Returns the gap after a text, in points. SVG drops the space at the end of `auth: `.
fn gap_after(role: Role, line: &Line) -> f64 {
    let has_space =
        role == Role::Qualifier && line.text.ends_with(':') && !line.text.ends_with("::");
    if has_space { Line::new(" ", TITLE_SIZE).width } else { 0.0 }
}

fn row_width(row: &[(Role, Line)]) -> f64 {
    let gap = if let [(role, line), _] = row { gap_after(*role, line) } else { 0.0 };
    gap + row.iter().map(|(_, line)| line.width).sum::<f64>()
}

impl NodeLines {
    /// Returns the least width of the node, in whole points.
    pub(super) fn width(&self) -> f64 {
        let rows = self.rows.iter().map(|row| row_width(row));
        let code =
            self.quote.iter().map(|line| line.width).chain(self.fields.iter().map(field_width));
        (rows.chain(code).fold(0.0, f64::max) + self.padding - 0.01).ceil()
    }

    /// Returns the size and the texts of a node that is `width` points wide. Code begins at the left.
    pub(super) fn centered(self, width: f64) -> (SizedNode, NodeText) {
        let mut text = NodeText { fields: self.fields, ..NodeText::default() };

        let mut bottom = TOP_PADDING;
        for row in self.rows {
            let height = if row[0].0 == Role::Note { NOTE_LINE } else { TITLE_LINE };
            let mut at =
                Point { x: (width - row_width(&row)) / 2.0, y: bottom + height * BASELINE };
            for (role, line) in row {
                let next = at.x + line.width + gap_after(role, &line);
                text.placed.push(PlacedText { role, line, at });
                at.x = next;
            }
            bottom += height;
        }

        // A node without a name still has its line.
        bottom = bottom.max(TOP_PADDING + TITLE_LINE) + TOP_PADDING;
        if !self.quote.is_empty() {
            text.rule = Some(bottom);
            bottom += TOP_PADDING - 1.0;
            for line in self.quote {
                let at = Point { x: self.padding / 2.0, y: bottom + NOTE_LINE * BASELINE };
                text.placed.push(PlacedText { role: Role::Code, line, at });
                bottom += NOTE_LINE;
            }
            bottom += TOP_PADDING - 1.0;
        }
        (with_fields(width, bottom, text.fields.len()), text)
    }
}
