//! Runs the layout fuzz target on its seeds and on seeded random bytes, without a fuzzer. Every
//! graph must give a typed error or a layout without violations.

#[path = "../../../../tests/fuzz/src/layout.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a crate of its own for the fuzzer")]
mod target;

use raftlens_layout::internal::{Embedded, Layout, Placed, Size, SizedGraph, SizedNode};

use crate::corpus;

const ROUNDS: u64 = 400;

fn bytes(seed: u64) -> Vec<u8> {
    let mut random = corpus::Random::new(seed);
    let count = random.between(8, 600);
    (0..count).map(|_| random.below(256) as u8).collect()
}

#[test]
fn fuzz_seeds_pass() {
    let dir = std::path::Path::new("../../tests/fuzz/seeds/place");
    let files = std::fs::read_dir(dir).expect("seeds").map(|item| item.expect("a seed").path());
    let count = files.map(|path| target::run(&std::fs::read(path).expect("a seed"))).count();
    assert!(count >= 7, "{count} seeds");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn random_graphs_are_rejected_or_laid_out_without_violations_long_test() {
    let (mut placed, mut refused) = (0, 0);
    for seed in 0..ROUNDS {
        let graph = target::graph(&bytes(seed));
        match target::check(&graph, Embedded.place(&graph)) {
            true => placed += 1,
            false => refused += 1,
        }
    }
    // Guards against inputs that rarely reach the layout.
    assert!(placed > ROUNDS / 2 && refused > ROUNDS / 20, "{placed} placed, {refused} refused");
}

#[test]
#[cfg(panic = "unwind")]
fn a_layout_violation_is_detected() {
    let sized = SizedNode { size: Size { width: 10.0, height: 10.0 }, ..SizedNode::default() };
    let graph = SizedGraph { nodes: vec![sized.clone(), sized], ..SizedGraph::default() };
    let mut placed = Embedded.place(&graph).expect("two boxes");
    assert!(target::check(&graph, Ok(placed.clone())));
    placed.nodes[1] = placed.nodes[0];
    let check = |placed: Placed| std::panic::catch_unwind(|| target::check(&graph, Ok(placed)));
    assert!(check(placed).is_err());
    assert!(target::graph(&[]).nodes.is_empty());
}
