//! Asks tokio which task is running. Without the feature `tokio`, none ever is.

/// Returns the ID of the current task, or zero outside a task.
#[inline(always)]
pub(super) fn current() -> u64 {
    #[cfg(feature = "tokio")]
    if let Some(id) = tokio::task::try_id() {
        use std::hash::Hash as _;

        let mut number = TaskNumber(0);
        id.hash(&mut number);
        return number.0 & (u64::MAX >> super::words::PollState::TASK_SHIFT);
    }
    0
}

/// Whether this thread runs futures. That of `block_on` does so without a task.
pub(super) fn is_in_runtime() -> bool {
    cfg_select! {
        feature = "tokio" => tokio::runtime::Handle::try_current().is_ok(),
        _ => false,
    }
}

/// Takes the number out of a task ID, which has no accessor but hashes only that.
#[cfg(feature = "tokio")]
struct TaskNumber(u64);

#[cfg(feature = "tokio")]
impl std::hash::Hasher for TaskNumber {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = bytes.iter().rev().fold(self.0, |sum, byte| sum << 8 | u64::from(*byte));
    }

    #[inline(always)]
    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
