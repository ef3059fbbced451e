//! Generates a script with one fault on some links of a leader, and says which directions any script breaks.

use std::collections::BTreeSet;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::scenario::Scenario;

/// A sender and a receiver.
pub(crate) type Direction = (u64, u64);

/// A script, and the truth about its network.
pub(crate) struct LinkScript {
    pub(crate) text: String,
    /// The directions that it delays, cuts or makes lossy.
    pub(crate) faulty: BTreeSet<Direction>,
    /// Whether they all have the same delay or are all cut, at the same time, and nothing else is wrong.
    pub(crate) is_uniform: bool,
    pub(crate) is_delay: bool,
}

impl LinkScript {
    /// Returns a fault of some links for an even seed, and any scenario for an odd one.
    pub(crate) fn generate(seed: u64) -> LinkScript {
        if seed % 2 == 1 {
            let text = Scenario::generate(seed).script();
            return LinkScript {
                faulty: faulty_directions(&text),
                text,
                is_uniform: false,
                is_delay: false,
            };
        }

        let rng = &mut SmallRng::seed_from_u64(seed);
        let voters = *[3, 5].choose(rng).unwrap();
        let followers = Vec::from_iter(2..=voters);
        let count = rng.random_range(1..voters as usize);
        let chosen = Vec::from_iter(followers.sample(rng, count).copied());

        let names = Vec::from_iter(chosen.iter().map(|id| format!("n{id}"))).join(",");
        let links = [format!("n1->{names}"), format!("{names}->n1"), format!("n1<->{names}")];
        let links = links.choose(rng).unwrap();
        let (fault, repair) = match rng.random_range(0..5) {
            0 | 1 => (
                format!("slow {links} {}ms", rng.random_range(3..35)),
                format!("slow {links} 200us"),
            ),
            2 | 3 => (format!("cut {links}"), format!("mend {links}")),
            _ => {
                (format!("lose {links} {}%", rng.random_range(20..60)), format!("lose {links} 0%"))
            }
        };

        let loads = [
            "read leader k quorum".to_owned(),
            format!("read n{} k replica", chosen[0]),
            "write leader k".to_owned(),
        ];
        let mut lines = vec![format!(
            "world seed={seed} voters={voters} renew-by-tick=on\nslow * 200us\nelect n1\nwrite n1 k v"
        )];
        let first = rng.random_range(0..2);
        for (number, load) in loads.iter().enumerate() {
            if number == first || rng.random_bool(0.4) {
                lines.push(format!(
                    "load{number}: repeat {}ms for 1500ms {load}",
                    rng.random_range(7..25)
                ));
            }
        }

        // A lossy direction may by chance lose nothing that a span shows.
        let (is_uniform, is_delay) = (!fault.starts_with("lose"), fault.starts_with("slow"));
        let faulty = faulty_directions(&fault);
        lines.push(format!(
            "run 500ms\n{fault}\nrun {}ms\n{repair}\nrun 2s",
            rng.random_range(80..700)
        ));
        LinkScript { text: lines.join("\n"), faulty, is_uniform, is_delay }
    }
}

/// Returns the directions that the commands of a script name.
fn faulty_directions(script: &str) -> BTreeSet<Direction> {
    let stores = |names: &str| {
        Vec::from_iter(names.split(',').map(|name| name[1..].parse::<u64>().unwrap()))
    };

    let mut directions = BTreeSet::new();
    for (senders, receivers) in script.split_whitespace().filter_map(|word| word.split_once("->")) {
        for sender in stores(senders.trim_end_matches('<')) {
            for receiver in stores(receivers) {
                directions.insert((sender, receiver));
                directions.extend(senders.ends_with('<').then_some((receiver, sender)));
            }
        }
    }
    directions
}

#[test]
fn the_truth_has_each_direction_of_a_command() {
    let directions = faulty_directions("slow * 1ms\ncut n1<->n2\nslow n3,n4->n1 5ms");
    assert_eq!(Vec::from_iter(directions), [(1, 2), (2, 1), (3, 1), (4, 1)]);
}
