//! Renders the free shapes and text of a scene.

use super::ids::Ids;
use super::markup::{Markup, number};
use crate::graph::style::CLUSTER_LINE;
use crate::output::shapes::{Group, Shape};

pub(super) fn write(out: &mut Markup, groups: &[Group], ids: &Ids) {
    for group in groups {
        let mut attributes = vec![("class", group.class)];
        attributes.extend(group.of.map(|node| ("data-of", ids.node(node.index()))));
        attributes.extend(group.is_bold.then_some(("font-weight", "bold")));

        out.open("g", &attributes);
        for shape in &group.shapes {
            write_shape(out, shape);
        }
        out.close("g");
    }
}

fn write_shape(out: &mut Markup, shape: &Shape) {
    match shape {
        Shape::Text { style, line, at, anchor } => out.anchored(*style, line, *anchor, *at),
        Shape::Bar { class, color, rect } => out.rect(class, rect, 1.5, &[("fill", color.light)]),
        Shape::Rule { from, to_x, is_dotted } => {
            let path = format!("M{} {}H{}", number(from.x), number(from.y), number(*to_x));
            let mut attributes =
                vec![("class", "guide"), ("d", &*path), ("stroke", CLUSTER_LINE.light)];
            attributes.extend(is_dotted.then_some(("stroke-dasharray", "1.5 3")));
            out.empty("path", &attributes);
        }
    }
}
