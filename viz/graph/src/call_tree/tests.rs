//! The miner: every run is a path through its tree, and only evidence makes a loop or a branch.

use std::collections::BTreeSet;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::miner::is_no_chance;
use super::{Block, BlockKind, Callee, Miner, Run};

fn mine(runs: &[Run], calls: u64, overlap: &dyn Fn(Callee, Callee) -> bool) -> Option<Block> {
    Miner::new(overlap, false).mine(runs, calls)
}

/// Writes the tree of runs in which each letter is a callee. Each run was recorded 20 times.
fn mined(runs: &[&str]) -> String {
    let callees = |run: &str| run.bytes().map(|letter| usize::from(letter - b'a')).collect();
    let runs = Vec::from_iter(runs.iter().map(|run| Run { callees: callees(run), count: 20 }));
    text(&mine(&runs, 20 * runs.len() as u64, &|_, _| false).unwrap())
}

fn text(block: &Block) -> String {
    let parts = Vec::from_iter(block.children().into_iter().map(text));
    match block.kind {
        BlockKind::Call(callee) => char::from(b'a' + callee as u8).to_string(),
        BlockKind::Sequence(_) => parts.concat(),
        BlockKind::Choice { .. } => format!("({})", parts.join("|")),
        BlockKind::Repeat { .. } => format!("[{}]", parts.join(";")),
        BlockKind::Unordered(_) => format!("{{{}}}", parts.concat()),
    }
}

#[test]
fn a_retry_and_a_loop_with_branches_are_found() {
    assert_eq!(mined(&["abce", "abcdbce", "abcdbcdbce"]), "a[bc;d]e");
    assert_eq!(mined(&["abcbdbce", "abde", "abdbdbcbce"]), "a[b(c|d)]e");
    assert_eq!(mined(&["abcbcdabcbcbcdabcd"]), "[a[bc]d]");
}

#[test]
fn a_helper_that_is_called_from_several_places_is_no_loop() {
    assert_eq!(mined(&["abacada"]), "{abcd}");
    assert!(!mined(&["abcadcaec"]).contains('['));
    assert_eq!(mined(&["abab"]), "{ab}");
}

#[test]
fn steps_that_alternate_at_random_are_no_loop() {
    assert_eq!(mined(&["aaabbabaaabbbbaabba"]), "{ab}");
    assert_eq!(mined(&["aabaaabaacaaaca"]), "{abc}");
}

#[test]
fn a_step_after_a_loop_is_not_taken_into_it_by_a_helper() {
    assert!(!mined(&["ababababaca"]).contains('['));
}

#[test]
fn a_step_of_only_some_rounds_ends_no_round() {
    let epoch = format!("a{}e", "bcbcbcd".repeat(3));
    assert_eq!(mined(&[&format!("{epoch}{epoch}f").repeat(3)]), "[a[bcd]ef]");
}

#[test]
fn the_steps_of_a_loop_that_was_not_found_form_no_other() {
    assert!(!mined(&["aaabbbcabdcabcdabcabcdcdabccdc"]).contains('['));
}

#[test]
fn a_helper_hides_no_branch() {
    assert_eq!(mined(&["abada", "acada"]), "{a(b|c)d}");
}

#[test]
fn concurrent_workers_are_no_loop() {
    let runs = [Run { callees: vec![0, 1, 0, 0, 1, 0, 1, 1], count: 20 }];
    assert_eq!(text(&mine(&runs, 20, &|_, _| true).unwrap()), "{ab}");
}

#[test]
fn disjoint_sets_are_branches_only_if_chance_cannot_explain_them() {
    assert!(is_no_chance(11, 26, 37));
    assert!(is_no_chance(5, 5, 10), "1 of 252 ways");
    assert!(!is_no_chance(4, 4, 8), "1 of 70 ways");
    assert!(!is_no_chance(3, 3, 1_000));
    assert!(!is_no_chance(0, 40, 40));
}

/// Returns where in `run` a block can end that begins at one of `starts`. It knows nothing of the miner.
fn replay(block: &Block, run: &[Callee], starts: &BTreeSet<usize>) -> BTreeSet<usize> {
    let optional = |inner: &Block, around: u64, starts: &BTreeSet<usize>| {
        let skipped = starts.iter().copied().filter(|_| inner.count < around);
        replay(inner, run, starts).into_iter().chain(skipped).collect()
    };

    match &block.kind {
        BlockKind::Call(_) | BlockKind::Unordered(_) => {
            let own = block.callees();
            let length =
                |start: usize| run[start..].iter().take_while(|it| own.contains(it)).count();
            starts.iter().flat_map(|start| start + 1..=start + length(*start)).collect()
        }
        BlockKind::Sequence(blocks) => {
            blocks.iter().fold(starts.clone(), |at, inner| optional(inner, block.count, &at))
        }
        BlockKind::Choice { branches, .. } => {
            branches.iter().flat_map(|branch| replay(branch, run, starts)).collect()
        }
        BlockKind::Repeat { round, between } => {
            let mut ends = replay(round, run, starts);
            loop {
                let restarts = round.count - block.count;
                let next =
                    between.as_ref().map_or(ends.clone(), |it| optional(it, restarts, &ends));
                let more = &ends | &replay(round, run, &next);
                if more == ends {
                    return ends;
                }
                ends = more;
            }
        }
    }
}

/// Appends one execution of a random program, whose shape `program` decides and whose decisions `input` does.
fn execute(program: u64, depth: u32, input: &mut SmallRng, calls: &mut Vec<Callee>) {
    let mut shape = SmallRng::seed_from_u64(program);
    let (kind, parts) = (shape.random_range(0..4), shape.random::<[u64; 3]>());
    if depth == 0 {
        return calls.push(shape.random_range(0..40));
    }

    let order = match kind {
        0 => vec![input.random_range(0..3)],
        1 => [0, 1, 2].repeat(input.random_range(0..4)).into_iter().chain([0, 1]).collect(),
        2 => vec![0, 1, 2][..input.random_range(1..=3)].to_vec(),
        _ => vec![0, 1, 2],
    };
    order.into_iter().for_each(|part| execute(parts[part], depth - 1, input, calls));
}

#[test]
fn every_recorded_run_is_a_path_through_the_tree() {
    let mut loops = 0;
    for seed in 0..60 {
        let mut input = SmallRng::seed_from_u64(seed);
        let run = |_| {
            let mut callees = Vec::new();
            execute(seed, 2, &mut input, &mut callees);
            Run { callees, count: 1 }
        };
        let runs = Vec::from_iter((0..25).map(run));

        let tree = mine(&runs, 25, &|_, _| false).unwrap();
        loops += text(&tree).matches('[').count();
        for Run { callees, .. } in &runs {
            let ends = replay(&tree, callees, &BTreeSet::from([0]));
            assert!(ends.contains(&callees.len()), "seed {seed}: {callees:?} in {}", text(&tree));
        }
    }
    assert!(loops > 20, "{loops}");
}
