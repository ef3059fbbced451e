//! In a generated program, a tick adds its call and an untick removes it, and neither changes any other.

use raftlens_graph::internal::picker::Presence;

use super::*;
use crate::call_flow::tests::picker::{Author, Row};

const CLICKS: usize = 10;

/// Returns the lines and the titles of the drawn calls. A function has one body, wherever it is drawn.
fn drawn_calls(rows: &[Row]) -> BTreeSet<(Option<u32>, String)> {
    let drawn = rows.iter().filter(|(_, step)| step.presence == Presence::Drawn);
    drawn.map(|(_, it)| (it.call_site.as_ref().map(|at| at.line), it.title.clone())).collect()
}

fn click_at_random(seed: u64) {
    let rng = &mut SmallRng::seed_from_u64(seed);
    let source = Program::new(rng).source();
    let mut author = Author::new(&source, "root = 'f0'");
    if rng.random_bool(0.5) {
        author.clear();
    }

    for _ in 0..CLICKS {
        let (rows, recipe) = (author.rows(), author.text.clone());
        let (path, step) = &rows[rng.random_range(0..rows.len())];
        if step.is_fixed {
            continue;
        }

        let wanted =
            if step.presence == Presence::Drawn { Presence::Absent } else { Presence::Drawn };
        let context = format!("seed {seed}: {wanted:?} {} in\n{recipe}\n{source}", step.title);
        author.pick(path, wanted).expect(&context);
        assert_eq!(author.step(path).presence, wanted, "{context}");
        assert_eq!(author.step(path).nodes.is_empty(), wanted == Presence::Absent, "{context}");
        author.chart();

        let (before, after) = (drawn_calls(&rows), drawn_calls(&author.rows()));
        match wanted {
            Presence::Drawn => assert!(after.is_superset(&before), "{context}"),
            _ => assert!(after.is_subset(&before), "{context}"),
        }
        if wanted == Presence::Drawn || step.callee_count == 0 {
            assert!(after.symmetric_difference(&before).count() <= 1, "{context}");
        }
    }
}

#[test]
fn a_click_changes_only_its_own_call() {
    (0..10).for_each(click_at_random);
}

#[test]
#[ignore = "long: a search over many seeds"]
fn a_click_changes_only_its_own_call_long_test() {
    (10..SEEDS).for_each(click_at_random);
}
