//! Runs models, and prints the number of interleavings and the result of each.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The expected result of a model.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expected {
    Holds,
    /// The model has a deliberate bug, which loom must find.
    Fails,
}

/// A model's name, its expected result and its code.
pub(crate) type Model = (&'static str, Expected, fn());

/// Checks the models whose name contains `filter`, and returns whether each has its expected result.
pub(crate) fn check(models: &[Model], filter: &str, preemption_bound: Option<usize>) -> bool {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = preemption_bound;

    let mut is_sound = true;
    for &(name, expected, model) in models.iter().filter(|(name, ..)| name.contains(filter)) {
        let count = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&count);
        let result = catch_unwind(AssertUnwindSafe(|| {
            builder.check(move || {
                counter.fetch_add(1, Ordering::Relaxed);
                model();
            });
        }));

        let outcome = match (expected, &result) {
            (Expected::Holds, Ok(())) => "holds",
            (Expected::Fails, Err(_)) => "fails as expected",
            (Expected::Holds, Err(_)) => "DOES NOT HOLD; RAFTLENS_LOOM_LOUD=1 prints the panic",
            (Expected::Fails, Ok(())) => "DID NOT FAIL",
        };
        println!("{name:<48} {:>8} interleavings: {outcome}", count.load(Ordering::Relaxed));
        is_sound &= (expected == Expected::Holds) == result.is_ok();
    }
    is_sound
}
