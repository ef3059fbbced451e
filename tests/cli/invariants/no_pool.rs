//! Independent calls get no concurrency limit under any load, and calls behind a pool get one.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::matrix::items;
use crate::sandbox::Sandbox;

/// The mean time between two requests, in milliseconds.
const GAP_MS: f64 = 60.0;

#[derive(Clone, Copy, Debug)]
enum Load {
    Even,
    Random,
    Bursty,
}

fn exponential(rng: &mut StdRng, mean: f64) -> f64 {
    -mean * (1.0 - rng.random::<f64>()).ln()
}

/// Returns whether `slow` finds a limit in 200 requests that share `slots` slots.
fn finds_pool(load: Load, seed: u64, slots: usize) -> bool {
    let mut rng = StdRng::seed_from_u64(seed);
    let slow_share = if slots < 200 { 0.0 } else { [0.0, 0.05, 0.1][seed as usize % 3] };
    let (mut free_ms, mut now_ms, mut spans) = (vec![0.0_f64; slots], 0.0, Vec::new());

    for request in 1..=200_u32 {
        now_ms += match load {
            Load::Even => GAP_MS,
            Load::Random => exponential(&mut rng, GAP_MS),
            Load::Bursty if request % 10 == 0 => 10.0 * GAP_MS,
            Load::Bursty => exponential(&mut rng, 2.0),
        };
        let extra_ms = if rng.random_bool(slow_share) { 600.0 } else { 0.0 };
        let slot = free_ms.iter_mut().min_by(|a, b| a.total_cmp(b)).unwrap();
        *slot = slot.max(now_ms) + 80.0 + exponential(&mut rng, 5.0) + extra_ms;

        let (start_us, took_us) = ((now_ms * 1e3) as u64, ((*slot - now_ms) * 1e3) as u64);
        for (id, name, parent) in [("1", "request", None), ("2", "query", Some("1"))] {
            spans.push(json!({
                "traceId": format!("{request:032x}"), "id": id, "parentId": parent, "name": name,
                "timestamp": 1_700_000_000_000_000 + start_us, "duration": took_us,
                "localEndpoint": { "serviceName": "shop" },
            }));
        }
    }

    let sandbox = Sandbox::new();
    sandbox.write_text("run.json", &json!(spans).to_string());
    let report = sandbox.json(&["slow", "run.json"]);
    items(&report["findings"]).iter().any(|finding| finding["kind"] == "concurrency_limit")
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn independent_calls_get_no_pool_long_test() {
    for load in [Load::Even, Load::Random, Load::Bursty] {
        for seed in 0..12 {
            assert!(!finds_pool(load, seed, 200), "{load:?} load, seed {seed}");
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn calls_behind_two_slots_get_a_pool_medium_test() {
    for load in [Load::Random, Load::Bursty] {
        assert!(finds_pool(load, 1, 2), "{load:?} load");
    }
}
