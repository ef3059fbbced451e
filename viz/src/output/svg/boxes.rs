//! Renders nodes: the shape for each kind, title, measurements and record fields.

use raftlens_tracer::sorting::Order as _;

use super::Tint;
use super::authored;
use super::ids::Ids;
use super::markup::{Markup, TextLook, number};
use crate::graph::describe;
use crate::graph::failures;
use crate::graph::flow_graph::{ChartKind, FlowGraph, FlowNode, NodeId, NodeKind, Tone};
use crate::graph::heat::SCALE;
use crate::graph::provenance::Provenance;
use crate::graph::source_link::source_link;
use crate::graph::style::{self, BoxStyle, INK, NOTE_SIZE, QUIET, TITLE_SIZE};
use crate::layout::{Placed, Point, Rect};
use crate::output::measure::{
    BoxText, FIELD_ROW, NOTE_LINE, PAD_X, PAD_Y, Scene, TITLE_LINE, head_height,
};

/// Side of the folded corner of a value.
const FOLD: f64 = 9.0;

/// Offset of the second sheet behind a collapsed group, in points.
const STACKED: f64 = 3.0;

const TITLE_LOOK: TextLook = TextLook { class: "title", size: TITLE_SIZE, fill: INK.light };
const NOTE_LOOK: TextLook = TextLook { class: "note", size: NOTE_SIZE, fill: QUIET.light };
/// Text style of failure rates.
const FAILED_LOOK: TextLook =
    TextLook { class: "note failed", size: NOTE_SIZE, fill: style::WRONG.line.light };
const FIELD_LOOK: TextLook = TextLook { class: "field", size: NOTE_SIZE, fill: QUIET.light };

/// Writes all nodes.
pub(super) fn write(
    out: &mut Markup,
    graph: &FlowGraph,
    scene: &Scene,
    placed: &Placed,
    (ids, source_url, tint): (&Ids, Option<&str>, &Tint),
) {
    for (id, flow_box) in in_reading_order(graph, placed) {
        let index = id.index();
        if flow_box.authored.as_ref().is_some_and(|authored| authored.look.is_invisible) {
            continue;
        }
        let (heat, faint) = (tint.heated.of_box(index), tint.not_executed.has_box(id));
        let mut look = style::look_of(flow_box);
        if let Some(step) = heat {
            look = BoxStyle { fill: SCALE[step].0, line: SCALE[step].1, ..look };
        }
        let more = classes(flow_box.tone, flow_box.provenance, heat, faint);
        let fold = graph.collapsed_group(id);
        let folded = if fold.is_some() { " fold" } else { "" };
        let mark = graph.annotations.mark(&flow_box.identity);
        let marked = mark.map(style::mark_style);
        if let Some(marked) = marked.filter(|_| heat.is_none()) {
            look = BoxStyle { fill: marked.fill, line: marked.line, ..look };
        }
        let marked = marked.map(|marked| format!(" {}", marked.class)).unwrap_or_default();
        let class = format!("box {}{folded}{marked}{more}", look.class);
        let told = told(flow_box);
        let label = told.first().map_or("", |(_, identity)| identity.as_str());
        let mut attributes = vec![
            ("id", ids.of_box(index)),
            ("class", class.as_str()),
            ("role", "graphics-symbol"),
            ("aria-label", label),
        ];
        attributes.extend(told.iter().map(|(key, value)| (*key, value.as_str())));
        let opens = fold.map(|fold| describe::cut(&fold.name));
        attributes.extend(opens.as_deref().map(|name| ("data-fold", name)));
        let link = source_link(flow_box, source_url);
        // A link is already focusable.
        attributes.extend(link.is_none().then_some(("tabindex", "0")));
        attributes.extend(faint.then_some(("opacity", "0.45")));
        attributes.extend(mark.map(style::mark_stroke));
        if mark.is_none() && flow_box.provenance.is_dashed() {
            attributes.push(("stroke-dasharray", "3 3"));
        }
        out.open("g", &attributes);
        // The whole node is the link, because a title alone is hard to click.
        if let Some(link) = &link {
            out.open("a", &[("href", link)]);
        }
        // Must be the first child, or viewers show no tooltip.
        let mut tooltip = describe::flow_box(flow_box);
        tooltip.extend(fold.into_iter().flat_map(describe::fold));
        out.element("title", &[], &tooltip.join("\n"));
        let what = match flow_box.owner.last() {
            Some(owner) => format!("{} in {}", look.name, describe::cut(owner)),
            None => look.name.to_owned(),
        };
        out.element("desc", &[], &what);
        let rect = &placed.boxes[index];
        let text = &scene.boxes[index];
        match &flow_box.authored {
            Some(drawn) => authored::write(out, rect, (drawn, text), look),
            None => {
                if fold.is_some() {
                    // A second sheet behind the first.
                    let behind = Rect { x: rect.x + STACKED, y: rect.y + STACKED, ..*rect };
                    shape(out, &behind, &flow_box.kind, look);
                }
                shape(out, rect, &flow_box.kind, look);
                texts(out, rect, text, flow_box, graph.failures(id), look);
            }
        }
        if link.is_some() {
            out.close("a");
        }
        out.close("g");
    }
}

/// Returns nodes in reading order: by column, or chronologically. Tab order follows document order.
fn in_reading_order<'a>(graph: &'a FlowGraph, placed: &Placed) -> Vec<(NodeId, &'a FlowNode)> {
    let mut boxes: Vec<_> = graph.nodes().collect();
    boxes.order_by(|(one, _), (other, _)| {
        let place = |id: &NodeId| {
            let rect = &placed.boxes[id.index()];
            match graph.reading {
                ChartKind::Flow => (rect.x, rect.y),
                ChartKind::Time => (rect.y, rect.x),
            }
        };
        let (one, other) = (place(one), place(other));
        one.0.total_cmp(&other.0).then(one.1.total_cmp(&other.1))
    });
    boxes
}

/// Returns a node's data attributes, for scripts.
fn told(flow_box: &FlowNode) -> Vec<(&'static str, String)> {
    let mut told = vec![("data-identity", describe::cut(&flow_box.identity))];
    if flow_box.calls > 0 {
        told.push(("data-calls", flow_box.calls.to_string()));
        told.extend(super::times(&flow_box.latency));
    }
    told.extend(flow_box.seen.map(|seen| ("data-seen", seen.told())));
    told.extend(flow_box.file.as_deref().map(|file| ("data-file", describe::cut(file))));
    told.extend(flow_box.line.map(|line| ("data-line", line.to_string())));
    told
}

/// Returns the CSS classes in addition to that of the node kind.
pub(super) fn classes(
    tone: Tone,
    provenance: Provenance,
    heat: Option<usize>,
    faint: bool,
) -> String {
    let mut all = String::new();
    if tone == Tone::Wrong {
        all.push_str(" wrong");
    }
    if provenance != Provenance::Unsaid {
        all.push_str(&format!(" {}", provenance.class()));
    }
    if let Some(step) = heat {
        all.push_str(&format!(" heat{step}"));
    }
    if faint {
        all.push_str(" faint");
    }
    all
}

/// Writes the outline for a node kind.
pub(super) fn shape(out: &mut Markup, rect: &Rect, kind: &NodeKind, look: BoxStyle) {
    let colors = [("fill", look.fill.light), ("stroke", look.line.light)];
    match kind {
        NodeKind::Function => out.rect("shape", rect, 5.0, &colors),
        NodeKind::Struct { .. } => out.rect("shape", rect, 0.0, &colors),
        NodeKind::Case => {
            // Round ends and a dashed border distinguish it from functions without colour.
            let dashed = [colors[0], colors[1], ("stroke-dasharray", "4 2")];
            out.rect("shape", rect, (rect.height / 2.0).min(16.0), &dashed);
        }
        NodeKind::Variable => folded(out, rect, colors),
    }
}

/// A sheet with a folded corner.
fn folded(out: &mut Markup, rect: &Rect, colors: [(&str, &str); 2]) {
    let fold = FOLD.min(rect.height / 2.0).min(rect.width / 2.0);
    let [left, top, right, bottom] = [rect.x, rect.y, rect.right(), rect.bottom()].map(number);
    let (inner, lower) = (number(rect.right() - fold), number(rect.y + fold));
    let outline = format!(
        "M{left} {top}H{inner}L{right} {lower}V{bottom}H{left}ZM{inner} {top}V{lower}H{right}"
    );
    out.empty("path", &[("class", "shape"), ("d", &outline), colors[0], colors[1]]);
}

/// Title and measurements, centred; fields below them, from the left as in a table.
fn texts(
    out: &mut Markup,
    rect: &Rect,
    text: &BoxText,
    flow_box: &FlowNode,
    failures: u64,
    look: BoxStyle,
) {
    let middle = rect.center().x;
    let mut y = rect.y + PAD_Y;
    for line in &text.title {
        let baseline = Point { x: middle, y: y + TITLE_LINE * 0.78 };
        out.centered(TITLE_LOOK, line, baseline);
        y += TITLE_LINE;
    }
    for note in &text.notes {
        let baseline = Point { x: middle, y: y + NOTE_LINE * 0.78 };
        let is_failed = failures::is_told_by(&note.text, failures);
        let look = if is_failed { FAILED_LOOK } else { NOTE_LOOK };
        out.centered(look, note, baseline);
        y += NOTE_LINE;
    }
    if matches!(flow_box.kind, NodeKind::Struct { .. }) {
        fields(out, rect, text, look);
    }
}

/// The rows of a record, each under a thin rule.
fn fields(out: &mut Markup, rect: &Rect, text: &BoxText, look: BoxStyle) {
    let mut y = rect.y + head_height(text);
    for field in &text.fields {
        let rule = format!("M{} {}H{}", number(rect.x), number(y), number(rect.right()));
        out.empty("path", &[("class", "rule"), ("d", &rule), ("stroke", look.line.light)]);
        let baseline = Point { x: rect.x + PAD_X, y: y + FIELD_ROW * 0.68 };
        if field.is_right_to_left() {
            // A right-to-left line starts at the right.
            out.ending(FIELD_LOOK, field, Point { x: rect.right() - PAD_X, ..baseline });
        } else {
            out.text(FIELD_LOOK, field, baseline);
        }
        y += FIELD_ROW;
    }
}
