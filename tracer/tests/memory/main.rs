//! Peak memory of the readers, measured by a global allocator.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod flat_memory;
mod fuzz_seeds;

use std::sync::{Mutex, MutexGuard, PoisonError};

use peak_alloc::PeakAlloc;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Serializes the tests, since the allocator counts for all threads.
fn lock_allocator() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock().unwrap_or_else(PoisonError::into_inner)
}
