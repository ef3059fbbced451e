//! The invariant of the embedded layout: any graph gives a typed error or a layout without
//! violations. Shared by the fuzz target and the `fuzz_layout` test.

use raftlens_graph::Direction;
use raftlens_layout::internal::{
    EdgeHints, Embedded, Hints, Layout, LayoutError, Outline, Placed, Point, RankKind, Rect, Side,
    Size, SizedCluster, SizedEdge, SizedGraph, SizedNode, SizedPort, Splines, layout_violations,
};

/// Maximum nodes per graph. Verification takes quadratic time.
const MAX_NODES: usize = 40;

/// Builds a graph from the bytes, lays it out, and panics if the invariant is broken.
pub fn run(bytes: &[u8]) {
    let graph = graph(bytes);
    let _ = check(&graph, Embedded.place(&graph));
}

/// Panics unless the outcome is a typed error or a valid layout. Returns whether it is a layout.
pub fn check(graph: &SizedGraph, outcome: Result<Placed, LayoutError>) -> bool {
    match outcome {
        Ok(placed) => {
            // Edges that are requested to be straight may cross nodes.
            let may_cross = graph.hints.splines == Splines::Straight;
            let found: Vec<String> = layout_violations(graph, &placed)
                .into_iter()
                .filter(|fault| !(may_cross && fault.contains("passes through")))
                .collect();
            assert_eq!(found, Vec::<String>::new(), "{graph:#?}");
            true
        }
        // The engine must not fail on a valid graph.
        Err(LayoutError::EmbeddedFailed { reason, .. }) => panic!("{reason}: {graph:#?}"),
        Err(_) => false,
    }
}

/// Builds a graph. Each byte makes one choice, and missing bytes count as zeros.
pub fn graph(bytes: &[u8]) -> SizedGraph {
    let mut source = Source { bytes, is_wild: false };
    source.is_wild = source.byte() % 4 == 3;
    let nodes = source.below(MAX_NODES + 1);
    // A graph with only empty clusters cannot be drawn.
    let clusters = if nodes == 0 { 0 } else { source.below(9) };
    let mut graph = SizedGraph::default();
    for index in 0..clusters {
        let parent = source.chance(3).then(|| source.reference(index)).flatten();
        let title = Size { width: source.side(), height: source.side() / 4.0 };
        graph.clusters.push(SizedCluster { parent, title });
    }
    for _ in 0..nodes {
        let sized = sized_node(&mut source, clusters);
        graph.nodes.push(sized);
    }
    for _ in 0..source.below(2 * MAX_NODES) {
        let edge = sized_edge(&mut source, &graph);
        graph.edges.extend(edge);
    }
    graph.hints = hints(&mut source, nodes);
    graph
}

fn sized_node(source: &mut Source<'_>, clusters: usize) -> SizedNode {
    let size = Size { width: source.side(), height: source.side() };
    let rows = if source.chance(4) { source.below(6) } else { 0 };
    let height = size.height / rows.max(1) as f64;
    let port = |index: usize| {
        let side = [None, Some(Side::West), Some(Side::East), Some(Side::North), Some(Side::South)];
        let area = Rect { x: 0.0, y: index as f64 * height, width: size.width, height };
        SizedPort { area, side: side[source.below(5)] }
    };
    let ports = (0..rows).map(port).collect();
    SizedNode {
        size,
        ports,
        cluster: source.chance(2).then(|| source.reference(clusters)).flatten(),
        anchor: source.chance(5).then_some(size.height / 2.0),
        outline: [Outline::Rect, Outline::Rect, Outline::Ellipse, Outline::Diamond]
            [source.below(4)],
    }
}

fn sized_edge(source: &mut Source<'_>, graph: &SizedGraph) -> Option<SizedEdge> {
    let from = source.reference(graph.nodes.len())?;
    let to = source.reference(graph.nodes.len())?;
    let ports = |end: usize| graph.nodes.get(end).map_or(0, |sized| sized.ports.len());
    let around = |end: usize| graph.nodes.get(end).and_then(|sized| sized.cluster);
    let hints = EdgeHints {
        weight: if source.chance(6) { source.side() } else { 1.0 },
        min_len: if source.chance(6) { source.below(5) as u32 } else { 1 },
        constraint: !source.chance(8),
        from_cluster: source.chance(8).then(|| around(from)).flatten(),
        to_cluster: source.chance(8).then(|| around(to)).flatten(),
    };
    Some(SizedEdge {
        from,
        to,
        from_port: source.chance(3).then(|| source.reference(ports(from))).flatten(),
        to_port: source.chance(3).then(|| source.reference(ports(to))).flatten(),
        label: source.chance(5).then(|| Size { width: source.side(), height: source.side() / 4.0 }),
        hints,
    })
}

fn hints(source: &mut Source<'_>, nodes: usize) -> Hints {
    use Direction::{BottomUp, LeftRight, RightLeft, TopDown};
    let kinds = [RankKind::Same, RankKind::First, RankKind::Last];
    let count = if source.chance(4) { source.below(3) } else { 0 };
    let ranks = (0..count)
        .map(|_| {
            let members = (0..source.below(5)).filter_map(|_| source.reference(nodes)).collect();
            (kinds[source.below(3)], members)
        })
        .collect();
    let known = if source.chance(4) { source.below(nodes + 2) } else { 0 };
    let middle = |source: &mut Source<'_>| Point { x: source.side(), y: source.side() };
    Hints {
        is_sequence: false,
        direction: [LeftRight, TopDown, RightLeft, BottomUp][source.below(4)],
        splines: [Splines::Curved, Splines::Polyline, Splines::Orthogonal, Splines::Straight]
            [source.below(4)],
        box_gap: source.chance(6).then(|| source.side()),
        rank_gap: source.chance(6).then(|| source.side()),
        ranks,
        aspect: source.chance(6).then(|| source.side()),
        previous: (0..known).map(|_| source.chance(2).then(|| middle(source))).collect(),
    }
}

/// A source of choices, backed by the fuzzer's bytes.
struct Source<'a> {
    bytes: &'a [u8],
    /// Whether sizes may be extreme and references may dangle.
    is_wild: bool,
}

impl Source<'_> {
    fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.bytes.split_first() else { return 0 };
        self.bytes = rest;
        *first
    }

    fn below(&mut self, limit: usize) -> usize {
        usize::from(self.byte()) % limit.max(1)
    }

    /// Returns true for one in `n` byte values, and false once the bytes are exhausted.
    fn chance(&mut self, n: u8) -> bool {
        self.byte() % n == n - 1
    }

    fn reference(&mut self, limit: usize) -> Option<usize> {
        let index = usize::from(self.byte());
        match self.is_wild && index > 250 {
            true => Some(limit + index % 3),
            false => index.checked_rem(limit),
        }
    }

    /// Returns a width or height, usually of a typical size.
    fn side(&mut self) -> f64 {
        let byte = self.byte();
        match (self.is_wild, byte) {
            (true, 255) => f64::NAN,
            (true, 254) => f64::INFINITY,
            (true, 253) => -10.0,
            (true, 252) => 1e300,
            (true, 251) => 1e-300,
            (_, 250) => 5_000.0,
            (_, 249) => 0.0,
            (_, usual) => f64::from(usual) + 10.0,
        }
    }
}
