//! Time and memory of large layouts, each in a process of its own: flat, and in clusters of 25 nodes.

use std::process::Command;
use std::time::Instant;

use raftlens_layout::internal::quality;

use crate::corpus::{dot, layered};
use crate::table::{Row, Table};
use crate::{Options, peers};

const SIZES: [usize; 3] = [2_000, 5_000, 10_000];

pub(crate) fn measure(_: &Options, table: &mut Table) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for nodes in SIZES {
        let mut seconds = [f64::NAN; 2];
        for (index, kind) in ["flat", "clustered"].into_iter().enumerate() {
            let (ours, our_mb) = in_child(nodes, kind);
            let chart = layered::chart(nodes, kind == "clustered");
            let file = peers::dot::file(dir.path(), &chart.name, &dot::write(&chart));
            let run = peers::dot::run(&file, "json", true);
            let dots = run.output.as_ref().map_or(f64::NAN, |_| run.took.as_secs_f64());
            let dot_mb = run.peak_kb.map_or(f64::NAN, |kb| kb as f64 / 1024.0);
            let peer_name = if run.timed_out { "dot, over 60 s" } else { "dot" };

            let case = format!("scale: {nodes} boxes, {kind}, time");
            table.row(&Row { case: &case, ours, peer: dots, peer_name, unit: "s", runs: 1 });
            let case = format!("scale: {nodes} boxes, {kind}, memory");
            table.row(&Row {
                case: &case,
                ours: our_mb,
                peer: dot_mb,
                peer_name,
                unit: "MB",
                runs: 1,
            });
            seconds[index] = ours;
        }
        let case = format!("scale: {nodes} boxes, clustered to flat");
        let [flat, clustered] = seconds;
        let peer_name = "ours, flat";
        table.row(&Row { case: &case, ours: clustered, peer: flat, peer_name, unit: "s", runs: 1 });
    }
}

/// Runs one layout in a child process, and returns its seconds and peak megabytes.
fn in_child(nodes: usize, kind: &str) -> (f64, f64) {
    let program = std::env::current_exe().expect("the path of this program");
    let output = Command::new(program).args(["--child", &format!("{nodes}/{kind}")]).output();
    let text = output
        .map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        .unwrap_or_default();
    let mut numbers = text.split_whitespace().filter_map(|word| word.parse().ok());
    (numbers.next().unwrap_or(f64::NAN), numbers.next().unwrap_or(f64::NAN))
}

/// The child process: runs one layout and prints the two numbers.
pub(crate) fn child(task: &str) {
    let mut words = task.split('/');
    let nodes = words.next().and_then(|word| word.parse().ok()).unwrap_or(100);
    let graph = layered::chart(nodes, words.next() == Some("clustered")).sized();
    let start = Instant::now();
    let placed = peers::ours(&graph);
    let seconds = start.elapsed().as_secs_f64();
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let megabytes = peers::dot::peak_kb(&status).map_or(f64::NAN, |kb| kb as f64 / 1024.0);
    match placed {
        Some(placed) => {
            println!("{seconds} {megabytes}");
            eprintln!("{task}: {seconds:.2} s, {megabytes:.0} MB, {:?}", quality(&graph, &placed));
        }
        None => println!("failed"),
    }
}
