//! Runs `dot` as a subprocess with a timeout, and parses its JSON output.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use raftlens_layout::internal::{Placed, PlacedEdge, Point, Rect, Size, SizedEdge, SizedGraph};
use serde_json::Value;

use crate::corpus::Chart;

/// Timeout of one run.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// Points in an inch, the unit of `width` and `height`.
const INCH: f64 = 72.0;
/// Line segments per Bézier segment.
const CURVE_STEPS: usize = 8;

/// The result of one run.
pub(crate) struct Run {
    /// Stdout; `None` if it failed or timed out.
    pub(crate) output: Option<Vec<u8>>,
    pub(crate) took: Duration,
    /// Whether it timed out.
    pub(crate) timed_out: bool,
    /// Peak resident memory, if requested.
    pub(crate) peak_kb: Option<u64>,
}

/// Runs `dot` on a file. With `watch`, samples its memory every 20 ms.
pub(crate) fn run(file: &Path, format: &str, watch: bool) -> Run {
    let start = Instant::now();
    let spawned = Command::new("dot")
        .arg(format!("-T{format}"))
        .arg(file)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn();
    let Ok(mut child) = spawned else {
        return Run { output: None, took: start.elapsed(), timed_out: false, peak_kb: None };
    };
    let (sender, receiver) = mpsc::channel();
    let mut pipe = child.stdout.take();
    thread::spawn(move || {
        let mut output = Vec::new();
        let read = pipe.as_mut().map(|pipe| pipe.read_to_end(&mut output));
        let _ = sender.send((read, output));
    });
    let mut peak_kb = None;
    let step = if watch { Duration::from_millis(20) } else { TIMEOUT };
    let output = loop {
        match receiver.recv_timeout(step) {
            Ok((_, output)) => break Some(output),
            Err(_) if start.elapsed() >= TIMEOUT => break None,
            Err(_) => peak_kb = high_water(&child).max(peak_kb),
        }
    };
    let took = start.elapsed();
    let late = output.is_none();
    if late {
        let _ = child.kill();
    }
    let succeeded = child.wait().is_ok_and(|status| status.success());
    Run { output: output.filter(|_| succeeded), took, timed_out: late, peak_kb }
}

fn high_water(child: &Child) -> Option<u64> {
    peak_kb(&fs::read_to_string(format!("/proc/{}/status", child.id())).ok()?)
}

/// Parses the peak resident memory from a process's status file.
pub(crate) fn peak_kb(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.trim().trim_end_matches("kB").trim().parse().ok()
}

/// Writes `text` where `dot` can read it.
pub(crate) fn file(dir: &Path, name: &str, text: &str) -> PathBuf {
    let path = dir.join(format!("{name}.dot"));
    fs::write(&path, text).expect("room for a file in the temporary directory");
    path
}

/// Returns the width and height of `dot`'s layout, in points.
pub(crate) fn size(output: &[u8]) -> Option<(f64, f64)> {
    let answer: Value = serde_json::from_str(&String::from_utf8_lossy(output)).ok()?;
    let frame = numbers(answer.get("bb")?.as_str()?);
    Some((*frame.get(2)?, *frame.get(3)?))
}

/// Parses `dot`'s output into the graph as `dot` read it, with edges in output order, and its
/// layout. Edges that `dot` dropped have no points.
pub(crate) fn read(
    chart: &Chart,
    graph: &SizedGraph,
    output: &[u8],
) -> Option<(SizedGraph, Placed)> {
    let answer: Value = serde_json::from_str(&String::from_utf8_lossy(output)).ok()?;
    let frame = numbers(answer.get("bb")?.as_str()?);
    let (width, top) = (*frame.get(2)?, *frame.get(3)?);
    let mut nodes = vec![None; chart.nodes.len()];
    let mut clusters = vec![None; chart.clusters.len()];
    let mut names = Vec::new();
    for object in list(&answer, "objects") {
        let name = object.get("name")?.as_str()?;
        let index = |prefix: &str| name.strip_prefix(prefix)?.parse::<usize>().ok();
        if let Some(index) = index("cluster_") {
            let corners = numbers(object.get("bb")?.as_str()?);
            let [left, low, right, high] = corners[..] else { return None };
            let rect = Rect { x: left, y: top - high, width: right - left, height: high - low };
            *clusters.get_mut(index)? = Some(rect);
        } else if let Some(index) = index("n") {
            let at = numbers(object.get("pos")?.as_str()?);
            let side = |key: &str| Some(object.get(key)?.as_str()?.parse::<f64>().ok()? * INCH);
            let (width, height) = (side("width")?, side("height")?);
            let (x, y) = (at.first()? - width / 2.0, top - at.get(1)? - height / 2.0);
            *nodes.get_mut(index)? = Some(Rect { x, y, width, height });
            let id = object.get("_gvid")?.as_u64()? as usize;
            names.resize(names.len().max(id + 1), None);
            names[id] = Some(index);
        }
    }
    let mut understood = SizedGraph { edges: Vec::new(), ..graph.clone() };
    let mut edges = Vec::new();
    for edge in list(&answer, "edges") {
        let end = |key: &str| *names.get(edge.get(key)?.as_u64()? as usize)?;
        let (from, to) = (end("tail")?, end("head")?);
        understood.edges.push(SizedEdge { from, to, ..SizedEdge::default() });
        edges.push(PlacedEdge { points: points(edge, top), label: None });
    }
    let placed = Placed {
        size: Size { width, height: top },
        nodes: nodes.into_iter().collect::<Option<_>>()?,
        clusters: clusters.into_iter().collect::<Option<_>>()?,
        edges,
    };
    Some((understood, placed))
}

/// Returns the route of an edge from its drawing operations, flattened to a polyline.
fn points(edge: &Value, top: f64) -> Vec<Point> {
    let mut points = Vec::new();
    for operation in list(edge, "_draw_") {
        let is_curve = operation.get("op").and_then(Value::as_str).is_some_and(|op| op == "b");
        if !is_curve {
            continue;
        }
        let number = |at: &Value, index| at.get(index).and_then(Value::as_f64).unwrap_or(f64::NAN);
        let curve = list(operation, "points").iter();
        let curve: Vec<Point> =
            curve.map(|at| Point { x: number(at, 0), y: top - number(at, 1) }).collect();
        points.extend(curve.first());
        for piece in curve.windows(4).step_by(3) {
            points.extend((1..=CURVE_STEPS).map(|step| on_curve(piece, step)));
        }
    }
    points
}

/// Evaluates a cubic Bézier curve in Bernstein form.
fn on_curve(piece: &[Point], step: usize) -> Point {
    let (t, u) = (step as f64 / CURVE_STEPS as f64, 1.0 - step as f64 / CURVE_STEPS as f64);
    let shares = [u * u * u, 3.0 * u * u * t, 3.0 * u * t * t, t * t * t];
    let sum = |object: fn(&Point) -> f64| {
        piece.iter().zip(shares).map(|(at, share)| object(at) * share).sum()
    };
    Point { x: sum(|at| at.x), y: sum(|at| at.y) }
}

fn numbers(text: &str) -> Vec<f64> {
    text.split(',').filter_map(|part| part.trim().parse().ok()).collect()
}

fn list<'a>(object: &'a Value, key: &str) -> &'a [Value] {
    object.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}
