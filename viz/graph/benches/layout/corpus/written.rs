//! Reads the charts that were written by hand, in a short form of their own.
//!
//! ```text
//! # name TB                      a chart; left to right unless TB is said
//! @Owner/Inner: a b{f,g} c"note" nodes of a cluster; `@:` has those of none; b is a record
//! a > b c : label                calls; `~` in place of `>` is data
//! b.f > c.g                      from field to field
//! ```
//! Nothing may be mentioned in an edge that was not declared: a slip shows at once.

use raftlens_graph::Direction;

use super::{Chart, ChartCluster, ChartEdge, ChartNode};

const FILES: [&str; 4] = [
    include_str!("written/storage.txt"),
    include_str!("written/consensus.txt"),
    include_str!("written/runtime.txt"),
    include_str!("written/services.txt"),
];

/// All written charts.
pub(super) fn all() -> Vec<Chart> {
    let texts =
        FILES.iter().flat_map(|file| file.split("\n# ").map(|item| item.trim_start_matches("# ")));
    texts.map(read).collect()
}

fn read(text: &str) -> Chart {
    let (heading, lines) = text.split_once('\n').unwrap_or((text, ""));
    let (name, direction) = match heading.trim().strip_suffix(" TB") {
        Some(name) => (name, Direction::TopDown),
        None => (heading.trim(), Direction::LeftRight),
    };
    let mut chart = Chart {
        name: name.to_owned(),
        direction,
        nodes: Vec::new(),
        clusters: Vec::new(),
        edges: Vec::new(),
    };
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match line.strip_prefix('@') {
            Some(cluster) => nodes(&mut chart, cluster),
            None => edges(&mut chart, line),
        }
    }
    chart.sort_nodes();
    chart
}

fn nodes(chart: &mut Chart, line: &str) {
    let (path, nodes) = line.split_once(':').expect("`@Owner: boxes`");
    let mut cluster = None;
    for name in path.split('/').filter(|name| !name.is_empty()) {
        let is_match = |item: &ChartCluster| item.name == name && item.parent == cluster;
        let known = chart.clusters.iter().position(is_match);
        cluster = Some(known.unwrap_or_else(|| {
            chart.clusters.push(ChartCluster { name: name.to_owned(), parent: cluster });
            chart.clusters.len() - 1
        }));
    }
    // Spaces inside notes and between fields do not separate nodes.
    let mut open = false;
    let parts = nodes.split(|c: char| {
        open = if c == '"' { !open } else { open };
        c == ' ' && !open
    });
    for part in parts.filter(|part| !part.is_empty()) {
        let (part, note) = match part.split_once('"') {
            Some((before, note)) => (before, Some(note.trim_end_matches('"').to_owned())),
            None => (part, None),
        };
        let (title, fields) = match part.split_once('{') {
            Some((title, fields)) => {
                (title, fields.trim_end_matches('}').split(',').map(str::to_owned).collect())
            }
            None => (part, Vec::new()),
        };
        chart.nodes.push(ChartNode { title: title.to_owned(), note, fields, cluster });
    }
}

fn edges(chart: &mut Chart, line: &str) {
    let (line, label) = match line.split_once(" : ") {
        Some((line, label)) => (line, Some(label.trim().to_owned())),
        None => (line, None),
    };
    let is_data = line.contains('~');
    let groups: Vec<Vec<(usize, Option<usize>)>> = line
        .split(['>', '~'])
        .map(|group| group.split_whitespace().map(|word| end(chart, word)).collect())
        .collect();
    for pair in groups.windows(2) {
        for (from, from_field) in &pair[0] {
            for (to, to_field) in &pair[1] {
                let (from_field, to_field, label) = (*from_field, *to_field, label.clone());
                let edge = ChartEdge { from: *from, to: *to, from_field, to_field, label, is_data };
                assert!(chart.connect(edge), "{}: twice: {line}", chart.name);
            }
        }
    }
}

fn end(chart: &Chart, word: &str) -> (usize, Option<usize>) {
    let find = |title: &str| chart.nodes.iter().position(|item| item.title == title);
    if let Some(index) = find(word) {
        return (index, None);
    }
    let known = word.rsplit_once('.').and_then(|(title, field)| {
        let index = find(title)?;
        let field = chart.nodes[index].fields.iter().position(|item| item == field)?;
        Some((index, Some(field)))
    });
    known.unwrap_or_else(|| panic!("{}: no box {word}", chart.name))
}
