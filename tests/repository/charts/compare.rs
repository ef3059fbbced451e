//! Compares a chart with the chart of the same name in the notes. The table of differences must
//! explain every mismatch.

use raftlens_viz::internal::{Chart, ChartNode};

use super::notes::NotesChart;
use super::tables::{Difference, Element};

/// The result of comparing a chart with the notes.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// Unexplained differences and unused table rows.
    pub(crate) errors: Vec<String>,
    /// Number of unchanged nodes.
    pub(crate) nodes_kept: usize,
    /// Number of unchanged edges, including those between renamed nodes.
    pub(crate) edges_kept: usize,
}

/// Compares `ours` with `notes`; `rows` are those of this chart.
pub(crate) fn compare(notes: &NotesChart, ours: &Chart, rows: &[&Difference]) -> Comparison {
    let mut result = Comparison::default();
    for notes_box in &notes.nodes {
        let element = Element::Node(notes_box.name.clone());
        let row = row_of(rows, &element, &mut result.errors);
        let drawn = ours.boxes.iter().find(|drawn| drawn.name == notes_box.name);
        let (renamed, moved) = match drawn {
            Some(drawn) => {
                (!same_name(&notes_box.title, &drawn.id), notes_box.owner != drawn.owner.join("/"))
            }
            None => (false, false),
        };
        result.nodes_kept += usize::from(row.is_none() && drawn.is_some() && !renamed && !moved);
        let expected = [("renamed", renamed), ("moved", moved), ("retired", drawn.is_none())];
        result.errors.extend(node_errors(&element, row, drawn, &expected));
    }
    for edge in &notes.edges {
        let element = Element::Edge(edge.from.clone(), edge.to.clone(), edge.kind);
        let row = row_of(rows, &element, &mut result.errors);
        let is_drawn = has_edge(ours, &element, |drawn| &drawn.name);
        match (row, is_drawn) {
            (None, true) => result.edges_kept += 1,
            (None, false) => result.errors.push(format!("{element} is not drawn, and has no row")),
            (Some(_), true) => {
                result.errors.push(format!("{element} is drawn, so its row is wrong"))
            }
            (Some(row), false) => result.errors.extend(edge_errors(&element, row, ours)),
        }
    }
    result.errors.extend(added_errors(notes, ours, rows));
    for error in &mut result.errors {
        *error = format!("{}: {error}", notes.name);
    }
    result
}

/// Returns the row for an element of the notes. Duplicate rows are an error.
fn row_of<'a>(
    rows: &[&'a Difference],
    element: &Element,
    errors: &mut Vec<String>,
) -> Option<&'a Difference> {
    let mut found = rows.iter().filter(|row| row.notes.as_ref() == Some(element));
    let first = found.next().copied();
    if found.next().is_some() {
        errors.push(format!("{element} has two rows"));
    }
    first
}

fn node_errors(
    element: &Element,
    row: Option<&Difference>,
    drawn: Option<&ChartNode>,
    expected: &[(&str, bool)],
) -> Vec<String> {
    let mut errors = Vec::new();
    for (change, is_so) in expected {
        let is_stated = row.is_some_and(|row| row.has(change));
        if is_stated && !is_so {
            errors.push(format!("{element} has a row that says {change}, and is not"));
        } else if *is_so && !is_stated {
            errors.push(format!("{element} is {change}, and no row says so"));
        }
    }
    if let Some(row) = row {
        let states = |name: &str| row.changes.iter().all(|change| change != name);
        if !states("added") || !states("redrawn") {
            errors
                .push(format!("{element} is a box of the notes: it is neither added nor redrawn"));
        }
        let here = drawn.map(|drawn| Element::Node(drawn.id.clone()));
        if row.here != here {
            errors.push(format!("{element} has a row with another name than the chart"));
        }
        let owner = drawn.filter(|_| row.has("moved")).map(|drawn| drawn.owner.join("/"));
        if row.owner != owner {
            errors.push(format!("{element} has a row with another cluster than the chart"));
        }
    }
    errors
}

fn edge_errors(element: &Element, row: &Difference, ours: &Chart) -> Vec<String> {
    match &row.here {
        None if row.changes == ["retired"] => vec![],
        Some(here) if row.changes == ["redrawn"] => {
            let is_drawn = has_edge(ours, here, |drawn| &drawn.id);
            let error = || format!("{element} was redrawn as {here}, which is not in the chart");
            (!is_drawn).then(error).into_iter().collect()
        }
        _ => vec![format!("{element} is an arrow: it is retired, or redrawn as another one")],
    }
}

/// Checks that the `added` rows match the elements that are in our chart but not in the notes.
fn added_errors(notes: &NotesChart, ours: &Chart, rows: &[&Difference]) -> Vec<String> {
    let of_notes = |drawn: &ChartNode| notes.nodes.iter().any(|known| known.name == drawn.name);
    let mut added: Vec<Element> = ours
        .boxes
        .iter()
        .filter(|drawn| !of_notes(drawn))
        .map(|drawn| Element::Node(drawn.id.clone()))
        .collect();
    for edge in &ours.arrows {
        let (from, to) = (&ours.boxes[edge.from], &ours.boxes[edge.to]);
        let is_known = notes
            .edges
            .iter()
            .any(|known| known.from == from.name && known.to == to.name && known.kind == edge.kind);
        let element = Element::Edge(from.id.clone(), to.id.clone(), edge.kind);
        let is_redrawn =
            rows.iter().any(|row| row.has("redrawn") && row.here == Some(element.clone()));
        if !is_known && !is_redrawn {
            added.push(element);
        }
    }
    let mut errors = Vec::new();
    for element in &added {
        if !rows.iter().any(|row| row.has("added") && row.here.as_ref() == Some(element)) {
            errors
                .push(format!("{element} is not in the notes, and no row says that it was added"));
        }
    }
    for row in rows {
        let is_added = row.has("added");
        let is_needed = match (&row.notes, &row.here) {
            (None, Some(here)) => {
                let owner =
                    ours.boxes.iter().find(|drawn| Element::Node(drawn.id.clone()) == *here);
                row.changes == ["added"]
                    && added.contains(here)
                    && row.owner.as_ref().is_none_or(|stated| {
                        owner.is_some_and(|drawn| drawn.owner.join("/") == *stated)
                    })
            }
            (Some(Element::Node(name)), _) => {
                !is_added && notes.nodes.iter().any(|known| known.name == *name)
            }
            (Some(Element::Edge(from, to, kind)), _) => {
                let mut known = notes.edges.iter();
                !is_added && known.any(|a| a.from == *from && a.to == *to && a.kind == *kind)
            }
            (None, None) => false,
        };
        if !is_needed {
            errors.push(format!("a row is about nothing: {row:?}"));
        }
    }
    errors
}

/// Whether the chart has this edge, with its endpoints named by `name`.
fn has_edge(chart: &Chart, edge: &Element, name: impl Fn(&ChartNode) -> &String) -> bool {
    let Element::Edge(from, to, kind) = edge else { return false };
    chart.arrows.iter().any(|drawn| {
        drawn.kind == *kind
            && name(&chart.boxes[drawn.from]) == from
            && name(&chart.boxes[drawn.to]) == to
    })
}

/// Whether a title in the notes matches our identity. `LocalReader_read` and `read` both match
/// `LocalReader::read`; decoration such as `!self.` and `()` is ignored.
pub(crate) fn same_name(title: &str, identity: &str) -> bool {
    let plain = |text: &str| {
        let mut text = text.replace("::", "_").replace(['.', ':'], "_").replace("()", "");
        for decoration in ["trait ", "if ", "!", "self_"] {
            text = text.strip_prefix(decoration).unwrap_or(&text).to_owned();
        }
        text.to_lowercase()
    };
    let (title, whole) = (plain(title), plain(identity));
    title == whole || title == plain(identity.rsplit("::").next().unwrap_or(identity))
}
