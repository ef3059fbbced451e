//! Renders nodes: the shape for each kind, title, measurements and record fields.

use raftlens_layout::internal::{Placed, Point, Rect};

use super::ids::Ids;
use super::markup::{Markup, TextStyle, number};
use super::{Shading, authored};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{ChartKind, FlowNode, Flowchart, NodeId, NodeKind, Tone};
use crate::graph::provenance::Provenance;
use crate::graph::source_link::source_link;
use crate::graph::style::{self, NOTE_SIZE, NodeStyle, SECONDARY_TEXT, TEXT, TITLE_SIZE};
use crate::graph::text::Line;
use crate::graph::{describe, failures};
use crate::output::measure::compact::{PlacedText, Role};
use crate::output::measure::{
    FIELD_ROW, NOTE_LINE, NodeText, PAD_X, PAD_Y, RoundedOutline, Scene, TITLE_LINE,
};

/// Side of the folded corner of a value.
const DOG_EAR: f64 = 9.0;

/// Length of the pointed ends of a wait, in points.
const WAIT_TIP: f64 = 10.0;

/// Offset of the second sheet behind a collapsed group, in points.
const STACK_OFFSET: f64 = 3.0;

const TITLE_STYLE: TextStyle = TextStyle { class: "title", size: TITLE_SIZE, fill: TEXT.light };
const NOTE_STYLE: TextStyle =
    TextStyle { class: "note", size: NOTE_SIZE, fill: SECONDARY_TEXT.light };
/// Text style of failure rates.
const FAILED_STYLE: TextStyle =
    TextStyle { class: "note failed", size: NOTE_SIZE, fill: style::ERROR.stroke.light };
const FIELD_STYLE: TextStyle =
    TextStyle { class: "field", size: NOTE_SIZE, fill: SECONDARY_TEXT.light };
const CODE_STYLE: TextStyle = TextStyle { class: "code", size: style::CODE_SIZE, fill: TEXT.light };

/// Writes all nodes.
pub(super) fn write(
    out: &mut Markup,
    graph: &Flowchart,
    scene: &Scene,
    placed: &Placed,
    (ids, source_url, shading): (&Ids, Option<&str>, &Shading),
) {
    for (id, node) in in_reading_order(graph, scene, placed) {
        let (index, text) = (id.index(), &scene.nodes[id.index()]);
        if node.authored.as_ref().is_some_and(|authored| authored.look.is_invisible) {
            continue;
        }
        let is_finding = graph.emphasis.finding_nodes.contains(&id);
        let heat = shading.heat_map.node_step(index).filter(|_| !is_finding);
        let faint = shading.not_executed.has_node(id);
        let mut style = match graph.mutes(node.provenance) {
            true => style::node_style(&node.kind),
            false => style::effective_node_style(node),
        };
        let is_plain_branch = graph.annotations.has_columns() && node.kind == NodeKind::Case;
        if is_plain_branch && style.fill == style::node_style(&node.kind).fill {
            let NodeStyle { fill, stroke, .. } = style::node_style(&NodeKind::Function);
            style = NodeStyle { fill, stroke, ..style };
        }
        if let Some(step) = heat {
            let (fill, stroke) = shading.heat_map.scale[step];
            style = NodeStyle { fill, stroke, ..style };
        }
        let mut extra_classes = classes(node.tone, node.provenance, heat, faint);
        let group = graph.collapsed_group(id);
        let group_class = if group.is_some() { " fold" } else { "" };
        let mark = graph.annotations.mark(&node.identity);
        let marked = mark.map(style::mark_style);
        if let Some(marked) = marked.filter(|_| heat.is_none()) {
            style = NodeStyle { fill: marked.fill, stroke: marked.stroke, ..style };
        }
        if text.outline.is_some() && mark == Some(Mark::Wait) {
            style.fill = style::WAIT_FILL;
        }
        if is_finding {
            style = NodeStyle { fill: style::FINDING.fill, stroke: style::FINDING.stroke, ..style };
            extra_classes.push_str(" finding");
        }
        let marked = marked.map(|marked| format!(" {}", marked.class)).unwrap_or_default();
        let class = format!("box {}{group_class}{marked}{extra_classes}", style.class);
        let data = data_attributes(node);
        let label = data.first().map_or("", |(_, identity)| identity.as_str());
        let mut attributes = vec![
            ("id", ids.node(index)),
            ("class", class.as_str()),
            ("role", "graphics-symbol"),
            ("aria-label", label),
        ];
        attributes.extend(data.iter().map(|(key, value)| (*key, value.as_str())));
        let group_name = group.map(|group| describe::truncate(&group.name));
        attributes.extend(group_name.as_deref().map(|name| ("data-fold", name)));
        let link = source_link(node, source_url);
        // A link is already focusable.
        attributes.extend(link.is_none().then_some(("tabindex", "0")));
        attributes.extend(faint.then_some(("opacity", "0.45")));
        let bold = number(style::BOLD_WIDTH);
        match is_finding {
            true => attributes.push(("stroke-width", &bold)),
            false => attributes.extend(mark.map(style::mark_stroke)),
        }
        if mark.is_none() && node.provenance.is_dashed() {
            attributes.push(("stroke-dasharray", "3 3"));
        }
        out.open("g", &attributes);
        // The whole node is the link, because a title alone is hard to click.
        if let Some(link) = &link {
            out.open("a", &[("href", link)]);
        }
        // Must be the first child, or viewers show no tooltip.
        let mut tooltip = text.tooltip.clone().unwrap_or_else(|| describe::node_tooltip(graph, id));
        tooltip.extend(group.into_iter().flat_map(describe::group_tooltip));
        tooltip.extend(is_finding.then(|| describe::truncate(&graph.title)));
        out.element("title", &[], &tooltip.join("\n"));
        let description = match node.owner.last() {
            Some(owner) => format!("{} in {}", style.name, describe::truncate(owner)),
            None => style.name.to_owned(),
        };
        out.element("desc", &[], &description);
        let rect = &placed.nodes[index];
        match &node.authored {
            Some(authored) => authored::write(out, rect, (authored, text), style),
            None => {
                if group.is_some() {
                    // A second sheet behind the first.
                    let shadow =
                        Rect { x: rect.x + STACK_OFFSET, y: rect.y + STACK_OFFSET, ..*rect };
                    shape(out, &shadow, &node.kind, style);
                }
                match (text.outline, mark) {
                    (Some(outline), _) => rounded_shape(out, rect, outline, style),
                    (None, Some(Mark::Wait)) => wait_shape(out, rect, style),
                    _ if is_plain_branch => branch_shape(out, rect, style, &[]),
                    _ => shape(out, rect, &node.kind, style),
                }
                texts(out, rect, text, (graph, id), style);
            }
        }
        if link.is_some() {
            out.close("a");
        }
        out.close("g");
    }
}

/// Returns nodes in reading order: by column, or chronologically. Tab order follows document order.
fn in_reading_order<'a>(
    graph: &'a Flowchart,
    scene: &Scene,
    placed: &Placed,
) -> Vec<(NodeId, &'a FlowNode)> {
    let mut nodes: Vec<_> = graph.nodes().collect();

    // A tree, a map and a timeline have their nodes in the order of execution.
    if graph.has_tree_layout() || scene.is_whole_page() || graph.reading == ChartKind::Time {
        return nodes;
    }

    nodes.sort_by(|(one, _), (other, _)| {
        let [one, other] = [one, other].map(|id| placed.nodes[id.index()]);
        one.x.total_cmp(&other.x).then(one.y.total_cmp(&other.y))
    });
    nodes
}

/// Returns a node's data attributes, for scripts.
fn data_attributes(node: &FlowNode) -> Vec<(&'static str, String)> {
    let mut data = vec![("data-identity", describe::truncate(&node.identity))];
    if node.calls > 0 {
        data.push(("data-calls", node.calls.to_string()));
        data.extend(super::latency_attributes(&node.latency));
    }
    data.extend(node.seen.map(|seen| ("data-seen", seen.view_names())));
    data.extend(node.file.as_deref().map(|file| ("data-file", describe::truncate(file))));
    data.extend(node.line.map(|line| ("data-line", line.to_string())));
    data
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
pub(super) fn shape(out: &mut Markup, rect: &Rect, kind: &NodeKind, style: NodeStyle) {
    let colors = [("fill", style.fill.light), ("stroke", style.stroke.light)];
    match kind {
        NodeKind::Function => out.rect("shape", rect, 5.0, &colors),
        NodeKind::Struct { .. } => out.rect("shape", rect, 0.0, &colors),
        // Round ends and a dashed border distinguish it from functions without colour.
        NodeKind::Case => branch_shape(out, rect, style, &[("stroke-dasharray", "4 2")]),
        NodeKind::Variable => note_shape(out, rect, colors),
    }
}

fn rounded_shape(out: &mut Markup, rect: &Rect, outline: RoundedOutline, style: NodeStyle) {
    let border = ("stroke-width", if outline.is_strong { "1.8" } else { "1" });
    let look = [("fill", style.fill.light), ("stroke", style.stroke.light), border];
    out.rect("shape", rect, outline.radius, &look);
}

/// Writes the outline of a branch, which has round ends.
fn branch_shape(out: &mut Markup, rect: &Rect, style: NodeStyle, dashes: &[(&str, &str)]) {
    let colors = [("fill", style.fill.light), ("stroke", style.stroke.light)];
    out.rect("shape", rect, (rect.height / 2.0).min(16.0), &[&colors[..], dashes].concat());
}

/// Writes the outline of a wait: a hexagon, which no function has.
pub(super) fn wait_shape(out: &mut Markup, rect: &Rect, style: NodeStyle) {
    let tip = (rect.height / 2.0).min(WAIT_TIP);
    let [left, top, right, bottom] = [rect.x, rect.y, rect.right(), rect.bottom()].map(number);
    let [start, end, middle] = [rect.x + tip, rect.right() - tip, rect.center().y].map(number);
    let outline =
        format!("M{left} {middle}L{start} {top}H{end}L{right} {middle}L{end} {bottom}H{start}Z");
    let colors = [("fill", style.fill.light), ("stroke", style.stroke.light)];
    out.empty("path", &[("class", "shape"), ("d", &outline), colors[0], colors[1]]);
}

/// A sheet with a folded corner.
fn note_shape(out: &mut Markup, rect: &Rect, colors: [(&str, &str); 2]) {
    let fold = DOG_EAR.min(rect.height / 2.0).min(rect.width / 2.0);
    let [left, top, right, bottom] = [rect.x, rect.y, rect.right(), rect.bottom()].map(number);
    let (inner, lower) = (number(rect.right() - fold), number(rect.y + fold));
    let outline = format!(
        "M{left} {top}H{inner}L{right} {lower}V{bottom}H{left}ZM{inner} {top}V{lower}H{right}"
    );
    out.empty("path", &[("class", "shape"), ("d", &outline), colors[0], colors[1]]);
}

/// Writes the title and the measurements of a node, and the fields of a record below them.
fn texts(
    out: &mut Markup,
    rect: &Rect,
    text: &NodeText,
    (graph, id): (&Flowchart, NodeId),
    style: NodeStyle,
) {
    let (node, size) = (graph.node(id), style::note_size(graph));
    let is_finding = graph.emphasis.finding_nodes.contains(&id);
    let accent = TextStyle { fill: style::FINDING.stroke.light, ..TITLE_STYLE };
    let is_bold = is_finding || text.is_bold;
    if is_bold {
        out.open("g", &[("font-weight", "bold")]);
    }
    // The paragraphs and quotes of a structure chart are read down their left edges.
    let is_left = graph.annotations.is_for_column();
    let middle =
        |line: &Line| if is_left { rect.x + PAD_X + line.width / 2.0 } else { rect.center().x };
    let mut y = rect.y + PAD_Y;
    for line in &text.title {
        let baseline = Point { x: middle(line), y: y + TITLE_LINE * 0.78 };
        out.centered(if is_finding { accent } else { TITLE_STYLE }, line, baseline);
        y += TITLE_LINE;
    }
    for name in text.placed.iter().filter(|text| text.role == Role::Name) {
        placed_text(out, rect, name, if is_finding { accent } else { TITLE_STYLE });
    }
    if is_bold {
        out.close("g");
    }

    for other in text.placed.iter().filter(|it| matches!(it.role, Role::Qualifier | Role::Note)) {
        let size = if other.role == Role::Qualifier { TITLE_SIZE } else { size };
        placed_text(out, rect, other, TextStyle { size, ..note_style(graph, id, &other.line) });
    }
    for note in &text.notes {
        let baseline = Point { x: middle(note), y: y + NOTE_LINE * 0.78 };
        out.centered(TextStyle { size, ..note_style(graph, id, note) }, note, baseline);
        y += NOTE_LINE;
    }
    quote(out, rect, text, style);
    if matches!(node.kind, NodeKind::Struct { .. }) {
        // The rules stay thin inside a bold border.
        let is_bold = is_finding || graph.annotations.mark(&node.identity) == Some(Mark::Highlight);
        if is_bold {
            out.open("g", &[("stroke-width", "0.6")]);
        }
        fields(out, rect, text, TextStyle { size, ..FIELD_STYLE }, style);
        if is_bold {
            out.close("g");
        }
    }
}

/// Writes the code that a node quotes.
fn quote(out: &mut Markup, rect: &Rect, text: &NodeText, style: NodeStyle) {
    let mut lines = text.placed.iter().filter(|text| text.role == Role::Code).peekable();
    if lines.peek().is_none() {
        return;
    }

    out.open("g", &[("font-family", style::CODE_FONT_STACK), ("stroke-width", "0.6")]);
    if let Some(y) = text.rule {
        let rule = format!("M{} {}H{}", number(rect.x), number(rect.y + y), number(rect.right()));
        out.empty("path", &[("class", "rule"), ("d", &rule), ("stroke", style.stroke.light)]);
    }
    lines.for_each(|line| placed_text(out, rect, line, CODE_STYLE));
    out.close("g");
}

fn placed_text(out: &mut Markup, node: &Rect, text: &PlacedText, style: TextStyle) {
    out.text(style, &text.line, Point { x: node.x + text.at.x, y: node.y + text.at.y });
}

/// Returns the style of a node's secondary text. The nodes of a chart of spans may be shaded.
fn note_style(graph: &Flowchart, id: NodeId, note: &Line) -> TextStyle {
    match (failures::is_failure_line(&note.text, graph.failures(id)), graph.is_from_spans()) {
        (true, true) => TextStyle { fill: style::FAILURE_ON_SHADE.light, ..FAILED_STYLE },
        (true, false) => FAILED_STYLE,
        (false, true) => TextStyle { fill: style::NOTE_ON_SHADE.light, ..NOTE_STYLE },
        (false, false) => NOTE_STYLE,
    }
}

/// The rows of a record, each under a thin rule.
fn fields(out: &mut Markup, rect: &Rect, text: &NodeText, font: TextStyle, style: NodeStyle) {
    let mut y = rect.bottom() - FIELD_ROW * text.fields.len() as f64;
    for field in &text.fields {
        let rule = format!("M{} {}H{}", number(rect.x), number(y), number(rect.right()));
        out.empty("path", &[("class", "rule"), ("d", &rule), ("stroke", style.stroke.light)]);
        let baseline = Point { x: rect.x + PAD_X, y: y + FIELD_ROW * 0.68 };
        if field.is_right_to_left() {
            // A right-to-left line starts at the right.
            out.right_aligned(font, field, Point { x: rect.right() - PAD_X, ..baseline });
        } else {
            out.text(font, field, baseline);
        }
        y += FIELD_ROW;
    }
}
