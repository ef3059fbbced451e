//! The configuration that all property tests share.

use proptest::test_runner::{Config, RngSeed};

/// An arbitrary seed, fixed so that CI is reproducible.
const SEED: u64 = 1;

/// Runs `cases` cases from a fixed seed, unless `PROPTEST_CASES` or `PROPTEST_RNG_SEED` is set.
pub fn config(cases: u32) -> Config {
    let from_env = Config::default();
    let is_set = |name| std::env::var_os(name).is_some();
    Config {
        cases: if is_set("PROPTEST_CASES") { from_env.cases } else { cases },
        rng_seed: if is_set("PROPTEST_RNG_SEED") {
            from_env.rng_seed
        } else {
            RngSeed::Fixed(SEED)
        },
        // The seed reproduces a failure, so no regression file is written into the source tree.
        failure_persistence: None,
        // A case of the command takes a second, so shrinking is kept short.
        max_shrink_iters: from_env.max_shrink_iters.min(64),
        ..from_env
    }
}
