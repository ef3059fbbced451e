//! The frames of loops: every recorded run is a path through its chart, and its counts are the recorded ones.

use std::collections::BTreeSet;

use raftlens_graph::FlowGraph;
use raftlens_model::TraceSet;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::columns::check_columns;
use super::facts::chart;
use super::golden::traces;

/// Returns one request for each run, with a callee for each of its letters.
fn requests(runs: &[String]) -> TraceSet {
    let mut tree = String::new();
    let mut at = 0;
    for run in runs {
        tree += &format!("job {at} {}\n", at + 10 * run.len() + 10);
        for letter in run.chars() {
            at += 10;
            tree += &format!("  {letter} {at} {}\n", at + 5);
        }
        at += 20;
    }
    traces(&tree)
}

/// A callee, or a frame with the lines of its title.
enum Part {
    Step(char),
    Frame { name: String, count: String, parts: Vec<Part> },
}

/// Reads the callees of the root back from the nodes and clusters of a chart.
fn parts(graph: &FlowGraph, frame: Option<usize>) -> Vec<Part> {
    let (clusters, of_node) = graph.clusters();
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());

    for (id, node) in graph.nodes().skip(1) {
        let mut around = std::iter::successors(of_node[id.index()], |it| clusters[*it].parent);
        if of_node[id.index()] == frame {
            found.push(Part::Step(node.title.chars().next().unwrap()));
        } else if let Some(inner) = around.find(|it| clusters[*it].parent == frame)
            && seen.insert(inner)
        {
            let mut lines = clusters[inner].path.last().unwrap().lines().map(str::to_owned);
            let (name, count) = (lines.next().unwrap(), lines.next().unwrap_or_default());
            found.push(Part::Frame { name, count, parts: parts(graph, Some(inner)) });
        }
    }
    found
}

fn text(parts: &[Part]) -> String {
    let of_part = |part: &Part| match part {
        Part::Step(letter) => letter.to_string(),
        Part::Frame { name, count, parts } => format!("[{name} {count}: {}]", text(parts)),
    };
    Vec::from_iter(parts.iter().map(of_part)).join(" ")
}

/// Returns where in `run` some parts can end that begin at one of `starts`. A step may be skipped, as its count says.
fn replay(parts: &[Part], run: &[u8], mut starts: BTreeSet<usize>) -> BTreeSet<usize> {
    let mut before_branches = starts.clone();
    for part in parts {
        match part {
            Part::Step(letter) => {
                let taken = starts.iter().filter(|at| run.get(**at) == Some(&(*letter as u8)));
                starts.extend(Vec::from_iter(taken.map(|at| at + 1)));
            }
            Part::Frame { name, parts, .. } if name == "repeats" => {
                for _ in run {
                    starts = replay(parts, run, starts);
                }
            }
            Part::Frame { name, parts, .. } if name == "or" => {
                starts.extend(replay(parts, run, before_branches.clone()));
            }
            Part::Frame { parts, .. } => {
                before_branches.clone_from(&starts);
                starts = replay(parts, run, starts);
            }
        }
    }
    starts
}

#[test]
fn a_retry_has_its_rounds_and_its_backoff() {
    let runs = Vec::from_iter((0..12).map(|request| format!("v{}scw", "scb".repeat(request % 4))));
    let graph = chart(&requests(&runs));
    assert_eq!(text(&parts(&graph, None)), "v [repeats 30 rounds: s c [between rounds 18×: b]] w");
}

#[test]
fn a_step_before_and_after_a_loop_does_not_hide_it() {
    let runs = Vec::from_iter((0..12).map(|request| format!("hm{}cms", "cta".repeat(request % 4))));
    let graph = chart(&requests(&runs));
    assert_eq!(
        text(&parts(&graph, None)),
        "h m [repeats 30 rounds: c [between rounds 18×: t a]] s"
    );
}

#[test]
fn the_jobs_of_a_pool_and_their_clean_ups_are_no_loop() {
    let mut tree = "batch 0 500\n".to_owned();
    for job in 0..40 {
        let at = job * 10;
        tree += &format!("  p {at} {}\n", at + 38);
        if job % 5 == 3 {
            tree += &format!("  q {} {}\n", at + 2, at + 7);
        }
    }

    let drawn = text(&parts(&chart(&traces(&tree)), None));
    assert!(!drawn.contains("repeats"), "{drawn}");
}

#[test]
fn a_loop_beyond_the_stored_runs_keeps_its_frame_and_claims_no_count() {
    let graph = chart(&requests(&[format!("o{}z", "rw".repeat(3_000))]));
    assert_eq!(text(&parts(&graph, None)), "o [repeats : r w] z");
}

#[test]
fn every_recorded_run_is_a_path_through_its_chart() {
    for seed in 0..8 {
        let mut random = SmallRng::seed_from_u64(seed);
        let bodies: [&[&str]; 3] = [&["bc"], &["bc", "bde"], &["bcf", "bdf", "bef"]];
        let (body, between) = (bodies[seed as usize % 3], ["", "g"][seed as usize % 2]);

        let mut run = || {
            let rounds = 0..random.random_range(1..5);
            let rounds = Vec::from_iter(rounds.map(|_| body[random.random_range(0..body.len())]));
            format!("a{}{}z", rounds.join(between), ["x", "y"][random.random_range(0..2)])
        };
        let runs = Vec::from_iter((0..40).map(|_| run()));

        let graph = chart(&requests(&runs));
        let drawn = parts(&graph, None);
        let rounds = runs.concat().matches('b').count();
        assert!(text(&drawn).contains(&format!("[repeats {rounds} rounds: b")), "{}", text(&drawn));

        let accepts = |run: &str| replay(&drawn, run.as_bytes(), [0].into()).contains(&run.len());
        assert!(runs.iter().all(|run| accepts(run)), "seed {seed}: {}", text(&drawn));
        assert!(!accepts("abcxyz") && !accepts("abcabcxz"), "seed {seed}: {}", text(&drawn));
        check_columns(&graph, seed);
    }
}
