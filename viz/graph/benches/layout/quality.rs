//! Sums each quality metric over the corpus. Compares ours with `dot` on the same files, each with
//! its own text sizes, and with `dot` on our text sizes.

use std::path::Path;

use raftlens_layout::internal::{Placed, Quality, SizedGraph, layout_violations, quality};

use crate::corpus::{self, Chart, dot};
use crate::table::{Row, Table};
use crate::{Options, peers};

/// The baseline engines.
const PEERS: [&str; 2] = ["dot", "dot, our sizes"];

type Metric = (&'static str, &'static str, fn(&Quality) -> f64);

const METRICS: [Metric; 12] = [
    ("crossings", "count", |quality| quality.crossings as f64),
    ("independent crossings", "count", |quality| quality.independent_crossings as f64),
    ("arrows through boxes", "count", |quality| quality.through_boxes as f64),
    ("arrows through foreign clusters", "count", |quality| quality.through_clusters as f64),
    ("overlapping boxes", "count", |quality| quality.box_overlaps as f64),
    ("overlapping clusters", "count", |quality| quality.cluster_overlaps as f64),
    ("containment faults", "count", |quality| quality.containment as f64),
    ("arrows against the reading", "count", |quality| quality.against as f64),
    ("length", "pt", |quality| quality.length),
    ("bends", "rad/arrow", |quality| quality.bend),
    ("area", "Mpt²", |quality| quality.area),
    ("lost", "count", |quality| quality.lost as f64),
];

pub(crate) fn measure(options: &Options, table: &mut Table) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let charts = corpus::charts(options.charts);
    let mut sums = [(Quality::default(), Quality::default(), 0); PEERS.len()];
    let (mut failures, mut wrong, mut peer_failures) = (0, 0, [0; PEERS.len()]);
    for chart in &charts {
        // Once from the file, as `dot` gets it, and once with our text sizes.
        let (from_file, graph) = (chart.sized_from_dot(), chart.sized());
        let (read, ours) = (peers::ours(&from_file), peers::ours(&graph));
        failures += usize::from(read.is_none() || ours.is_none());
        let layouts = [(&from_file, read.as_ref()), (&graph, ours.as_ref())];
        let mut qualities = [None; 2];
        let mut found = Vec::new();
        for (place, (graph, placed)) in layouts.into_iter().enumerate() {
            let Some(placed) = placed else { continue };
            qualities[place] = Some(quality(graph, placed));
            found.extend(layout_violations(graph, placed));
        }
        wrong += usize::from(!found.is_empty());
        found.iter().for_each(|fault| eprintln!("{}: {fault}", chart.name));
        for (index, peer) in PEERS.iter().enumerate() {
            let answer = place(peer, chart, &graph, dir.path());
            peer_failures[index] += usize::from(answer.is_none());
            // Only charts that both could place are compared.
            let our_quality = if *peer == "dot" { qualities[0] } else { qualities[1] };
            let both = our_quality.zip(answer.map(|(graph, placed)| quality(&graph, &placed)));
            if let Some((ours, theirs)) = both {
                let (our_sum, their_sum, count) = &mut sums[index];
                (*our_sum, *their_sum) = (*our_sum + ours, *their_sum + theirs);
                *count += 1;
            }
        }
    }
    for (peer_name, ((ours, theirs, runs), failed)) in
        PEERS.into_iter().zip(sums.into_iter().zip(peer_failures))
    {
        for (name, unit, figure) in METRICS {
            let (case, ours, peer) = (format!("quality: {name}"), figure(&ours), figure(&theirs));
            table.row(&Row { case: &case, ours, peer, peer_name, unit, runs });
        }
        let (ours, peer, runs) = (failures as f64, failed as f64, charts.len());
        table.row(&Row { case: "quality: failures", ours, peer, peer_name, unit: "charts", runs });
    }
    let (ours, runs) = (wrong as f64, charts.len());
    let case = "quality: charts with any fault";
    table.row(&Row { case, ours, peer: f64::NAN, peer_name: "none", unit: "charts", runs });
}

/// Returns a baseline's layout of a chart, with the graph as that engine read it.
fn place(
    peer: &str,
    chart: &Chart,
    graph: &SizedGraph,
    dir: &Path,
) -> Option<(SizedGraph, Placed)> {
    let text = match peer {
        "dot" => dot::write(chart),
        _ => dot::write_sized(chart, graph),
    };
    let file = peers::dot::file(dir, &chart.name, &text);
    let output = peers::dot::run(&file, "json", false).output?;
    peers::dot::read(chart, graph, &output)
}
