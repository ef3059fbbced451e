//! Parses `notes.txt`, the reference that the charts in `dot/` are compared with.

use raftlens_viz::EdgeKind;

/// One chart of the notes.
#[derive(Debug, Default)]
pub(crate) struct NotesChart {
    /// `async_snapshot`, `router_send`, ...
    pub(crate) name: String,
    pub(crate) nodes: Vec<NotesNode>,
    pub(crate) edges: Vec<NotesEdge>,
}

/// One node of the notes.
#[derive(Debug)]
pub(crate) struct NotesNode {
    /// The node name, which our charts also use.
    pub(crate) name: String,
    /// Its clusters, outermost first, joined by `/`.
    pub(crate) owner: String,
    /// The node label.
    pub(crate) title: String,
}

/// An edge in the notes, between node names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NotesEdge {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) kind: EdgeKind,
}

/// Parses `notes.txt`. Panics on an unrecognised line.
pub(crate) fn parse(text: &str) -> Vec<NotesChart> {
    let mut charts: Vec<NotesChart> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (word, rest) = line.split_once(' ').unwrap();
        if word == "chart" {
            charts.push(NotesChart { name: rest.to_owned(), ..NotesChart::default() });
            continue;
        }
        let chart = charts.last_mut().unwrap();
        match word {
            "box" => {
                let (name, rest) = rest.split_once(" @ ").unwrap();
                let (owner, title) = rest.split_once(" = ").unwrap();
                let [name, owner, title] = [name, owner, title].map(str::to_owned);
                chart.nodes.push(NotesNode { name, owner, title });
            }
            "call" | "data" => {
                let (from, to) = rest.split_once(" -> ").unwrap();
                let kind = if word == "call" { EdgeKind::Call } else { EdgeKind::Data };
                chart.edges.push(NotesEdge { from: from.to_owned(), to: to.to_owned(), kind });
            }
            _ => panic!("notes.txt: {line:?}"),
        }
    }
    charts
}
